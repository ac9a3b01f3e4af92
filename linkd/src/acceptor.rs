//! The listeners. Clients pass admission control and providers send a preface; both are then handed to a
//! worker, where a provider authenticates.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use bytes::BytesMut;
use net::InOrder;
use net::admission::{HandshakeLimit, HandshakeSlot};
use net::hello::{LocalIdentity, Role};
use net::machine::{Listener, Stream};
use net::{Network, Security, preface};
use node::Directory;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Semaphore, watch};
use wire::code::Code;
use wire::report;

use crate::admission::{Admission, AdmissionControl, Rejection};
use crate::config;
use crate::pool::WorkerPool;
use crate::worker::{Command, PendingProvider, Transport};

/// Pause after a failed accept, such as when file descriptors run out, and for a full mailbox.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
const REOPEN_BACKOFF: Duration = Duration::from_secs(1);
/// Maximum refusals being written at once. Further rejected connections are closed without one.
const REFUSALS_MAX: usize = 256;
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// A client-facing port.
#[derive(Debug, Clone)]
pub struct Port {
    pub transport: Transport,
    /// The trusted load balancers that connections must come from; `None` if clients connect directly.
    pub balancers: Option<Arc<[config::Net]>>,
    /// No refusal can be sent before the TLS handshake, so a rejected connection is just closed.
    pub tls: bool,
}

impl Port {
    /// A connection from a balancer or from one of the HTTP `proxies` is counted under its client's address,
    /// once the worker has read that.
    fn admit(
        &self,
        limits: &AdmissionControl,
        proxies: &[config::Net],
        addr: SocketAddr,
    ) -> Result<Admission, Rejection> {
        match &self.balancers {
            None if proxies.iter().any(|net| net.contains(addr.ip())) => limits.admit_unknown(),
            None => limits.admit(addr.ip()),
            Some(nets) if nets.iter().any(|net| net.contains(addr.ip())) => limits.admit_unknown(),
            Some(_) => Err(Rejection::ProxyUntrusted),
        }
    }
}

/// Accepts clients until the listener is dropped with its task. `proxies` are the trusted HTTP proxies.
pub(crate) async fn clients(
    listener: Listener,
    port: Port,
    proxies: Vec<config::Net>,
    limits: AdmissionControl,
    pool: Arc<WorkerPool>,
) {
    let refusals = Arc::new(Semaphore::new(REFUSALS_MAX));
    let mut accept_due = tokio::time::Instant::now();
    loop {
        if let Some(queue) = &pool.login_queue {
            queue.pace_accept(&mut accept_due).await;
        }
        let Some((stream, addr)) = accept(&listener).await else { continue };

        let admission = match port.admit(&limits, &proxies, addr) {
            Ok(admission) => admission,
            Err(why) => {
                limits.count_rejection(why);
                match why.code() {
                    Some(code) if !port.tls => refuse(&refusals, stream, port.transport, code),
                    _ => {}
                }
                continue;
            }
        };

        stream.limit_unsent();
        let worker = pool.least_loaded();
        let stream = match stream.detach() {
            Ok(stream) => stream,
            Err(error) => {
                tracing::debug!(%addr, %error, "client disconnected before handover to a worker");
                limits.count_rejection(Rejection::Left);
                continue;
            }
        };

        let transport = port.transport;
        let Err(command) = worker.mailbox.post(Command::Client { stream, addr, admission, transport }) else {
            continue;
        };

        // The worker serves its sessions first. Further clients wait in the kernel's queue.
        tokio::time::sleep(ACCEPT_BACKOFF).await;
        if worker.mailbox.post(command).is_err() {
            // The returned command drops the stream; the client sees a reset and reconnects.
            limits.count_rejection(Rejection::Handover);
        }
    }
}

/// Runs `serve` on a client port whenever `open` is true, and closes the port otherwise.
pub(crate) async fn while_open<F: Future<Output = ()>>(
    net: Network,
    listener: Listener,
    addr: SocketAddr,
    mut open: watch::Receiver<bool>,
    serve: impl Fn(Listener) -> F,
) {
    let mut first = Some(listener);
    while open.wait_for(|open| *open).in_order().await.is_ok() {
        let listener = match first.take() {
            Some(listener) => Ok(listener),
            None => net.bind(addr).await,
        };
        match listener {
            // Accepting comes first, because closing resets the connections in the kernel's queue.
            Ok(listener) => tokio::select! {
                biased;
                () = serve(listener) => {}
                _ = open.wait_for(|open| !*open).in_order() => {}
            },
            Err(error) => {
                tracing::error!(%addr, %error, "failed to reopen a client port; retrying");
                tokio::time::sleep(REOPEN_BACKOFF).await;
            }
        }
    }
}

/// State that every provider handshake needs.
#[derive(Debug, Clone)]
pub struct Greeting {
    pub cluster: String,
    pub node: NodeId,
    pub directory: Directory,
    pub security: Security,
    pub strangers: HandshakeLimit,
}

