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
use net::tls::{Cause, HANDSHAKE_TIMEOUT, TlsError};
use net::{NetIo, Secured, Security, Tcp};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{Instant, Sleep};
use tokio_stream::Stream;
use tonic::transport::server::Connected;

use crate::task::Boxed;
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
pub struct Bounded<N: NetIo = Tcp> {
    net: N,
    listener: N::Listener,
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
pub struct Held<S = TcpStream> {
    stream: Secured<S>,
    caller: Caller,
    silence_max: Duration,
    /// The idle timeout, so that an idle peer cannot hold a slot.
    idle_at: Pin<Box<Sleep>>,
    flood_guard: FloodGuard,
    _slot: Slot,
}

impl<S> Held<S> {
    fn new(stream: Secured<S>, caller: Caller, silence_max: Duration, connection_slot: Slot) -> Self {
        let idle_at = Box::pin(tokio::time::sleep(silence_max));
        let flood_guard = FloodGuard::new(Instant::now());
        Self { stream, caller, silence_max, idle_at, flood_guard, _slot: connection_slot }
    }
}

impl Bounded {
    /// Listens over TCP. A connection that is idle for `silence_max` is closed.
    pub fn new(listener: TcpListener, connections_max: usize, silence_max: Duration) -> Self {
        Self::over(Tcp, listener, connections_max, silence_max)
    }
}

impl<N: NetIo> Bounded<N> {
    /// The same over another network.
    pub fn over(net: N, listener: N::Listener, connections_max: usize, silence_max: Duration) -> Self {
        let slots = connections_max.clamp(1, Semaphore::MAX_PERMITS);
        Self {
            net,
            listener,
            slots: Arc::new(Semaphore::new(slots)),
            silence_max,
            port: "http",
            is_ops: false,
        }
    }

    /// Returns the next connection without the idle timeout, for a server with timeouts of its own. The
    /// connection counts against the limit until its slot is dropped.
    pub async fn accept_raw(&self) -> (N::Stream, SocketAddr, Slot) {
        let raw = self.next().await;
        (raw.stream, raw.addr, raw.connection_slot)
    }

    /// Returns the next connection, retrying failed accepts.
    async fn next(&self) -> Raw<N::Stream> {
        // The semaphore is never closed; without a permit the connection would only be uncounted.
        let permit = self.slots.clone().acquire_owned().await.ok();
        loop {
            let mut accepted = self.net.accept(&self.listener).await;
            if self.is_ops && accepted.as_ref().is_err_and(is_out_of_files) {
                // Polled only once, so that no other port has time to take the descriptor.
                let once =
                    |cx: &mut Context<'_>| spares::lend(|| pin!(self.net.accept(&self.listener)).poll(cx));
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
    pub fn incoming(self, security: Security) -> Incoming<N> {
        Incoming::new(Self { port: "directory", ..self }, security)
    }
}

/// An accepted connection before its handshake.
#[derive(Debug)]
struct Raw<S> {
    stream: S,
    addr: SocketAddr,
    silence_max: Duration,
    connection_slot: Slot,
}

/// The result of a handshake.
type HandshakeResult<S> = Result<Held<S>, (SocketAddr, TlsError)>;

impl<S: AsyncRead + AsyncWrite + Unpin> Raw<S> {
    fn plain(self, proof: Proof) -> Held<S> {
        let Raw { stream, addr, silence_max, connection_slot } = self;
        Held::new(Secured::Plain(stream), Caller { addr, proof }, silence_max, connection_slot)
    }

    async fn handshake(self, security: Security, slot: Option<HandshakeSlot>) -> HandshakeResult<S> {
        let Raw { stream, addr, silence_max, connection_slot } = self;
        let result = security.for_grpc().accept(stream, addr, HANDSHAKE_TIMEOUT).await;
        drop(slot);
        let (stream, proof) = result.map_err(|error| (addr, error))?;
        Ok(Held::new(stream, Caller { addr, proof }, silence_max, connection_slot))
    }

    /// Lets a caller on loopback choose: a probe sends plaintext, and an operator behind a tunnel needs TLS.
    async fn optional_handshake(mut self, security: Security, is_tls: IsTls<S>) -> HandshakeResult<S> {
        if tokio::time::timeout(HANDSHAKE_TIMEOUT, is_tls(&mut self.stream)).await == Ok(true) {
            return self.handshake(security, None).await;
        }

        let proof = Proof::Loopback(self.addr);
        Ok(self.plain(proof))
    }
}

/// Waits for a stream's first byte without consuming it, and returns whether it begins a TLS handshake.
type IsTls<S> = fn(&mut S) -> Boxed<'_, bool>;

/// Every connection of a listener, without end.
pub struct Incoming<N: NetIo = Tcp> {
    listener: Arc<Bounded<N>>,
    next: Next<N::Stream>,
    security: Security,
    limit: HandshakeLimit,
    handshakes: JoinSet<HandshakeResult<N::Stream>>,
    /// Set if TLS is optional on loopback. Only the listener's limit bounds those handshakes.
    is_tls: Option<IsTls<N::Stream>>,
}

type Next<S> = Pin<Box<dyn Future<Output = Raw<S>> + Send>>;

fn next<N: NetIo>(listener: Arc<Bounded<N>>) -> Next<N::Stream> {
    Box::pin(async move { listener.next().await })
}

fn refused(port: &'static str, cause: &'static str) {
    metrics::counter!("linkstead_tls_refused_total", "port" => port, "cause" => cause).increment(1);
}

impl<N: NetIo> Incoming<N> {
    fn new(listener: Bounded<N>, security: Security) -> Self {
        let listener = Arc::new(listener);
        let limit = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
        Self {
            next: next(listener.clone()),
            listener,
            security,
            limit,
            handshakes: JoinSet::new(),
            is_tls: None,
        }
    }

    /// Starts a handshake, unless too many are pending.
    fn handshake(&mut self, raw: Raw<N::Stream>) {
        if let Some(is_tls) = self.is_tls.filter(|_| Caller::plain(raw.addr).is_loopback()) {
            self.handshakes.spawn(raw.optional_handshake(self.security.clone(), is_tls));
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

impl<N: NetIo> Stream for Incoming<N> {
    type Item = io::Result<Held<N::Stream>>;

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Held<N::Stream>>>> {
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

impl<S> Connected for Held<S> {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Held<S> {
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

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Held<S> {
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
