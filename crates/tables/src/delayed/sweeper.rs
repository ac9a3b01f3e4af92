//! Core: who counts the time by which records are removed, and which of them are removed now.
//!
//! Time is counted in a record that all providers share, in milliseconds of somebody's monotonic clock while somebody counts:
//! wall clocks decide nothing. One provider counts, by adding what has passed since it added last; another one does so only
//! when it has seen the record unchanged for long, and begins with adding nothing. So between two moments the record never
//! grows by more than the time between them and one interval:
//!
//! - what is added at once is at most three quarters of an interval ([`cap`](Self::cap));
//! - what is added next is counted from at most a quarter of an interval before the last addition was committed, however long
//!   the commit took ([`slack`](Self::slack)).
//!
//! Who knows that the record stood at a value at some moment therefore knows the latest value it can have by now and after any
//! delay, and [`due`] lies behind that: nothing is removed early.

use base::{Mono, Span};
use bytes::Bytes;

use crate::backend::TableId;

/// Intervals in which the record must not have changed before another provider counts.
const SILENT: u64 = 3;
/// Intervals after which what is due counts as late.
const LATE: u64 = 3;

/// The record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counted {
    pub elapsed_ms: u64,
    /// The start of a provider that has changed it last.
    pub by: u64,
    /// How often it was changed.
    pub tick: u64,
}

/// The record stood at this value then, or later than then, by this process's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Known {
    pub elapsed_ms: u64,
    pub at: Mono,
}

/// A removal that stands at the storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub due: u64,
    pub record: u128,
    pub table: TableId,
    pub key: Bytes,
    /// Its table is known to this process.
    pub known: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// It is as late as was asked for.
    Wake,
    /// The record, as a transaction saw it, or left it, that began after it was asked for.
    Saw(Option<Counted>),
    /// It could not be read.
    NotSeen,
    /// What is due, in order, behind what came before.
    Page { rows: Vec<Row>, is_last: bool },
    /// It could not be read.
    NotScanned,
    /// What became of a page.
    Swept { removed: u64, failed: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Read the record; say [`Event::Saw`] or [`Event::NotSeen`].
    Look,
    /// Add so much to it, unless it was changed since somebody left it so; then say as it is now.
    Tick { seen: Option<(u64, u64)>, add_ms: u64 },
    /// Read a page of what is due up to this.
    Scan { after: Option<(u64, u128)>, upto: u64 },
    /// Remove what still stands of these.
    Remove(Vec<Row>),
    /// Say [`Event::Wake`] then, unless another time is said before.
    WakeAt(Mono),
}

/// What was done, and what was not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Totals {
    pub removed: u64,
    /// Of these, that were due for long.
    pub late: u64,
    /// Tries that failed; they are made again.
    pub failed: u64,
    /// Of the last time that all was looked at: what is due and of tables that are not known here.
    pub left: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Mine {
    tick: u64,
    /// What has passed before is added.
    from: Mono,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sweep {
    Idle,
    /// Behind `after`, up to `upto`.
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

/// See the module.
#[derive(Debug)]
pub struct Sweeper {
    me: u64,
    interval: Span,
    known: Option<Known>,
    mine: Option<Mine>,
    /// How somebody else has left it, and since when it is known so.
    watched: Option<(Option<(u64, u64)>, Mono)>,
    /// Something is being done with the record: since when, and up to when time is added by it.
    asked: Option<(Mono, Mono)>,
    next: Mono,
    sweep: Sweep,
    left: u64,
    totals: Totals,
}

/// The time at which a removal is due that is asked for `now`: nothing that reads the record by then or later is early. It
/// is the same for a while, so that a transaction which runs again comes to the same.
pub fn due(known: Known, now: Mono, interval: Span, delay_ms: u64) -> u64 {
    let step = (interval.as_millis() / 8).max(1);
    let passed = now.since(known.at).0.div_ceil(1_000);
    let ahead = passed.saturating_add(interval.as_millis());
    let due = known.elapsed_ms.saturating_add(ahead).saturating_add(delay_ms);
    due.checked_next_multiple_of(step).unwrap_or(u64::MAX)
}

impl Sweeper {
    /// `me`: a number that no other start of a provider has.
    pub fn new(me: u64, interval: Span, now: Mono) -> Self {
        let (known, mine, watched, asked) = (None, None, None, None);
        let (sweep, totals) = (Sweep::Idle, Totals::default());
        Self { me, interval, known, mine, watched, asked, next: now, sweep, left: 0, totals }
    }

    /// The last that is known of the record.
    pub fn known(&self) -> Option<Known> {
        self.known
    }

    pub fn totals(&self) -> Totals {
        self.totals
    }

    /// At most this is added at once.
    fn cap(&self) -> Span {
        Span(self.interval.0 / 4 * 3)
    }

    /// At most this is added twice.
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

    /// Adds what has passed, takes over, or looks.
    fn ask(&mut self, now: Mono, actions: &mut Vec<Action>) {
        if let Some(Mine { tick, from }) = self.mine {
            let passed = now.since(from);
            let add_ms = passed.min(self.cap()).as_millis();
            // What is less than a millisecond is added next time; what is more than may be added is lost.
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
                // It was committed some time until now.
                let least = Mono(now.0.saturating_sub(self.slack().0));
                self.mine = Some(Mine { tick, from: upto.max(least) });
                self.watched = None;
                self.next = began + Span(self.interval.0 / 2);
            }
            None => {
                self.mine = None;
                if self.watched.is_none_or(|(before, _)| before != seen) {
                    self.watched = Some((seen, now));
                }
                // With no record at all, this provider begins one at once.
                self.next = if seen.is_none() { now } else { began + self.interval };
            }
        }
    }

    /// Looks at all that is due, unless it does already.
    fn begin_sweep(&mut self, actions: &mut Vec<Action>) {
        let (Sweep::Idle, Some(known)) = (self.sweep, self.known) else { return };
        // Whoever counts is first, so that the others find nothing to be in each other's way about.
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

    /// What it promises itself.
    fn check(&self) {
        assert!(self.mine.is_none() || self.watched.is_none(), "who counts does not watch");
    }
}

#[cfg(test)]
mod tests;
