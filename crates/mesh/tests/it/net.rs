//! An in-memory network whose addresses can be partitioned, swallow dials, or fail.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use net::Network;
use net::custom::{CustomListener, CustomNetwork, Pending};
use net::machine::{Listener, Stream};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::sync::mpsc;

const PIPE_BYTES: usize = 64 * 1024;

/// A clone is the same network.
#[derive(Clone, Default)]
pub struct Net(Arc<Mutex<World>>);

#[derive(Default)]
struct World {
    listeners: BTreeMap<SocketAddr, mpsc::Sender<(Stream, SocketAddr)>>,
    /// Dials of these are never answered.
    black: BTreeSet<SocketAddr>,
    /// Connections by destination.
    partitions: Vec<(SocketAddr, Arc<AtomicBool>)>,
    dials: BTreeMap<SocketAddr, u64>,
    /// Ports at which the next wait for a connection fails.
    failing: BTreeSet<SocketAddr>,
}

/// One end of a connection. After a cut nothing arrives, and no error is raised.
struct Pipe {
    io: DuplexStream,
    partition: Arc<AtomicBool>,
}

struct Port {
    net: Net,
    addr: SocketAddr,
    accepted: tokio::sync::Mutex<mpsc::Receiver<(Stream, SocketAddr)>>,
}

impl Drop for Port {
    fn drop(&mut self) {
        self.net.0.lock().listeners.remove(&self.addr);
    }
}

impl Net {
    pub fn network(&self) -> Network {
        Network::custom(self.clone())
    }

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

impl CustomNetwork for Net {
    fn bind(&self, addr: SocketAddr) -> Pending<'_, Listener> {
        Box::pin(async move {
            let (sender, accepted) = mpsc::channel(64);
            let mut world = self.0.lock();
            if world.listeners.contains_key(&addr) {
                return Err(io::Error::new(io::ErrorKind::AddrInUse, format!("{addr} is in use")));
            }
            world.listeners.insert(addr, sender);
            let port = Port { net: self.clone(), addr, accepted: tokio::sync::Mutex::new(accepted) };
            Ok(Listener::Custom(Box::new(port)))
        })
    }

    fn connect<'a>(&'a self, addr: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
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
            let far = Stream::Custom(Box::new(Pipe { io: far, partition: partition.clone() }));
            listener.ok_or_else(refused)?.send((far, from)).await.map_err(|_| refused())?;
            Ok(Stream::Custom(Box::new(Pipe { io: near, partition })))
        })
    }
}

impl CustomListener for Port {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.addr)
    }

    fn accept(&self) -> Pending<'_, (Stream, SocketAddr)> {
        Box::pin(async move {
            if self.net.0.lock().failing.remove(&self.addr) {
                return Err(io::Error::other("the port is broken"));
            }
            match self.accepted.lock().await.recv().await {
                Some(accepted) => Ok(accepted),
                None => std::future::pending().await,
            }
        })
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
