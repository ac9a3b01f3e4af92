//! The operating system's TCP. [`Network`](crate::Network) chooses between it and a simulated network.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

pub use crate::resolve::RESOLVE_TIMEOUT;
use crate::resolve::{Resolver, SYSTEM};

/// How long the connection attempt to one address may take.
pub const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
/// Windows repeats a refused attempt, and reports the closed port only after a little more than 2 s. A shorter limit
/// would report a timeout, which suggests a firewall.
const DIAL_TIMEOUT_WINDOWS: Duration = Duration::from_secs(3);
/// The head start of one address of a name before the next is dialled too, as in RFC 8305.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// Length of the kernel's accept queue.
const BACKLOG: u32 = 4_096;

/// TCP of the operating system, without Nagle's delay.
#[derive(Debug, Clone, Copy, Default)]
pub struct Tcp;

impl Tcp {
    /// Binds `addr`; a port of 0 lets the system choose. The error of a busy port names the address.
    pub fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
        let bind = || {
            let socket = if addr.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
            // On Windows the option would share a busy port, and a restart does not need it.
            socket.set_reuseaddr(cfg!(unix))?;
            socket.bind(addr)?;
            socket.listen(BACKLOG)
        };
        bind().map_err(|error| io::Error::new(error.kind(), format!("failed to listen on {addr}: {error}")))
    }

    /// Dials `host:port`. The name lookup may take [`RESOLVE_TIMEOUT`], and each of the name's addresses
    /// [`DIAL_TIMEOUT`], or a second more on Windows.
    pub async fn dial(addr: &str) -> io::Result<TcpStream> {
        let dialled = Box::pin(race(&SYSTEM, addr, TcpStream::connect)).await;
        let stream = dialled.map_err(|error| dial_failed(addr, &error))?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Accepts a connection, and returns it with its peer's address.
    pub async fn accept(listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, addr) = listener.accept().await?;
        stream.set_nodelay(true)?;
        Ok((stream, addr))
    }

    pub(crate) async fn resolve(addr: &str) -> io::Result<()> {
        SYSTEM.resolve(addr).await.map(drop).map_err(|error| dial_failed(addr, &error))
    }
}

pub(crate) fn dial_failed(addr: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("failed to connect to {addr}: {error}"))
}

/// Dials the addresses of `name` in overlapping attempts. Returns the first connection, or the last error.
async fn race<S, F>(resolver: &Resolver, name: &str, connect: impl Fn(SocketAddr) -> F) -> io::Result<S>
where
    F: Future<Output = io::Result<S>>,
{
    let within = if cfg!(windows) { DIAL_TIMEOUT_WINDOWS } else { DIAL_TIMEOUT };
    race_within(resolver, name, within, connect).await
}

/// Like [`race`], with this time limit for each address.
pub(crate) async fn race_within<S, F>(
    resolver: &Resolver,
    name: &str,
    within: Duration,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<S>
where
    F: Future<Output = io::Result<S>>,
{
    let mut addresses = resolver.resolve(name).await?.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut last = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    loop {
        if let Some(address) = addresses.next() {
            resolver.dialled(name, address);
            attempts.push(tokio::time::timeout(within, connect(address)));
        }
        tokio::select! {
            biased;
            finished = attempts.next() => match finished {
                Some(Ok(Ok(stream))) => return Ok(stream),
                Some(Ok(Err(error))) => last = error,
                Some(Err(_)) => last = io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {} s", within.as_secs())),
                None => return Err(last),
            },
            () = tokio::time::sleep(ATTEMPT_DELAY), if addresses.len() > 0 => {}
        }
    }
}

/// Returns whether an accept error is transient: a reset connection, or no file descriptors left. Any other
/// error means that the listener is broken.
pub fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted, OutOfMemory, WouldBlock};
    const NO_BUFFERS: i32 = cfg_select! {
        windows => { 10_055 }
        target_vendor = "apple" => { 55 }
        _ => { 105 }
    };

    matches!(error.kind(), ConnectionAborted | ConnectionReset | Interrupted | OutOfMemory | WouldBlock)
        || is_out_of_files(error)
        || error.raw_os_error() == Some(NO_BUFFERS)
}

/// Returns whether the process or the system has no file descriptor left.
pub fn is_out_of_files(error: &io::Error) -> bool {
    // WSAEMFILE; ENFILE and EMFILE.
    let codes: &[i32] = if cfg!(windows) { &[10_024] } else { &[23, 24] };
    error.raw_os_error().is_some_and(|code| codes.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name whose addresses have these ports, resolved before time is paused.
    async fn name(ports: &'static [u16]) -> Resolver {
        let resolver =
            Resolver::new(|_| Ok(ports.iter().map(|&port| ([192, 0, 2, 1], port).into()).collect()));
        resolver.resolve("a:1").await.unwrap();
        tokio::time::pause();
        resolver
    }

    /// Ports below 10 never respond, port 10 refuses, and higher ports accept.
    async fn connect(address: SocketAddr) -> io::Result<u16> {
        match address.port() {
            ..10 => std::future::pending().await,
            10 => Err(io::ErrorKind::ConnectionRefused.into()),
            port => Ok(port),
        }
    }

    #[tokio::test]
    async fn unresponsive_addresses_do_not_hide_a_later_one() {
        let resolver = name(&[1, 10, 2, 11]).await;
        let dialled = tokio::time::timeout(ATTEMPT_DELAY * 3, race(&resolver, "a:1", connect)).await;
        assert_eq!(dialled.unwrap().unwrap(), 11);
    }

    /// The first dial is cancelled before it gets to the working addresses.
    #[tokio::test]
    async fn retries_continue_with_the_next_address() {
        let resolver = name(&[1, 2, 3, 4, 11, 12]).await;
        let dial = || tokio::time::timeout(ATTEMPT_DELAY * 7 / 2, race(&resolver, "a:1", connect));
        assert!(dial().await.is_err());
        assert_eq!((dial().await.unwrap().unwrap(), dial().await.unwrap().unwrap()), (11, 12));
    }

    #[tokio::test]
    async fn late_refusal_of_windows_is_no_timeout() {
        let resolver = name(&[10]).await;
        let refuse_late = |address| async move {
            // Sleep: on the paused clock, four repetitions of half a second.
            tokio::time::sleep(Duration::from_millis(2_100)).await;
            connect(address).await
        };

        let dialled = race_within(&resolver, "a:1", DIAL_TIMEOUT_WINDOWS, refuse_late).await;
        assert_eq!(dialled.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
    }

    #[tokio::test]
    async fn dial_fails_once_every_address_has_failed() {
        let resolver = name(&[10, 1]).await;
        assert_eq!(race(&resolver, "a:1", connect).await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
