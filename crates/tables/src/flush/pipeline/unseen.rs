//! Drops the unwritten commits that no caller has seen, and puts the others into a new batch.
//!
//! The batch in flight may still reach the storage, so it is cancelled first; see [`Cancellation`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Pipeline, State};
use crate::cell::{Cell, CellRef, LockCell};
use crate::flush::cancellation::Cancellation;
use crate::flush::journal::{Journal, Selection};
use crate::flush::open::Refusal;
use crate::history::line::PendingRow;

/// The data needed to cancel the batch in flight, and to write some of its commits again.
#[derive(Debug)]
pub(super) struct Sent {
    pub numbers: Cancellation,
    pub losses: u64,
    pub journal: Journal,
    pub lines: Arc<Vec<PendingRow>>,
    pub phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Writing,
    /// The storage's acknowledgement may be for the cancellation, and so proves nothing.
    Cancelling,
    /// One caller has its outcome, and completes it.
    Ending,
}

/// The result of [`Pipeline::drop_unseen`].
#[derive(Debug, Default)]
pub(crate) struct Dropped {
    pub commits: u64,
    /// The records whose values have changed.
    pub cells: Vec<CellRef>,
    /// By how many bytes the records of the open batch had grown.
    pub grown: isize,
}

impl Pipeline {
    /// Returns the phase of this batch, while it is in flight.
    pub(crate) fn phase(&self, batch: u64) -> Option<Phase> {
        let state = self.state.lock();
        state.sent.as_ref().filter(|_| state.in_flight == Some(batch)).map(|sent| sent.phase)
    }

    /// Returns whether the batch is in flight in one of these phases. The caller must then complete it.
    pub(crate) fn claim(&self, batch: u64, phases: &[Phase]) -> bool {
        let mut state = self.state.lock();
        let is_in_flight = state.in_flight == Some(batch);
        let sent = state.sent.as_mut().filter(|sent| is_in_flight && phases.contains(&sent.phase));
        sent.map(|sent| sent.phase = Phase::Ending).is_some()
    }

    pub(crate) fn drops(&self) -> u64 {
        self.state.lock().drops
    }

    /// Returns whether some unwritten commit of this session was unseen when it was made.
    pub(crate) fn has_unseen(&self) -> bool {
        let state = self.state.lock();
        let sent = state.sent.as_ref().filter(|sent| sent.losses == self.losses());
        sent.is_some_and(|sent| sent.journal.has_commits()) || self.open.has_unseen()
    }

    /// Begins to cancel the batch in flight, if there is one of this session.
    pub(crate) fn cancel(&self) {
        let mut state = self.state.lock();
        let is_current = |sent: &&mut Sent| sent.losses == self.losses() && sent.phase == Phase::Writing;
        if let Some(sent) = state.sent.as_mut().filter(is_current) {
            sent.phase = Phase::Cancelling;
        }
    }

    /// Returns the batch that is being cancelled, and the number of sessions that were lost before it.
    pub(crate) fn cancelling(&self) -> Option<(u64, Cancellation, u64)> {
        let state = self.state.lock();
        let sent = state.sent.as_ref().filter(|sent| sent.phase == Phase::Cancelling)?;
        Some((state.in_flight?, sent.numbers, sent.losses))
    }

    /// Drops the unseen commits. `is_written` is the outcome of the cancelled batch, which the caller has claimed. Without
    /// one, it does nothing while a batch is in flight or in the commit log, which a batch enters before its flight ends.
    pub(crate) fn drop_unseen(
        &self,
        is_written: Option<bool>,
        is_log_empty: impl FnOnce() -> bool,
        cells: impl FnOnce() -> Vec<CellRef>,
    ) -> Dropped {
        let mut state = self.state.lock();
        if state.in_flight.is_some() != is_written.is_some() || is_written.is_none() && !is_log_empty() {
            return Dropped::default();
        }

        let batch = state.in_flight.take();
        let sent = state.sent.take();
        let is_current =
            state.fence.is_some() && sent.as_ref().is_none_or(|sent| sent.losses == self.losses());
        if let Some(batch) = batch.filter(|_| is_written == Some(true)) {
            self.publish_durable(batch);
        }
        let cancelled = sent.filter(|_| is_written == Some(false));
        if let Some(cancelled) = &cancelled {
            state.csn = cancelled.numbers.last_of_replacement();
        }
        if !is_current {
            state.lost += cancelled.map_or(0, |_| state.commits_in_flight);
            return Dropped::default();
        }

        self.open.set_refusal(Refusal::Dropping, true);
        let dropped = self.rebuild(&mut state, cancelled, cells);

        // The waiting callers get an unknown outcome. This comes after the rollback, so that it includes every reader of a
        // dropped value, and before a later batch can be sealed.
        state.lost += dropped.commits;
        state.drops += 1;
        state.floors.push(self.durable());
        self.losses.fetch_add(1, Ordering::AcqRel);
        self.durable.send_modify(|durable| durable.losses += 1);
        self.open.set_refusal(Refusal::Dropping, false);
        dropped
    }

    /// Replaces the open batch with the kept commits of it and of the cancelled one.
    fn rebuild(
        &self,
        state: &mut State,
        cancelled: Option<Sent>,
        cells: impl FnOnce() -> Vec<CellRef>,
    ) -> Dropped {
        let (mut taken, mut journal) = self.open.take_with_journal();
        self.open.forget_acknowledged();
        if let Some(cancelled) = cancelled {
            journal.append(cancelled.journal);
            taken.lines.extend(cancelled.lines.iter().cloned());
            taken.commits += state.commits_in_flight;
        }

        let mut selection = journal.select(self.durable());
        let mut changed = cells();
        changed.retain(|cell| {
            let mut locked = cell.locked();
            let stamp = locked.stamp;
            self.rebuild_record(cell, &mut locked, &mut selection);
            locked.stamp != stamp
        });

        if self.open.records() > 0 {
            taken.lines.retain(|line| !selection.dropped_lines.contains(&line.number));
            self.open.join().add_kept(taken.commits - selection.dropped, taken.lines);
        }
        Dropped { commits: selection.dropped, cells: changed, grown: taken.grown }
    }

    fn rebuild_record(&self, cell: &CellRef, locked: &mut Cell, selection: &mut Selection) {
        let batch = self.open.number();
        let is_barrier = selection.barriers.contains(&locked.record);
        locked.permit.await_batch(if is_barrier { batch } else { 0 });
        if is_barrier {
            self.open.join().journal().add_barrier(locked.record, None);
        }
        if locked.cut <= self.durable() {
            return;
        }

        let is_kept = selection.roll_back(locked);
        locked.forget_unwritten();
        if is_kept {
            locked.cut = batch;
            locked.pending = true;
            let bytes = locked.value.as_ref().map_or(0, |value| value.bytes());
            self.open.join().add(cell.clone(), bytes, 0);
        }
    }
}
