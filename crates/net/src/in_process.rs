//! Ports that exist only in this process, for nodes that run together. The
//! [machine's network](crate::Network::machine) listens on them and dials them through memory, so no other
//! program can connect.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use parking_lot::Mutex;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;

use crate::machine::Arrivals;

/// The address of the loopback network itself. It counts as loopback, so nodes need no certificates.
const HOST: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 0));
/// Connections that are not accepted yet. Further ones are refused.
const BACKLOG: usize = 1_024;
/// Unread bytes per direction. Beyond them the writer waits.
const BUFFER_BYTES_MAX: usize = 1024 * 1024;

/// The queue of a port's listener, once it has had one.
type Port = Option<mpsc::Sender<(DuplexStream, SocketAddr)>>;

/// Port 1 comes first.
static PORTS: Mutex<Vec<Port>> = Mutex::new(Vec::new());

/// Returns a new address, which stays reserved until the process ends.
///
/// # Panics
///
/// Panics after 65,535 addresses.
pub fn reserve() -> SocketAddr {
    let mut ports = PORTS.lock();
    ports.push(None);
    #[expect(clippy::expect_used, reason = "a process reserves a few addresses at its start")]
    SocketAddr::new(HOST, u16::try_from(ports.len()).expect("fewer than 65,536 addresses are reserved"))
}

/// Returns `None` if the address is not reserved.
pub(crate) fn listen(addr: SocketAddr) -> Option<io::Result<Arrivals>> {
    with_port(addr, |port| {
        if port.as_ref().is_some_and(|listener| !listener.is_closed()) {
            return Err(io::ErrorKind::AddrInUse.into());
        }

        let (listener, arrivals) = mpsc::channel(BACKLOG);
        *port = Some(listener);
        Ok(arrivals)
    })
}

/// Returns `None` if the address is not reserved.
pub(crate) fn connect(addr: &str) -> Option<io::Result<DuplexStream>> {
    let addr = addr.parse().ok()?;
    with_port(addr, |port| {
        let listener = port.as_ref().ok_or(io::ErrorKind::ConnectionRefused)?;
        let (near, far) = tokio::io::duplex(BUFFER_BYTES_MAX);
        listener.try_send((far, addr)).map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(near)
    })
}

fn with_port<T>(addr: SocketAddr, work: impl FnOnce(&mut Port) -> T) -> Option<T> {
    let index = usize::from(addr.port()).checked_sub(1).filter(|_| addr.ip() == HOST)?;
    PORTS.lock().get_mut(index).map(work)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::Network;
    use crate::machine::Stream;

    #[tokio::test]
    async fn reserved_port_works_without_a_socket() {
        let addr = reserve();
        let listener = Network::listen(addr).unwrap();
        assert_eq!(Network::listen(addr).unwrap_err().kind(), io::ErrorKind::AddrInUse);

        let mut near = Network::machine().connect(&addr.to_string()).await.unwrap();
        assert!(!matches!(near, Stream::Real(_)));
        near.write_u8(7).await.unwrap();
        assert_eq!(listener.accept().await.unwrap().0.read_u8().await.unwrap(), 7);

        drop(listener);
        assert!(Network::machine().connect(&addr.to_string()).await.is_err());
    }
}
