//! The loop that writes a host's record and reads the others'. `membership` draws the conclusions.
//!
//! | the host | writes | reads |
//! |---|---|---|
//! | has work | every round | every round |
//! | is idle beside others | once a second | every round, so that it takes their matches over as soon |
//! | is idle and alone | once a second | every other second |
//! | is also the storage's only user | only while a match has a clock that stops | never |
//!
//! The storage's only user counts as idle while it runs matches too, since no other process could take them over.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tables::BackendError;
use tokio::time::Instant;

use super::Shared;
use super::membership::{HostId, write};
use super::ring::Ring;
use crate::config::{duration, millis};
use crate::environment::Condition;
use crate::storage::records::HostRecord;

/// The interval of an idle host's heartbeats, unless a fifth of its lease is less.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// A round that is this late shows a pause of the process.
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// After downtime, absent players have their whole time again, up to this. Frequent restarts would otherwise keep
/// a limit of days from ever passing.
const GRACE_MAX: Duration = Duration::from_secs(3_600);

/// The times by the host's age at which its last downtime has ended, and its next round counts as late.
#[derive(Default)]
pub(super) struct Downtime {
    ended_ms: AtomicU64,
    late_ms: AtomicU64,
}

#[derive(Default)]
struct Heartbeat {
    version: u64,
    ring: Ring,
    /// When the last successful write began.
    written_at: Option<Instant>,
    /// The live hosts as of the last round.
    alive: BTreeSet<HostId>,
    was_late: bool,
    is_failing: bool,
    has_skipped_read: bool,
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let mut heartbeat = Heartbeat::default();
    loop {
        let began = Instant::now();
        let advanced = shared.clock.advanced();
        heartbeat.round(&shared).await;

        let woken = async {
            tokio::select! {
                biased;
                () = advanced => shared.dormancy().wake(),
                () = shared.dormancy().awake() => {}
            }
        };
        let _ = tokio::time::timeout_at(began + idle_interval(&shared), woken).await;
        let interval = shared.membership.lock().interval();
        tokio::time::sleep_until(began + interval).await;
    }
}

impl Shared {
    /// Returns how long an absent player keeps the seat because of downtime, which has lasted until the age `since` at least.
    pub fn grace(&self, absence_max: Duration, since: Duration) -> Duration {
        (self.playable_since().max(since) + absence_max.min(GRACE_MAX)).saturating_sub(self.age())
    }

    /// After a pause, a match may run before the next round.
    fn playable_since(&self) -> Duration {
        let Downtime { ended_ms, late_ms } = &self.downtime;
        let has_paused = millis(self.age()) > late_ms.load(Ordering::Relaxed);
        if has_paused { self.age() } else { Duration::from_millis(ended_ms.load(Ordering::Relaxed)) }
    }
}

impl Heartbeat {
    async fn round(&mut self, shared: &Shared) {
        let interval = shared.membership.lock().interval().max(IDLE_INTERVAL);
        shared.downtime.ended_ms.store(millis(shared.playable_since()), Ordering::Relaxed);
        shared.downtime.late_ms.store(millis(shared.age() + interval + PAUSE_MIN), Ordering::Relaxed);

        let record = shared.record();
        self.report_load(shared, &record);
        if has_work(shared, &record) {
            shared.dormancy().wake();
        }

        let pauses = shared.pauses.load(Ordering::Relaxed);
        let exchanged = self.exchange(shared, &record).await;
        let was_failing = std::mem::replace(&mut self.is_failing, exchanged.is_err());
        if let Err(error) = exchanged
            && !was_failing
        {
            tracing::warn!(%error, "failed to write the heartbeat of this match host; retrying");
        }

        let has_paused = shared.pauses.load(Ordering::Relaxed) != pauses;
        if self.is_failing || has_paused || !is_playable(shared) {
            shared.downtime.ended_ms.store(millis(shared.age()), Ordering::Relaxed);
        }

        // A new host counts this one only once it has seen a heartbeat.
        let alive = shared.membership.lock().alive_ids();
        if self.is_failing || alive != self.alive {
            shared.dormancy().wake();
        }
        self.alive = alive;

        let is_alone = shared.membership.lock().count() == 1;
        shared.dormancy().count_round(is_alone);
        shared.hosts_read.notify_one();
    }

