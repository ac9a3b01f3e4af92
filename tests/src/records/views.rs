//! Subscriptions to live views. Each is a worker that repeats one watched transaction whenever its watch ends, as a
//! provider does. The clients and their protocol are not simulated.

use base::Span;
use tables::tx::{Committed, Invalidation, Watch};

use super::invariants::Seen;
use super::item::Event;
use super::keys::Keys;
use super::phase::Phase;
use super::provider::Process;
use super::work::{Op, Worker};
use super::world::World;

/// The subscriptions of each provider in a run with views. They are its first workers.
pub const VIEWS: usize = 2;
/// The time for an evicted view's pause and its evaluation.
const LAST_EVALUATION: Span = Span::secs(3);

/// The state of a subscription between its evaluations.
#[derive(Debug, Default)]
pub struct View {
    /// The watch of the latest evaluation.
    pub watch: Option<Watch>,
    /// The commit that makes its values durable.
    pub read_from: Option<Committed>,
    /// The transaction whose value was sent last.
    pub sent: Option<u64>,
}

impl View {
    pub fn is_outdated(&self) -> bool {
        self.watch.as_ref().is_some_and(|watch| watch.invalidation().is_some())
    }
}

/// The first view reads all balances. The second reads one record, which in most runs is sometimes absent.
pub fn op(keys: &Keys, at: usize) -> Op {
    let other = keys.all.iter().position(|info| !info.money).unwrap_or(0);
    Op::View { keys: if at == 0 { keys.money() } else { vec![other] } }
}

impl World {
    /// Returns whether an idle subscription waits for a change, or for the pause after one.
    pub fn view_waits(&mut self, process: &Process, worker: &mut Worker, at: usize) -> bool {
        let Some(watch) = &worker.view.watch else { return false };
        let Some(cause) = watch.invalidation() else { return true };
        let is_evicted = cause == Invalidation::Evicted;
        self.watch.tally.views_evicted += u64::from(is_evicted);
        worker.view.watch = None;
        // In a cache that is too small for them, views evict each other once a second for ever. They stop before the
        // final check, which would mistake a running evaluation for a stuck one.
        if is_evicted && matches!(self.phase, Phase::Rest(until) if self.now + LAST_EVALUATION >= until) {
            return true;
        }

        let pause = if is_evicted { Span::secs(1) } else { self.rng.millis(0, 20) };
        self.later(process.pid, pause, Event::Work { worker: at, ticket: worker.ticket });
        true
    }

    /// Checks the subscriptions that expect no update.
    pub fn check_quiet_views(&mut self, process: &Process) {
        for worker in process.workers.iter().filter(|worker| worker.is_idle() && worker.view.watch.is_some())
        {
            if process.cache.is_leased() && !worker.view.is_outdated() {
                self.see(&Seen::ViewIsCurrent { sent: worker.view.sent });
            }
        }
    }

    /// Checks all subscriptions after the writes have stopped.
    pub fn check_final_views(&mut self) {
        let processes = self.providers.iter().filter_map(|provider| provider.process.as_ref());
        let workers = processes.flat_map(|process| &process.workers[..self.plan.views]);
        for sent in workers.map(|worker| worker.view.sent).collect::<Vec<_>>() {
            self.see(&Seen::ViewIsCurrent { sent });
        }
    }
}
