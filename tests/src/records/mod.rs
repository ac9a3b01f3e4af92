//! The records simulator. It runs the production global cache core and providers with the production cache,
//! transactions and session against one storage, in virtual time on one thread. Connections break, stall and
//! slow down; processes pause, crash and restart; clocks drift; the storage fails before or after applying a
//! write.
//!
//! A setting and a seed determine a [`Plan`], and so the whole run. Every run ends by removing all faults,
//! requiring every provider to change every record, and shutting the providers down. The checks are in
//! `invariants`, one per file.
//!
//! Reading order: `plan`, `world` (the loop), `process` (one provider), `work` (its transactions), `ledger`
//! (the observed history), then `invariants`. `calls` has the mesh and the calls between providers, for the
//! settings of that name. `shard` is one global cache shard. `moves` and `second_shard` add a second shard,
//! on the server and the provider side. `commit_log` runs write-back and recovery, as `tasks`.
//! `views` adds subscriptions, `indexes` an indexed table, and `dependents` dependent records.
//! `unseen` cuts providers from the storage, and has them drop commits.
//!
//! Not simulated: wire encoding, thread interleavings, and the waits of the transaction runner in `tables`.

mod cache_server;
mod calls;
mod commit_log;
mod dependents;
mod faults;
mod indexes;
mod invariants;
mod io;
mod item;
mod keys;
mod ledger;
mod link;
mod messages;
mod moves;
mod phase;
mod plan;
mod process;
mod provider;
mod raft_log;
mod reservations;
mod second_shard;
mod shard;
mod stale_leader;
mod steps;
mod storage;
mod tasks;
mod unseen;
mod views;
mod work;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use base::Mono;

use crate::sim::Keep;
use world::World;

pub use invariants::{Tally, Violation};
pub use plan::{Plan, Setting};

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    pub plan: Plan,
    pub steps: u64,
    /// How much virtual time it took.
    pub lasted: Mono,
    /// Hash of the trace, equal for identical runs. Meaningless unless a trace was kept.
    pub hash: u64,
    pub violation: Option<Violation>,
    /// The last lines of the trace.
    pub tail: Vec<String>,
    pub tally: Tally,
}

/// Runs one seed of a setting.
pub fn run(setting: Setting, seed: u64, keep: Keep) -> Outcome {
    let mut world = World::new(Plan::draw(setting, seed), keep);
    let ran = catch_unwind(AssertUnwindSafe(|| world.run()));
    let violation = match (world.watch.violation.take(), ran) {
        (Some(violation), _) => Some(violation),
        (None, Ok(())) => None,
        (None, Err(panic)) => {
            let why = base::fault::panic_text(&*panic).unwrap_or("a core panicked").to_owned();
            Some(Violation { invariant: "check", at: world.now, why })
        }
    };
    let World { plan, trace, steps, now, watch, .. } = world;
    let (hash, tail) = (trace.hash(), trace.tail());
    Outcome { plan, steps, lasted: now, hash, violation, tail, tally: watch.tally }
}

/// Runs one seed, and reruns it with a trace if it violates an invariant.
pub fn examine(setting: Setting, seed: u64) -> Outcome {
    let outcome = run(setting, seed, Keep::Nothing);
    if outcome.violation.is_some() { run(setting, seed, Keep::Tail) } else { outcome }
}

/// A report with everything needed to debug a violation.
impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.plan)?;
        let (seed, setting, steps, lasted) =
            (self.plan.seed, self.plan.setting.name(), self.steps, self.lasted);
        let Some(violation) = &self.violation else {
            return write!(f, "seed {seed}: {steps} steps, {lasted} of virtual time, no violations");
        };
        for line in &self.tail {
            writeln!(f, "    {line}")?;
        }
        let Violation { invariant, at, why } = violation;
        writeln!(f, "seed {seed} of {setting} violates {invariant} at step {steps}, {at}: {why}")?;
        write!(f, "replay: cargo sim --records={setting} {seed} --trace")
    }
}
