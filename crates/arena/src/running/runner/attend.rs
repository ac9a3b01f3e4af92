//! Watches the players of a match that is no zone: it probes silent connections, and frees the seats of absent players.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use wire::arena::message::State;

use super::Runner;
use crate::config::millis;
use crate::environment::Push;
use crate::running::admission::{FixedSeats, INPUTS_PER_SEAT, Selection};
use crate::shared::inbox::Member;
use crate::state::ledger::SeatState;
use crate::storage::records::{Entry, EntryKind, Spec};
use crate::view::Viewer;

/// The interval of the checks while packets flow or a probe is unanswered.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A longer time between two such checks was a pause of this host, in which it could not receive an answer.
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// A member of an event-driven match is probed after some silence, and disconnected if it does not answer in time.
#[derive(Clone, Copy)]
struct Patience {
    silence: Duration,
    answer: Duration,
}

const SENDER: Patience =
    Patience { silence: Duration::from_millis(1_500), answer: Duration::from_millis(2_500) };
/// A client that accepts packets answers a status every 10 s.
const LEADER: Patience = Patience { silence: Duration::from_secs(12), answer: Duration::from_secs(6) };
/// An idle client joins again every 20 s.
const OTHER: Patience = Patience { silence: Duration::from_secs(25), answer: Duration::from_secs(10) };

pub(crate) struct Attendance {
    /// Zero for no limit.
    absence_max: Duration,
    is_lobby: bool,
    /// The host's age when it took the match over from another.
    pub resumed_at: Duration,
    checked_at: Instant,
    next_check: Option<Instant>,
}

impl Attendance {
    pub fn new(spec: &Spec) -> Self {
        Self {
            absence_max: Duration::from_millis(spec.absence_max_ms),
            is_lobby: spec.is_led_by_lobby,
            resumed_at: Duration::ZERO,
            checked_at: Instant::now(),
            next_check: None,
        }
    }

    pub fn absence_max(&self) -> Duration {
        self.absence_max
    }

    /// Returns the time until a status or a probe is due.
    pub fn patience(&self) -> Duration {
        self.next_check.map_or(Duration::MAX, |at| at.saturating_duration_since(Instant::now()))
    }
}

impl Runner {
    /// Selects the entries of a tick whose time is `clock_ms`.
    pub fn select(&mut self, now: Instant, clock_ms: u64) -> Selection {
        let mut selection = Selection::default();
        if self.state.ledger.tick == 0 && self.attendance.is_lobby {
            selection.record(&mut self.state.ledger, Entry::new(EntryKind::Lobby, 0));
        }

        if self.time_to_free_seat(clock_ms) == Some(Duration::ZERO) {
            for seat in 0..self.state.ledger.seats.len() {
                if self.time_to_free(&self.state.ledger.seats[seat], clock_ms) == Some(Duration::ZERO) {
                    selection.record(&mut self.state.ledger, Entry::new(EntryKind::Leave, seat as u32));
                    self.selector.dismiss(&self.inbox, &self.state.ledger, seat as u32);
                }
            }
        }

        self.probe(now);
        self.selector.refuses_externals = self.state.refuses_externals;
        let selection =
            self.selector.select_after(selection, &mut FixedSeats, &self.inbox, &mut self.state.ledger, now);
        self.plan_checks(now);
        selection
    }

    /// Counts the dropped inputs of a tick, and logs the players who have begun to send too many.
    pub(super) fn report_surplus(&self, selection: &Selection) {
        let stats = &self.shared.stats;
        stats.dropped_inputs.increment(selection.entries.iter().filter(|it| it.is_dropped).count() as u64);

        for seat in &selection.flooding {
            if let Some(suppressed) = stats.floods.turn() {
                tracing::warn!(
                    match_id = self.journal.id,
                    seat,
                    suppressed,
                    "a player sends more than the {INPUTS_PER_SEAT} inputs that a tick takes, so they are late or \
                     dropped; send one input per tick, and not one per frame"
                );
            }
        }
    }

    /// Returns the time until the next absent player loses the seat.
    pub fn time_to_free_seat(&self, clock_ms: u64) -> Option<Duration> {
        if self.attendance.absence_max.is_zero() {
            return None;
        }
        self.state.ledger.seats.iter().filter_map(|seat| self.time_to_free(seat, clock_ms)).min()
    }

    fn time_to_free(&self, seat: &SeatState, clock_ms: u64) -> Option<Duration> {
        if seat.connected || seat.left || seat.admission.account.is_empty() {
            return None;
        }

        let limit = self.attendance.absence_max;
        let due_ms = seat.absent_ms.saturating_add(millis(limit));
        let grace = self.shared.grace(limit, self.attendance.resumed_at);
        Some(Duration::from_millis(due_ms.saturating_sub(clock_ms)).max(grace))
    }

    /// Probes the silent members, and closes those that have not answered.
    fn probe(&mut self, now: Instant) {
        let has_paused = now > std::mem::replace(&mut self.attendance.checked_at, now) + PAUSE_MIN;
        for (member, patience) in self.watched() {
            let (heard_at, probed_at) = member.liveness();
            match probed_at.filter(|_| !has_paused) {
                Some(at) if now >= at + patience.answer => {
                    member.is_closed.store(true, Ordering::Relaxed);
                    self.request_join(member);
                }
                None if now >= heard_at + patience.silence => {
                    member.note_probe(now);
                    if !self.inbox.with_packets(|packets| packets.ask(member)).unwrap_or(false) {
                        self.request_join(member);
                    }
                }
                _ => {}
            }
        }
    }

    /// Sends the statuses that are due, and sets the time of the next check.
    fn plan_checks(&mut self, now: Instant) {
        let soon = now + CHECK_INTERVAL;
        let status_due = self.inbox.with_packets(|packets| {
            let due = packets.send_statuses(now, &*self.shared.env);
            if packets.is_active(now) { Some(soon) } else { due }
        });

        let probes_due = self.watched().map(|(member, patience)| match member.liveness() {
            (_, Some(_)) => soon,
            (heard_at, None) => soon.max(heard_at + patience.silence),
        });
        self.attendance.next_check = probes_due.chain(status_due.flatten()).min();
    }

    /// With a fixed rate, clients acknowledge states all the time, and need no probe.
    fn watched(&self) -> impl Iterator<Item = (&Member, Patience)> {
        let is_event_driven = self.shared.game.is_event_driven;
        self.selector.viewers.members().take_while(move |_| is_event_driven).map(|member| {
            let patience = match member.viewer {
                _ if member.was_sending_packets() => SENDER,
                Viewer::Seat(seat) if self.state.leader == Some(seat) => LEADER,
                _ => OTHER,
            };
            (&**member, patience)
        })
    }

    /// Makes a client join again. Every SDK does so at once for a delta whose baseline it lacks, and needs no timer for
    /// that, which a tab in the background would delay.
    pub(super) fn request_join(&self, member: &Member) {
        let tick = self.state.ledger.tick + 1;
        let state = State { tick, age: tick, ..self.empty_state() };
        self.shared.env.push(&member.connection, Push::State(&state.into()));
    }
}
