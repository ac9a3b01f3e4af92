//! Connects the cache to its commit log. It has no timers, so the simulator runs it as the shell does.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use base::{Mono, NodeId};
use node::lock::Mutex;
use storage::{Backend, BackendError, Batch, Csn, TableId};
use tokio::sync::Notify;
use wire::cache::message::LogSupport;

use super::Cache;
use crate::cell::Cell;
use crate::commit_log::entry::Position;
use crate::commit_log::replay::{self, Replay};
use crate::commit_log::scheduler::{Job, Scheduler};
use crate::flush::pipeline::{Phase, SealedBatch};
use crate::global_cache_client::{Evicted, ToArbiter};
use crate::schema::logs;

/// The flusher's next step for a sealed batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Admission {
    Write,
    /// Try again after the next write-back.
    Wait,
    /// Nothing: the batch's session was lost.
    Dropped,
}

/// The scheduler of a provider's log, for use from any thread.
#[derive(Debug, Default)]
pub(crate) struct CommitLog {
    scheduler: Mutex<Scheduler>,
    /// Whether any table is deferred. Otherwise commits take no lock here.
    is_used: AtomicBool,
    /// The oldest batch in the log, or 0.
    oldest: AtomicU64,
    /// Set from the loss of a session until the next one.
    is_orphaned: AtomicBool,
    /// Notified when the time of the next job changes.
    pub rescheduled: Notify,
    /// Notified when a job ends.
    pub progressed: Notify,
}

impl CommitLog {
    /// Runs `code` on the scheduler and publishes its effects.
    pub fn with<T>(&self, code: impl FnOnce(&mut Scheduler) -> T) -> T {
        let mut scheduler = self.scheduler.lock();
        let due = scheduler.due();
        let result = code(&mut scheduler);
        self.oldest.store(scheduler.oldest().unwrap_or(0), Ordering::Release);
        if scheduler.due() != due {
            self.rescheduled.notify_one();
        }
        result
    }

    pub fn defer(&self, table: TableId) {
        self.scheduler.lock().tables.insert(table);
        self.is_used.store(true, Ordering::Release);
    }

    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Acquire)
    }

    pub fn defers(&self, table: TableId) -> bool {
        self.is_used() && self.scheduler.lock().tables.contains(&table)
    }

    /// Whether the record's last commit, if it is durable, is only in the log.
    pub(super) fn holds(&self, cell: &Cell) -> bool {
        (1..=cell.cut).contains(&self.oldest.load(Ordering::Acquire)) && self.defers(cell.shelf.meta().id)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.oldest.load(Ordering::Acquire) == 0
    }

    pub(super) fn end_batch(&self, is_durable: bool) {
        if self.is_used() {
            self.with(|log| log.end_batch(is_durable));
        }
    }

    pub(super) fn update_support(&self, sent: Mono, support: &LogSupport) {
        if support.all_apply {
            self.with(|log| log.allowed_at = Some(sent));
        }
    }

    pub(super) fn is_orphaned(&self) -> bool {
        self.is_orphaned.load(Ordering::Acquire)
    }

    pub(super) fn set_orphaned(&self, is_orphaned: bool) {
        self.is_orphaned.store(is_orphaned && self.is_used(), Ordering::Release);
    }
}

impl Cache {
    /// Moves the deferred changes of a batch into log entries, if it can be written now.
    pub(crate) fn admit(&self, sealed: &SealedBatch, batch: &mut Batch) -> Admission {
        if !self.log.is_used() {
            return Admission::Write;
        }
        let is_ready = self.log.with(|log| log.admit(self.now(), sealed.cut, batch));
        self.health.is_log_full.store(!is_ready, Ordering::Relaxed);
        // The scheduler may have left a lost session's entries to recovery, which would undo this batch.
        let is_cancelled = self.pipeline.phase(sealed.cut).is_none_or(|phase| phase == Phase::Ending);
        if is_cancelled || self.pipeline.is_dropped(sealed) {
            self.log.end_batch(false);
            self.health.is_log_full.store(false, Ordering::Relaxed);
            if self.pipeline.claim(sealed.cut, &[Phase::Writing]) {
                self.pipeline.refused();
            }
            return Admission::Dropped;
        }
        if is_ready { Admission::Write } else { Admission::Wait }
    }

    /// Requests the row of a record that another provider waits for.
    pub(super) fn hurry_write_back(&self, cell: &Cell) {
        if self.log.defers(cell.shelf.meta().id) {
            self.log.with(|log| log.hurry(self.now(), cell.cut));
        }
    }

    /// Queues a message for the global cache. A provider that has dropped its records no longer knows which are
    /// only in its log, so it keeps its grants until it is evicted. The next session resends the acquires.
    pub(super) fn queue_message(&self, message: ToArbiter) {
        if !self.log.is_orphaned() {
            self.global_cache.say(&mut vec![message]);
        }
    }

    /// Runs the log's next job, if one is due. Calls must not overlap.
    pub(crate) async fn maintain_log(&self, backend: &dyn Backend) -> Result<(), BackendError> {
        let began = self.now();
        let Some(job) = self.log.with(|log| log.start(began)) else { return Ok(()) };
        match run_job(backend, self.pipeline.node(), job).await {
            Ok(()) => {
                let took = self.now().since(began);
                tracing::debug!(?job, %took, "finished a job of the commit log");
                self.log.with(|log| log.finish(job, began, took));
            }
            Err(error @ (BackendError::Order { .. } | BackendError::Bounds { .. })) => {
                tracing::error!(%error, "failed to write back the commit log: the storage lacks acknowledged commits; \
                    dropping all cached records and starting a new session");
                self.lose();
                // Each batch had at least one commit.
                self.pipeline.count_lost(self.log.with(Scheduler::abandon));
                self.io.abandon();
            }
            Err(error) => return Err(error),
        }
        self.log.progressed.notify_one();
        self.look();
        Ok(())
    }
}

async fn run_job(backend: &dyn Backend, node: &NodeId, job: Job) -> Result<(), BackendError> {
    match job {
        // It always writes, so that an earlier removal which timed out cannot take effect afterwards.
        Job::List(fence) => {
            let list = |listed: &mut logs::Sessions| {
                listed.insert((node.clone(), fence));
                true
            };
            logs::update(backend, list).await
        }
        Job::Unlist(fence) => {
            let ended = Evicted { node: Some(node.clone()), below: fence.next() };
            replay::recover(backend, &[ended]).await.map(drop)
        }
        Job::WriteBack { through, entries, csn } => {
            let mut replay = Replay::new(backend, node, through);
            replay.expected = entries;
            if replay.run().await? == Some(through) {
                Ok(())
            } else {
                confirm(backend, node, through, csn).await
            }
        }
    }
}

/// Checks that entries are missing because another applier has written their rows durably, and not because the
/// storage has lost them in a failover.
async fn confirm(
    backend: &dyn Backend,
    node: &NodeId,
    through: Position,
    csn: Csn,
) -> Result<(), BackendError> {
    let (fence, durable) = backend.durable(node.clone()).await?.unwrap_or_default();
    if (fence, durable) < (through.fence, csn) {
        return Err(BackendError::Order { first: csn, last: csn, durable });
    }
    // This read waits until the standby has everything that is visible.
    backend.schema().await.map(drop)
}
