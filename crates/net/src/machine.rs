//! The machine on which a thread's code runs: the real one, or one that a simulator has installed. It supplies the
//! network, the clocks and the random numbers, so that the same code runs on both.

use std::cell::RefCell;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc, oneshot};

use crate::io::{DIAL_TIMEOUT, dial_failed};
use crate::{NetIo, Tcp, in_process};

/// The connections that arrive at a simulated port, with their peers' addresses.
pub type Arrivals = mpsc::Receiver<(DuplexStream, SocketAddr)>;

/// The wall clock at the start of a simulation: noon of 1 June 2026, UTC.
pub const START: Duration = Duration::from_secs(1_780_315_200);

/// A simulator. Each call concerns the machine whose task makes it.
pub trait Simulator {
    /// Returns the bound address. The port closes when its arrivals are dropped.
    fn listen(&self, addr: SocketAddr) -> io::Result<(SocketAddr, Arrivals)>;
    fn connect(&self, addr: &str) -> oneshot::Receiver<io::Result<DuplexStream>>;
    /// Returns the time since the simulation's start, which all machines share.
    fn elapsed(&self) -> Duration;
    /// Returns the machine's wall clock, as the time since 1970.
    fn unix_time(&self) -> Duration;
    fn fill_random(&self, bytes: &mut [u8]);
    /// Wraps a waker. Wrappers that are woken together wake their tasks in the order of their creation.
    fn in_order(&self, waker: &Waker) -> Waker;
    /// Receives each [`report`].
    fn record_use(&self, _kind: &'static str, _name: &dyn Display, _usage: Usage<'_>) {}
    /// Notes the function that has committed a record.
    #[doc(hidden)]
    fn record_write(&self, _table: &'static str, _key: Vec<u8>, _writer: &str) {}
    /// Returns the function of the record's last [`record_write`](Self::record_write).
    #[doc(hidden)]
    fn last_writer(&self, _table: &'static str, _key: &[u8]) -> Option<String> {
        None
    }
    /// Returns the faults that are now aimed between the steps of the machine's actions.
    #[doc(hidden)]
    fn step_faults(&self) -> StepFaults {
        StepFaults::default()
    }
    /// Crashes the machine at the end of its turn, and ends [`StepFaults::crashes`].
    #[doc(hidden)]
    fn crash(&self) {}
}

/// The faults between two steps of a script's action.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct StepFaults {
    /// Steps wait, and outside services lose requests and responses.
    pub delays: bool,
    pub crashes: bool,
}

/// An event of a game's handler, hook, timer or input.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Usage<'a> {
    /// It exists, and may never run.
    Declared,
    Ran,
    /// The cause of a run's failure. The run has a report of its own.
    Failed(&'a dyn Display),
}

thread_local! {
    static SIMULATOR: RefCell<Option<Arc<dyn Simulator>>> = const { RefCell::new(None) };
}

/// Runs `work` with `simulator` in place of the real machine.
pub fn simulate<T>(simulator: Arc<dyn Simulator>, work: impl FnOnce() -> T) -> T {
    struct Restore(Option<Arc<dyn Simulator>>);

    impl Drop for Restore {
        fn drop(&mut self) {
            SIMULATOR.set(self.0.take());
        }
    }

    let _restore = Restore(SIMULATOR.replace(Some(simulator)));
    work()
}

/// Returns this thread's simulator, or `None` on the real machine.
pub fn simulator() -> Option<Arc<dyn Simulator>> {
    SIMULATOR.try_with(|simulator| simulator.borrow().clone()).ok()?
}

/// Adds to a simulation's list of the code that has run. On the real machine it does nothing.
pub fn report(kind: &'static str, name: &dyn Display, usage: Usage<'_>) {
    if let Some(simulator) = simulator() {
        simulator.record_use(kind, name, usage);
    }
}

/// Returns random bytes. On the real machine they come from the operating system, and may serve as a secret.
///
/// # Panics
///
/// Panics if the operating system has no random numbers, as the standard library's `HashMap` does.
#[expect(clippy::expect_used, reason = "no process of ours starts without them")]
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    match simulator() {
        Some(simulator) => simulator.fill_random(&mut bytes),
        None => getrandom_2::getrandom(&mut bytes).expect("the operating system has random numbers"),
    }
    bytes
}

/// Returns a number that players cannot predict. In a simulation it comes from the seed. In a transaction use
/// `tx.random()`, whose numbers a retry does not change.
pub fn random_number() -> u64 {
    u64::from_le_bytes(random())
}

/// Makes a wait for a `watch` channel replay in a simulation. tokio wakes that channel's waiters in a random order,
/// which no seed controls.
pub trait InOrder: Future + Sized {
    fn in_order(self) -> Ordered<Self> {
        Ordered { wait: self }
    }
}

impl<F: Future> InOrder for F {}

pin_project_lite::pin_project! {
    /// See [`InOrder`].
    #[must_use]
    pub struct Ordered<F> {
        #[pin]
        wait: F,
    }
}

