//! A network whose client port is in memory, so that sessions need no file descriptors. Other ports are TCP.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use net::{NetIo, Tcp};
use tokio::io::DuplexStream;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc};
use tokio_util::either::Either;

/// The address of the in-memory port. No socket is bound to it.
pub const CLIENT_PORT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);
/// Connections that wait to be accepted. Further clients wait to send.
const BACKLOG: usize = 1_024;

/// The server's end of a connection, and the client's address.
pub type Incoming = (DuplexStream, SocketAddr);

#[derive(Clone)]
pub struct Network(Arc<Mutex<mpsc::Receiver<Incoming>>>);

impl Network {
    /// Also returns the way to connect to [`CLIENT_PORT`].
    pub fn new() -> (Self, mpsc::Sender<Incoming>) {
        let (sender, receiver) = mpsc::channel(BACKLOG);
        (Self(Arc::new(Mutex::new(receiver))), sender)
    }
}

impl NetIo for Network {
    type Stream = Either<DuplexStream, TcpStream>;
    /// `None` is the client port.
    type Listener = Option<TcpListener>;
    /// The linkd has one runtime, so streams stay attached.
    type Detached = Self::Stream;

    async fn bind(&self, addr: SocketAddr) -> io::Result<Self::Listener> {
        (addr != CLIENT_PORT).then(|| Tcp::listen(addr)).transpose()
    }

    fn local_addr(&self, listener: &Self::Listener) -> io::Result<SocketAddr> {
        listener.as_ref().map_or(Ok(CLIENT_PORT), TcpListener::local_addr)
    }

    async fn accept(&self, listener: &Self::Listener) -> io::Result<(Self::Stream, SocketAddr)> {
        if let Some(listener) = listener {
            return Tcp.accept(listener).await.map(|(stream, addr)| (Either::Right(stream), addr));
        }
        match self.0.lock().await.recv().await {
            Some((stream, addr)) => Ok((Either::Left(stream), addr)),
            None => std::future::pending().await,
        }
    }

    async fn connect(&self, addr: &str) -> io::Result<Self::Stream> {
        Tcp::dial(addr).await.map(Either::Right)
    }

    fn detach(&self, stream: Self::Stream) -> io::Result<Self::Stream> {
        Ok(stream)
    }

    fn attach(&self, stream: Self::Stream) -> io::Result<Self::Stream> {
        Ok(stream)
    }
}
