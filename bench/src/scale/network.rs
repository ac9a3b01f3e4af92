//! A network whose client port is in memory, so that sessions need no file descriptors. Other ports are TCP.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use net::custom::{CustomListener, CustomNetwork, Pending};
use net::machine::{Listener, Stream};
use net::{Network, Tcp};
use tokio::io::DuplexStream;
use tokio::sync::{Mutex, mpsc};

/// The address of the in-memory port. No socket is bound to it.
pub const CLIENT_PORT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);
/// Connections that wait to be accepted. Further clients wait to send.
const BACKLOG: usize = 1_024;

/// The server's end of a connection, and the client's address.
pub type Incoming = (DuplexStream, SocketAddr);

/// Returns the network, and the way to connect to [`CLIENT_PORT`].
pub fn with_client_port() -> (Network, mpsc::Sender<Incoming>) {
    let (sender, receiver) = mpsc::channel(BACKLOG);
    (Network::custom(ClientPort(Arc::new(Mutex::new(receiver)))), sender)
}

#[derive(Clone)]
struct ClientPort(Arc<Mutex<mpsc::Receiver<Incoming>>>);

impl CustomNetwork for ClientPort {
    fn bind(&self, addr: SocketAddr) -> Pending<'_, Listener> {
        Box::pin(async move {
            if addr == CLIENT_PORT {
                return Ok(Listener::Custom(Box::new(self.clone())));
            }
            Tcp::listen(addr).map(Listener::Real)
        })
    }

    fn connect<'a>(&'a self, addr: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move { Tcp::dial(addr).await.map(Stream::Real) })
    }
}

impl CustomListener for ClientPort {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(CLIENT_PORT)
    }

    fn accept(&self) -> Pending<'_, (Stream, SocketAddr)> {
        Box::pin(async move {
            match self.0.lock().await.recv().await {
                Some((stream, addr)) => Ok((Stream::Simulated(stream), addr)),
                None => std::future::pending().await,
            }
        })
    }
}
