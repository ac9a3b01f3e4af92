//! Group commit. Each commit joins the open batch, and a batch becomes durable atomically, so the storage
//! always holds a prefix of the commits that were not dropped. The public fields named `cut` hold a batch's sequence
//! number.
//!
//! A commit reads the open batch's number under the lock of its thread's list, while holding all its record
//! locks. The flusher first opens the next batch and then visits each list once, so it sees every commit of
//! the sealed batch. A dependent commit locks the record later, and so joins the same or a later batch.

use std::sync::atomic::{AtomicU8, AtomicU64, AtomicUsize, Ordering};

use base::{Mono, Span};
use crossbeam::utils::CachePadded;
use node::lock::{Mutex, MutexGuard};

use super::journal::Journal;
use super::lag::Lag;
use super::limit::TimedLimit;
use crate::cell::{Cell, CellRef, CommitId};
use crate::history::By;
use crate::history::line::{PendingChange, PendingRow};
use crate::lock_order;

/// Number of per-thread lists, which keeps lock contention low.
pub(crate) const PLACES: usize = 16;
/// Number of records in the open batch at which commits block until it is sealed.
pub(crate) const RECORDS_MAX: usize = 32_768;
/// The same limit for their known size in bytes.
pub const BYTES_MAX: usize = 16 * 1024 * 1024;
/// Below this number of records, a smaller batch is hardly faster.
const LIMIT_MIN: usize = 512;
/// A lower limit on the records lowers that on the bytes in proportion.
const BYTES_PER_RECORD: usize = BYTES_MAX / RECORDS_MAX;

/// The open group-commit batch.
#[derive(Debug)]
pub struct Open {
    number: AtomicU64,
    lists: Box<[CachePadded<Mutex<List, { lock_order::OPEN_BATCH }>>]>,
    /// Records in the open batch, plus those of the previous one while it is being collected.
    records: AtomicUsize,
    bytes: AtomicUsize,
    /// The number of records at which the batch is full.
    limit: AtomicUsize,
    /// The number of the last history entry.
    lines: AtomicU64,
    /// The bits of the current [`Refusal`]s. A commit reads them under the lock of its list, so none is in progress
    /// once [`acknowledged`](Self::acknowledged) or [`take`](Self::take) has visited the lists.
    refusals: AtomicU8,
    pub(crate) lag: Lag,
}

/// A reason to refuse commits.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Refusal {
    WithoutStorage = 1,
    /// The unseen commits are being dropped.
    Dropping = 2,
}

/// One thread's part of the open batch and of the batch being collected.
#[derive(Default)]
struct List {
    halves: [BatchBuffer; 2],
    /// The last batch with a commit that was seen before it was durable.
    acknowledged: u64,
}

#[derive(Default)]
struct BatchBuffer {
    cells: Vec<CellRef>,
    lines: Vec<PendingRow>,
    commits: u64,
    bytes: usize,
    grown: isize,
    journal: Journal,
}

impl std::fmt::Debug for List {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let sizes = self.halves.each_ref().map(|half| half.cells.len());
        f.debug_struct("List").field("records", &sizes).finish()
    }
}

/// A commit in progress that has joined a batch.
pub struct Joined<'a> {
    list: MutexGuard<'a, List>,
    open: &'a Open,
    place: usize,
    pub cut: u64,
}

/// The contents of a sealed batch.
#[derive(Debug, Default)]
pub struct Taken {
    pub cut: u64,
    pub cells: Vec<CellRef>,
    /// History entries.
    pub lines: Vec<PendingRow>,
    /// How many commits there were.
    pub commits: u64,
    /// By how many bytes the records have grown in memory.
    pub grown: isize,
}

impl Default for Open {
    fn default() -> Self {
        let lists = (0..PLACES).map(|_| CachePadded::default()).collect();
        Self {
            // Batch number 0 means never committed.
            number: AtomicU64::new(1),
            lists,
            records: AtomicUsize::new(0),
            bytes: AtomicUsize::new(0),
            limit: AtomicUsize::new(RECORDS_MAX),
            lines: AtomicU64::new(0),
            refusals: AtomicU8::new(0),
            lag: Lag::default(),
        }
    }
}

