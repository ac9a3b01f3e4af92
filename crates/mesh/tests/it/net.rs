//! An in-memory network whose addresses can be partitioned, swallow dials, or fail.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use net::NetIo;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::sync::mpsc;

const PIPE_BYTES: usize = 64 * 1024;

/// A clone is the same network.
#[derive(Clone, Default)]
pub struct Net(Arc<Mutex<World>>);

#[derive(Default)]
struct World {
    listeners: BTreeMap<SocketAddr, mpsc::Sender<(Pipe, SocketAddr)>>,
    /// Dials of these are never answered.
    black: BTreeSet<SocketAddr>,
    /// Connections by destination.
    partitions: Vec<(SocketAddr, Arc<AtomicBool>)>,
    dials: BTreeMap<SocketAddr, u64>,
    /// Ports at which the next wait for a connection fails.
    failing: BTreeSet<SocketAddr>,
}

/// One end of a connection. After a cut nothing arrives, and no error is raised.
pub struct Pipe {
    io: DuplexStream,
    partition: Arc<AtomicBool>,
}

pub struct Listener {
    net: Net,
    addr: SocketAddr,
    accepted: tokio::sync::Mutex<mpsc::Receiver<(Pipe, SocketAddr)>>,
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.net.0.lock().listeners.remove(&self.addr);
    }
}

impl Net {
    /// Nothing arrives at `addr` or from there any more, and dials are swallowed.
    pub fn partition(&self, addr: SocketAddr) {
        let mut world = self.0.lock();
        world.black.insert(addr);
        for (to, partition) in &world.partitions {
            if *to == addr {
                partition.store(true, Ordering::Relaxed);
            }
        }
    }

    /// New connections to `addr` come about again. Old ones stay as they are.
    pub fn heal(&self, addr: SocketAddr) {
        self.0.lock().black.remove(&addr);
    }

    /// The next wait for a connection at `addr` fails, as when a process has no files left.
    pub fn fail_once(&self, addr: SocketAddr) {
        self.0.lock().failing.insert(addr);
    }

    pub fn dials(&self, addr: SocketAddr) -> u64 {
        self.0.lock().dials.get(&addr).copied().unwrap_or_default()
    }
}

impl NetIo for Net {
    type Stream = Pipe;
    type Listener = Listener;
    type Detached = Pipe;

    async fn bind(&self, addr: SocketAddr) -> io::Result<Listener> {
        let (sender, accepted) = mpsc::channel(64);
        let mut world = self.0.lock();
        if world.listeners.contains_key(&addr) {
            return Err(io::Error::new(io::ErrorKind::AddrInUse, format!("{addr} is in use")));
        }
        world.listeners.insert(addr, sender);
        Ok(Listener { net: self.clone(), addr, accepted: tokio::sync::Mutex::new(accepted) })
    }

    fn local_addr(&self, listener: &Listener) -> io::Result<SocketAddr> {
        Ok(listener.addr)
    }

    async fn accept(&self, listener: &Listener) -> io::Result<(Pipe, SocketAddr)> {
        if self.0.lock().failing.remove(&listener.addr) {
            return Err(io::Error::other("the port is broken"));
        }
        match listener.accepted.lock().await.recv().await {
            Some(accepted) => Ok(accepted),
            None => std::future::pending().await,
        }
    }

    async fn connect(&self, addr: &str) -> io::Result<Pipe> {
        let addr: SocketAddr = addr.parse().map_err(io::Error::other)?;
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let partition = Arc::new(AtomicBool::new(false));
        let listener = {
            let mut world = self.0.lock();
            *world.dials.entry(addr).or_default() += 1;
            if world.black.contains(&addr) {
                None
            } else {
                world.partitions.push((addr, partition.clone()));
                Some(world.listeners.get(&addr).cloned())
            }
        };
        let Some(listener) = listener else { return std::future::pending().await };
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let from = SocketAddr::from(([127, 0, 0, 1], 9));
        let far = Pipe { io: far, partition: partition.clone() };
        listener.ok_or_else(refused)?.send((far, from)).await.map_err(|_| refused())?;
        Ok(Pipe { io: near, partition })
    }

    fn detach(&self, stream: Pipe) -> io::Result<Pipe> {
        Ok(stream)
    }

    fn attach(&self, stream: Pipe) -> io::Result<Pipe> {
        Ok(stream)
    }
}

impl Pipe {
    fn is_partitioned(&self) -> bool {
        self.partition.load(Ordering::Relaxed)
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_partitioned() {
            return Poll::Pending;
        }
        let read = Pin::new(&mut self.io).poll_read(cx, buf);
        // Bytes in flight at the cut are lost.
        if self.is_partitioned() { Poll::Pending } else { read }
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.is_partitioned() {
            return Poll::Ready(Ok(bytes.len()));
        }
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_partitioned() {
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
