//! Drives an event-driven match: it waits for an entry or a deadline, and unloads the match without viewers.
//!
//! Each tick logs its time, and a deadline fires in the first tick whose time has reached it. A replay therefore
//! fires it in the same tick, and a successor fires it only if that tick has not committed.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::admission::Selection;
use super::runner::{Driver, Runner, Stop};
use super::settle;
use crate::abort::{Abort, AbortCause};
use crate::config::millis;
use crate::shared::load::ALL_STATES;
use crate::storage::records::Entry;

/// How long a match without viewers stays loaded.
const UNLOAD_DELAY: Duration = Duration::from_secs(2);
/// Joins wait this long at most for the events that an unloading match delivers.
const DELIVERY_TIMEOUT: Duration = Duration::from_millis(500);
/// A stopped clock may stand just before a deadline, which must not make the loop spin.
const STOPPABLE_WAIT_MIN: Duration = Duration::from_millis(10);

pub(crate) struct EventDriven;

impl Driver for EventDriven {
    fn select(&mut self, runner: &mut Runner, now: Instant) -> Selection {
        runner.select(now, clock_ms(runner))
    }

    fn overrun(&mut self, runner: &Runner) -> Option<Abort> {
        let game = &runner.shared.game;
        let elapsed_ms = runner.state.elapsed_ms;
        if let Some(limit) =
            game.abandon_after.filter(|_| abandoned_ms(runner).is_some_and(|at| elapsed_ms >= at))
        {
            return Some(AbortCause::Abandoned.because(format!("no player was connected for {limit:?}")));
        }

        let is_over = elapsed_ms >= millis(runner.timing.duration_max);
        is_over
            .then(|| AbortCause::Timeout.because(format!("it has run for {:?}", runner.timing.duration_max)))
    }

    /// No later state would replace a skipped one.
    fn state_share(&self, _: &Runner) -> u32 {
        ALL_STATES
    }

    fn elapsed_ms(&self, runner: &Runner) -> u64 {
        clock_ms(runner)
    }
}

impl EventDriven {
    pub async fn run(&mut self, runner: &mut Runner) -> Result<Infallible, Stop> {
        // A match that is loaded for a deadline frees its capacity at once.
        let mut unload_at = time_to_wake(runner).is_zero().then(Instant::now);
        loop {
            self.react(runner, &mut unload_at).await?;

            let advanced = runner.shared.clock.advanced();
            let mut wait =
                time_to_wake(runner).min(runner.selector.patience()).min(runner.attendance.patience());
            if runner.journal.head.clock.is_some() {
                wait = wait.max(STOPPABLE_WAIT_MIN);
            }
            let wait = unload_at.map_or(wait, |at| wait.min(at.saturating_duration_since(Instant::now())));
            tokio::select! {
                biased;
                () = runner.inbox.changed.notified() => {}
                () = advanced => {}
                () = sleep(wait) => {}
            }
        }
    }

    /// Does all work that is due. The futures are boxed, so that an idle match does not hold their memory.
    async fn react(&mut self, runner: &mut Runner, unload_at: &mut Option<Instant>) -> Result<(), Stop> {
        Box::pin(self.tick_if_due(runner)).await?;
        if let Some(handover) = runner.inbox.take_handover() {
            Box::pin(runner.release(self, handover)).await?;
        }
        if !runner.selector.viewers.is_empty() || runner.state.ledger.is_attended() {
            *unload_at = None;
        } else if *unload_at.get_or_insert(Instant::now() + UNLOAD_DELAY) <= Instant::now() {
            Box::pin(self.unload(runner)).await?;
            *unload_at = Some(Instant::now() + UNLOAD_DELAY);
        }
        Ok(())
    }

    async fn tick_if_due(&mut self, runner: &mut Runner) -> Result<(), Stop> {
        let now = Instant::now();
        // The first tick commits the events of `init`.
        let is_due = runner.state.ledger.tick == 0 || time_to_wake(runner).is_zero();
        let was_attended = runner.state.ledger.is_attended();
        let mut selection = self.select(runner, now);
        if selection.entries.is_empty() && !is_due && !runner.selector.is_ended {
            return runner.reply_without_tick(self).await;
        }

        let clock_ms = clock_ms(runner);
        if was_attended || runner.state.ledger.is_attended() {
            runner.journal.head.attended_ms = clock_ms;
        }
        selection.entries.push(Entry::time(clock_ms));

        runner.inbox.set_timing(now, Duration::ZERO);
        let times = runner.tick_once(self, selection, now).await?;
        runner.shared.stats.record(times);
        runner.inbox.clear_timing();
        // Inputs beyond the limits of a tick are still waiting.
        runner.inbox.changed.notify_one();
        Ok(())
    }

    /// Returns `Ok` if the match must stay loaded for now.
    async fn unload(&mut self, runner: &mut Runner) -> Result<(), Stop> {
        // No task delivers the events of an unloaded match.
        let delivery = settle::deliver(&runner.shared, runner.journal.id, runner.journal.head.events);
        if time_to_wake(runner) < UNLOAD_DELAY
            || !matches!(timeout(DELIVERY_TIMEOUT, delivery).await, Ok(Ok(())))
        {
            return Ok(());
        }
        // Without a snapshot, the next host replays the log.
        if runner.journal.head.final_snapshot().is_none() {
            let _ = runner.freeze(self).await?;
        }
        runner.journal.head.crashes = 0;
        runner.shared.update_clock(&mut runner.journal.head);
        // After downtime this wake time is too early, and the match is then unloaded again.
        runner.journal.unload(runner.journal.head.started_ms.saturating_add(wake_ms(runner))).await;
        Err(Stop::Unloaded)
    }
}

/// Returns the time since the start. It never runs backwards, although the hosts' clocks may differ.
fn clock_ms(runner: &Runner) -> u64 {
    runner.shared.elapsed_ms(&runner.journal.head).max(runner.state.elapsed_ms)
}

/// Returns when the match counts as abandoned unless a player connects.
fn abandoned_ms(runner: &Runner) -> Option<u64> {
    let limit = runner.shared.game.abandon_after.filter(|_| !runner.state.ledger.is_attended())?;
    Some(runner.journal.head.attended_ms.saturating_add(millis(limit)))
}

/// Returns when a tick must run even without an entry.
fn wake_ms(runner: &Runner) -> u64 {
    let now_ms = clock_ms(runner);
    let freed_ms =
        runner.time_to_free_seat(now_ms).map(|wait| now_ms + wait.as_nanos().div_ceil(1_000_000) as u64);
    let others = runner.state.deadline_ms.into_iter().chain(abandoned_ms(runner)).chain(freed_ms);
    others.fold(millis(runner.timing.duration_max), u64::min)
}

fn time_to_wake(runner: &Runner) -> Duration {
    Duration::from_millis(wake_ms(runner).saturating_sub(runner.shared.elapsed_ms(&runner.journal.head)))
}
