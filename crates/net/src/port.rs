//! Reserves ports that must be known before a listener exists, or reused later: for Raft members on one
//! machine, a child process, or a restarting node.
//!
//! Binding port 0 and closing the socket is not enough, because the kernel may give that port to the next
//! bind or dial.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// Returns a loopback address that the kernel will not assign by chance while this process lives.
///
/// Any process may listen on it explicitly, one at a time, with `SO_REUSEADDR` as
/// [`Tcp::listen`](crate::Tcp::listen) sets it; without a listener, dials are refused. Each reservation holds
/// a file descriptor permanently. Outside Linux the port is merely free at this moment.
///
/// # Errors
///
/// Fails if no port or file descriptor is left.
pub fn reserve() -> io::Result<SocketAddr> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let addr = socket.local_addr()?;
    if cfg!(target_os = "linux") {
        // A bound socket that does not listen holds the port without blocking a listener.
        std::mem::forget(socket);
    }
    Ok(addr)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Tcp;

    /// Without the reservation, about 140 of these binds would get one of the ports.
    #[tokio::test]
    async fn reserved_port_is_never_assigned_by_chance() {
        let reserved: BTreeSet<_> = (0..200).map(|_| reserve().unwrap()).collect();
        assert_eq!(reserved.len(), 200);
        reserved.iter().for_each(|addr| drop(Tcp::listen(*addr).unwrap()));
        for _ in 0..5_000 {
            let listener = Tcp::listen((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
            assert!(!reserved.contains(&listener.local_addr().unwrap()));
        }
    }

    #[tokio::test]
    async fn reserved_port_takes_one_listener_at_a_time() {
        let addr = reserve().unwrap();
        let dial = async || Tcp::dial(&addr.to_string()).await.map(drop).map_err(|error| error.kind());
        for _ in 0..2 {
            assert_eq!(dial().await, Err(io::ErrorKind::ConnectionRefused));
            let _listener = Tcp::listen(addr).unwrap();
            assert_eq!(dial().await, Ok(()));
            assert_eq!(Tcp::listen(addr).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        }
    }
}