    fn report_load(&mut self, shared: &Shared, record: &HostRecord) {
        shared.stats.running.set(record.matches);
        shared.stats.slow.set(u8::from(record.slow));

        // The provider logs it if the cause is its records.
        let is_late = record.slow && shared.condition() != Condition::WithoutRecords;
        let reply_delay = shared.reply_delay();
        let path_delay = *shared.load.path_delay.lock();
        let is_saturated = shared.load.is_saturated.load(Ordering::Relaxed);
        match (std::mem::replace(&mut self.was_late, is_late), is_late, &shared.node) {
            (false, true, node) => tracing::warn!(
                %node, ?reply_delay, ?path_delay, is_saturated, limit = %shared.config.tick_delay_max,
                "match replies are too late for provider.matches.tick_delay_max; this host takes no new matches"
            ),
            (true, false, node) if !record.slow => tracing::info!(%node, "match replies are on time again"),
            _ => {}
        }
    }

    /// Writes and reads the records, as far as that is due.
    async fn exchange(&mut self, shared: &Shared, record: &HostRecord) -> Result<(), BackendError> {
        let is_dormant = shared.dormancy().is_dormant();
        let is_exclusive = is_dormant && shared.db().is_exclusive();

        // Only durable heartbeats may count towards a match's clock.
        let has_matches = record.matches > 0 || shared.next_wake_ms.load(Ordering::Relaxed) != u64::MAX;
        let has_clock = shared.game.stops_clock && has_matches;
        if is_exclusive && !has_clock {
            shared.count_uptime(record);
        } else {
            self.write_if_due(shared, record).await?;
        }

        self.has_skipped_read = is_exclusive || is_dormant && !self.has_skipped_read;
        if !self.has_skipped_read {
            return self.ring.read(shared, record).await;
        }
        shared.membership.lock().renew_alone(Instant::now());
        Ok(())
    }

    async fn write_if_due(&mut self, shared: &Shared, record: &HostRecord) -> Result<(), BackendError> {
        // An idle host writes in the round that is nearest to the end of its interval.
        let began = Instant::now();
        let half_round = shared.membership.lock().interval() / 2;
        let is_early = self.written_at.is_some_and(|at| began + half_round < at + idle_interval(shared));
        if is_early && shared.dormancy().is_idle() {
            return Ok(());
        }

        write(&shared.store, record, &mut self.version).await?;
        self.written_at = Some(began);
        shared.count_uptime(record);
        let has_gap = shared.membership.lock().written(Instant::now());
        shared.pauses.fetch_add(has_gap.into(), Ordering::Relaxed);
        Ok(())
    }
}

/// Returns whether the host has a match that others may have to take over, must soon load one, or is not healthy.
fn has_work(shared: &Shared, record: &HostRecord) -> bool {
    let has_matches = !shared.matches.lock().is_empty() && !shared.db().is_exclusive();
    let is_wake_near =
        shared.next_wake_ms.load(Ordering::Relaxed) <= shared.now_ms() + millis(2 * IDLE_INTERVAL);
    has_matches || is_wake_near || !record.can_substitute()
}

/// Without its records, a host issues no ticket, which a player who has reloaded the page needs.
fn is_playable(shared: &Shared) -> bool {
    let is_cut_off = matches!(shared.env.condition(), Condition::Unreachable | Condition::WithoutRecords);
    !is_cut_off && shared.env.admits_clients()
}

fn idle_interval(shared: &Shared) -> Duration {
    IDLE_INTERVAL.min(duration(shared.config.lease) / 5)
}
