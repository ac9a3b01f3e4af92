//! The environment of all simulated processes: time, randomness, the network and the checkers.

use base::{Mono, Span};
use servers::Rng;
use service_manager::registry::Terms;

use super::disk::Disk;
use super::invariants::{Seen, Watch};
use super::network::{Network, ProcessId};
use super::queue::{Item, Queue};
use super::trace::Trace;
use super::traffic::Traffic;

/// The tick interval of a process.
pub const TICK: Span = Span::millis(400);

#[derive(Debug)]
pub struct Env {
    pub now: Mono,
    pub rng: Rng,
    pub queue: Queue,
    pub network: Network,
    pub trace: Trace,
    pub watch: Watch,
    /// The service manager's saved state.
    pub disk: Disk,
    /// Processes that exited by themselves.
    pub ended: Vec<ProcessId>,
    /// The service manager's timeouts.
    pub terms: Terms,
    /// A linkd-provider connection is pinged after this idle time, and closed after twice as long.
    pub beat: Span,
    /// All faults have ended.
    pub healed: bool,
    /// Clients send no new requests, so that those in flight can finish.
    pub quiet: bool,
    /// The message counts, in a run that measures growth.
    pub traffic: Option<Traffic>,
}

impl Env {
    /// Returns whether a core's `check` runs after this step. It visits every node, so a run that measures
    /// growth checks only after ticks.
    pub fn checks(&self, is_tick: bool) -> bool {
        is_tick || self.traffic.is_none()
    }

    /// Passes an event to all checkers.
    pub fn see(&mut self, seen: &Seen<'_>) {
        self.watch.see(self.now, seen);
    }

    pub fn after(&mut self, span: Span, item: Item) {
        self.queue.push(self.now + span, item);
    }
}
