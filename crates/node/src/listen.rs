//! Bounded listeners for axum and tonic, on `net`'s sockets. They record each peer's identity and survive a
//! failed accept. TLS handshakes run in their own tasks, so a slow client delays no other.

mod flood_guard;
mod http;
mod open_stream;
mod spares;

use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::extract::connect_info;
use axum::serve::IncomingStream;
use net::admission::{HandshakeLimit, HandshakeSlot};
use net::hello::Proof;
use net::io::is_out_of_files;
use net::machine::{Listener, Stream};
use net::tls::{Cause, HANDSHAKE_TIMEOUT, TlsError};
use net::{Secured, Security};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{Instant, Sleep};
use tonic::transport::server::Connected;

use flood_guard::FloodGuard;
pub(crate) use http::HttpListener;
pub(crate) use open_stream::OpenStream;
pub(crate) use spares::lend as lend_descriptor;

/// Delay after a failed accept, for example when file descriptors run out.
const RETRY: Duration = Duration::from_millis(50);
/// Maximum concurrent handshakes, in total and per address. Further connections are closed and counted.
const HANDSHAKES_MAX: usize = 1_024;
const HANDSHAKES_PER_ADDRESS_MAX: usize = 256;

/// A listener with a limit on open connections. Further ones wait in the kernel's backlog.
pub struct Bounded {
    listener: Listener,
    slots: Arc<Semaphore>,
    silence_max: Duration,
    /// The port's name in logs and metrics.
    port: &'static str,
    /// Whether the port uses the spare descriptors.
    is_ops: bool,
}

/// Counts and logs a failed `accept` on the listener named `port`. The caller must pause before it retries,
/// because the error usually persists.
pub fn accept_failed(port: &'static str, error: &io::Error) {
    accept_errors(port).increment(1);
    if is_out_of_files(error) {
        tracing::warn!(
            port,
            %error,
            "failed to accept a connection: out of file descriptors; retrying, raise the limit (LimitNOFILE=)"
        );
    } else if !net::io::is_transient(error) {
        tracing::error!(port, %error, "failed to accept a connection; retrying");
    }
}

/// Exports the counters of [`accept_failed`] at 0. An alert on an increase needs the series before its first event.
pub(crate) fn export_accept_errors() {
    for port in ["agents", "arbiter", "directory", "http", "linkd", "mesh", "ops", "probes", "raft"] {
        accept_errors(port).increment(0);
    }
}

fn accept_errors(port: &'static str) -> metrics::Counter {
    metrics::counter!("linkstead_accept_errors_total", "port" => port)
}

/// The resources of one connection, released after its socket is closed.
#[derive(Debug)]
pub struct Slot {
    _refill: Option<spares::Refill>,
    _permit: Option<OwnedSemaphorePermit>,
}

/// The peer of a connection. It is an extension of tonic's requests, and of axum's inside `ConnectInfo`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    pub addr: SocketAddr,
    /// The peer's identity as established by the connection.
    pub proof: Proof,
}

impl Caller {
    fn plain(addr: SocketAddr) -> Self {
        Self { addr, proof: Proof::Loopback(addr) }
    }

    /// Whether the caller is on this machine.
    pub fn is_loopback(&self) -> bool {
        self.addr.ip().to_canonical().is_loopback()
    }
}

/// A connection that releases its slot when it is dropped.
#[derive(Debug)]
pub struct Held {
    stream: Secured<Stream>,
    caller: Caller,
    silence_max: Duration,
    /// The idle timeout, so that an idle peer cannot hold a slot.
    idle_at: Pin<Box<Sleep>>,
    flood_guard: FloodGuard,
    _slot: Slot,
}

impl Held {
    fn new(stream: Secured<Stream>, caller: Caller, silence_max: Duration, connection_slot: Slot) -> Self {
        let idle_at = Box::pin(tokio::time::sleep(silence_max));
        let flood_guard = FloodGuard::new(Instant::now());
        Self { stream, caller, silence_max, idle_at, flood_guard, _slot: connection_slot }
    }
}

impl Bounded {
    /// Listens over TCP. A connection that is idle for `silence_max` is closed.
    pub fn new(listener: TcpListener, connections_max: usize, silence_max: Duration) -> Self {
        Self::over(Listener::Real(listener), connections_max, silence_max)
    }

