//! Response streams on which the peer sends nothing. Their connections are exempt from the idle timeout.

use std::net::SocketAddr;

use parking_lot::Mutex;

/// Maximum open streams in this process; well below a port's connection limit, so that probes find a slot.
const STREAMS_MAX: usize = 64;

static PEERS: Mutex<Vec<SocketAddr>> = Mutex::new(Vec::new());

/// Keeps the connection of a peer open until it is dropped.
#[derive(Debug)]
pub(crate) struct OpenStream(SocketAddr);

impl OpenStream {
    /// Returns `None` at the limit.
    pub fn new(peer: SocketAddr) -> Option<Self> {
        let mut peers = PEERS.lock();
        (peers.len() < STREAMS_MAX).then(|| {
            peers.push(peer);
            Self(peer)
        })
    }

    pub fn exists(peer: SocketAddr) -> bool {
        PEERS.lock().contains(&peer)
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        let mut peers = PEERS.lock();
        if let Some(at) = peers.iter().position(|peer| *peer == self.0) {
            peers.swap_remove(at);
        }
    }
}
