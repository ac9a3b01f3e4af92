//! Core: the persistent state. One type serves for both saving and restoring.

use base::{Epoch, Mono, NodeId, Span};

use super::{Action, Directory, Last};

/// A state change that must be durable before it is visible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Save {
    /// The last epoch of a node id.
    Epoch {
        node: NodeId,
        epoch: u64,
    },
    /// Removes the epoch of a long-departed node ID.
    ForgetEpoch {
        node: NodeId,
    },
    /// The highest epoch issued or reported.
    EpochMax {
        epoch: u64,
    },
    /// A claim. Wall clocks are not trusted, so a restart renews its full TTL.
    Claim {
        key: String,
        value: Box<[u8]>,
        ttl: Span,
        node: Option<NodeId>,
    },
    Unclaim {
        key: String,
    },
    /// The IDs of this sequence below `next` are allocated.
    Ids {
        name: String,
        next: u64,
    },
    /// A node's current and orphaned offline IDs. Empty removes the entry.
    Offline {
        node: NodeId,
        ids: Vec<String>,
    },
}

impl Action {
    pub(super) fn save(save: Save) -> Self {
        Self::Save(save)
    }
}

impl Directory {
    /// Restores the saved state, before the first event.
    pub fn restore(&mut self, now: Mono, saved: impl IntoIterator<Item = Save>) {
        let mut left = Vec::new();
        for save in saved {
            match save {
                Save::Epoch { node, epoch } => {
                    self.epoch_max = self.epoch_max.max(epoch);
                    // A persisted epoch cannot be a repeat, so it is never revoked.
                    self.epochs.insert(node, Last { epoch, given_here: false, is_reported: false });
                }
                Save::ForgetEpoch { node } => drop(self.epochs.remove(&node)),
                Save::EpochMax { epoch } => self.epoch_max = self.epoch_max.max(epoch),
                Save::Claim { key, value, ttl, node } => self.claims.restore(now, &key, value, ttl, node),
                Save::Unclaim { key } => self.claims.forget(&key),
                Save::Ids { name, next } => self.ids.restore(name, next),
                Save::Offline { node, ids } => left.push((node, ids)),
            }
        }
        // A node that does not return counts as offline since this restart.
        let due = now + self.settings.terms.offline_linger;
        for (node, ids) in left {
            let epoch = Epoch(self.epochs.get(&node).map_or(0, |last| last.epoch));
            self.offline.restore(&node, epoch, ids, due);
        }
    }
}
