//! Core: decides which batches of a provider go to its commit log, and when the log is written back.
//!
//! A deferred table's rows are written directly only while the log is empty. Otherwise a write-back would replace
//! them with older values.

use std::collections::{BTreeSet, VecDeque};

use base::{Fence, Mono, Span};
use storage::{Batch, Change, Csn, TableId};

use super::Status;
use super::entry::{self, Position};
use crate::cell::DEPENDENT;
use crate::flush::limit::TimedLimit;

/// The age of the oldest entry at which a write-back starts.
const AGE_MAX: Span = Span::secs(5);
/// The intended duration of a write-back. The log holds at most twice as much, which bounds recovery.
const WRITE_TIME: Span = Span::millis(600);
/// The cost at which a write-back starts: initially, at least and at most. A change or an entry costs 1.
const BUDGET_FIRST: usize = 16_384;
const BUDGET_MIN: usize = 1_024;
const BUDGET_MAX: usize = 65_536;
/// The size of keys and values that costs as much as a change.
const BYTES_PER_COST: usize = 256;
/// How long batches bypass a short log after a reduce. A log would only add a step to frequent moves.
const BYPASS: Span = Span::millis(50);

/// Work on the storage. One job runs at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Job {
    /// Lists the session as having a log.
    List(Fence),
    /// Applies this many entries, which end with the commit `csn`.
    WriteBack { through: Position, entries: usize, csn: Csn },
    /// Takes this node's sessions up to this one off the list.
    Unlist(Fence),
}

/// A batch in the log.
#[derive(Debug)]
struct Logged {
    batch: u64,
    csn: Csn,
    last: Position,
    at: Mono,
    entries: usize,
    changes: usize,
    cost: usize,
}

/// A provider's view of its own log.
#[derive(Debug, Default)]
pub(crate) struct Scheduler {
    pub tables: BTreeSet<TableId>,
    /// When every provider of the cluster was last known to be able to apply a log. `None` if one cannot.
    pub allowed_at: Option<Mono>,
    pub closing: bool,
    /// The session of the last batch with deferred changes.
    session: Option<Fence>,
    /// The session that is known to be listed, and the latest that may be.
    listed: Option<Fence>,
    maybe_listed: Option<Fence>,
    /// From this time on, the storage has refused providers of earlier releases.
    listed_at: Mono,
    last_number: u64,
    appending: Option<Logged>,
    logged: VecDeque<Logged>,
    /// The sum over `logged`.
    cost: usize,
    measured_budget: Option<usize>,
    /// The last batch whose rows a caller waits for.
    wanted: u64,
    bypass_until: Mono,
    write_backs: u64,
}

impl Scheduler {
    /// Allows or forbids the log for good, where no global cache reports on the other providers.
    pub fn allow(&mut self, allowed: bool) {
        self.allowed_at = allowed.then_some(Mono(u64::MAX));
    }

    /// Starts with a short log, for a storage that may be too slow to recover the usual first one in time.
    pub fn start_small(&mut self) {
        self.measured_budget = Some(2 * BUDGET_MIN);
    }

    /// Prepares the batch `number`, replacing its deferred changes with log entries if it can. Returns false, and
    /// leaves the batch unchanged, if it must wait for a write-back.
    pub fn admit(&mut self, now: Mono, number: u64, batch: &mut Batch) -> bool {
        let deferred = || batch.changes.iter().filter(|change| self.tables.contains(&change.table));
        let changes = deferred().count();
        if changes == 0 {
            return true;
        }
        let bytes = |change: &Change| change.key.len() + change.value.as_ref().map_or(0, |value| value.len());
        let cost = 1 + changes + deferred().map(bytes).sum::<usize>() / BYTES_PER_COST;
        // A grant that a restarted global cache has not confirmed needs the storage's check of the row.
        let is_confirmed =
            deferred().all(|change| change.granted.epoch == batch.fence.epoch || change.granted == DEPENDENT);
        self.session = Some(batch.fence);
        let fits = self.cost + cost <= 2 * if self.logged.is_empty() { BUDGET_MAX } else { self.budget() };
        let bypasses = now < self.bypass_until && self.cost < BUDGET_MIN;
        if !self.is_active() || !is_confirmed || !fits || bypasses {
            self.wanted = number - 1;
            return self.logged.is_empty();
        }
        let values =
            entry::encode(batch.changes.extract_if(.., |change| self.tables.contains(&change.table)));
        let entries = values.len();
        let mut last = Position { fence: batch.fence, number: self.last_number };
        for value in values {
            last.number += 1;
            batch.changes.push(last.change(&batch.node, Some(value)));
        }
        self.last_number = last.number;
        self.appending =
            Some(Logged { batch: number, csn: batch.last, last, at: now, entries, changes, cost });
        true
    }

