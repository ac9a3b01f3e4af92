//! Keeps the effects of a commit until it is durable.

use std::sync::atomic::{AtomicU64, Ordering};

use node::lock::Mutex;

use super::Cache;
use super::calls::Call;
use crate::flush::pipeline::Committed;

/// Commits whose effects may wait for durability at one time. The effects of further commits are dropped.
const WAITING_MAX: usize = 65_536;

/// The effects of commits that are not durable yet. They run even if the transaction's caller stops waiting,
/// because the commit remains.
#[derive(Default)]
pub(crate) struct PendingEffects {
    waiting: Mutex<Vec<(Committed, Vec<Call>)>>,
    /// The last durable batch. It changes under the lock, so that no commit waits for a batch that has passed.
    durable: AtomicU64,
}

impl PendingEffects {
    /// Drops the effects that can no longer run.
    pub fn clear(&self) {
        // Outside the lock, since their destructors are the game's.
        let waiting = std::mem::take(&mut *self.waiting.lock());
        drop(waiting);
    }
}

impl Cache {
    /// Runs the effects of a commit, or keeps them until it is durable.
    pub(crate) fn submit_effects(&self, committed: Committed, effects: Vec<Call>) {
        if committed.waits {
            let mut waiting = self.effects.waiting.lock();
            if committed.cut > self.effects.durable.load(Ordering::Relaxed) {
                if waiting.len() < WAITING_MAX {
                    return waiting.push((committed, effects));
                }
                return tracing::warn!("too many commits wait for the storage; dropping the effects of one");
            }
        }
        self.run_effects(committed, effects);
    }

    /// Runs the effects of the commits up to the durable batch `batch`.
    pub(crate) fn release_effects(&self, batch: u64) {
        let mut waiting = self.effects.waiting.lock();
        self.effects.durable.fetch_max(batch, Ordering::Relaxed);
        let ready: Vec<_> = waiting.extract_if(.., |(committed, _)| committed.cut <= batch).collect();
        drop(waiting);
        for (committed, effects) in ready {
            self.run_effects(committed, effects);
        }
    }

    fn run_effects(&self, committed: Committed, effects: Vec<Call>) {
        if committed.waits && committed.losses != self.pipeline.losses() {
            return tracing::warn!("a commit was lost before it became durable; dropping its effects");
        }
        effects.into_iter().for_each(|effect| self.calls.call(effect));
    }
}
