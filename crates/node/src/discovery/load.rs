//! Load reports: this node reports its own to the service manager and observes those of others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Epoch, NodeId};
use tokio::sync::watch;
use wire::directory as msg;

use super::Directory;

/// A node's most recently reported load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Load {
    /// Players.
    pub online: u32,
    /// Logins in the last second.
    pub online_new: u32,
    pub propose_max_online: u32,
    /// Maximum logins per second that the node wants; 0 is no limit.
    pub max_online_new: u32,
    /// 0: normal, 1: shedding load, 2: overloaded.
    pub overload: u32,
}

/// The newest load of each observed node, with the epoch that reported it.
pub type Loads = BTreeMap<NodeId, (Epoch, Load)>;

impl From<msg::Load> for Load {
    fn from(message: msg::Load) -> Self {
        let msg::Load { online, online_new, propose_max_online, max_online_new, overload } = message;
        Self { online, online_new, propose_max_online, max_online_new, overload }
    }
}

impl From<Load> for msg::Load {
    fn from(load: Load) -> Self {
        let Load { online, online_new, propose_max_online, max_online_new, overload } = load;
        Self { online, online_new, propose_max_online, max_online_new, overload }
    }
}

/// The load table, guarded by the handle's lock.
#[derive(Debug, Default)]
pub(super) struct LoadTable {
    /// This node's load, and a counter of its changes.
    own: Option<Load>,
    sent: u64,
    /// The service names whose nodes are observed.
    names: BTreeSet<String>,
    seen: watch::Sender<Arc<Loads>>,
}

impl LoadTable {
    pub fn observes(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    pub fn observed(&self) -> Vec<String> {
        self.names.iter().cloned().collect()
    }

    /// Returns this node's load if it has changed since `sent`.
    pub fn own(&self, sent: &mut u64) -> Option<msg::Load> {
        let fresh = self.sent > *sent;
        *sent = self.sent;
        self.own.filter(|_| fresh).map(msg::Load::from)
    }

    pub fn take(&self, loads: msg::Loads) {
        let entry = |load: msg::NodeLoad| {
            Some((NodeId::new(&load.node).ok()?, (Epoch(load.epoch), load.load?.into())))
        };
        let new = loads.loads.into_iter().filter_map(entry);
        self.seen.send_modify(|seen| Arc::make_mut(seen).extend(new));
    }

    /// Drops the loads of nodes that are no longer followed.
    pub fn retain(&self, followed: impl Fn(&NodeId) -> bool) {
        self.seen.send_if_modified(|seen| {
            let gone = seen.keys().any(|node| !followed(node));
            if gone {
                Arc::make_mut(seen).retain(|node, _| followed(node));
            }
            gone
        });
    }
}

impl Directory {
    /// Reports this node's load to its observers, now and in every later session. It is cheap; only the
    /// newest report is sent.
    pub fn report_load(&self, load: Load) {
        let mut loads = self.shared.loads.lock();
        if loads.own == Some(load) {
            return;
        }
        loads.own = Some(load);
        loads.sent += 1;
        drop(loads);
        self.shared.changed.notify_one();
    }

    /// Observes the load of every node that offers a service under `name`, now or later. `name` is exact or a
    /// prefix, as in [`subscribe`](Self::subscribe). Every receiver shows all loads that this node observes.
    pub fn observe(&self, name: &str) -> watch::Receiver<Arc<Loads>> {
        let mut loads = self.shared.loads.lock();
        loads.names.insert(name.to_owned());
        let seen = loads.seen.subscribe();
        drop(loads);
        // Loads follow a subscription.
        drop(self.subscribe(name));
        self.shared.changed.notify_one();
        seen
    }
}
