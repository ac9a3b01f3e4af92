//! Decides when this provider tries to fire each timer of one kind.
//! Core: it reads no clock and does no I/O; times are game time in milliseconds.
//!
//! Any provider may fire any timer. To avoid contention, a provider leaves the timers of another one alone until
//! they are overdue. Once it has had to fire such a timer, it fires that provider's timers on time for a while.

use std::collections::{BTreeMap, BTreeSet};

use super::backoff;
use super::durable::TimerId;

/// Timers are loaded this long before they are due.
pub(super) const LOOKAHEAD_MS: u64 = 1_000;
/// The time between two scans of the storage while a timer is due within `HORIZON_MS`.
pub(super) const SCAN_INTERVAL_MS: u64 = 250;
/// The time between two scans otherwise. A timer that another provider schedules meanwhile is found before it is to be
/// taken over.
pub(super) const IDLE_SCAN_INTERVAL_MS: u64 = TAKEOVER_MS;
pub(super) const HORIZON_MS: u64 = LOOKAHEAD_MS + IDLE_SCAN_INTERVAL_MS;
/// Timers of one kind in memory. The others wait in the storage.
pub(super) const QUEUED_MAX: usize = 16_384;
/// Transactions of one kind at a time.
const RUNNING_MAX: usize = 256;
/// How overdue another provider's timer must be before this one fires it.
pub(super) const TAKEOVER_MS: u64 = 2_000;
/// How long a provider counts as absent after a takeover of one of its timers.
const ABSENCE_MS: u64 = 30_000;

#[derive(Debug)]
struct Entry {
    failures: u32,
    /// The provider from which it is taken over.
    overdue_at: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Agenda {
    /// Every timer that is waiting or running.
    entries: BTreeMap<TimerId, Entry>,
    /// The waiting ones, by the time of their next attempt.
    waiting: BTreeSet<(u64, TimerId)>,
    /// Providers whose timers are fired here, each with the end of that period.
    absent: BTreeMap<String, u64>,
}

impl Agenda {
    /// Adds a timer that this provider scheduled, or the provider `other`.
    pub fn found(&mut self, now: u64, id: TimerId, other: Option<&str>) {
        self.absent.retain(|_, until| *until > now);
        let overdue_at = other.filter(|other| !self.absent.contains_key(*other));
        let is_early = overdue_at.is_some() && now < id.due_ms + TAKEOVER_MS;
        if is_early || self.is_full() || self.entries.contains_key(&id) {
            return;
        }
        self.entries.insert(id, Entry { failures: 0, overdue_at: overdue_at.map(str::to_owned) });
        self.waiting.insert((id.due_ms, id));
    }

    /// Takes the next timer to fire, if one is due and a transaction may start.
    pub fn take_due(&mut self, now: u64) -> Option<TimerId> {
        self.wake_at().filter(|at| *at <= now)?;
        self.waiting.pop_first().map(|(_, id)| id)
    }

    /// Returns when [`take_due`](Self::take_due) has a timer, unless a transaction must end first.
    pub fn wake_at(&self) -> Option<u64> {
        let running = self.entries.len() - self.waiting.len();
        self.waiting.first().map(|(at, _)| *at).filter(|_| running < RUNNING_MAX)
    }

    /// Ends an attempt that fired the timer, or found it gone.
    pub fn done(&mut self, now: u64, id: TimerId, fired: bool) {
        if let Some(node) = self.entries.remove(&id).and_then(|entry| entry.overdue_at).filter(|_| fired) {
            self.absent.insert(node, now + ABSENCE_MS);
        }
    }

    /// Ends an attempt that failed. The timer is retried with backoff.
    pub fn failed(&mut self, now: u64, id: TimerId) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        self.waiting.insert((now + backoff(entry.failures).as_millis() as u64, id));
        entry.failures += 1;
    }

    /// Returns the providers whose timers are fired here.
    pub fn absent(&self, now: u64) -> Vec<String> {
        self.absent.iter().filter(|(_, until)| **until > now).map(|(node, _)| node.clone()).collect()
    }

    pub fn is_full(&self) -> bool {
        self.entries.len() >= QUEUED_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(due_ms: u64, number: u64) -> TimerId {
        TimerId { due_ms, number }
    }

    #[test]
    fn own_timers_fire_in_order_and_never_early() {
        let mut agenda = Agenda::default();
        for timer in [id(20, 1), id(10, 2), id(20, 1)] {
            agenda.found(0, timer, None);
        }
        assert_eq!((agenda.take_due(9), agenda.wake_at()), (None, Some(10)));
        assert_eq!([25; 3].map(|now| agenda.take_due(now)), [Some(id(10, 2)), Some(id(20, 1)), None]);
        // A scan may find a timer whose transaction is running.
        agenda.found(25, id(10, 2), None);
        assert_eq!(agenda.take_due(25), None);
    }

    #[test]
    fn absent_provider_is_covered_for_a_while() {
        let mut agenda = Agenda::default();
        let takes = |agenda: &mut Agenda, now, timer, fired| {
            agenda.found(now, timer, Some("game-2"));
            agenda.take_due(now).inspect(|timer| agenda.done(now, *timer, fired)).is_some()
        };
        assert!(!takes(&mut agenda, 1_999, id(0, 1), true));
        // Its provider had fired this one after all.
        assert!(takes(&mut agenda, 2_000, id(0, 1), false));
        assert!(!takes(&mut agenda, 3_000, id(3_000, 2), true));
        assert!(takes(&mut agenda, 5_000, id(3_000, 2), true));
        assert!(takes(&mut agenda, 34_999, id(34_999, 3), true));
        assert!(!takes(&mut agenda, 35_000, id(35_000, 4), true));
    }

    #[test]
    fn failing_timer_backs_off_and_blocks_no_other() {
        let (mut agenda, mut now) = (Agenda::default(), 0);
        agenda.found(0, id(0, 1), None);
        for delay in [500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000] {
            assert_eq!(agenda.take_due(now), Some(id(0, 1)));
            agenda.failed(now, id(0, 1));
            now += delay;
            assert_eq!(agenda.wake_at(), Some(now));
        }
        agenda.found(now - 1, id(5, 2), None);
        assert_eq!(agenda.take_due(now - 1), Some(id(5, 2)));
    }

    #[test]
    fn queue_and_running_transactions_are_bounded() {
        let mut agenda = Agenda::default();
        (0..2 * QUEUED_MAX as u64).for_each(|number| agenda.found(0, id(0, number), None));
        assert_eq!(agenda.entries.len(), QUEUED_MAX);
        assert_eq!(std::iter::from_fn(|| agenda.take_due(0)).count(), RUNNING_MAX);
        agenda.done(0, id(0, 0), true);
        assert!(agenda.take_due(0).is_some() && !agenda.is_full());
    }
}
