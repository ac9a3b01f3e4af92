//! A provider's transactions. Each worker runs one at a time and retries it as `tables` does for handlers,
//! but step by step, so that any event can occur between its reads and its commit.

mod op;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use base::{Mono, Span};
use tables::Mode;
use tables::cache::cell::CellRef;
use tables::cache::waiter::Waiter;
use tables::tx::{Committed, Finish};
use tables::{Error, Tx, sim};

pub use self::op::{Notes, Op};
use super::keys::Keys;
use super::ledger::Run;
use super::provider::Process;
use super::reservations::Reserving;
use super::views::View;

/// Timeout of a transaction, including retries.
const TIMEOUT: Span = Span::secs(5);
/// Conflicts after which a transaction acquires its records one at a time, in order.
const OVERTAKEN_FREE: u32 = 3;

/// Records that an attempt has requested and pinned.
#[derive(Debug)]
pub struct Turn {
    wants: sim::Wants,
    waiter: Arc<Waiter>,
}

/// The state of a transaction.
// There is one per worker, so its size does not matter.
#[allow(clippy::large_enum_variant)]
pub enum State {
    Idle,
    /// Its code has run, and nothing is committed yet.
    Ran {
        tx: Tx,
        id: u64,
        notes: Notes,
        succeeded: bool,
    },
    Waiting(Turn),
    /// It waits for the lease.
    Lease,
    /// An acquire was denied; retry after this delay.
    Denied(Span),
    /// It has written a reserved record; retry after a delay.
    Yielding,
    /// It runs again at its next step.
    Again,
    /// It is committed, and its answer waits for the storage.
    Durable {
        committed: Committed,
        id: u64,
    },
}

/// Runs one transaction at a time.
pub struct Worker {
    pub state: State,
    pub op: Op,
    pub sync: bool,
    pub turns: Vec<Turn>,
    /// Records still to be acquired, in order.
    line: VecDeque<(CellRef, Mode)>,
    /// Attempts that conflicted or lost an acquired record.
    overtaken: u32,
    waited: BTreeSet<u128>,
    pub until: Mono,
    /// Steps scheduled with an older ticket are ignored.
    pub ticket: u64,
    /// A step is already scheduled for the current wait.
    pub called: bool,
    /// The call that it executes.
    pub call: Option<linkstead::sim::Ticket>,
    /// The transaction that already executed the call.
    pub before: Option<u64>,
    pub view: View,
    /// `None` in the settings without reservations.
    pub reserving: Option<Reserving>,
}

/// How a transaction ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// Acknowledged, with this transaction ID.
    Acked(u64),
    Failed(Error),
    Late,
}

impl Worker {
    pub fn new() -> Self {
        let (op, turns) = (Op::Scratch, Vec::new());
        Self {
            state: State::Idle,
            op,
            sync: false,
            turns,
            line: VecDeque::new(),
            overtaken: 0,
            waited: BTreeSet::new(),
            until: Mono::ZERO,
            ticket: 0,
            called: false,
            call: None,
            before: None,
            view: View::default(),
            reserving: None,
        }
    }

    pub fn begin(&mut self, op: Op, sync: bool, now: Mono) {
        (self.op, self.sync, self.until) = (op, sync, now + TIMEOUT);
        (self.overtaken, self.state) = (0, State::Again);
        (self.call, self.before) = (None, None);
        self.waited.clear();
    }

    pub fn is_idle(&self) -> bool {
        matches!(self.state, State::Idle)
    }

    /// Returns whether the current wait has succeeded or failed.
    pub fn is_ready(&self, process: &Process) -> bool {
        match &self.state {
            State::Waiting(turn) => turn.waiter.outcome().is_some(),
            State::Lease => process.cache.is_leased(),
            State::Durable { committed, .. } => sim::durable(&process.cache, *committed).is_some(),
            State::Idle => self.view.is_outdated(),
            _ => false,
        }
    }

    pub fn waits(&self) -> bool {
        matches!(self.state, State::Waiting(_) | State::Lease | State::Durable { .. })
    }

    /// Runs the code.
    pub fn run(&mut self, process: &Process, id: u64) {
        let mut tx = sim::begin(&process.cache, self.op.level());
        if self.sync {
            tx.require(tables::Durability::Sync);
        }
        if let Some(reserving) = &mut self.reserving {
            reserving.begin_attempt(&process.cache, &mut tx);
        }
        let mut notes = Notes::default();
        let succeeded = self.op.run(&process.tables, &mut tx, id, &mut notes).is_ok();
        if matches!(self.op, Op::View { .. }) {
            (self.view.watch, self.view.read_from) = sim::watch(&mut tx).ok().unzip();
        }
        self.state = State::Ran { tx, id, notes, succeeded };
    }