impl<F: Future> Future for Ordered<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let ordered = ordered_waker(cx.waker());
        self.project().wait.poll(&mut Context::from_waker(ordered.as_ref().unwrap_or(cx.waker())))
    }
}

fn ordered_waker(waker: &Waker) -> Option<Waker> {
    Some(simulator()?.in_order(waker))
}

/// The network of the calling thread's machine: [`Tcp`], or the simulator's. It also reaches the ports of
/// [`in_process`], whose streams are in memory like the simulated ones.
#[derive(Debug, Clone, Copy, Default)]
pub struct Network;

/// A connection of [`Network`]. `T` is the type of a real one.
#[derive(Debug)]
#[non_exhaustive]
pub enum Stream<T = TcpStream> {
    Real(T),
    Simulated(DuplexStream),
}

/// A listener of [`Network`].
#[derive(Debug)]
#[non_exhaustive]
pub enum Listener {
    Real(TcpListener),
    Simulated { addr: SocketAddr, arrivals: Mutex<Arrivals> },
}

impl Network {
    /// Like [`Tcp::listen`].
    pub fn listen(addr: SocketAddr) -> io::Result<Listener> {
        if let Some(arrivals) = in_process::listen(addr) {
            return Ok(Listener::Simulated { addr, arrivals: Mutex::new(arrivals?) });
        }

        let Some(simulator) = simulator() else { return Tcp::listen(addr).map(Listener::Real) };
        let (addr, arrivals) = simulator.listen(addr)?;
        Ok(Listener::Simulated { addr, arrivals: Mutex::new(arrivals) })
    }
}

impl NetIo for Network {
    type Stream = Stream;
    type Listener = Listener;
    type Detached = Stream<std::net::TcpStream>;

    async fn bind(&self, addr: SocketAddr) -> io::Result<Listener> {
        Self::listen(addr)
    }

    fn local_addr(&self, listener: &Listener) -> io::Result<SocketAddr> {
        match listener {
            Listener::Real(listener) => listener.local_addr(),
            Listener::Simulated { addr, .. } => Ok(*addr),
        }
    }

    async fn accept(&self, listener: &Listener) -> io::Result<(Stream, SocketAddr)> {
        match listener {
            Listener::Real(listener) => {
                let (stream, peer) = Tcp.accept(listener).await?;
                Ok((Stream::Real(stream), peer))
            }
            Listener::Simulated { arrivals, .. } => {
                let (stream, peer) = arrivals.lock().await.recv().await.ok_or(io::ErrorKind::NetworkDown)?;
                Ok((Stream::Simulated(stream), peer))
            }
        }
    }

    async fn connect(&self, addr: &str) -> io::Result<Stream> {
        if let Some(dialled) = in_process::connect(addr) {
            return dialled.map(Stream::Simulated).map_err(|error| dial_failed(addr, &error));
        }

        let dialling = simulator().map(|simulator| simulator.connect(addr));
        let Some(dialling) = dialling else { return Tcp::dial(addr).await.map(Stream::Real) };

        let dialled = match tokio::time::timeout(DIAL_TIMEOUT, dialling).await {
            Ok(Ok(dialled)) => dialled,
            Ok(Err(_)) => Err(io::ErrorKind::ConnectionReset.into()),
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        dialled.map(Stream::Simulated).map_err(|error| dial_failed(addr, &error))
    }

    fn detach(&self, stream: Stream) -> io::Result<Self::Detached> {
        match stream {
            Stream::Real(stream) => Tcp.detach(stream).map(Stream::Real),
            Stream::Simulated(stream) => Ok(Stream::Simulated(stream)),
        }
    }

    fn attach(&self, stream: Self::Detached) -> io::Result<Stream> {
        match stream {
            Stream::Real(stream) => Tcp.attach(stream).map(Stream::Real),
            Stream::Simulated(stream) => Ok(Stream::Simulated(stream)),
        }
    }

    async fn resolve(&self, addr: &str) -> io::Result<()> {
        let is_simulated = simulator().is_some();
        if is_simulated { Ok(()) } else { Tcp.resolve(addr).await }
    }

    fn limit_unsent(&self, stream: &Stream) {
        if let Stream::Real(stream) = stream {
            Tcp.limit_unsent(stream);
        }
    }
}

macro_rules! either {
    ($stream:expr, $method:ident($($argument:expr),*)) => {
        match $stream.get_mut() {
            Stream::Real(stream) => Pin::new(stream).$method($($argument),*),
            Stream::Simulated(stream) => Pin::new(stream).$method($($argument),*),
        }
    };
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        either!(self, poll_read(cx, buf))
    }
}

impl AsyncWrite for Stream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        either!(self, poll_write(cx, buf))
    }

    #[inline]
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        either!(self, poll_write_vectored(cx, bufs))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, poll_shutdown(cx))
    }
}