impl Open {
    /// Joins the open batch. The caller holds the locks of all records that it changes.
    pub fn join(&self) -> Joined<'_> {
        let place = place();
        let list = self.lists[place].lock();
        let batch = self.number.load(Ordering::Acquire);
        Joined { list, open: self, place, cut: batch }
    }

    /// The number of the open batch.
    pub fn number(&self) -> u64 {
        self.number.load(Ordering::Acquire)
    }

    pub fn records(&self) -> usize {
        self.records.load(Ordering::Relaxed)
    }

    /// Counts the commits of the open batch. The caller prevents a concurrent [`take`](Self::take).
    pub(crate) fn commits(&self) -> u64 {
        self.lists.iter().map(|list| list.lock().halves[parity(self.number())].commits).sum()
    }

    /// The last batch with a commit that was seen before it was durable.
    pub(crate) fn acknowledged(&self) -> u64 {
        self.lists.iter().map(|list| list.lock().acknowledged).max().unwrap_or(0)
    }

    /// Resets [`acknowledged`](Self::acknowledged), after the unwritten batches were discarded.
    pub(super) fn forget_acknowledged(&self) {
        self.lists.iter().for_each(|list| list.lock().acknowledged = 0);
    }

    /// Whether a commit of the open batch was unseen when it was made. The caller prevents a concurrent `take`.
    pub(super) fn has_unseen(&self) -> bool {
        self.lists.iter().any(|list| list.lock().halves[parity(self.number())].journal.has_commits())
    }

    pub(crate) fn set_refusal(&self, refusal: Refusal, applies: bool) {
        let bit = refusal as u8;
        // Every commit reads this cache line.
        if (self.refusals.load(Ordering::SeqCst) & bit != 0) != applies {
            self.refusals.fetch_xor(bit, Ordering::SeqCst);
        }
    }

    pub(crate) fn is_dropping(&self) -> bool {
        self.refusals.load(Ordering::SeqCst) & Refusal::Dropping as u8 != 0
    }

    /// Whether commits must wait until the batch is sealed.
    pub fn is_full(&self) -> bool {
        cost(self.records(), self.bytes.load(Ordering::Relaxed)) >= self.limit.load(Ordering::Relaxed)
    }

    /// Starts with small batches, for a storage whose speed is not measured yet.
    pub(crate) fn start_small(&self) {
        self.limit.store(2 * LIMIT_MIN, Ordering::Relaxed);
    }

    /// Adapts the size of a full batch after a write of this [`cost`], so that it takes `write_time`.
    pub(crate) fn adapt(&self, cost: usize, took: Span, write_time: Span) {
        let limit = TimedLimit { range: LIMIT_MIN..=RECORDS_MAX, write_time };
        self.limit.store(limit.after(self.limit.load(Ordering::Relaxed), cost, took), Ordering::Relaxed);
    }

    /// Seals the open batch. Calls must not overlap, and all records of the previous batch must have been
    /// collected.
    pub fn take(&self) -> Taken {
        self.take_with_journal().0
    }

    pub(super) fn take_with_journal(&self) -> (Taken, Journal) {
        let batch = self.number.fetch_add(1, Ordering::AcqRel);
        let mut taken = Taken { cut: batch, ..Taken::default() };
        let mut journal = Journal::default();
        let mut bytes = 0;
        for list in &self.lists {
            let mut list = list.lock();
            let half = std::mem::take(&mut list.halves[parity(batch)]);
            drop(list);
            taken.cells.extend(half.cells);
            taken.lines.extend(half.lines);
            taken.commits += half.commits;
            taken.grown += half.grown;
            journal.append(half.journal);
            bytes += half.bytes;
        }
        self.lag.seal(parity(batch));
        self.records.fetch_sub(taken.cells.len() + taken.lines.len(), Ordering::Relaxed);
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        (taken, journal)
    }
}

