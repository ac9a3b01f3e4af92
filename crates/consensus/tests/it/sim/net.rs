//! turmoil's sockets as a network. Each call belongs to the host that runs it.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use net::custom::{CustomListener, CustomNetwork, Pending};
use net::io::DIAL_TIMEOUT;
use net::machine::{Listener, Stream};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::net::{TcpListener, TcpStream};

/// The network of one process. Hosts are dialled by name; a listener on every address of its host has the address
/// 0.0.0.0.
#[derive(Debug, Clone, Default)]
pub struct Simulated(Arc<Mutex<Vec<Weak<Slot>>>>);

type Slot = Mutex<Option<TcpStream>>;

/// A connection, for as long as its process lives.
struct Socket(Arc<Slot>);

struct Port {
    listener: TcpListener,
    net: Simulated,
}

impl Simulated {
    /// Simulates a power loss: drops all connections without notifying the peers. Call it outside the
    /// simulation, before the host's tasks are dropped, since they would close their connections in a
    /// nondeterministic order.
    pub fn disconnect(&self) {
        for slot in self.0.lock().drain(..).filter_map(|slot| slot.upgrade()) {
            slot.lock().take();
        }
    }

    fn socket(&self, stream: TcpStream) -> Stream {
        let slot = Arc::new(Mutex::new(Some(stream)));
        let mut slots = self.0.lock();
        slots.retain(|slot| slot.strong_count() > 0);
        slots.push(Arc::downgrade(&slot));
        Stream::Custom(Box::new(Socket(slot)))
    }
}

impl CustomNetwork for Simulated {
    fn bind(&self, addr: SocketAddr) -> Pending<'_, Listener> {
        Box::pin(async move {
            let listener = TcpListener::bind(addr).await?;
            Ok(Listener::Custom(Box::new(Port { listener, net: self.clone() })))
        })
    }

    fn connect<'a>(&'a self, addr: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let dialled = tokio::time::timeout(DIAL_TIMEOUT, TcpStream::connect(addr)).await;
            dialled.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map(|stream| self.socket(stream))
        })
    }
}

impl CustomListener for Port {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    fn accept(&self) -> Pending<'_, (Stream, SocketAddr)> {
        Box::pin(async move {
            let (stream, addr) = self.listener.accept().await?;
            Ok((self.net.socket(stream), addr))
        })
    }
}

impl Socket {
    fn poll<T>(&self, poll: impl FnOnce(Pin<&mut TcpStream>) -> Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        match &mut *self.0.lock() {
            Some(stream) => poll(Pin::new(stream)),
            None => Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_read(cx, buf))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.poll(|stream| stream.poll_write(cx, buf))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_shutdown(cx))
    }
}
