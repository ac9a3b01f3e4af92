//! The loop of an event-driven match: it waits for an entry or a deadline, and unloads the match without viewers.
//!
//! Each tick logs its time, and a deadline fires in the first tick whose time has reached it. A replay therefore
//! fires it in the same tick, and a successor fires it only if that tick has not committed.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::trace::traced;
use super::{Runner, Stop, Stopwatch};
use crate::config::millis;
use crate::running::settle;
use crate::stats::TickTimes;
use crate::storage::records::{Entry, EntryKind};

/// How long a match without viewers stays loaded.
const UNLOAD_DELAY: Duration = Duration::from_secs(2);
/// Joins wait this long at most for the events that an unloading match delivers.
const DELIVERY_TIMEOUT: Duration = Duration::from_millis(500);
/// A stopped clock may stand just before a deadline, which must not make the loop spin.
const STOPPABLE_WAIT_MIN: Duration = Duration::from_millis(10);

impl Runner {
    pub(super) async fn run_on_events(&mut self) -> Stop {
        // A match that is loaded for a deadline frees its capacity at once.
        let mut unload_at = self.time_to_wake().is_zero().then(Instant::now);
        loop {
            if let Err(stop) = self.react(&mut unload_at).await {
                return stop;
            }
            let advanced = self.shared.clock.advanced();
            let mut wait = self.time_to_wake().min(self.selector.patience());
            if self.journal.head.clock.is_some() {
                wait = wait.max(STOPPABLE_WAIT_MIN);
            }
            let wait = unload_at.map_or(wait, |at| wait.min(at.saturating_duration_since(Instant::now())));
            tokio::select! {
                biased;
                () = self.inbox.changed.notified() => {}
                () = advanced => {}
                () = sleep(wait) => {}
            }
        }
    }

    /// Does all work that is due. The futures are boxed, so that an idle match does not hold their memory.
    async fn react(&mut self, unload_at: &mut Option<Instant>) -> Result<(), Stop> {
        Box::pin(self.tick_if_due()).await?;
        if let Some(handover) = self.inbox.take_handover() {
            Box::pin(self.release(handover)).await?;
        }
        if !self.selector.viewers.is_empty() || self.state.ledger.is_attended() {
            *unload_at = None;
        } else if *unload_at.get_or_insert(Instant::now() + UNLOAD_DELAY) <= Instant::now() {
            Box::pin(self.unload()).await?;
            *unload_at = Some(Instant::now() + UNLOAD_DELAY);
        }
        Ok(())
    }

    pub async fn tick_if_due(&mut self) -> Result<(), Stop> {
        let now = Instant::now();
        // The first tick commits the events of `init`.
        let is_due = self.state.ledger.tick == 0 || self.time_to_wake().is_zero();
        let was_attended = self.state.ledger.is_attended();
        let mut selection = self.selector.select(&self.inbox, &mut self.state.ledger, now);
        if selection.entries.is_empty() && !is_due && !self.selector.is_ended {
            return self.reply_without_tick().await;
        }
        let clock_ms = self.clock_ms();
        if was_attended || self.state.ledger.is_attended() {
            self.journal.head.attended_ms = clock_ms;
        }
        selection.entries.push(Entry { sequence: clock_ms, ..Entry::new(EntryKind::Time, 0) });
        let queue = selection.oldest.map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
        self.inbox.set_timing(now, Duration::ZERO);
        let span = self.sample_tick();
        let ticking = async {
            let output = self.step(selection, true).await?;
            self.complete(output, 1, Stopwatch(now), TickTimes { queue, ..TickTimes::default() }).await
        };
        let times = match span {
            Some(span) => traced(span, Box::pin(ticking)).await?,
            None => ticking.await?,
        };

        self.shared.stats.record(times);
        self.inbox.clear_timing();
        // Inputs beyond the limits of a tick are still waiting.
        self.inbox.changed.notify_one();
        Ok(())
    }

    /// Serves spectators, repeated joins and resent inputs from the committed state.
    async fn reply_without_tick(&mut self) -> Result<(), Stop> {
        if self.has_paused() {
            self.commit().await?;
        }
        self.reply(false);
        if self.selector.viewers.is_any_due() {
            let frame = self.frame().await?;
            let template = self.empty_state();
            let states = self.selector.viewers.encode(frame, &template);
            self.send_states(Instant::now(), states);
        }
        Ok(self.serve_inspections().await?)
    }

    /// Returns `Ok` if the match must stay loaded for now.
    pub async fn unload(&mut self) -> Result<(), Stop> {
        // No task delivers the events of an unloaded match.
        let delivery = settle::deliver(&self.shared, self.journal.id, self.journal.head.events);
        if self.time_to_wake() < UNLOAD_DELAY
            || !matches!(timeout(DELIVERY_TIMEOUT, delivery).await, Ok(Ok(())))
        {
            return Ok(());
        }
        // Without a snapshot, the next host replays the log.
        if self.journal.head.final_snapshot().is_none() {
            let _ = self.freeze().await?;
        }
        self.journal.head.crashes = 0;
        self.shared.update_clock(&mut self.journal.head);
        // After downtime this wake time is too early, and the match is then unloaded again.
        self.journal.unload(self.journal.head.started_ms.saturating_add(self.wake_ms())).await;
        Err(Stop::Unloaded)
    }

    /// Returns the time since the start. It never runs backwards, although the hosts' clocks may differ.
    pub(super) fn clock_ms(&self) -> u64 {
        self.shared.elapsed_ms(&self.journal.head).max(self.state.elapsed_ms)
    }

    /// Returns when the match counts as abandoned unless a player connects.
    pub(super) fn abandoned_ms(&self) -> Option<u64> {
        let limit = self.shared.game.abandon_after.filter(|_| !self.state.ledger.is_attended())?;
        Some(self.journal.head.attended_ms.saturating_add(millis(limit)))
    }

    /// Returns when a tick must run even without an entry.
    fn wake_ms(&self) -> u64 {
        let others = self.state.deadline_ms.into_iter().chain(self.abandoned_ms());
        others.fold(millis(self.shared.game.duration_max), u64::min)
    }

    fn time_to_wake(&self) -> Duration {
        Duration::from_millis(self.wake_ms().saturating_sub(self.shared.elapsed_ms(&self.journal.head)))
    }
}
