//! The current periods of all quests. A provider computes them once per data version and reset, for all players.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::data::Data;
use linkstead::scheduling::Calendar;
use parking_lot::Mutex;

use super::rows::{QuestRow, cron};
use crate::common::rows::{Window, hash};
use crate::common::{DAY_MS, time_of};
use crate::counters::records::{Period, Step};

/// Operators may extend an event after its end, for example because of an outage.
const KEPT_AFTER_END_MS: u64 = 30 * DAY_MS;

#[derive(Default)]
pub(crate) struct Timetable {
    /// By the hash of the expression and the zone.
    calendars: BTreeMap<u64, Calendar>,
    /// In the order of the rows.
    timings: Vec<Timing>,
    by_counter: BTreeMap<String, BTreeSet<Timing>>,
    latest: Mutex<Option<Arc<Moment>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Timing {
    window: Window,
    reset: Option<u64>,
    step: Option<u64>,
}

/// The periods during a time in which none starts or ends.
pub(crate) struct Moment {
    pub valid: Window,
    /// In the order of the rows; `None` outside a quest's window.
    pub periods: Vec<Option<Period>>,
    by_counter: BTreeMap<String, Vec<Period>>,
}

pub(crate) fn names_counter(data: &Data, name: &str) -> bool {
    Timetable::of(data).by_counter.contains_key(name)
}

impl Timetable {
    pub fn of(data: &Data) -> &Self {
        data.derived(Self::new)
    }

    fn new(data: &Data) -> Self {
        let mut timetable = Self::default();
        if !data.has::<QuestRow>() {
            return timetable;
        }

        for row in data.rows::<QuestRow>() {
            let reset = timetable.add_calendar(row, row.reset.as_deref());
            let step = timetable.add_calendar(row, row.step.as_deref());
            let timing = Timing { window: row.window(), reset, step };
            timetable.timings.push(timing);
            timetable.by_counter.entry(row.counter.clone()).or_default().insert(timing);
        }
        timetable
    }

    /// The table's rules report an invalid one.
    fn add_calendar(&mut self, row: &QuestRow, cell: Option<&str>) -> Option<u64> {
        let cron = cron(cell?);
        let zone = row.zone.as_deref()?;
        let key = hash(&[cron.to_lowercase().as_bytes(), zone.to_lowercase().as_bytes()]);
        if let std::collections::btree_map::Entry::Vacant(entry) = self.calendars.entry(key) {
            entry.insert(Calendar::new(&cron, zone).ok()?);
        }
        Some(key)
    }

    pub fn timings_at(&self, counter: &str, time: u64) -> usize {
        self.by_counter.get(counter).into_iter().flatten().filter(|it| it.window.contains(time)).count()
    }

    pub fn at(&self, now: u64) -> Arc<Moment> {
        let mut latest = self.latest.lock();
        match &*latest {
            Some(moment) if moment.valid.contains(now) => moment.clone(),
            _ => latest.insert(Arc::new(self.compute(now))).clone(),
        }
    }

    fn compute(&self, now: u64) -> Moment {
        let mut valid = Window::ALWAYS;
        let mut cycles = BTreeMap::new();
        let mut period = |timing: &Timing| {
            valid = valid.intersection(timing.window.part_at(now));
            if !timing.window.contains(now) {
                return None;
            }

            let mut cycle = |key: u64| {
                let (window, step) = *cycles.entry(key).or_insert_with(|| self.cycle(key, now));
                valid = valid.intersection(window);
                (window, step)
            };
            let reset = timing.reset.map(&mut cycle).map_or(Window::ALWAYS, |(window, _)| window);
            let step = timing.step.map(&mut cycle).map(|(_, step)| step);
            let kept_until_ms = reset.end.min(timing.window.end.saturating_add(KEPT_AFTER_END_MS));
            Some(Period { window: timing.window.intersection(reset), step, kept_until_ms })
        };

        let periods = self.timings.iter().map(&mut period).collect();
        let mut by_counter = BTreeMap::new();
        for (counter, timings) in &self.by_counter {
            let mut shared: Vec<_> =
                timings.iter().filter_map(&mut period).filter(|it| !it.is_lifetime()).collect();
            shared.sort_by_key(|period| (period.key(), std::cmp::Reverse(period.kept_until_ms)));
            shared.dedup_by_key(|period| period.key());
            by_counter.insert(counter.clone(), shared);
        }
        Moment { valid, periods, by_counter }
    }

    /// Returns the time between a calendar's two occurrences around `now`.
    fn cycle(&self, schedule: u64, now: u64) -> (Window, Step) {
        let calendar = &self.calendars[&schedule];
        let around = |time| Window::new(calendar.latest(time_of(time)), calendar.after(time_of(time)));
        let window = around(now);
        let previous = around(window.start.saturating_sub(1));
        (window, Step { schedule, start_ms: window.start, previous_ms: previous.start })
    }
}

impl Moment {
    /// Returns the periods that need a tally of this counter.
    pub fn periods_of(&self, counter: &str) -> &[Period] {
        self.by_counter.get(counter).map_or(&[], Vec::as_slice)
    }
}
