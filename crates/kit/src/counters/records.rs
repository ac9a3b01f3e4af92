//! A player's counters, with their values in the periods of quests. Quests of equal timing share one tally, so the
//! record does not grow with their number.

use std::sync::Arc;

use linkstead::prelude::*;
use serde::Serialize;

use super::schedules::Schedule;
use crate::common::rows::Window;

/// The different timings among the quests of one counter at one time.
pub(crate) const PERIODS_MAX: usize = 32;

#[derive(Clone, PartialEq, prost::Message, Record, Serialize)]
#[record(table = "kit_counters", id = 0xF100_00C0, key = Account)]
pub(crate) struct PlayerCounters {
    /// Ordered by name.
    #[prost(message, repeated, tag = "1")]
    pub counters: Vec<Counter>,
    /// The last version that a client has stated at its login.
    #[prost(uint64, tag = "2")]
    pub client_version: u64,
}

#[derive(Clone, PartialEq, prost::Message, Shape, Serialize)]
pub(crate) struct Counter {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint64, tag = "2")]
    pub total: u64,
    #[prost(message, repeated, tag = "3")]
    pub tallies: Vec<Tally>,
}

/// A counter's growth since the start of a period.
#[derive(Clone, Copy, PartialEq, prost::Message, Shape, Serialize)]
pub(crate) struct Tally {
    #[prost(uint64, tag = "1")]
    start_ms: u64,
    #[prost(uint64, tag = "2")]
    kept_until_ms: u64,
    /// The [`Step::key`], or 0.
    #[prost(fixed64, tag = "3")]
    schedule: u64,
    /// The sum of the amounts, or the number of steps.
    #[prost(uint64, tag = "4")]
    pub value: u64,
    /// The start of the last counted step.
    #[prost(uint64, tag = "5")]
    step_ms: u64,
    /// The consecutive steps up to that one, and the most that there have been.
    #[prost(uint64, tag = "6")]
    streak: u64,
    #[prost(uint64, tag = "7")]
    pub streak_best: u64,
}

/// The progress of a quest that counts steps.
#[derive(Clone, Copy, Serialize)]
pub(crate) struct Streak {
    pub streak: u64,
    pub best: u64,
    /// All steps of the period, consecutive or not.
    pub steps: u64,
    pub has_current_step: bool,
}

/// The current period of one or more quests.
#[derive(Clone)]
pub(crate) struct Period {
    pub window: Window,
    pub step: Option<Step>,
    pub kept_until_ms: u64,
}

/// The current step, such as today, of a quest that counts steps in place of amounts.
#[derive(Clone)]
pub(crate) struct Step {
    /// The schedule's [`key`](Schedule::key).
    pub key: u64,
    pub schedule: Arc<Schedule>,
    pub start_ms: u64,
    pub previous_ms: u64,
}

impl Period {
    /// Leaves out the end, so that extending an event keeps its progress.
    pub fn key(&self) -> (u64, u64) {
        (self.window.start, self.step.as_ref().map_or(0, |step| step.key))
    }

    /// Returns whether the counter's total is its value.
    pub fn is_lifetime(&self) -> bool {
        self.key() == (0, 0)
    }
}

impl PlayerCounters {
    pub fn position(&self, name: &str) -> Result<usize, usize> {
        self.counters.binary_search_by(|counter| counter.name.as_str().cmp(name))
    }

    pub fn total(&self, name: &str) -> u64 {
        self.position(name).map_or(0, |at| self.counters[at].total)
    }

    /// Subtracts from a counter's total and from its tallies of amounts.
    pub fn lower(&mut self, name: &str, amount: u64) {
        let Ok(at) = self.position(name) else { return };
        let counter = &mut self.counters[at];
        counter.total = counter.total.saturating_sub(amount);
        for tally in counter.tallies.iter_mut().filter(|tally| tally.schedule == 0) {
            tally.value = tally.value.saturating_sub(amount);
        }

        // One that was set by mistake must not count towards the player's limit.
        if counter.total == 0 && counter.tallies.is_empty() {
            self.counters.remove(at);
        }
    }
}

impl Counter {
    /// Returns the keys of the steps of its tallies.
    pub fn schedules(&self) -> impl Iterator<Item = u64> {
        self.tallies.iter().map(|tally| tally.schedule).filter(|key| *key != 0)
    }