/// Accepts providers until the task is dropped. Each names its worker in a plaintext preface and
/// authenticates there, because a TLS connection cannot move between runtimes.
pub async fn providers(listener: Listener, greeting: Greeting, pool: Arc<WorkerPool>) {
    loop {
        let Some((stream, addr)) = accept(&listener).await else { continue };
        match greeting.strangers.enter(addr.ip()) {
            Ok(slot) => {
                node::task::spawn(hand_over(stream, addr, slot, greeting.clone(), pool.clone()));
            }
            Err(full) => provider_refused(full.label()),
        }
    }
}

/// Counts a rejected connection on the provider port.
pub(crate) fn provider_refused(cause: &'static str) {
    metrics::counter!("linkstead_linkd_providers_refused_total", "cause" => cause).increment(1);
}

async fn hand_over(
    mut stream: Stream,
    addr: SocketAddr,
    slot: HandshakeSlot,
    greeting: Greeting,
    pool: Arc<WorkerPool>,
) {
    let wanted = match preface::read(&mut stream).await {
        Ok(wanted) => wanted,
        Err(error) => {
            provider_refused(error.label());
            tracing::debug!(%addr, %error, "failed to read the provider preface; closing the connection");
            return;
        }
    };

    // An unknown worker index goes to worker 0, which rejects it after the hello.
    let index = usize::try_from(wanted).unwrap_or(usize::MAX);
    let at = if index < pool.workers.len() { index } else { 0 };
    let worker = &pool.workers[at];
    let ours = LocalIdentity {
        cluster: greeting.cluster,
        node: greeting.node,
        role: Role::Linkd,
        epoch: greeting.directory.current_epoch(),
        worker: at as u32,
    };

    let (conn, workers) = (pool.generation(), pool.workers.len());
    let Greeting { security, directory: service_manager, .. } = greeting;
    let guest = Box::new(PendingProvider {
        addr,
        wanted,
        workers,
        conn,
        ours,
        security,
        directory: service_manager,
        place: slot,
    });

    let posted = stream.detach().map(|stream| worker.mailbox.post(Command::Provider { stream, guest }));
    if !matches!(posted, Ok(Ok(()))) {
        provider_refused("handover");
    }
}

/// Accepts one connection. On an error, counts and logs it, pauses and returns `None`.
async fn accept(listener: &Listener) -> Option<(Stream, SocketAddr)> {
    match listener.accept().await {
        Ok(accepted) => Some(accepted),
        Err(error) => {
            metrics::counter!("linkstead_linkd_accept_errors_total").increment(1);
            node::listen::accept_failed("linkd", &error);
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            None
        }
    }
}

/// Sends a refusal, unless too many are already being sent.
fn refuse(refusals: &Arc<Semaphore>, mut stream: Stream, transport: Transport, code: &'static Code) {
    let Ok(permit) = refusals.clone().try_acquire_owned() else { return };
    node::task::spawn(async move {
        let _permit = permit;
        // A client that does not read is closed anyway.
        let _ = tokio::time::timeout(REFUSAL_TIMEOUT, send_refusal(&mut stream, transport, code)).await;
    });
}

/// Sends a refusal in the transport's format and closes.
pub(crate) async fn send_refusal(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    transport: Transport,
    code: &Code,
) -> io::Result<()> {
    match transport {
        Transport::Tcp | Transport::Quic => {
            let mut out = BytesMut::new();
            report::encode(&mut out, report::From::Link, code.number, code.name);
            stream.write_all(&out).await?;
            stream.shutdown().await
        }
        Transport::WebSocket => {
            // Closing with an unread request would reset the connection and discard the response.
            let _request = stream.read(&mut [0; 2_048]).await?;
            net::ws::upgrade::refuse(stream, "503 Service Unavailable", code.name).await
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use net::custom::{CustomListener, Pending};
    use std::sync::atomic::{AtomicU32, Ordering};

    /// A port that is temporarily out of file descriptors.
    struct Exhausted(Arc<AtomicU32>);

    const OUT_OF_FILES: i32 = 24;

    impl CustomListener for Exhausted {
        fn local_addr(&self) -> io::Result<SocketAddr> {
            Err(io::ErrorKind::Unsupported.into())
        }

        fn accept(&self) -> Pending<'_, (Stream, SocketAddr)> {
            Box::pin(async {
                match self.0.fetch_add(1, Ordering::Relaxed) {
                    0..100 => Err(io::Error::from_raw_os_error(OUT_OF_FILES)),
                    _ => Ok((Stream::Simulated(tokio::io::duplex(1).0), ([127, 0, 0, 1], 1).into())),
                }
            })
        }
    }

    /// Holds: BI-012.
    #[tokio::test(start_paused = true)]
    async fn accept_backs_off_without_file_descriptors() {
        let accepts = Arc::new(AtomicU32::new(0));
        let listener = Listener::Custom(Box::new(Exhausted(accepts.clone())));
        let started = tokio::time::Instant::now();
        while accept(&listener).await.is_none() {}

        let asked = accepts.load(Ordering::Relaxed);
        let rested = started.elapsed();
        assert_eq!(asked, 101);
        assert!(rested >= ACCEPT_BACKOFF * 100, "{asked} tries in {rested:?}");
    }
}
