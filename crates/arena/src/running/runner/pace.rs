//! The times of a fixed tick rate. The driver waits for them.

use std::time::Duration;

use tokio::time::Instant;

use super::trace::traced;
use super::{Driver, Runner, Stop};
use crate::stats::TickTimes;

/// Overdue ticks that run together and share one commit. A match that is further behind slows down.
const CATCH_UP_MAX: u32 = 5;

pub(crate) struct Pace {
    /// When the next tick is due.
    pub due: Instant,
    /// The time of the last one.
    pub took: Duration,
    phase: u64,
}

impl Pace {
    pub fn new(runner: &Runner, phase: u64) -> Self {
        let due = runner.shared.next_tick(runner.timing.period(), phase);
        runner.inbox.set_timing(due, Duration::ZERO);
        Self { due, took: Duration::ZERO, phase }
    }

    /// Moves the ticks to another part of the period.
    pub fn set_phase(&mut self, runner: &Runner, phase: u64) {
        if phase != self.phase {
            *self = Self { took: self.took, ..Self::new(runner, phase) };
        }
    }

    /// Runs the ticks that are due, and a handover that waits.
    pub async fn tick(&mut self, runner: &mut Runner, driver: &mut dyn Driver) -> Result<TickTimes, Stop> {
        let period = runner.timing.period();
        let overdue = (self.due.elapsed().as_nanos() / period.as_nanos()).min(CATCH_UP_MAX.into()) as u32;
        let count = (overdue + 1).min(CATCH_UP_MAX);

        let ticked = match runner.sample_tick() {
            Some(span) => traced(span, Box::pin(runner.tick(driver, self.due, count))).await,
            None => runner.tick(driver, self.due, count).await,
        };
        // A failed tick still has its turn.
        runner.turn = None;
        let times = ticked?;
        self.took = runner.shared.stats.record(times);

        // Only after a tick, because a snapshot does not include the events of `init`.
        if let Some(handover) = runner.inbox.take_handover() {
            Box::pin(runner.release(driver, handover)).await?;
        }

        self.due = match overdue < CATCH_UP_MAX {
            true => self.due + period * (overdue + 1),
            false => runner.shared.next_tick(period, self.phase),
        };
        runner.inbox.set_timing(self.due, self.took);
        Ok(times)
    }
}