    /// Like [`new`](Self::new), on a listener of any network.
    pub fn over(listener: Listener, connections_max: usize, silence_max: Duration) -> Self {
        let slots = connections_max.clamp(1, Semaphore::MAX_PERMITS);
        Self { listener, slots: Arc::new(Semaphore::new(slots)), silence_max, port: "http", is_ops: false }
    }

    /// Returns the next connection without the idle timeout, for a server with timeouts of its own. The
    /// connection counts against the limit until its slot is dropped.
    pub async fn accept_raw(&self) -> (Stream, SocketAddr, Slot) {
        let raw = self.next().await;
        (raw.stream, raw.addr, raw.connection_slot)
    }

    /// Returns the next connection, retrying failed accepts.
    async fn next(&self) -> Raw {
        // The semaphore is never closed; without a permit the connection would only be uncounted.
        let permit = self.slots.clone().acquire_owned().await.ok();
        loop {
            let mut accepted = self.listener.accept().await;
            if self.is_ops && accepted.as_ref().is_err_and(is_out_of_files) {
                // Polled only once, so that no other port has time to take the descriptor.
                let once = |cx: &mut Context<'_>| spares::lend(|| pin!(self.listener.accept()).poll(cx));
                match std::future::poll_fn(|cx| Poll::Ready(once(cx))).await {
                    Some(Poll::Ready(again)) => accepted = again,
                    // The kernel reports the shortage even if no connection is waiting.
                    Some(Poll::Pending) => continue,
                    None => {}
                }
            }
            match accepted {
                Ok((stream, addr)) => {
                    let connection_slot =
                        Slot { _refill: self.is_ops.then(|| spares::Refill), _permit: permit };
                    return Raw { stream, addr, silence_max: self.silence_max, connection_slot };
                }
                Err(error) => {
                    accept_failed(self.port, &error);
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }

    /// Returns the connections for tonic, each authenticated by `security`. The listener closes when the
    /// stream is dropped.
    pub fn incoming(self, security: Security) -> Incoming {
        Incoming::new(Self { port: "directory", ..self }, security)
    }
}

/// An accepted connection before its handshake.
#[derive(Debug)]
struct Raw {
    stream: Stream,
    addr: SocketAddr,
    silence_max: Duration,
    connection_slot: Slot,
}

/// The result of a handshake.
type HandshakeResult = Result<Held, (SocketAddr, TlsError)>;

impl Raw {
    fn plain(self, proof: Proof) -> Held {
        let Raw { stream, addr, silence_max, connection_slot } = self;
        Held::new(Secured::Plain(stream), Caller { addr, proof }, silence_max, connection_slot)
    }

    async fn handshake(self, security: Security, slot: Option<HandshakeSlot>) -> HandshakeResult {
        let Raw { stream, addr, silence_max, connection_slot } = self;
        let result = security.for_grpc().accept(stream, addr, HANDSHAKE_TIMEOUT).await;
        drop(slot);
        let (stream, proof) = result.map_err(|error| (addr, error))?;
        Ok(Held::new(stream, Caller { addr, proof }, silence_max, connection_slot))
    }

    /// Lets a caller on loopback choose: a probe sends plaintext, and an operator behind a tunnel needs TLS.
    async fn optional_handshake(self, security: Security) -> HandshakeResult {
        if tokio::time::timeout(HANDSHAKE_TIMEOUT, is_tls(&self.stream)).await == Ok(true) {
            return self.handshake(security, None).await;
        }

        let proof = Proof::Loopback(self.addr);
        Ok(self.plain(proof))
    }
}

/// Waits for a socket's first byte without consuming it, and returns whether it begins a TLS handshake.
async fn is_tls(stream: &Stream) -> bool {
    const HANDSHAKE_RECORD: u8 = 22;

    let Stream::Real(socket) = stream else { return false };
    let mut first = [0];
    socket.peek(&mut first).await.is_ok() && first == [HANDSHAKE_RECORD]
}

/// Every connection of a listener, without end.
pub struct Incoming {
    listener: Arc<Bounded>,
    next: Next,
    security: Security,
    limit: HandshakeLimit,
    handshakes: JoinSet<HandshakeResult>,
    /// Whether TLS is optional on loopback. Only the listener's limit bounds those handshakes.
    is_tls_optional: bool,
}

type Next = Pin<Box<dyn Future<Output = Raw> + Send>>;

fn next(listener: Arc<Bounded>) -> Next {
    Box::pin(async move { listener.next().await })
}

fn refused(port: &'static str, cause: &'static str) {
    metrics::counter!("linkstead_tls_refused_total", "port" => port, "cause" => cause).increment(1);
}

impl Incoming {
    fn new(listener: Bounded, security: Security) -> Self {
        let listener = Arc::new(listener);
        let limit = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
        Self {
            next: next(listener.clone()),
            listener,
            security,
            limit,
            handshakes: JoinSet::new(),
            is_tls_optional: false,
        }
    }

    /// Starts a handshake, unless too many are pending.
    fn handshake(&mut self, raw: Raw) {
        if self.is_tls_optional && Caller::plain(raw.addr).is_loopback() {
            self.handshakes.spawn(raw.optional_handshake(self.security.clone()));
            return;
        }

        match self.limit.enter(raw.addr.ip()) {
            Ok(slot) => drop(self.handshakes.spawn(raw.handshake(self.security.clone(), Some(slot)))),
            Err(full) => {
                refused(self.listener.port, full.label());
                tracing::debug!(addr = %raw.addr, %full, "rejected a connection: too many pending handshakes");
            }
        }
    }
}

impl tokio_stream::Stream for Incoming {
    type Item = io::Result<Held>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Held>>> {
        while let Poll::Ready(raw) = self.next.as_mut().poll(cx) {
            self.next = next(self.listener.clone());
            let proof = match &self.security {
                Security::Insecure => Some(Proof::Loopback(raw.addr)),
                Security::Simulated => Some(Proof::Simulated),
                Security::Tls(_) => None,
            };
            if let Some(proof) = proof {
                return Poll::Ready(Some(Ok(raw.plain(proof))));
            }
            self.handshake(raw);
        }
        while let Poll::Ready(Some(result)) = self.handshakes.poll_join_next(cx) {
            match result {
                Ok(Ok(held)) => return Poll::Ready(Some(Ok(held))),
                Ok(Err((addr, error))) => {
                    refused(self.listener.port, error.cause.label());
                    if error.cause == Cause::Broken {
                        // A TCP health check connects and closes.
                        tracing::debug!(%addr, %error, "connection closed before its TLS handshake");
                    } else if let Some(not_logged) = self.limit.log().turn() {
                        tracing::warn!(%addr, %error, not_logged, "rejected a connection: the TLS handshake failed");
                    }
                }
                Err(error) => {
                    tracing::error!(%error, "a TLS handshake task panicked; its connection is closed")
                }
            }
        }
        Poll::Pending
    }
}

impl axum::serve::Listener for Bounded {
    type Io = Held;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Held, SocketAddr) {
        let raw = self.next().await;
        let addr = raw.addr;
        (raw.plain(Proof::Loopback(addr)), addr)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

impl connect_info::Connected<IncomingStream<'_, Bounded>> for Caller {
    fn connect_info(stream: IncomingStream<'_, Bounded>) -> Self {
        Self::plain(*stream.remote_addr())
    }
}

impl Connected for Held {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for Held {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        if read.is_ready() {
            let now = Instant::now();
            let idle_at = now + self.silence_max;
            self.idle_at.as_mut().reset(idle_at);
            if !self.flood_guard.allows(now, &buf.filled()[before..]) {
                metrics::counter!("linkstead_http2_floods_total").increment(1);
                tracing::debug!(addr = %self.caller.addr, "closing a connection: HTTP/2 control-frame flood");
                return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
            }
        } else if self.idle_at.as_mut().poll(cx).is_ready() {
            if !OpenStream::exists(self.caller.addr) {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            let idle_at = Instant::now() + self.silence_max;
            self.idle_at.as_mut().reset(idle_at);
            cx.waker().wake_by_ref();
        }
        read
    }
}

impl AsyncWrite for Held {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
