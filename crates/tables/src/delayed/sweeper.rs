//! Core: maintains the removal clock and decides which records to remove.
//!
//! The clock is a shared record that accumulates milliseconds of one provider's monotonic clock; wall clocks
//! are not used. One provider, the ticker, adds the time since its last tick. Another takes over only after
//! the record has been unchanged for a while, and starts by adding zero. Between two moments the clock
//! therefore grows by at most the elapsed time plus one interval:
//!
//! - one tick adds at most three quarters of an interval (`cap`);
//! - the next tick counts from at most a quarter of an interval before the last one committed, however long
//!   the commit took (`slack`).
//!
//! One reading thus gives an upper bound on the clock at any later time. [`due`] lies beyond that bound, so
//! nothing is removed early.

use base::{Mono, Span};
use bytes::Bytes;
use storage::TableId;

/// Intervals without a tick after which another provider takes over.
const SILENT: u64 = 3;
/// Intervals after which a due removal counts as late.
const LATE: u64 = 3;

/// The value of the clock record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counted {
    pub elapsed_ms: u64,
    /// The provider instance that ticked last.
    pub by: u64,
    /// Number of ticks so far.
    pub tick: u64,
}

/// A clock reading: the record had this value at local time `at` or later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Known {
    pub elapsed_ms: u64,
    pub at: Mono,
}

impl Known {
    /// Returns the reading plus the local time since.
    pub(super) fn elapsed_ms_at(self, now: Mono) -> u64 {
        self.elapsed_ms.saturating_add(now.since(self.at).0.div_ceil(1_000))
    }
}

/// A scheduled removal in the storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub due: u64,
    pub record: u128,
    pub table: TableId,
    pub key: Bytes,
    /// Whether its table is open in this process.
    pub known: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The requested wake-up time has come.
    Wake,
    /// The clock record, as read or written by a transaction that began after the request.
    Saw(Option<Counted>),
    /// Reading the clock failed.
    NotSeen,
    /// The next page of due removals, in order.
    Page { rows: Vec<Row>, is_last: bool },
    /// The scan failed.
    NotScanned,
    /// The result of removing a page.
    Swept { removed: u64, failed: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Read the clock; respond with [`Event::Saw`] or [`Event::NotSeen`].
    Look,
    /// Add `add_ms` if the record still matches `seen`; respond with its current value.
    Tick { seen: Option<(u64, u64)>, add_ms: u64 },
    /// Read a page of removals due by `upto`.
    Scan { after: Option<(u64, u128)>, upto: u64 },
    /// Remove those records that are still scheduled.
    Remove(Vec<Row>),
    /// Send [`Event::Wake`] at this time, replacing any earlier request.
    WakeAt(Mono),
}

