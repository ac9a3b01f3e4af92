//! The bounds and rates of one kind of report.

use std::ops::RangeInclusive;

use linkstead::embedding::BadSetting;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The bounds and rates of a client's reports for one board, counter or kind of energy.
///
/// ```
/// use linkstead_kit::unverified::Allowance;
///
/// assert!(Allowance::new(0..=1000).per_minute(2).per_day(50).check(false).is_ok());
/// ```
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[must_use]
pub struct Allowance {
    /// The lowest score or amount of one request. Only a score may be negative.
    #[serde(default)]
    pub min: i64,
    /// The highest score or amount of one request.
    pub max: i64,
    /// Accepted requests per player and minute.
    #[serde(default = "default_per_minute")]
    pub per_minute: u32,
    /// Accepted requests per player and day, from midnight in UTC. Without it, only `per_minute` applies.
    #[serde(default)]
    pub per_day: Option<u32>,
    /// Accepts that a client which lies can earn rewards, and silences the warnings about that.
    #[serde(default)]
    pub accept_rewards: bool,
}

fn default_per_minute() -> u32 {
    10
}

impl Allowance {
    /// Allows 10 requests per minute, each with a score or an amount in this range.
    pub fn new(range: RangeInclusive<i64>) -> Self {
        let (min, max) = range.into_inner();
        Self { min, max, per_minute: default_per_minute(), per_day: None, accept_rewards: false }
    }

    /// Sets the requests per player and minute.
    pub fn per_minute(self, per_minute: u32) -> Self {
        Self { per_minute, ..self }
    }

    /// Sets the requests per player and day.
    pub fn per_day(self, per_day: u32) -> Self {
        Self { per_day: Some(per_day), ..self }
    }

    /// Accepts that a client which lies can earn rewards, and silences the warnings about that.
    pub fn accept_rewards(self) -> Self {
        Self { accept_rewards: true, ..self }
    }

    /// Validates the allowance of a board, or else of a counter or of energy, as a provider's start does.
    ///
    /// # Errors
    ///
    /// Its `key` is the name of a field, such as `max`.
    pub fn check(&self, is_score: bool) -> Result<(), BadSetting> {
        let is_amount = (1..=i64::from(u32::MAX)).contains(&self.max);
        let rules = [
            (is_score || self.min >= 0, "min", "only a score may be negative; use 0 or more"),
            (is_score || is_amount, "max", "it is out of range; use 1 to 4294967295"),
            (self.min <= self.max, "max", "it is below `min`; raise it or lower `min`"),
            (self.per_minute > 0, "per_minute", "it allows no request; use at least 1"),
            (self.per_day != Some(0), "per_day", "it allows no request; use at least 1, or remove it"),
        ];
        match rules.into_iter().find(|(holds, ..)| !holds) {
            Some((_, key, why)) => Err(BadSetting { key: key.to_owned(), why: why.to_owned() }),
            None => Ok(()),
        }
    }
}
