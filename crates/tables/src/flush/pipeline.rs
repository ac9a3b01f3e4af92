//! Seals group-commit batches, one at a time, and tracks which are durable.

mod unseen;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Epoch, Fence, NodeId};
use net::InOrder;
use node::lock::Mutex;
use storage::{Batch, Change, Csn, Granted, TableId};
use tokio::sync::watch;

pub(crate) use self::unseen::Phase;
use self::unseen::Sent;
use super::cancellation::Cancellation;
use super::open::{Open, Taken};
use crate::cell::{LockCell, Written};
use crate::error::Error;
use crate::history::line::PendingRow;
use crate::lock_order;

/// A commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Committed {
    /// The batch that makes its reads and writes durable, provided that no more than `losses` sessions are
    /// lost.
    pub cut: u64,
    pub losses: u64,
    /// Whether the result must wait for durability.
    pub waits: bool,
}

/// How far commits are durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Durable {
    /// All batches up to this one are durable, unless they were lost.
    pub cut: u64,
    /// Number of lost sessions. Dropping the unseen commits counts as one.
    pub losses: u64,
}

/// The flush pipeline of one provider.
#[derive(Debug)]
pub struct Pipeline {
    pub open: Open,
    node: NodeId,
    state: Mutex<State, { lock_order::PIPELINE }>,
    durable: watch::Sender<Durable>,
    /// Lock-free copies of the two fields of `durable`.
    durable_batch: AtomicU64,
    losses: AtomicU64,
    /// A copy of the fence's epoch, for callers that hold a record and so must not lock `state`.
    epoch: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// The fence for writes, or `None` while writing is halted.
    fence: Option<Fence>,
    /// The last commit that is in a batch.
    csn: Csn,
    /// The batch being written.
    in_flight: Option<u64>,
    commits_in_flight: u64,
    sent: Option<Sent>,
    /// For each lost session, the last batch that was durable.
    floors: Vec<u64>,
    lost: u64,
    /// How often the unseen commits were dropped.
    drops: u64,
}

/// A sealed batch whose values are not yet encoded.
#[derive(Debug)]
pub struct SealedBatch {
    pub cut: u64,
    pub commits: u64,
    node: NodeId,
    fence: Fence,
    first: Csn,
    last: Csn,
    changes: Vec<Unwritten>,
    lines: Arc<Vec<PendingRow>>,
    /// By how many bytes the records have grown in memory.
    pub grown: isize,
    /// Number of sessions lost before it was sealed.
    losses: u64,
}

struct Unwritten {
    table: TableId,
    key: Box<[u8]>,
    granted: Granted,
    written: Written,
}

impl std::fmt::Debug for Unwritten {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Unwritten")
            .field("table", &self.table)
            .field("version", &self.written.version)
            .finish()
    }
}

impl SealedBatch {
    pub fn records(&self) -> usize {
        self.changes.len()
    }

    /// Encodes the batch. `unix_ms` is the wall-clock timestamp for its history rows.
    pub fn batch(&self, unix_ms: u64) -> Batch {
        let change = |change: &Unwritten| Change {
            table: change.table,
            key: bytes::Bytes::copy_from_slice(&change.key),
            granted: change.granted,
            version: change.written.version,
            value: change.written.bytes(),
        };
        let mut changes: Vec<_> = self.changes.iter().map(change).collect();
        for line in self.lines.iter() {
            line.rows(&self.node, self.fence, unix_ms, &mut changes);
        }
        let Self { node, fence, first, last, .. } = self;
        Batch { node: node.clone(), fence: *fence, first: *first, last: *last, changes }
    }
}

impl Pipeline {
    pub fn new(node: NodeId) -> Self {
        let open = Open::default();
        let state = Mutex::default();
        let durable = watch::channel(Durable::default()).0;
        let (durable_batch, losses, epoch) = Default::default();
        Self { open, node, state, durable, durable_batch, losses, epoch }
    }

    pub fn node(&self) -> &NodeId {
        &self.node
    }

    /// The number of the last durable batch.
    pub fn durable(&self) -> u64 {
        self.durable_batch.load(Ordering::Acquire)
    }

    /// Number of lost sessions. A commit records it for [`wait`](Self::wait).
    pub fn losses(&self) -> u64 {
        self.losses.load(Ordering::Acquire)
    }

    /// Commits that were never written.
    pub fn lost(&self) -> u64 {
        self.state.lock().lost
    }

    /// Counts commits that the storage has acknowledged and then lost.
    pub(crate) fn count_lost(&self, commits: u64) {
        self.state.lock().lost += commits;
    }

    /// Returns the commits that are not durable yet, and those that were never written.
    pub(crate) fn pending_and_lost(&self) -> (u64, u64) {
        let state = self.state.lock();
        let in_flight = state.in_flight.map_or(0, |_| state.commits_in_flight);
        (in_flight + self.open.commits(), state.lost)
    }

    /// The global-cache epoch of the current session.
    pub fn epoch(&self) -> Epoch {
        Epoch(self.epoch.load(Ordering::Acquire))
    }

    /// Batches are written under this fence from now on.
    pub fn resume(&self, fence: Fence) {
        let mut state = self.state.lock();
        state.fence = Some(fence);
        self.epoch.store(fence.epoch.0, Ordering::Release);
    }

