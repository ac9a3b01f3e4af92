//! Drives a match with a fixed rate: it ticks with its slot, and commits when its host does.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::Instant;

use super::admission::Selection;
use super::runner::{Commit, Driver, Pace, Runner, Stop};
use crate::abort::{Abort, AbortCause};
use crate::config::duration;

/// The other matches of a slot do not wait for one whose rules and view have taken longer in two ticks in a row.
const SLOW_TICK: Duration = Duration::from_millis(1);
/// The ticks after which a match is weighed again.
const SAMPLES: usize = 15;
/// An overlapping commit begins this long before the match would have to pause for it.
const COMMIT_TIME: Duration = Duration::from_millis(100);
/// Replies wait for the next commit, and a player may have only 64 unanswered inputs.
const OVERLAPPING_INTERVAL_MAX: Duration = Duration::from_millis(250);

pub(crate) struct Ticking {
    /// The last tick with a connected player.
    attended_tick: u64,
    /// The ticks go on during a commit.
    overlaps: bool,
    /// The ticks between two regular commits.
    interval: u64,
    /// The host's commit interval ends with this tick.
    is_host_due: bool,
}

impl Ticking {
    pub fn new(runner: &Runner) -> Self {
        let limit = runner.ticks_per_commit;
        let overlaps = limit > 1;

        let timing = &runner.timing;
        let lead = timing.ticks(COMMIT_TIME).min(limit / 2);
        let interval =
            if overlaps { (limit - lead).min(timing.ticks(OVERLAPPING_INTERVAL_MAX).max(1)) } else { limit };
        Self { attended_tick: runner.journal.head.tick, overlaps, interval, is_host_due: false }
    }

    pub async fn run(&mut self, runner: &mut Runner) -> Result<Infallible, Stop> {
        wait_for_players(runner).await;
        let period = runner.timing.period();
        let mut place = runner.shared.take_place(period, runner.state.ledger.seats.len());
        let mut pace = Pace::new(runner, place.phase());
        let mut last_interval = None;
        let mut costs = Costs::default();

        loop {
            runner.turn = place.await_turn(pace.due, costs.slow_in_a_row >= 2).await;
            let interval = runner.shared.periods_until(period, pace.due).checked_div(self.interval);
            self.is_host_due = last_interval.is_some() && interval != last_interval;
            last_interval = interval;

            let times = pace.tick(runner, self).await?;
            if let Some(cost) = costs.add(runner.state.rules_time.unwrap_or(times.simulate) + times.serialise)
            {
                runner.journal.head.tick_micros = u32::try_from(cost.as_micros()).unwrap_or(u32::MAX);
                place.weigh(runner.state.ledger.seats.len(), cost);
                pace.set_phase(runner, place.phase());
            }
        }
    }
}

/// Holds the first tick after a takeover until the players that were connected join again. A new match has none.
async fn wait_for_players(runner: &mut Runner) {
    let limit = runner.timing.players_wait;
    if limit.is_zero() {
        return;
    }

    let inbox = &runner.inbox;
    let seats = &runner.state.ledger.seats;
    let returned = async {
        while seats.iter().any(|seat| seat.connected && !inbox.has_command_of(&seat.admission.account)) {
            inbox.changed.notified().await;
        }
    };
    // The match goes on without the others.
    let _ = tokio::time::timeout(limit, returned).await;
}

/// The time that a match's rules and view have lately taken.
#[derive(Default)]
struct Costs {
    slow_in_a_row: u32,
    samples: Vec<Duration>,
}

impl Costs {
    /// Returns the median of each [`SAMPLES`] ticks, which a preempted thread does not raise.
    fn add(&mut self, cost: Duration) -> Option<Duration> {
        self.slow_in_a_row = if cost > SLOW_TICK { self.slow_in_a_row.saturating_add(1) } else { 0 };
        self.samples.push(cost);
        if self.samples.len() < SAMPLES {
            return None;
        }

        self.samples.sort_unstable();
        self.samples.drain(..).nth(SAMPLES / 2)
    }
}

impl Driver for Ticking {
    fn select(&mut self, runner: &mut Runner, now: Instant) -> Selection {
        runner.select(now, runner.state.elapsed_ms)
    }

    fn overrun(&mut self, runner: &Runner) -> Option<Abort> {
        let timing = &runner.timing;
        let tick = runner.state.ledger.tick;
        if runner.state.ledger.is_attended() {
            self.attended_tick = tick;
        }

        let limit = runner.shared.game.abandon_after.unwrap_or(duration(runner.shared.config.abandon_after));
        let is_unattended = tick - self.attended_tick >= timing.ticks(limit).max(1);
        // The ticks go on in downtime. An abandoned match keeps its fees, so the players get time to return.
        if is_unattended && runner.shared.grace(limit, Duration::ZERO).is_zero() {
            return Some(AbortCause::Abandoned.because(format!("no player was connected for {limit:?}")));
        }

        let is_over = tick >= timing.ticks(timing.duration_max);
        is_over.then(|| AbortCause::Timeout.because(format!("it has run for {:?}", timing.duration_max)))
    }

    fn commit(&self, runner: &Runner) -> Commit {
        let is_due = self.is_host_due || runner.is_commit_due();
        if !self.overlaps {
            return if is_due { Commit::First } else { Commit::Later };
        }

        match () {
            () if runner.must_commit_first() => Commit::First,
            () if is_due || runner.state.ledger.tick >= runner.journal.head.tick + self.interval => {
                Commit::Overlapping
            }
            () => Commit::Later,
        }
    }
}
