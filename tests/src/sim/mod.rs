//! The cluster simulator: sans-I/O cores in virtual time. It has one service manager (`Directory`), linkds
//! with a `Router` per worker, providers with `Sessions` per connection and a `View`, and model clients. The
//! network delays, cuts, stalls and half-opens connections. Processes pause, crash and start twice.
//!
//! A seed determines a [`Plan`], which is a cluster shape and a list of faults, and so the whole run, byte
//! for byte. Every run ends by removing all faults and requiring progress. In half of the plans the service
//! manager is persistent. The checks are in `invariants`, one per file.
//!
//! Reading order: `plan`, `cluster` (the loop), `network`, then one process (`linkd`), then `invariants`.
//!
//! Not simulated: sockets, encodings between nodes (client frames are encoded), backpressure by bytes, and
//! clock drift.

mod client;
mod cluster;
mod disk;
mod env;
mod faults;
mod frames;
pub mod growth;
mod input;
mod invariants;
mod linkd;
mod member;
mod network;
mod perform;
mod plan;
mod process;
mod provider;
pub(crate) mod queue;
mod service_manager;
mod talk;
pub(crate) mod trace;
mod traffic;
mod wants;

use std::panic::{AssertUnwindSafe, catch_unwind};

use base::Mono;

use cluster::Cluster;

pub use invariants::{Tally, Violation};
pub use plan::Plan;
pub use trace::Keep;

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

/// Runs one seed.
pub fn run(seed: u64, keep: Keep) -> Outcome {
    let mut cluster = Cluster::new(Plan::draw(seed), keep);
    let ran = catch_unwind(AssertUnwindSafe(|| cluster.run()));
    let now = cluster.env.now;
    let watch = std::mem::take(&mut cluster.env.watch);
    let tally = watch.tally.clone();
    let violation = match ran {
        // A checker's violation is more informative than the core's own assertion.
        _ if watch.violation.is_some() => watch.violation,
        Err(panic) => Some(Violation { invariant: "check", at: now, why: text(&*panic) }),
        Ok(()) => watch.end(now, &cluster),
    };
    let Cluster { plan, env, steps, .. } = cluster;
    Outcome { plan, steps, lasted: now, hash: env.trace.hash(), violation, tail: env.trace.tail(), tally }
}

/// Runs one seed, and reruns it with a trace if it violates an invariant.
pub fn examine(seed: u64) -> Outcome {
    let outcome = run(seed, Keep::Nothing);
    if outcome.violation.is_some() { run(seed, Keep::Tail) } else { outcome }
}

/// Returns the message of a core's failed assertion.
fn text(panic: &(dyn std::any::Any + Send)) -> String {
    base::fault::panic_text(panic).unwrap_or("a core panicked").to_owned()
}

/// A report with everything needed to debug a violation.
impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "{}", self.plan)?;
        let (seed, steps, lasted) = (self.plan.seed, self.steps, self.lasted);
        let Some(violation) = &self.violation else {
            return write!(f, "seed {seed}: {steps} steps, {lasted} of virtual time, no violations");
        };
        for line in &self.tail {
            writeln!(f, "    {line}")?;
        }
        let Violation { invariant, at, why } = violation;
        writeln!(f, "seed {seed} violates {invariant} at step {steps}, {at}: {why}")?;
        write!(f, "replay: cargo sim {seed} --trace")
    }
}