    /// Ends the session and discards the commits of the open batch.
    ///
    /// `close` ends the lease, so that nothing more commits. It runs under the state lock, so a concurrent
    /// extension happens either before it or not at all.
    pub fn halt(&self, close: impl FnOnce()) {
        let mut state = self.state.lock();
        close();
        if state.fence.take().is_none() {
            return;
        }
        self.epoch.store(Epoch::NONE.0, Ordering::Release);
        let taken = self.open.take();
        self.open.forget_acknowledged();
        state.lost += taken.commits;
        let durable = state.in_flight.map_or(taken.cut - 1, |batch| batch - 1);
        state.floors.push(durable.min(taken.cut - 1));
        self.losses.fetch_add(1, Ordering::AcqRel);
        drop(state);
        self.durable.send_modify(|durable| durable.losses += 1);
    }

    /// Runs `extend`, which enables commits, unless writing is halted.
    pub(crate) fn if_writing(&self, extend: impl FnOnce()) {
        let state = self.state.lock();
        if state.fence.is_some() {
            extend();
        }
    }

    /// Whether the batch's session was lost after the batch was sealed.
    pub(crate) fn is_dropped(&self, sealed: &SealedBatch) -> bool {
        sealed.losses != self.losses()
    }

    /// Seals the next batch, if there are unflushed commits and no batch is in flight.
    pub fn take(&self) -> Option<SealedBatch> {
        let mut state = self.state.lock();
        let fence = state.fence.filter(|_| state.in_flight.is_none() && self.open.records() > 0)?;
        let (taken, journal) = self.open.take_with_journal();
        let changes = changes(&taken, fence.epoch);
        let Taken { cut: batch, commits, grown, lines, .. } = taken;
        state.in_flight = Some(batch);
        state.commits_in_flight = commits;
        let first = Csn(state.csn.0 + 1);
        let last = Csn(state.csn.0 + commits.max(1));
        state.csn = last;
        let node = self.node.clone();
        let losses = self.losses();
        let lines = Arc::new(lines);
        let numbers = Cancellation { fence, first, last };
        state.sent = Some(Sent { numbers, losses, journal, lines: lines.clone(), phase: Phase::Writing });
        Some(SealedBatch { cut: batch, commits, node, fence, first, last, changes, lines, grown, losses })
    }

    /// Marks the batch in flight as durable.
    pub fn applied(&self, batch: u64) {
        let mut state = self.state.lock();
        state.in_flight = None;
        let sent = state.sent.take();
        // Under the lock, since a batch that is neither in flight nor durable counts as dropped.
        self.publish_durable(batch);
        drop(state);
        drop(sent);
    }

    fn publish_durable(&self, batch: u64) {
        self.open.lag.clear_sealed();
        self.durable_batch.fetch_max(batch, Ordering::AcqRel);
        self.durable.send_modify(|durable| durable.cut = durable.cut.max(batch));
    }

    /// Marks the batch in flight as permanently rejected. [`halt`](Self::halt) reports the lost session.
    pub fn refused(&self) {
        let mut state = self.state.lock();
        state.sent = None;
        if state.in_flight.take().is_some() {
            state.lost += state.commits_in_flight;
        }
    }

    /// Returns the batch that makes all current commits durable (0 if they already are), and the number of
    /// lost sessions.
    pub fn latest(&self) -> (u64, u64) {
        let state = self.state.lock();
        let open = (self.open.records() > 0).then(|| self.open.number());
        (open.or(state.in_flight).unwrap_or(0), self.losses())
    }

    /// Waits until a commit is durable.
    ///
    /// # Errors
    ///
    /// [`Error::Unknown`] if its session was lost first.
    pub async fn wait(&self, batch: u64, losses: u64) -> Result<(), Error> {
        let mut durable = self.durable.subscribe();
        let known =
            durable.wait_for(|now| now.losses != losses || now.cut >= batch).in_order().await.map(|now| *now);
        let Ok(now) = known else { return Err(Error::Unknown) };
        if now.losses == losses {
            return Ok(());
        }
        self.outcome_after_loss(batch, losses)
    }

    /// Returns the result of [`wait`](Self::wait), if it is known.
    pub(crate) fn outcome(&self, batch: u64, losses: u64) -> Option<Result<(), Error>> {
        // In this order: a later batch may belong to a later session.
        let is_written = self.durable() >= batch;
        if self.losses() != losses {
            return Some(self.outcome_after_loss(batch, losses));
        }
        is_written.then_some(Ok(()))
    }

    fn outcome_after_loss(&self, batch: u64, losses: u64) -> Result<(), Error> {
        let floor = usize::try_from(losses).ok().and_then(|at| self.state.lock().floors.get(at).copied());
        if floor.is_some_and(|floor| batch <= floor) { Ok(()) } else { Err(Error::Unknown) }
    }
}

/// Collects each record's state as of the sealed batch.
fn changes(taken: &Taken, epoch: Epoch) -> Vec<Unwritten> {
    let mut changes = Vec::with_capacity(taken.cells.len());
    for cell in &taken.cells {
        let mut cell = cell.locked();
        let needs_row = cell.needs_row(epoch);
        if let Some(written) = cell.take(taken.cut).filter(|_| needs_row) {
            cell.permit.has_row_of_epoch = true;
            changes.push(Unwritten {
                table: cell.shelf.meta().id,
                key: cell.key.clone(),
                granted: cell.granted(),
                written,
            });
        }
    }
    changes
}
