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

use crate::custom::{CustomListener, CustomNetwork, CustomStream};
use crate::io::{DIAL_TIMEOUT, dial_failed};
use crate::{Tcp, in_process};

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

/// The network on which a node listens and dials. Its futures, and those of its listeners, are cancel-safe.
#[derive(Debug, Clone)]
pub struct Network(Kind);

#[derive(Debug, Clone)]
enum Kind {
    Machine,
    Tcp,
    Custom(Arc<dyn CustomNetwork>),
}

/// A connection of [`Network`]. `T` is the type of a real one.
#[derive(Debug)]
#[non_exhaustive]
pub enum Stream<T = TcpStream> {
    Real(T),
    Simulated(DuplexStream),
    Custom(Box<dyn CustomStream>),
}

/// A stream that belongs to no runtime yet, on its way from the acceptor to a worker's runtime.
pub type Detached = Stream<std::net::TcpStream>;

/// A listener of [`Network`].
#[derive(Debug)]
#[non_exhaustive]
pub enum Listener {
    Real(TcpListener),
    Simulated { addr: SocketAddr, arrivals: Mutex<Arrivals> },
    Custom(Box<dyn CustomListener>),
}

impl Network {
    /// Returns the network of the machine whose task uses it: [`Tcp`], or the simulator's. It also reaches the
    /// ports of [`in_process`], whose streams are in memory like the simulated ones.
    pub fn machine() -> Self {
        Self(Kind::Machine)
    }

    /// Returns the network of [`Tcp`] alone, which reaches no simulated machine and no port of [`in_process`].
    pub fn tcp() -> Self {
        Self(Kind::Tcp)
    }

    /// Returns a network that passes each operation to `network`. Its clones share that value.
    pub fn custom(network: impl CustomNetwork) -> Self {
        Self(Kind::Custom(Arc::new(network)))
    }

    /// Like [`Tcp::listen`], on the network of the [machine](Self::machine).
    pub fn listen(addr: SocketAddr) -> io::Result<Listener> {
        if let Some(arrivals) = in_process::listen(addr) {
            return Ok(Listener::Simulated { addr, arrivals: Mutex::new(arrivals?) });
        }

        let Some(simulator) = simulator() else { return Tcp::listen(addr).map(Listener::Real) };
        let (addr, arrivals) = simulator.listen(addr)?;
        Ok(Listener::Simulated { addr, arrivals: Mutex::new(arrivals) })
    }

    /// Like [`Tcp::listen`], on this network.
    pub async fn bind(&self, addr: SocketAddr) -> io::Result<Listener> {
        match &self.0 {
            Kind::Machine => Self::listen(addr),
            Kind::Tcp => Tcp::listen(addr).map(Listener::Real),
            Kind::Custom(network) => network.bind(addr).await,
        }
    }

    /// Dials `host:port`. Names are resolved at each call.
    pub async fn connect(&self, addr: &str) -> io::Result<Stream> {
        match &self.0 {
            Kind::Machine => connect_on_machine(addr).await,
            Kind::Tcp => Tcp::dial(addr).await.map(Stream::Real),
            Kind::Custom(network) => network.connect(addr).await,
        }
    }

    /// Resolves the name in `addr` ahead of [`connect`](Self::connect), for a caller that has a short timeout
    /// and does not retry.
    pub async fn resolve(&self, addr: &str) -> io::Result<()> {
        let is_simulated = simulator().is_some();
        match &self.0 {
            Kind::Machine if is_simulated => Ok(()),
            Kind::Machine | Kind::Tcp => Tcp::resolve(addr).await,
            Kind::Custom(network) => network.resolve(addr).await,
        }
    }
}

async fn connect_on_machine(addr: &str) -> io::Result<Stream> {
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

impl Listener {
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Self::Real(listener) => listener.local_addr(),
            Self::Simulated { addr, .. } => Ok(*addr),
            Self::Custom(listener) => listener.local_addr(),
        }
    }

    /// Accepts a connection, and returns it with its peer's address.
    pub async fn accept(&self) -> io::Result<(Stream, SocketAddr)> {
        match self {
            Self::Real(listener) => {
                let (stream, peer) = Tcp::accept(listener).await?;
                Ok((Stream::Real(stream), peer))
            }
            Self::Simulated { arrivals, .. } => {
                let (stream, peer) = arrivals.lock().await.recv().await.ok_or(io::ErrorKind::NetworkDown)?;
                Ok((Stream::Simulated(stream), peer))
            }
            Self::Custom(listener) => listener.accept().await,
        }
    }
}

impl Stream {
    /// Takes the stream from the caller's runtime.
    pub fn detach(self) -> io::Result<Detached> {
        self.map_real(TcpStream::into_std)
    }

    /// Keeps the kernel's send queue short, so that writes follow the peer's reads closely. By default, Linux
    /// queues up to 4 MiB and accepts more only after a third of that has left.
    pub fn limit_unsent(&self) {
        #[cfg(target_os = "linux")]
        if let Self::Real(stream) = self {
            const UNSENT_BYTES_MAX: u32 = 128 * 1024;
            // Without the option, the peer's progress is only seen in larger steps.
            let _ = socket2::SockRef::from(stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
        }
    }
}

impl Detached {
    /// Registers the stream with the caller's runtime.
    pub fn attach(self) -> io::Result<Stream> {
        self.map_real(TcpStream::from_std)
    }
}

impl<T> Stream<T> {
    fn map_real<U>(self, convert: fn(T) -> io::Result<U>) -> io::Result<Stream<U>> {
        match self {
            Self::Real(stream) => convert(stream).map(Stream::Real),
            Self::Simulated(stream) => Ok(Stream::Simulated(stream)),
            Self::Custom(stream) => Ok(Stream::Custom(stream)),
        }
    }
}

macro_rules! delegate {
    ($stream:expr, $method:ident($($argument:expr),*)) => {
        match $stream.get_mut() {
            Stream::Real(stream) => Pin::new(stream).$method($($argument),*),
            Stream::Simulated(stream) => Pin::new(stream).$method($($argument),*),
            Stream::Custom(stream) => Pin::new(stream).$method($($argument),*),
        }
    };
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        delegate!(self, poll_read(cx, buf))
    }
}

impl AsyncWrite for Stream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        delegate!(self, poll_write(cx, buf))
    }

    #[inline]
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        delegate!(self, poll_write_vectored(cx, bufs))
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Real(_) | Self::Simulated(_) => true,
            Self::Custom(stream) => stream.is_write_vectored(),
        }
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        delegate!(self, poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        delegate!(self, poll_shutdown(cx))
    }
}