    /// Ends the admitted batch. If it is not durable, its session is over, and recovery applies any entries.
    pub fn end_batch(&mut self, is_durable: bool) {
        if let Some(logged) = self.appending.take().filter(|_| is_durable) {
            self.cost += logged.cost;
            self.logged.push_back(logged);
        }
    }

    /// Notes that another provider waits for a row of this batch.
    pub fn hurry(&mut self, now: Mono, batch: u64) {
        self.wanted = self.wanted.max(batch);
        self.bypass_until = now + BYPASS;
    }

    /// Returns the oldest batch in the log.
    pub fn oldest(&self) -> Option<u64> {
        self.logged.front().map(|logged| logged.batch)
    }

    /// Returns when the next job is due.
    pub fn due(&self) -> Option<Mono> {
        if self.listing_job().is_some() {
            return Some(Mono::ZERO);
        }
        let oldest = self.logged.front()?;
        let is_urgent = oldest.batch <= self.wanted || self.cost >= self.budget() || !self.is_active();
        Some(if is_urgent { Mono::ZERO } else { oldest.at + AGE_MAX })
    }

    /// Starts the job that is due. After a failure, the caller starts the next one without [`finish`](Self::finish).
    pub fn start(&mut self, now: Mono) -> Option<Job> {
        self.due().filter(|due| *due <= now)?;
        if let Some(job @ (Job::List(fence) | Job::Unlist(fence))) = self.listing_job() {
            self.listed = None;
            self.maybe_listed = Some(fence);
            return Some(job);
        }
        let entries = self.logged.iter().map(|logged| logged.entries).sum();
        self.logged.back().map(|newest| Job::WriteBack { through: newest.last, entries, csn: newest.csn })
    }

    pub fn finish(&mut self, job: Job, began: Mono, took: Span) {
        match job {
            Job::List(fence) => {
                self.listed = Some(fence);
                self.listed_at = began + took;
            }
            Job::Unlist(_) => self.maybe_listed = None,
            Job::WriteBack { through, .. } => {
                let count = self.logged.partition_point(|logged| logged.last <= through);
                let cost = self.logged.drain(..count).map(|logged| logged.cost).sum();
                self.cost -= cost;
                self.write_backs += 1;
                let limit = TimedLimit { range: BUDGET_MIN..=BUDGET_MAX, write_time: WRITE_TIME };
                self.measured_budget = Some(limit.after(self.budget(), cost, took));
            }
        }
        self.check();
    }

    /// Notes that the whole log was applied outside this provider's jobs.
    pub fn applied_elsewhere(&mut self) {
        self.logged.clear();
        self.cost = 0;
    }

    /// Leaves the log to recovery, after its session has ended. Returns the number of its batches.
    pub fn abandon(&mut self) -> u64 {
        let batches = self.logged.drain(..).count() as u64;
        self.cost = 0;
        self.session = None;
        self.listed = None;
        self.maybe_listed = None;
        batches
    }

    /// Whether the storage has nothing of this log.
    pub fn is_closed(&self) -> bool {
        self.maybe_listed.is_none() && self.logged.is_empty()
    }

    pub fn status(&self) -> Status {
        let changes = self.logged.iter().map(|logged| logged.changes).sum();
        Status { active: self.is_active(), changes, write_backs: self.write_backs }
    }

    fn is_active(&self) -> bool {
        // An earlier release may have joined between the previous report and the listing.
        let is_allowed = self.allowed_at >= Some(self.listed_at);
        is_allowed && !self.closing && self.listed.is_some() && self.listed == self.session
    }

    fn listing_job(&self) -> Option<Job> {
        if !self.logged.is_empty() || self.appending.is_some() {
            None
        } else if self.allowed_at.is_some() && !self.closing {
            self.session.filter(|_| self.listed != self.session).map(Job::List)
        } else {
            self.maybe_listed.map(Job::Unlist)
        }
    }

    fn budget(&self) -> usize {
        self.measured_budget.unwrap_or(BUDGET_FIRST)
    }

    fn check(&self) {
        assert_eq!(self.cost == 0, self.logged.is_empty(), "the cost is that of the logged batches");
        assert!(self.cost <= 2 * BUDGET_MAX, "one batch can apply the whole log");
    }
}

#[cfg(test)]
mod tests;
