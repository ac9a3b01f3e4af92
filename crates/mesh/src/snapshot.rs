//! A lock-free snapshot of the peers and their connections, readable from every thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Epoch, NodeId};
use net::link::Link;

use crate::error::Unreachable;
use crate::peers::State;

/// A snapshot of all peers.
#[derive(Debug, Default)]
pub struct Snapshot {
    pub nodes: BTreeMap<NodeId, PeerView>,
    /// Some listed address has neither answered nor failed, so an unknown node may be behind it.
    pub unknown_endpoints: bool,
}

/// One node.
#[derive(Debug, Clone)]
pub struct PeerView {
    pub state: State,
    pub epoch: Epoch,
    /// The last dial failed.
    pub failed: bool,
    /// The outbound connection, while the node is online or suspect.
    pub link: Option<Arc<Link>>,
    /// Its services; `None` until its table arrives on the current connection.
    pub names: Option<Arc<BTreeSet<String>>>,
    pub traffic: Arc<Traffic>,
}

/// Counts of calls, one-way messages and replies for one node. Heartbeats and tables are not counted.
#[derive(Debug, Default)]
pub struct Traffic {
    pub sent: AtomicU64,
    pub received: AtomicU64,
}

impl Traffic {
    pub fn sent(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
    }

    pub fn received(&self) {
        self.received.fetch_add(1, Ordering::Relaxed);
    }
}

impl Snapshot {
    /// Returns the node and its connection, if it is reachable now.
    pub fn reach(&self, node: &NodeId) -> Result<(&PeerView, &Arc<Link>), Unreachable> {
        let seen = self.nodes.get(node).ok_or_else(|| Unreachable::NotFound(node.to_string()))?;
        if let Some(why) = Unreachable::of(node, seen.state) {
            return Err(why);
        }
        let link = seen.link.as_ref().ok_or_else(|| Unreachable::Offline(node.clone()))?;
        Ok((seen, link))
    }
}