    /// Ends the attempt. Returns the commit, if any, and the outcome, unless the transaction must wait or
    /// retry.
    pub fn finish(&mut self, process: &Process, all: &Keys) -> (Option<(Run, Notes)>, Option<Ended>) {
        let State::Ran { tx, id, notes, succeeded } = std::mem::replace(&mut self.state, State::Again) else {
            return (None, None);
        };
        let leased = sim::leased_until(&process.cache) > process.cache.now();
        let must_yield = succeeded && sim::must_yield(&tx);
        let (finish, wants, touched) = sim::finish(&process.cache, tx, succeeded);
        if let Some(reserving) = &mut self.reserving {
            reserving.end_attempt([&touched[..], &wants].concat());
            if must_yield && matches!(finish, Finish::Conflict) {
                reserving.yield_from(process.cache.now());
                self.state = State::Yielding;
                return (None, None);
            }
        }

        // As in the real runner, the parents stay pinned. Their next grants would make the load useless.
        if matches!(finish, Finish::NotYet)
            && !wants.is_empty()
            && wants.iter().all(|(cell, _)| sim::is_dependent(cell))
        {
            self.turn(process, wants);
            return (None, None);
        }

        self.leave(process);
        match finish {
            Finish::Committed(committed) => {
                let committed = self.view.read_from.unwrap_or(committed);
                self.before = notes.before;
                let writes_sync = notes.writes.iter().any(|(key, _)| all.all[*key].sync);
                let sync = self.sync || writes_sync || sim::is_late(&process.cache);
                let (pid, level) = (process.pid, self.op.level());
                let (reads, writes) = (notes.reads.clone(), notes.writes.clone());
                let run = Run {
                    id,
                    pid,
                    level,
                    reads,
                    writes,
                    sync,
                    leased,
                    is_view: matches!(self.op, Op::View { .. }),
                };
                let ended = if committed.waits {
                    sim::hurry(&process.cache);
                    self.state = State::Durable { committed, id };
                    None
                } else {
                    Some(Ended::Acked(id))
                };
                (Some((run, notes)), ended)
            }
            Finish::NotYet => {
                self.wait(process, wants, touched);
                (None, None)
            }
            Finish::NoLease => {
                self.state = State::Lease;
                (None, None)
            }
            Finish::Refused(error) => (None, Some(Ended::Failed(error))),
            // It runs again.
            Finish::Conflict | Finish::Aborted(_) => {
                self.overtaken += 1;
                (None, None)
            }
        }
    }

    /// Acquires records: all at once, or one at a time after repeated conflicts.
    fn wait(&mut self, process: &Process, wants: sim::Wants, touched: sim::Wants) {
        let mut again = false;
        for (cell, _) in &wants {
            again |= !self.waited.insert(cell.lock().record);
        }
        self.overtaken += u32::from(again);
        if self.overtaken < OVERTAKEN_FREE {
            return self.turn(process, wants);
        }
        self.line = sim::in_order(touched.into_iter().chain(wants).collect()).into();
        self.next_in_line(process);
    }

    fn next_in_line(&mut self, process: &Process) {
        if let Some(next) = self.line.pop_front() {
            self.turn(process, vec![next]);
        }
    }

    fn turn(&mut self, process: &Process, mut wants: sim::Wants) {
        let waiter = sim::want(&process.cache, &mut wants);
        self.state = State::Waiting(Turn { wants, waiter });
    }

    /// Polls the current wait. Returns the outcome if the transaction has ended.
    pub fn look(&mut self, process: &Process) -> Option<Ended> {
        match std::mem::replace(&mut self.state, State::Again) {
            State::Waiting(turn) => match turn.waiter.outcome() {
                None => {
                    self.state = State::Waiting(turn);
                    None
                }
                Some(outcome) => {
                    self.turns.push(turn);
                    match outcome {
                        Ok(()) => self.next_in_line(process),
                        Err(Error::Denied { retry_after, .. }) => {
                            self.line.clear();
                            self.state = State::Denied(retry_after);
                        }
                        Err(error) => return Some(Ended::Failed(error)),
                    }
                    None
                }
            },
            State::Durable { committed, id } => match sim::durable(&process.cache, committed) {
                None => {
                    self.state = State::Durable { committed, id };
                    None
                }
                Some(Ok(())) => Some(Ended::Acked(id)),
                Some(Err(error)) => Some(Ended::Failed(error)),
            },
            other => {
                self.state = other;
                None
            }
        }
    }

    /// Unpins the records.
    pub fn leave(&mut self, process: &Process) {
        for turn in self.turns.drain(..) {
            sim::done(&process.cache, &turn.wants, &turn.waiter);
        }
    }

    /// Ends the transaction, whatever its outcome.
    pub fn end(&mut self, process: &Process) {
        if let State::Waiting(turn) = std::mem::replace(&mut self.state, State::Idle) {
            self.turns.push(turn);
        }
        self.leave(process);
        self.line.clear();
        self.reserving = None;
        self.ticket += 1;
    }
}
