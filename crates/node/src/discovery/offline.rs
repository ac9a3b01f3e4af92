//! Failover of a lost node's work to another node.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::{Epoch, NodeId};
use tokio::sync::mpsc;
use wire::directory as msg;

use super::{Directory, Shared};

/// Maximum number of takeover requests queued for one receiver. Further ones are declined and go to another
/// node.
const WAITING_MAX: usize = 64;

/// A request to take over the work of a lost node. [`taken`](Self::taken) accepts it; dropping it declines,
/// and another node is asked. The same work may be offered twice, so a takeover must be idempotent.
#[derive(Debug)]
pub struct Offline {
    pub id: String,
    pub node: NodeId,
    /// The lost node's last epoch.
    pub epoch: Epoch,
    seq: u64,
    taken: bool,
    shared: Arc<Shared>,
}

impl Offline {
    pub fn taken(mut self) {
        self.taken = true;
    }
}

impl Drop for Offline {
    fn drop(&mut self) {
        let answer = msg::OfflineTaken { seq: self.seq, taken: self.taken };
        self.shared.takeovers.lock().answers.push_back(answer);
        self.shared.changed.notify_one();
    }
}

/// The takeover table, guarded by the handle's lock.
#[derive(Debug, Default)]
pub(super) struct Takeovers {
    named: BTreeMap<String, mpsc::Sender<Offline>>,
    /// How often `named` changed.
    changes: u64,
    /// At most one for each request.
    answers: VecDeque<msg::OfflineTaken>,
}

impl Takeovers {
    /// Discards the replies to an earlier session's requests.
    pub fn open(&mut self) {
        self.answers.clear();
    }

    /// Returns the ids to register if they have changed since `named`.
    pub fn names(&mut self, named: &mut u64) -> Option<msg::OfflineIds> {
        let before = self.named.len();
        self.named.retain(|_, receiver| !receiver.is_closed());
        self.changes += u64::from(self.named.len() != before);
        let fresh = self.changes > *named;
        *named = self.changes;
        fresh.then(|| msg::OfflineIds { ids: self.named.keys().cloned().collect() })
    }

    pub fn next_answer(&mut self) -> Option<msg::OfflineTaken> {
        self.answers.pop_front()
    }
}

impl Shared {
    /// Passes a takeover request to its receiver, or declines it if there is none.
    pub(super) fn offer_takeover(self: &Arc<Self>, question: msg::Offline) {
        let msg::Offline { seq, id, node, epoch } = question;
        let Ok(node) = NodeId::new(&node) else { return };
        let receiver = self.takeovers.lock().named.get(&id).cloned();
        let offline = Offline { id, node, epoch: Epoch(epoch), seq, taken: false, shared: self.clone() };
        if let Some(receiver) = receiver {
            // A full or closed channel returns the request, and dropping it declines.
            drop(receiver.try_send(offline));
        }
    }
}

impl Directory {
    /// Registers work, such as timers, that another node must take over if this one is lost.
    ///
    /// When a node with the same id has been gone for the service manager's `offline_linger`, one of the
    /// others receives an [`Offline`] here. Dropping the receiver unregisters the id; registering it again
    /// replaces the receiver.
    pub fn name_offline(&self, id: &str) -> mpsc::Receiver<Offline> {
        let (receiver, pending) = mpsc::channel(WAITING_MAX);
        let mut takeovers = self.shared.takeovers.lock();
        takeovers.named.insert(id.to_owned(), receiver);
        takeovers.changes += 1;
        drop(takeovers);
        self.shared.changed.notify_one();
        pending
    }
}
