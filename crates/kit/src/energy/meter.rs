//! The regeneration of one player's energy, under the cap and rate that applied at each time. It reads no record.

use linkstead::prelude::*;

/// The oldest of these also stands for the time before it.
const RULES_KEPT: usize = 256;

/// The caps and rates of one kind of energy, oldest first.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_energy_rules", id = 0xF100_00D9, key = String, durability = "sync")]
pub(super) struct Rules {
    #[prost(message, repeated, tag = "1")]
    changes: Vec<Rule>,
}

#[derive(Clone, Copy, PartialEq, prost::Message, Shape)]
pub(super) struct Rule {
    #[prost(uint64, tag = "1")]
    pub since_ms: u64,
    #[prost(uint32, tag = "2")]
    pub cap: u32,
    #[prost(uint64, tag = "3")]
    pub interval_ms: u64,
}

/// A player's energy at one time.
#[derive(Clone, Copy, PartialEq, prost::Message, Record, serde::Serialize)]
#[record(table = "kit_energy", id = 0xF100_00D8, key = (Account, String), durability = "sync")]
pub(super) struct Meter {
    #[prost(uint32, tag = "1")]
    pub amount: u32,
    #[prost(uint64, tag = "2")]
    at_ms: u64,
    /// The earned part of the next point is `earned_ms / interval_ms`.
    #[prost(uint64, tag = "3")]
    earned_ms: u64,
    #[prost(uint64, tag = "4")]
    interval_ms: u64,
}

impl Rules {
    pub fn ends_with(&self, rule: Rule) -> bool {
        self.changes.last().is_some_and(|last| last.cap == rule.cap && last.interval_ms == rule.interval_ms)
    }

    pub fn push(&mut self, rule: Rule) {
        let since_ms = self.changes.last().map_or(0, |last| last.since_ms.max(rule.since_ms));
        self.changes.push(Rule { since_ms, ..rule });
        if self.changes.len() > RULES_KEPT {
            self.changes.remove(0);
        }
    }

    /// Returns the rule at a time, and those after it.
    fn since(&self, time_ms: u64) -> &[Rule] {
        &self.changes[self.changes.partition_point(|rule| rule.since_ms <= time_ms).saturating_sub(1)..]
    }
}

impl Meter {
    /// Returns the meter of an account when it was created.
    pub fn full(rules: &Rules, created_ms: u64) -> Self {
        let amount = rules.since(created_ms).first().map_or(0, |rule| rule.cap);
        Self { amount, at_ms: created_ms, ..Self::default() }
    }

    /// Returns the meter at a later time. A clock that is behind adds nothing, and does not move it back.
    pub fn at(mut self, rules: &Rules, now_ms: u64) -> Self {
        let rules = rules.since(self.at_ms);
        for (at, rule) in rules.iter().enumerate() {
            let end_ms = rules.get(at + 1).map_or(now_ms, |next| next.since_ms);
            self.regenerate(rule, end_ms.max(self.at_ms));
        }
        self
    }

    fn regenerate(&mut self, rule: &Rule, end_ms: u64) {
        let carried_ms = self.earned_ms * rule.interval_ms / self.interval_ms.max(1);
        let earned_ms = carried_ms + (end_ms - self.at_ms);
        let lacking = rule.cap.saturating_sub(self.amount);

        self.amount += (earned_ms / rule.interval_ms).min(lacking.into()) as u32;
        self.earned_ms = if self.amount < rule.cap { earned_ms % rule.interval_ms } else { 0 };
        self.interval_ms = rule.interval_ms;
        self.at_ms = end_ms;
    }

    /// Returns when regeneration reaches an amount, or 0 if the meter has it.
    pub fn time_of(&self, amount: u32) -> u64 {
        match amount.saturating_sub(self.amount) {
            0 => 0,
            lacking => self.at_ms + u64::from(lacking) * self.interval_ms - self.earned_ms,
        }
    }
}