impl Joined<'_> {
    /// Adds a record that is new to this batch, with its size and growth in bytes. Returns true if it is the
    /// only unflushed record.
    pub fn add(&mut self, cell: CellRef, bytes: usize, grown: isize) -> bool {
        let half = &mut self.list.halves[parity(self.cut)];
        half.grown += grown;
        half.cells.push(cell);
        half.bytes += bytes;
        self.open.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.open.records.fetch_add(1, Ordering::Relaxed) == 0
    }

    /// Adds the commit's history entry of size `bytes`. The caller holds all record locks, so entry numbers
    /// follow each record's change order.
    pub fn tell(&mut self, by: By, changes: Vec<PendingChange>, bytes: usize) {
        self.add_line(by, changes, bytes, None);
    }

    /// As [`tell`](Self::tell). The entry is dropped with `commit`.
    pub(crate) fn add_line(
        &mut self,
        by: By,
        changes: Vec<PendingChange>,
        bytes: usize,
        commit: Option<CommitId>,
    ) {
        let number = self.open.lines.fetch_add(1, Ordering::Relaxed) + 1;
        let half = &mut self.list.halves[parity(self.cut)];
        half.lines.push(PendingRow { number, by, changes });
        if let Some(commit) = commit {
            half.journal.add_line(number, commit);
        }
        half.bytes += bytes;
        self.open.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.open.records.fetch_add(1, Ordering::Relaxed);
    }

    /// Notes that the commit is acknowledged without waiting for this batch.
    pub(crate) fn acknowledge(&mut self) {
        self.list.acknowledged = self.cut;
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.open.refusals.load(Ordering::SeqCst) != 0
    }

    pub(crate) fn journal(&mut self) -> &mut Journal {
        &mut self.list.halves[parity(self.cut)].journal
    }

    /// Returns the id of an unseen commit, or `None` if the journal is full.
    pub(crate) fn add_unseen(&mut self) -> Option<CommitId> {
        let count = self.journal().add_commit()?;
        Some(CommitId { batch: self.cut, number: count * PLACES as u32 + self.place as u32 })
    }

    /// Notes that a caller sees the record's last commit, if its batch is after `durable`.
    #[inline]
    pub(crate) fn see(&mut self, cell: &mut Cell, durable: u64) {
        let Some(commit) = cell.unseen_commit(durable) else { return };
        cell.permit.unseen_commit = 0;
        self.journal().add_seen(commit);
        self.list.acknowledged = self.list.acknowledged.max(commit.batch);
    }

    /// Adds the count and the history of seen commits from discarded batches.
    pub(super) fn add_kept(&mut self, commits: u64, lines: Vec<PendingRow>) {
        self.open.records.fetch_add(lines.len(), Ordering::Relaxed);
        let half = &mut self.list.halves[parity(self.cut)];
        half.commits += commits;
        half.lines.extend(lines);
        self.acknowledge();
    }

    /// Notes the time of a commit that this batch has to write.
    pub(crate) fn note_write(&mut self, now: Mono) {
        self.open.lag.note_write(parity(self.cut), now);
    }

    /// Counts a completed commit.
    pub fn count(&mut self) {
        self.list.halves[parity(self.cut)].commits += 1;
    }
}

/// Returns the size of a batch in records, or the equivalent of its bytes if that is more.
pub(crate) fn cost(records: usize, bytes: usize) -> usize {
    records.max(bytes / BYTES_PER_RECORD)
}

fn parity(batch: u64) -> usize {
    usize::from(batch % 2 == 1)
}

/// Returns this thread's list index, assigned round-robin.
pub fn place() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local!(static INDEX: usize = NEXT.fetch_add(1, Ordering::Relaxed) % PLACES);
    INDEX.with(|index| *index)
}
