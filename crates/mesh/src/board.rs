//! What every thread may look at without a lock: the nodes as they are now, and the connection to each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Epoch, NodeId};
use net::link::Link;

use crate::error::Unreachable;
use crate::peers::State;

/// One look at everybody.
#[derive(Debug, Default)]
pub struct Board {
    pub nodes: BTreeMap<NodeId, Seen>,
    /// Somewhere nobody has answered so far and no dial has failed, so that a node that is not known may be there.
    pub unknown_places: bool,
}

/// One node.
#[derive(Debug, Clone)]
pub struct Seen {
    pub state: State,
    pub epoch: Epoch,
    /// The last dial of it came to nothing.
    pub failed: bool,
    /// The connection that we dialled, while the node is online or suspect.
    pub link: Option<Arc<Link>>,
    /// What it offers; `None`: it has not said since it was connected to.
    pub names: Option<Arc<BTreeSet<String>>>,
    pub traffic: Arc<Traffic>,
}

/// Messages to and from one node: calls, what is sent one way, answers. Beats and tables are none.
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

impl Board {
    /// The node, if something can be sent to it now.
    pub fn reach(&self, node: &NodeId) -> Result<(&Seen, &Arc<Link>), Unreachable> {
        let seen = self.nodes.get(node).ok_or_else(|| Unreachable::NotFound(node.to_string()))?;
        if let Some(why) = Unreachable::of(node, seen.state) {
            return Err(why);
        }
        let link = seen.link.as_ref().ok_or_else(|| Unreachable::Offline(node.clone()))?;
        Ok((seen, link))
    }
}
