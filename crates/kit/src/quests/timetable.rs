//! The current periods of all quests. A provider computes them once per data version and reset, for all players.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::data::Data;
use linkstead::scheduling::Calendar;
use parking_lot::Mutex;

use super::rows::QuestRow;
use crate::common::rows::Window;
use crate::common::{DAY_MS, time_of};
use crate::counters::records::{Period, Step};
use crate::counters::schedules::Schedule;

/// Operators may extend an event after its end, for example because of an outage.
const KEPT_AFTER_END_MS: u64 = 30 * DAY_MS;

#[derive(Default)]
pub(crate) struct Timetable {
    /// By the schedule's key.
    calendars: BTreeMap<u64, (Arc<Schedule>, Calendar)>,
    /// In the order of the rows.
    timings: Vec<Timing>,
    by_counter: BTreeMap<String, BTreeSet<Timing>>,
    /// The starts and the ends of each counter's different timings, each sorted.
    bounds: BTreeMap<String, [Vec<u64>; 2]>,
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
            let reset = timetable.add_calendar(row.schedule(&row.reset));
            let step = timetable.add_calendar(row.schedule(&row.step));
            let timing = Timing { window: row.window(), reset, step };
            timetable.timings.push(timing);
            timetable.by_counter.entry(row.counter.clone()).or_default().insert(timing);
        }

        for (counter, timings) in &timetable.by_counter {
            let windows = timings.iter().map(|it| it.window).filter(|it| it.start < it.end);
            let (starts, mut ends): (Vec<_>, Vec<_>) = windows.map(|it| (it.start, it.end)).unzip();
            ends.sort_unstable();
            timetable.bounds.insert(counter.clone(), [starts, ends]);
        }
        timetable
    }

    /// The table's rules report an invalid one.
    fn add_calendar(&mut self, schedule: Option<Schedule>) -> Option<u64> {
        let schedule = schedule?;
        let key = schedule.key();
        if let std::collections::btree_map::Entry::Vacant(entry) = self.calendars.entry(key) {
            let calendar = schedule.calendar()?;
            entry.insert((Arc::new(schedule), calendar));
        }
        Some(key)
    }

    pub fn calendar(&self, key: u64) -> Option<&Calendar> {
        self.calendars.get(&key).map(|(_, calendar)| calendar)
    }

    /// Returns the different schedules of the column `step`.
    pub fn steps(&self) -> Vec<&Schedule> {
        let keys: BTreeSet<_> = self.timings.iter().filter_map(|timing| timing.step).collect();
        keys.iter().map(|key| &*self.calendars[key].0).collect()
    }

    pub fn timings_at(&self, counter: &str, time: u64) -> usize {
        let Some([starts, ends]) = self.bounds.get(counter) else { return 0 };
        starts.partition_point(|start| *start <= time) - ends.partition_point(|end| *end <= time)
    }

    pub fn at(&self, now: u64) -> Arc<Moment> {
        let mut latest = self.latest.lock();
        match &*latest {
            Some(moment) if moment.valid.contains(now) => moment.clone(),
            _ => latest.insert(Arc::new(self.compute(now))).clone(),
        }
    }

    pub fn compute(&self, now: u64) -> Moment {
        let mut valid = Window::ALWAYS;
        let mut cycles = BTreeMap::new();
        let mut period = |timing: &Timing| {
            valid = valid.intersection(timing.window.part_at(now));
            if !timing.window.contains(now) {
                return None;
            }

            let mut cycle = |key: u64| {
                let (window, step) = cycles.entry(key).or_insert_with(|| self.cycle(key, now)).clone();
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
    fn cycle(&self, key: u64, now: u64) -> (Window, Step) {
        let (schedule, calendar) = &self.calendars[&key];
        let around = |time| Window::new(calendar.latest(time_of(time)), calendar.after(time_of(time)));
        let window = around(now);
        let previous = around(window.start.saturating_sub(1));
        (
            window,
            Step { key, schedule: schedule.clone(), start_ms: window.start, previous_ms: previous.start },
        )
    }
}

impl Moment {
    /// Returns the periods that need a tally of this counter.
    pub fn periods_of(&self, counter: &str) -> &[Period] {
        self.by_counter.get(counter).map_or(&[], Vec::as_slice)
    }
}
