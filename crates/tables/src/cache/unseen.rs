//! Frees the records of a provider without its storage, except those that the seen commits need.

use base::NodeId;
use storage::{Backend, BackendError, FailureKind};

use super::Cache;
use super::watchers::Invalidation;
use crate::cell::permit::Event;
use crate::cell::{CellRef, LockCell};
use crate::commit_log::replay;
use crate::commit_log::scheduler::Scheduler;
use crate::error::Error;
use crate::flush::cancellation::Cancellation;
use crate::flush::pipeline::Phase;

/// The error of a transaction that would keep a record from the healthy providers.
pub(crate) fn left_to_others() -> Error {
    let text = "this provider cannot use its records, and leaves them to the others".to_owned();
    BackendError::Database { trouble: FailureKind::Away, text }.into()
}

/// Cancels a batch of `node` and applies its commit log. Returns whether the batch was written.
pub(crate) async fn cancel(
    backend: &dyn Backend,
    node: &NodeId,
    cancellation: Cancellation,
) -> Result<bool, BackendError> {
    let is_written = cancellation.apply(backend, node).await?;
    replay::apply_all(backend).await?;

    // This read waits until the standby has everything that is visible. A failover before it may have lost the batch.
    backend.schema().await?;
    Ok(is_written && cancellation.apply(backend, node).await?)
}

impl Cache {
    /// See [`Db::abandon_unacknowledged`](crate::Db::abandon_unacknowledged).
    pub(crate) fn abandon_unacknowledged(&self) -> bool {
        let locks_records = self.pipeline.latest().0 != 0 || !self.log.is_empty();
        if !locks_records || self.pipeline.open.acknowledged() > self.pipeline.durable() {
            return false;
        }
        self.lose();
        self.io.abandon();
        true
    }

    /// Drops the unseen commits, or returns the batch that must be [cancelled](cancel) before that.
    pub(crate) fn drop_unseen(&self) -> Option<Cancellation> {
        if self.pipeline.has_unseen() || !self.log.is_empty() {
            self.pipeline.cancel();
            self.end_unseen(None);
        }
        self.pipeline.cancelling().map(|(_, cancellation, _)| cancellation)
    }

    /// Completes [`drop_unseen`](Self::drop_unseen) with the result of [`cancel`]. A late result is ignored.
    pub(crate) fn cancelled(&self, cancellation: Cancellation, is_written: bool) {
        let Some((batch, ..)) = self.pipeline.cancelling().filter(|(_, pending, _)| *pending == cancellation)
        else {
            return;
        };
        if !self.pipeline.claim(batch, &[Phase::Cancelling]) {
            return;
        }

        self.log.end_batch(is_written);
        self.log.with(Scheduler::applied_elsewhere);
        // The cancelled batch may be waiting for that write-back.
        self.log.progressed.notify_one();
        if is_written {
            self.release_effects(batch);
        }
        self.end_unseen(Some(is_written));
    }

    /// Does the work of another provider for the batch that is being cancelled, if there is one.
    ///
    /// # Errors
    ///
    /// Returns an error after which the call must be repeated.
    pub(crate) async fn complete_cancellation(&self, backend: &dyn Backend) -> Result<(), BackendError> {
        let Some((batch, cancellation, losses)) = self.pipeline.cancelling() else { return Ok(()) };
        match cancel(backend, self.pipeline.node(), cancellation).await {
            Ok(is_written) => self.cancelled(cancellation, is_written),
            Err(
                error @ (BackendError::Fenced { .. }
                | BackendError::Order { .. }
                | BackendError::Bounds { .. }),
            ) => {
                self.reject(batch, losses != self.pipeline.losses(), &error);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn end_unseen(&self, is_written: Option<bool>) {
        let dropped = self.pipeline.drop_unseen(is_written, || self.log.is_empty(), || self.index.all());
        self.grown(dropped.grown);
        for cell in &dropped.cells {
            let _locked = cell.locked();
            self.watchers.invalidate(cell, Invalidation::Revoked);
        }
        if dropped.commits > 0 {
            tracing::warn!(
                commits = dropped.commits,
                locked_records = self.pipeline.open.records(),
                "dropped unacknowledged commits, so that healthy providers can acquire their records"
            );
        }

        self.changed.notify_waiters();
        self.look();
        self.flush(true);
    }

    /// Returns whether another provider can write the record only after this one has written to the storage.
    pub(crate) fn is_locked(&self, cell: &CellRef) -> bool {
        self.facts(&cell.locked(), &Event::LetGo).dirty
    }
}
