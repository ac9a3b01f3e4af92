//! Transport handshakes between accept and session, in order: PROXY header, TLS, WebSocket upgrade. They
//! share one deadline, and a failure costs only a counter increment.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use net::proxy::{self, BadHeader};
use net::ws::upgrade::Upgrade;
use net::{Secured, ws};
use tokio::io::{AsyncRead, AsyncWrite};

use super::Transport;
use super::client::{self, Arrival};
use super::state::Worker;
use crate::acceptor;
use crate::admission::{Admission, AdmissionControl, Rejection};

/// Timeout for sending a refusal.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// A stream that can carry a session.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// Runs the handshakes on an accepted connection and opens its session.
pub fn enter<S: Stream>(
    worker: &Rc<Worker>,
    stream: S,
    addr: SocketAddr,
    admission: Admission,
    transport: Transport,
) {
    let arrival = Arrival { addr, admission, transport, since: worker.now(), pulse: None };
    if transport == Transport::Tcp && !worker.settings.layers.proxy && worker.settings.tls.is_none() {
        return client::open(worker, stream, arrival);
    }
    let limits = arrival.admission.limits();
    spawn_handshake(worker, addr, limits, handshake(worker.clone(), stream, transport, arrival));
}

/// Runs a connection's handshakes within their deadline, and counts a failure.
pub fn spawn_handshake(
    worker: &Rc<Worker>,
    addr: SocketAddr,
    limits: AdmissionControl,
    handshaking: impl Future<Output = Result<(), Rejection>> + 'static,
) {
    let worker = worker.clone();
    // Boxed, because the task would otherwise hold two copies of it.
    let handshaking = Box::pin(handshaking);
    tokio::task::spawn_local(async move {
        let _entering = worker.entering();
        let rejections = tokio::select! {
            biased;
            () = worker.closing.cancelled() => Some(Rejection::Stopping),
            finished = tokio::time::timeout(worker.settings.layers.handshake_timeout, handshaking) => match finished {
                Ok(finished) => finished.err(),
                Err(_) => Some(Rejection::HandshakeTimeout),
            }
        };
        if let Some(why) = rejections {
            tracing::debug!(%addr, why = why.as_str(), "client handshake failed; closing the connection");
            limits.count_rejection(why);
        }
    });
}

async fn handshake<S: Stream>(
    worker: Rc<Worker>,
    mut stream: S,
    transport: Transport,
    mut arrival: Arrival,
) -> Result<(), Rejection> {
    let worker = &worker;
    let layers = &worker.settings.layers;
    if layers.proxy {
        let named = proxy::read(&mut stream).await.map_err(|error| proxy_failed(&error))?;
        if let Some(client) = named {
            arrival.addr = client;
        }
        let forwarded =
            transport == Transport::WebSocket && worker.options.is_trusted_proxy(arrival.addr.ip());
        if !forwarded && let Err(why) = arrival.admission.comes_from(arrival.addr.ip()) {
            // No plaintext refusal can be sent on a TLS port.
            if let Some(code) = why.code().filter(|_| worker.settings.tls.is_none()) {
                let sending = acceptor::send_refusal(&mut stream, transport, code);
                let _ = tokio::time::timeout(REFUSAL_TIMEOUT, sending).await;
            }
            return Err(why);
        }
    }
    let addr = arrival.addr;
    let stream = match &worker.settings.tls {
        None => Secured::Plain(stream),
        Some(tls) => tls.accept(stream, layers.handshake_timeout).await.map_err(|error| {
            metrics::counter!("linkstead_linkd_tls_refused_total", "cause" => error.cause.label())
                .increment(1);
            tracing::debug!(%addr, %error, "client TLS handshake failed");
            Rejection::Tls
        })?,
    };
    match transport {
        Transport::Tcp | Transport::Quic => client::open(worker, stream, arrival),
        Transport::WebSocket => {
            let stream = upgrade(worker, stream, &mut arrival).await?;
            arrival.pulse = Some(stream.pulse());
            client::open(worker, stream, arrival);
        }
    }
    Ok(())
}

/// Runs the WebSocket upgrade. Behind a trusted HTTP proxy, the request has the client's address.
async fn upgrade<S: Stream>(
    worker: &Worker,
    mut stream: S,
    arrival: &mut Arrival,
) -> Result<ws::WebSocket<S>, Rejection> {
    let (layers, options, addr) = (&worker.settings.layers, &worker.options, arrival.addr);
    let failed = |refused| match refused {
        ws::Refused::Io(_) => Rejection::Left,
        ws::Refused::Origin(_) => {
            tracing::warn!(%addr, %refused, "refused a WebSocket upgrade");
            Rejection::Upgrade
        }
        refused => {
            tracing::debug!(%addr, %refused, "WebSocket upgrade failed");
            Rejection::Upgrade
        }
    };
    let request = Upgrade::read(&mut stream, &layers.origins).await.map_err(failed)?;
    if options.is_trusted_proxy(addr.ip()) {
        match request.forwarded_for(options.forwarded_header, |hop| options.is_trusted_proxy(hop)) {
            Some(client) => arrival.addr = client,
            None => {
                tracing::debug!(%addr, "no usable client address in a trusted proxy's request; using the proxy's")
            }
        }
    }
    if !arrival.admission.has_address()
        && let Err(why) = arrival.admission.comes_from(arrival.addr.ip())
    {
        let name = why.code().map_or("", |code| code.name);
        let refusal = ws::upgrade::refuse(&mut stream, "503 Service Unavailable", name);
        let _ = tokio::time::timeout(REFUSAL_TIMEOUT, refusal).await;
        return Err(why);
    }
    request.accept(&mut stream).await.map_err(failed)?;
    Ok(ws::WebSocket::new(stream, layers.message_bytes_max))
}

fn proxy_failed(error: &BadHeader) -> Rejection {
    match error {
        BadHeader::Io(_) => Rejection::Left,
        BadHeader::Missing => Rejection::ProxyMissing,
        BadHeader::Unreadable(_) => Rejection::ProxyUnreadable,
    }
}
