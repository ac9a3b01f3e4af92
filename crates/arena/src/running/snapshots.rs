//! Periodic snapshots. One commit writes a snapshot, a background task reads it back, and a later commit publishes
//! it and starts to truncate the log. A crash before that commit leaves the old snapshot and the whole log.

use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::abort::Abort;
use crate::shared::Shared;
use crate::state::MatchState;
use crate::storage::journal::Journal;
use crate::storage::records::{Head, SnapshotRef};

enum Progress {
    Idle,
    Staged(SnapshotRef),
    Verifying(SnapshotRef, oneshot::Receiver<Result<(), String>>),
}

pub(crate) struct Snapshots {
    shared: Arc<Shared>,
    progress: Progress,
    /// The tick of the next attempt.
    due_tick: u64,
}

impl Snapshots {
    pub fn new(shared: &Arc<Shared>, head: &Head) -> Self {
        // A snapshot resets the count of crashes, which the other rooms of a worker may have caused.
        let is_urgent = head.crashes > 0 && shared.game.remote.is_some();
        let interval = if is_urgent { 0 } else { shared.config.snapshot_every.into() };
        let due_tick = head.snapshot.map_or(0, |it| it.tick) + interval;
        Self { shared: shared.clone(), progress: Progress::Idle, due_tick }
    }

    pub async fn take_if_due(&mut self, id: u64, state: &mut MatchState) -> Result<Option<Vec<u8>>, Abort> {
        if state.ledger.tick < self.due_tick || !matches!(self.progress, Progress::Idle) {
            return Ok(None);
        }
        self.due_tick = state.ledger.tick + u64::from(self.shared.config.snapshot_every);
        Ok(state.snapshot().await?.inspect_err(|why| self.failed(id, why)).ok())
    }

    /// Adds the next step to the journal's commit: a new snapshot, or the publication of a verified one.
    pub fn stage(&mut self, journal: &mut Journal, new: Option<Vec<u8>>) {
        if let Some(bytes) = new {
            self.progress = Progress::Staged(journal.write_snapshot(&bytes));
        }
        let Progress::Verifying(snapshot, verified) = &mut self.progress else { return };
        match (*snapshot, verified.try_recv()) {
            (_, Err(TryRecvError::Empty | TryRecvError::Closed)) => return,
            (snapshot, Ok(Ok(()))) => {
                self.publish(journal, snapshot);
                journal.head.crashes = 0;
            }
            (snapshot, Ok(Err(why))) => {
                self.failed(journal.id, &why);
                journal.discard_snapshot(snapshot);
            }
        }
        self.progress = Progress::Idle;
    }

    /// Starts to verify a snapshot that has just become durable.
    pub fn committed(&mut self, id: u64) {
        let Progress::Staged(snapshot) = self.progress else { return };
        let (store, (sender, verified)) = (self.shared.store.clone(), oneshot::channel());
        self.progress = Progress::Verifying(snapshot, verified);
        self.shared.spawn(async move {
            // The match may have ended.
            let _ =
                sender.send(store.snapshot(id, snapshot).await.map(drop).map_err(|error| error.to_string()));
        });
    }

    /// Stages a snapshot that the caller verifies and publishes itself, in place of one that is in progress.
    pub fn replace(&mut self, journal: &mut Journal, bytes: &[u8]) -> SnapshotRef {
        if let Progress::Verifying(old, _) = std::mem::replace(&mut self.progress, Progress::Idle)
            && old.tick != journal.head.tick
        {
            journal.discard_snapshot(old);
        }
        journal.write_snapshot(bytes)
    }

    /// Makes the next commit publish a snapshot. With it, a match of remote rules leaves its earlier build.
    pub fn publish(&mut self, journal: &mut Journal, snapshot: SnapshotRef) {
        let game = &self.shared.game;
        journal.publish(snapshot, self.shared.config.keep_log);
        if game.remote.is_none() {
            return;
        }

        self.due_tick = snapshot.tick + u64::from(self.shared.config.snapshot_every);
        journal.head.crashes = 0;
        if game.continues_log_of(&journal.head.build) {
            game.build.clone_into(&mut journal.head.build);
            journal.head.truncated = true;
        }
    }

    #[cfg(test)]
    pub fn is_verified(&self) -> bool {
        matches!(&self.progress, Progress::Verifying(_, verified) if !verified.is_empty())
    }

    pub fn failed(&self, match_id: u64, why: &str) {
        self.shared.stats.failed_snapshots.increment(1);
        tracing::error!(match_id, "failed to take a snapshot of a match: {why}; the log is not truncated");
    }
}
