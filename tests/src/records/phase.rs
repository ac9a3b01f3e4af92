//! The phases of a run, from faults to shutdown, the workload in each, and the checks of progress.

use std::sync::Arc;

use base::{Mono, Span};
use tables::sim;

use super::invariants::Seen;
use super::item::{Event, Item};
use super::messages::ProcessId;
use super::plan::HEAL;
use super::provider::Process;
use super::work::Op;
use super::world::World;

/// Every provider must change every record within this time after the faults end.
pub const PROGRESS: Span = Span::secs(60);
/// Time from the last transaction to the final check.
const REST: Span = Span::secs(8);

/// The phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Faults are injected.
    Faults,
    /// The faults have ended, and every provider must change every record.
    Healed,
    /// No new work starts. Running work must finish by this time.
    Rest(Mono),
    /// All providers must exit by this time.
    Leaving(Mono),
}

impl World {
    /// Chooses a worker's next operation.
    pub fn next_op(&mut self, pid: ProcessId) -> Option<Op> {
        match self.phase {
            Phase::Faults => {}
            Phase::Healed => {
                let missing = self.changed[pid.who].iter().position(|changed| !changed);
                if let Some(key) = missing.filter(|_| self.rng.one_in(2)) {
                    return Some(Op::change(&self.keys, key));
                }
            }
            Phase::Rest(_) | Phase::Leaving(_) => return None,
        }
        Some(Op::draw(&self.keys, &mut self.rng))
    }

    /// Advances the phase and returns whether the run is over.
    pub fn is_over(&mut self) -> bool {
        match self.phase {
            Phase::Faults => false,
            Phase::Healed => {
                if self.changed.iter().chain(&self.called).flatten().all(|done| *done) {
                    self.phase = Phase::Rest(self.now + REST);
                } else if self.now.since(HEAL) > PROGRESS {
                    let (changed, called) = (&self.changed, &self.called);
                    let why = format!("records changed per provider: {changed:?}; hashes called: {called:?}");
                    self.watch.fail("progress", self.now, why);
                }
                false
            }
            Phase::Rest(until) if self.now >= until => {
                self.look_around();
                self.see(&Seen::Rests);
                self.check_final_views();
                self.check_idle();
                self.phase = Phase::Leaving(self.now + REST);
                for who in 0..self.providers.len() {
                    let pid = self.providers[who].pid();
                    self.after(Span::ZERO, Item::In { pid, event: Event::Stop });
                }
                false
            }
            Phase::Leaving(until) if self.now >= until => {
                for server in self.shards.iter().filter_map(|shard| shard.server.as_ref()) {
                    let status = server.core.status();
                    server.core.check();
                    self.watch.see(self.now, &Seen::Left { status });
                }
                self.see(&Seen::LogLeft { entries: self.storage.log_entries() });
                true
            }
            Phase::Rest(_) | Phase::Leaving(_) => false,
        }
    }

    /// Checks that a load is in flight for each record that waits for one. Waiting for the end of the run would miss
    /// most stuck records, because another provider's write frees them.
    pub fn check_loads(&mut self, process: &Process) {
        for cell in sim::awaiting_loads(&process.cache) {
            if !process.loads.iter().any(|load| Arc::ptr_eq(&load.cell, &cell) && sim::is_waited_for(load)) {
                let key = self.keys.of_record(cell.lock().record);
                let why =
                    format!("{} waits for a load of record {key:?}, and none is in flight", process.pid);
                self.watch.fail("progress", self.now, why);
            }
        }
    }

    /// Checks that no transaction or record still waits, long after the last transaction has begun.
    fn check_idle(&mut self) {
        for process in self.providers.iter().filter_map(|provider| provider.process.as_ref()) {
            let busy: Vec<_> =
                sim::beliefs(&process.cache).into_iter().filter(|record| record.busy).collect();
            if !busy.is_empty() {
                self.watch.fail("progress", self.now, format!("{} still waits for {busy:?}", process.pid));
            }
        }
    }
}