    /// Returns the tally of one of the current `periods`, whose step has the times of each of `schedules`. If the
    /// period's start has moved to an earlier time, it continues the tally that the move has left without a quest.
    pub fn tally(&self, period: &Period, schedules: &[u64], periods: &[Period], now_ms: u64) -> Tally {
        if period.is_lifetime() {
            return Tally { value: self.total, ..Tally::default() };
        }

        let (start_ms, schedule) = period.key();
        let is_left = |tally: &Tally| {
            let is_current = |it: &Period| it.key().0 == tally.start_ms && schedules.contains(&it.key().1);
            (start_ms..=now_ms).contains(&tally.start_ms)
                && now_ms < tally.kept_until_ms
                && !periods.iter().any(is_current)
        };
        let alike = self.tallies.iter().filter(|tally| schedules.contains(&tally.schedule));
        let starts = alike.clone().filter(|it| it.start_ms == start_ms || is_left(it)).map(|it| it.start_ms);
        let first_ms = starts.min();

        let own = self.tallies.iter().copied().find(|tally| tally.is_of(period));
        let own = own.unwrap_or(Tally { start_ms, schedule, ..Tally::default() });
        alike
            .filter(|tally| Some(tally.start_ms) == first_ms)
            .fold(own, |sum, other| sum.merged(other, period))
    }

    /// Overwrites a period's tally under each of `schedules`, since [`tally`](Self::tally) takes the best of them.
    pub fn set_streak(&mut self, period: &Period, step: &Step, schedules: &[u64], new: Streak) {
        let (start_ms, schedule) = period.key();
        if !self.tallies.iter().any(|tally| tally.is_of(period)) {
            self.tallies.push(Tally { start_ms, schedule, ..Tally::default() });
        }

        let is_alike = |tally: &&mut Tally| tally.start_ms == start_ms && schedules.contains(&tally.schedule);
        for tally in self.tallies.iter_mut().filter(is_alike) {
            tally.kept_until_ms = tally.kept_until_ms.max(period.kept_until_ms);
            tally.value = new.steps;
            tally.step_ms = if new.has_current_step { step.start_ms } else { step.previous_ms };
            tally.streak = new.streak;
            tally.streak_best = new.best;
        }
    }

    /// `tallies` has the result of [`tally`](Self::tally) for each period.
    pub fn add(&mut self, amount: u64, periods: &[Period], tallies: &[Tally], now_ms: u64) {
        self.total = self.total.saturating_add(amount);

        for (period, mut tally) in periods.iter().zip(tallies.iter().copied()) {
            tally.add(amount, period);
            match self.tallies.iter_mut().find(|it| it.is_of(period)) {
                Some(stored) => *stored = tally,
                None => self.tallies.push(tally),
            }
        }

        // A tally without a quest stays for its time: a rollback may restore the quest, or this clock may be behind.
        self.tallies.retain(|tally| now_ms < tally.kept_until_ms);
        if self.tallies.len() > 2 * PERIODS_MAX {
            self.tallies.retain(|tally| now_ms < tally.start_ms || periods.iter().any(|it| tally.is_of(it)));
        }
    }
}

impl Tally {
    fn is_of(&self, period: &Period) -> bool {
        (self.start_ms, self.schedule) == period.key()
    }

    /// Takes the better progress of two tallies that have counted the same actions, each for some time.
    fn merged(self, other: &Self, period: &Period) -> Self {
        let rank = |tally: &Self| (period.step.as_ref().map(|step| tally.streak_at(step)), tally.step_ms);
        let Self { step_ms, streak, .. } = if rank(other) > rank(&self) { *other } else { self };
        Self {
            value: self.value.max(other.value),
            streak_best: self.streak_best.max(other.streak_best),
            step_ms,
            streak,
            ..self
        }
    }

    fn add(&mut self, amount: u64, period: &Period) {
        self.kept_until_ms = self.kept_until_ms.max(period.kept_until_ms);
        let Some(step) = &period.step else {
            self.value = self.value.saturating_add(amount);
            return;
        };

        if self.step_ms < step.start_ms {
            self.value += 1;
            self.streak = self.streak_at(step) + 1;
            self.streak_best = self.streak_best.max(self.streak);
            self.step_ms = step.start_ms;
        }
    }

    pub fn as_streak(&self, step: &Step) -> Streak {
        Streak {
            streak: self.streak_at(step),
            best: self.streak_best,
            steps: self.value,
            has_current_step: self.step_ms >= step.start_ms,
        }
    }

    /// Returns 0 once a whole step has been missed.
    pub fn streak_at(&self, step: &Step) -> u64 {
        if self.step_ms >= step.previous_ms { self.streak } else { 0 }
    }
}
