//! The seam for a network that is not the machine's, such as a test's with faults or a benchmark's tunnel. See
//! [`Network::custom`](crate::Network::custom). Real sockets never pass through these traits.

use std::fmt::{self, Debug};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};

use crate::machine::{Listener, Stream};

/// A pending operation of a custom network. It must be cancel-safe.
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// The operations of a [`Network`](crate::Network). One that only serves clients needs only `connect`.
pub trait CustomNetwork: Send + Sync + 'static {
    fn connect<'a>(&'a self, addr: &'a str) -> Pending<'a, Stream>;

    fn bind(&self, _addr: SocketAddr) -> Pending<'_, Listener> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    fn resolve<'a>(&'a self, _addr: &'a str) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }
}

/// The operations of a [`Listener`]. The port closes when it is dropped.
pub trait CustomListener: Send + Sync + 'static {
    fn local_addr(&self) -> io::Result<SocketAddr>;
    fn accept(&self) -> Pending<'_, (Stream, SocketAddr)>;
}

/// A byte stream that can move between runtimes.
pub trait CustomStream: AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static> CustomStream for S {}

impl Debug for dyn CustomNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CustomNetwork")
    }
}

impl Debug for dyn CustomListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CustomListener")
    }
}

impl Debug for dyn CustomStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CustomStream")
    }
}
