//! The server of axum routers: the ops and probe ports, a game's routes and the development pages.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::extract::connect_info::Connected;
use axum::serve::IncomingStream;
use net::Security;
use net::admission::HandshakeLimit;
use net::hello::Proof;
use tokio::net::TcpListener;
use tokio_stream::StreamExt;
use tokio_util::sync::CancellationToken;

use super::{Bounded, Caller, Held, Incoming, refused, spares};
use crate::task::Boxed;

/// Maximum pending handshakes, in total and per address; a fraction of the port's connections.
const HANDSHAKES_MAX: usize = 64;
const HANDSHAKES_PER_ADDRESS_MAX: usize = 32;
/// How long open connections may delay the end of a server.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(200);

/// A running server. It is boxed, so that only this crate compiles hyper's connection code.
type Serving = Boxed<'static, ()>;

impl Bounded {
    /// Serves `router` in plaintext until `stop`. Requests in flight then finish in their own tasks.
    pub fn serve_http(self, router: Router, stop: CancellationToken) -> Serving {
        HttpListener { incoming: Incoming::new(self, Security::Insecure), cluster: None }.run(router, stop)
    }
}

/// With [`Security::Tls`], a peer needs a certificate of this cluster, unless it is on loopback.
pub(crate) struct HttpListener {
    incoming: Incoming,
    cluster: Option<String>,
}

impl HttpListener {
    /// Creates the listener of an ops or probe port, which accepts even when file descriptors run out.
    pub fn ops(
        port: &'static str,
        listener: TcpListener,
        security: Security,
        connections_max: usize,
        silence_max: Duration,
    ) -> Self {
        spares::fill();
        let cluster = match &security {
            Security::Tls(tls) => Some(tls.identity().cluster),
            Security::Insecure | Security::Simulated => None,
        };
        let bounded = Bounded { port, is_ops: true, ..Bounded::new(listener, connections_max, silence_max) };
        let limit = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
        let incoming = Incoming { limit, is_tls_optional: true, ..Incoming::new(bounded, security) };
        Self { incoming, cluster }
    }

    pub fn run(self, router: Router, stop: CancellationToken) -> Serving {
        let service = router.into_make_service_with_connect_info::<Caller>();
        let serving = axum::serve(self, service).with_graceful_shutdown(stop.clone().cancelled_owned());
        let grace = async move {
            stop.cancelled().await;
            tokio::time::sleep(SHUTDOWN_GRACE).await;
        };
        Box::pin(async move {
            tokio::select! {
                biased;
                // It never fails, because the listener retries failed accepts.
                _ = serving => {}
                () = grace => {}
            }
        })
    }
}

impl axum::serve::Listener for HttpListener {
    type Io = Held;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Held, SocketAddr) {
        loop {
            // The stream has neither errors nor an end.
            let Some(Ok(held)) = self.incoming.next().await else { continue };
            let addr = held.caller.addr;
            match &held.caller.proof {
                Proof::Certificate(peer) if Some(&peer.cluster) != self.cluster.as_ref() => {
                    refused(self.incoming.listener.port, "identity");
                    tracing::warn!(%addr, %peer, "rejected an operator: its certificate is for another cluster");
                }
                _ => return (held, addr),
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.incoming.listener.listener.local_addr()
    }
}

impl Connected<IncomingStream<'_, HttpListener>> for Caller {
    fn connect_info(stream: IncomingStream<'_, HttpListener>) -> Self {
        stream.io().caller.clone()
    }
}
