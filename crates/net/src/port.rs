//! Ports that must be known before anybody listens on them, or again after: those of a group's members on one machine, of a
//! program that is told where to listen, of a node that comes back.
//!
//! To bind port 0, read the number and let go is not enough: the system gives that port to whoever binds or dials next.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// An address on loopback that the system gives to nobody by chance while this process lives. Any process may listen there by
/// naming it, one at a time, with `SO_REUSEADDR` as [`Tcp::listen`](crate::Tcp::listen) has it; between them dials are refused.
///
/// Each takes a file descriptor for good. Outside Linux a port can't be kept so, and is only free now.
///
/// Errors: the system has no port or no descriptor left.
pub fn reserve() -> io::Result<SocketAddr> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let addr = socket.local_addr()?;
    if cfg!(target_os = "linux") {
        // Bound and not listening: it keeps the port, and is in no listener's way.
        std::mem::forget(socket);
    }
    Ok(addr)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Tcp;

    /// Were they let go of, about 140 of these binds would get one.
    #[tokio::test]
    async fn a_reserved_port_goes_to_nobody_by_chance() {
        let reserved: BTreeSet<_> = (0..200).map(|_| reserve().unwrap()).collect();
        assert_eq!(reserved.len(), 200);
        reserved.iter().for_each(|addr| drop(Tcp::listen(*addr).unwrap()));
        for _ in 0..5_000 {
            let listener = Tcp::listen((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
            assert!(!reserved.contains(&listener.local_addr().unwrap()));
        }
    }

    #[tokio::test]
    async fn one_at_a_time_listens_there_and_between_them_dials_are_refused() {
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
