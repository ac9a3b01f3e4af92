//! The invariants of a run, one per file. Each checks the providers' local state, the messages and the
//! storage, and never the internals of a core.

mod acked;
mod calls_done_once;
mod calls_end;
mod calls_one_owner;
mod calls_views;
mod coins;
mod every_wait_ends;
mod fences;
mod holders_write;
mod live_views;
mod modify_excludes;
mod nothing_left;
mod numbers_grow;
mod one_modifier;
mod only_unseen;
mod passed_is_stored;
mod prefix;
mod reads_the_last;
mod reduced_is_durable;
mod reloads;
mod rows;
mod serializable;
mod stops_in_time;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base::{Epoch, Fence, Mono, NodeId};
use global_cache::lock_manager::Status;
use tables::ToArbiter;
use tables::backend::{BackendError, Batch, Stored};
use wire::cache::message::PassedValue;

use super::cache_server::CoreStep;
use super::calls::CallEnd;
use super::keys::{Keys, Seen as Record};
use super::ledger::{Ledger, Run};
use super::messages::ProcessId;
use super::work::Ended;

/// An observable event. The ledger passed with it holds the state before the event.
#[derive(Debug)]
pub enum Seen<'a> {
    /// The global cache processed an event, at this time on its clock.
    CoreStep { core_step: &'a CoreStep, group: usize, epoch: Epoch, here: Mono },
    /// A provider's local state may have changed.
    LocalStates,
    /// A provider sends a message.
    Said { pid: ProcessId, word: &'a ToArbiter },
    /// The global cache attaches a value to a grant, while the storage has `stored`.
    Passed { passed: &'a PassedValue, stored: Option<&'a Stored> },
    /// A provider has read a record.
    Loaded { pid: ProcessId, key: Option<usize>, version: u64, version_min: u64 },
    /// A transaction is committed.
    Committed { run: &'a Run },
    /// Its response is sent.
    Acked { id: u64 },
    /// A provider incremented its in-memory counter to `count`; `known` is the expected value.
    Scratch { pid: ProcessId, count: i64, known: i64 },
    /// The storage's minimum fencing token for a node is raised.
    Raised { node: Option<&'a NodeId>, below: Fence },
    /// The storage is about to apply a batch.
    Applied { pid: ProcessId, batch: &'a Batch, contents: &'a BTreeMap<usize, Record> },
    /// The storage has applied the batch, and the ledger includes it.
    Stored,
    /// A provider has dropped its unseen commits, and so has the ledger. It cannot release the `locked` records.
    Dropped { pid: ProcessId, locked: &'a BTreeSet<usize> },
    /// The row of a record, at a moment when it must be current.
    Row { key: usize, row: Record, when: &'static str },
    /// The number of commit log entries after all providers have stopped.
    LogLeft { entries: usize },
    /// The storage rejects a batch permanently.
    Refused { pid: ProcessId, fence: Fence, why: &'a BackendError },
    /// A caller received the result of its call.
    CallEnd { call: u64 },
    /// The value of a view's transaction is sent to its subscriber.
    ViewSent { id: u64 },
    /// A subscriber expects no update. `sent` is the transaction of its value.
    ViewIsCurrent { sent: Option<u64> },
    /// The system is quiescent.
    Rests,
    /// All providers have exited. Holds the global cache's final status.
    Left { status: Status },
}

pub type Verdict = Result<(), String>;

/// A checker for one invariant.
pub trait Invariant: fmt::Debug {
    fn name(&self) -> &'static str;

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict;
}

/// Checks an invariant separately for each global cache shard.
#[derive(Debug, Default)]
struct EachGroup<I>([I; 2]);

impl<I: Invariant> Invariant for EachGroup<I> {
    fn name(&self) -> &'static str {
        self.0[0].name()
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::CoreStep { group, .. } = seen else { return Ok(()) };
        self.0[*group].see(ledger, seen)
    }
}

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: &'static str,
    pub at: Mono,
    pub why: String,
}

/// Activity counters, which reveal a run that did nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    pub commits: u64,
    pub answered: u64,
    pub unknown: u64,
    pub denied: u64,
    pub failed: u64,
    pub late: u64,
    pub batches: u64,
    pub refused: u64,
    pub granted: u64,
    pub reduced: u64,
    /// Grants that carried the record's value.
    pub passed: u64,
    pub evicted: u64,
    pub reasserted: u64,
    pub faults: u64,
    /// Successful calls; `in_doubt` counts those with an unknown outcome.
    pub called: u64,
    pub in_doubt: u64,
    /// Mesh events that had no effect.
    pub ignored: u64,
    /// Messages that a stale leader sent to providers.
    pub stale_leader: u64,
    /// Slots that migrated to another shard.
    pub moved: u64,
    /// Applied write-backs; `overtaken` counts those that the storage ignored or rejected.
    pub write_backs: u64,
    pub overtaken: u64,
    /// Values sent to subscribers, and evaluations that followed the eviction of a record from a cache.
    pub views_sent: u64,
    pub views_evicted: u64,
    /// Index entries that were compared with their records, summed over all batches.
    pub entries_checked: u64,
    /// Attempts that yielded to a reservation.
    pub yielded: u64,
    /// Unseen commits that were dropped, and the drops that left records locked.
    pub dropped: u64,
    pub locked: u64,
}

impl Tally {
    pub fn add(&mut self, other: &Self) {
        self.commits += other.commits;
        self.stale_leader += other.stale_leader;
        self.moved += other.moved;
        self.write_backs += other.write_backs;
        self.overtaken += other.overtaken;
        self.views_sent += other.views_sent;
        self.views_evicted += other.views_evicted;
        self.entries_checked += other.entries_checked;
        self.yielded += other.yielded;
        self.dropped += other.dropped;
        self.locked += other.locked;
        self.answered += other.answered;
        self.unknown += other.unknown;
        self.denied += other.denied;
        self.failed += other.failed;
        self.late += other.late;
        self.batches += other.batches;
        self.refused += other.refused;
        self.granted += other.granted;
        self.reduced += other.reduced;
        self.passed += other.passed;
        self.evicted += other.evicted;
        self.reasserted += other.reasserted;
        self.faults += other.faults;
        self.called += other.called;
        self.in_doubt += other.in_doubt;
        self.ignored += other.ignored;
    }
}

/// All invariants, and the first violation.
#[derive(Debug)]
pub struct Watch {
    invariants: Vec<Box<dyn Invariant>>,
    pub ledger: Ledger,
    pub violation: Option<Violation>,
    pub tally: Tally,
}

impl Watch {
    pub fn new(ledger: Ledger, keys: &Keys) -> Self {
        let records: BTreeMap<u128, usize> =
            keys.all.iter().enumerate().map(|(at, info)| (info.record, at)).collect();
        let sync: Vec<bool> = keys.all.iter().map(|info| info.sync).collect();
        let invariants: Vec<Box<dyn Invariant>> = vec![
            Box::<one_modifier::OneModifier>::default(),
            Box::<modify_excludes::ModifyExcludes>::default(),
            Box::new(stops_in_time::StopsInTime::new(records.clone())),
            Box::<EachGroup<numbers_grow::NumbersGrow>>::default(),
            Box::<reloads::Reloads>::default(),
            Box::<passed_is_stored::PassedIsStored>::default(),
            Box::new(reduced_is_durable::ReducedIsDurable::new(records)),
            Box::<reads_the_last::ReadsTheLast>::default(),
            Box::<fences::Fences>::default(),
            Box::<EachGroup<every_wait_ends::EveryWaitEnds>>::default(),
            Box::<prefix::Prefix>::default(),
            Box::<only_unseen::OnlyUnseen>::default(),
            Box::<rows::Rows>::default(),
            Box::<nothing_left::NothingLeft>::default(),
            Box::<serializable::Serializable>::default(),
            Box::new(acked::Acked::new(sync)),
            Box::<holders_write::HoldersWrite>::default(),
            Box::<live_views::LiveViews>::default(),
            Box::<coins::Coins>::default(),
            Box::<calls_one_owner::OneOwner>::default(),
            Box::<calls_done_once::DoneOnce>::default(),
            Box::<calls_end::End>::default(),
            Box::<calls_views::Views>::default(),
        ];
        Self { invariants, ledger, violation: None, tally: Tally::default() }
    }

    pub fn see(&mut self, now: Mono, seen: &Seen<'_>) {
        self.note(seen);
        for invariant in &mut self.invariants {
            if let Err(why) = invariant.see(&self.ledger, seen) {
                let invariant = invariant.name();
                self.violation.get_or_insert(Violation { invariant, at: now, why });
            }
        }
    }

    pub fn fail(&mut self, invariant: &'static str, at: Mono, why: String) {
        self.violation.get_or_insert(Violation { invariant, at, why });
    }

    pub fn record_end(&mut self, call_end: &CallEnd) {
        match call_end {
            CallEnd::Done(_) => self.tally.called += 1,
            CallEnd::Unknown(_) => self.tally.in_doubt += 1,
            CallEnd::NotDone(_) | CallEnd::GaveUp => {}
        }
    }

    pub fn count(&mut self, ended: &Ended) {
        match ended {
            Ended::Acked(_) => self.tally.answered += 1,
            Ended::Failed(tables::Error::Unknown) => self.tally.unknown += 1,
            Ended::Failed(tables::Error::Denied { .. }) => self.tally.denied += 1,
            Ended::Failed(_) => self.tally.failed += 1,
            Ended::Late => self.tally.late += 1,
        }
    }

    fn note(&mut self, seen: &Seen<'_>) {
        use global_cache::lock_manager::{Action, Save, SlotState};
        match seen {
            Seen::Applied { .. } => self.tally.batches += 1,
            Seen::Passed { .. } => self.tally.passed += 1,
            Seen::CoreStep { core_step, .. } => {
                for action in &core_step.actions {
                    match action {
                        Action::Grant { .. } => self.tally.granted += 1,
                        Action::Reduce { .. } => self.tally.reduced += 1,
                        Action::Save(Save::Slot { place: SlotState::Here, .. }) => self.tally.moved += 1,
                        Action::Lost { .. } => self.tally.evicted += 1,
                        Action::Reasserted { seq: Some(_), .. } => self.tally.reasserted += 1,
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }
}

/// Returns `Err` with the description unless the condition holds.
fn hold(holds: bool, why: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(why()) }
}