/// Totals of delayed removals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Totals {
    /// Records removed.
    pub removed: u64,
    /// Removals that were long overdue.
    pub late: u64,
    /// Failed attempts, which are retried.
    pub failed: u64,
    /// Due removals that the last full sweep skipped because their tables are not open here.
    pub left: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LocalTick {
    tick: u64,
    /// Time up to this point has been added.
    from: Mono,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sweep {
    Idle,
    /// Scanning for removals due by `upto`.
    Scanning {
        upto: u64,
    },
    Removing {
        upto: u64,
        after: (u64, u128),
        is_last: bool,
        late: u64,
    },
}

/// The sweeper state machine.
#[derive(Debug)]
pub(crate) struct Sweeper {
    me: u64,
    interval: Span,
    known: Option<Known>,
    mine: Option<LocalTick>,
    /// The last tick seen from another provider, and when it was first seen.
    watched: Option<(Option<(u64, u64)>, Mono)>,
    /// The clock request in flight: its start time, and the time up to which it adds.
    asked: Option<(Mono, Mono)>,
    next: Mono,
    sweep: Sweep,
    left: u64,
    totals: Totals,
}

/// Computes the due time of a removal scheduled `now`, such that it cannot happen early. The result is
/// rounded up, so that a removal that is soon scheduled again keeps its row.
pub fn due(known: Known, now: Mono, interval: Span, delay_ms: u64) -> u64 {
    let step = (interval.as_millis() / 8).max(1);
    let due = known.elapsed_ms_at(now).saturating_add(interval.as_millis()).saturating_add(delay_ms);
    due.checked_next_multiple_of(step).unwrap_or(u64::MAX)
}

impl Sweeper {
    /// `me` is the unique id of this provider instance.
    pub fn new(me: u64, interval: Span, now: Mono) -> Self {
        let (known, mine, watched, asked) = (None, None, None, None);
        let (sweep, totals) = (Sweep::Idle, Totals::default());
        Self { me, interval, known, mine, watched, asked, next: now, sweep, left: 0, totals }
    }

    /// The last clock reading.
    pub fn known(&self) -> Option<Known> {
        self.known
    }

    pub(crate) fn totals(&self) -> Totals {
        self.totals
    }

    /// The most that one tick adds.
    fn cap(&self) -> Span {
        Span(self.interval.0 / 4 * 3)
    }

    /// The most that can be counted twice.
    fn slack(&self) -> Span {
        Span(self.interval.0 / 4)
    }

    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        match event {
            Event::Wake => {}
            Event::Saw(counted) => {
                self.saw(now, counted);
                self.begin_sweep(actions);
            }
            Event::NotSeen => {
                self.asked = None;
                self.next = now + Span(self.interval.0 / 2);
            }
            Event::Page { rows, is_last } => self.page(rows, is_last, actions),
            Event::NotScanned => self.sweep = Sweep::Idle,
            Event::Swept { removed, failed } => self.swept(removed, failed, actions),
        }
        if self.asked.is_none() && now >= self.next {
            self.ask(now, actions);
        }
        if self.asked.is_none() {
            actions.push(Action::WakeAt(self.next));
        }
        self.check();
    }

    /// Ticks, takes over, or reads the clock.
    fn ask(&mut self, now: Mono, actions: &mut Vec<Action>) {
        if let Some(LocalTick { tick, from }) = self.mine {
            let passed = now.since(from);
            let add_ms = passed.min(self.cap()).as_millis();
            // A fraction of a millisecond carries over; time beyond the cap is lost.
            let upto = if passed <= self.cap() { from + Span::millis(add_ms) } else { now };
            self.asked = Some((now, upto));
            return actions.push(Action::Tick { seen: Some((self.me, tick)), add_ms });
        }
        self.asked = Some((now, now));
        let free = self
            .watched
            .filter(|(seen, since)| seen.is_none() || now.since(*since) >= self.interval.times(SILENT));
        actions.push(match free {
            Some((seen, _)) => Action::Tick { seen, add_ms: 0 },
            None => Action::Look,
        });
    }

    fn saw(&mut self, now: Mono, counted: Option<Counted>) {
        let Some((began, upto)) = self.asked.take() else { return };
        let seen = counted.map(|counted| (counted.by, counted.tick));
        self.known = counted.map(|Counted { elapsed_ms, .. }| Known { elapsed_ms, at: began });
        match counted.filter(|counted| counted.by == self.me) {
            Some(Counted { tick, .. }) => {
                // The tick committed at some point before now.
                let least = Mono(now.0.saturating_sub(self.slack().0));
                self.mine = Some(LocalTick { tick, from: upto.max(least) });
                self.watched = None;
                self.next = began + Span(self.interval.0 / 2);
            }
            None => {
                self.mine = None;
                if self.watched.is_none_or(|(before, _)| before != seen) {
                    self.watched = Some((seen, now));
                }
                // If there is no clock record, create it at once.
                self.next = if seen.is_none() { now } else { began + self.interval };
            }
        }
    }

    /// Starts a sweep unless one is running.
    fn begin_sweep(&mut self, actions: &mut Vec<Action>) {
        let (Sweep::Idle, Some(known)) = (self.sweep, self.known) else { return };
        // The ticker sweeps first, so that the other providers rarely conflict.
        let behind = if self.mine.is_some() { 0 } else { self.interval.as_millis() };
        let upto = known.elapsed_ms.saturating_sub(behind);
        self.left = 0;
        self.scan(None, upto, actions);
    }

    fn scan(&mut self, after: Option<(u64, u128)>, upto: u64, actions: &mut Vec<Action>) {
        self.sweep = Sweep::Scanning { upto };
        actions.push(Action::Scan { after, upto });
    }

    fn page(&mut self, rows: Vec<Row>, is_last: bool, actions: &mut Vec<Action>) {
        let Sweep::Scanning { upto } = self.sweep else { return };
        let Some(after) = rows.last().map(|row| (row.due, row.record)) else { return self.end_sweep() };
        let (known, unknown): (Vec<Row>, Vec<Row>) = rows.into_iter().partition(|row| row.known);
        self.left += unknown.len() as u64;
        let old = upto.saturating_sub(self.interval.times(LATE).as_millis());
        let late = known.iter().filter(|row| row.due < old).count() as u64;
        self.sweep = Sweep::Removing { upto, after, is_last, late };
        if known.is_empty() {
            return self.swept(0, 0, actions);
        }
        actions.push(Action::Remove(known));
    }

    fn swept(&mut self, removed: u64, failed: u64, actions: &mut Vec<Action>) {
        let Sweep::Removing { upto, after, is_last, late } = self.sweep else { return };
        self.totals.removed += removed;
        self.totals.late += late.min(removed);
        self.totals.failed += failed;
        if is_last {
            return self.end_sweep();
        }
        self.scan(Some(after), upto, actions);
    }

    fn end_sweep(&mut self) {
        self.totals.left = self.left;
        self.sweep = Sweep::Idle;
    }

    /// Asserts the invariants.
    fn check(&self) {
        assert!(self.mine.is_none() || self.watched.is_none(), "the ticker does not watch another provider");
    }
}

#[cfg(test)]
mod tests;
