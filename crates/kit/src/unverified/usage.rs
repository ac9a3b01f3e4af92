//! Counts a player's accepted reports in a record, so that the rates hold across providers and restarts.

use linkstead::prelude::*;
use serde::Serialize;

use super::{Allowance, UnverifiedError};
use crate::common::DAY_MS;
use crate::common::error::{KitError, ensure};

const MINUTE_MS: u64 = 60_000;

#[derive(Clone, PartialEq, prost::Message, Record, Serialize)]
#[record(table = "kit_unverified", id = 0xF100_0130, key = Account, durability = "sync")]
pub(super) struct Usage {
    /// One for each allowance that the player has used on the last active day.
    #[prost(message, repeated, tag = "1")]
    reports: Vec<Reports>,
}

#[derive(Clone, PartialEq, prost::Message, Shape, Serialize)]
struct Reports {
    /// Such as `score/laps`.
    #[prost(string, tag = "1")]
    name: String,
    /// The minute begins with its first request.
    #[prost(message, required, tag = "2")]
    minute: Count,
    #[prost(message, required, tag = "3")]
    day: Count,
}

/// It has an end and no start, so that a provider whose clock is behind does not reset it.
#[derive(Clone, Copy, PartialEq, prost::Message, Shape, Serialize)]
struct Count {
    #[prost(uint32, tag = "1")]
    requests: u32,
    #[prost(uint64, tag = "2")]
    until_ms: u64,
}

impl Usage {
    /// Counts one request. After an error, the transaction must not commit.
    pub fn take(&mut self, name: &str, allowance: &Allowance, now_ms: u64) -> Result<()> {
        self.reports.retain(|it| now_ms < it.minute.until_ms.max(it.day.until_ms));
        let at = self.reports.iter().position(|it| it.name == name).unwrap_or_else(|| {
            self.reports.push(Reports { name: name.to_owned(), ..Reports::default() });
            self.reports.len() - 1
        });
        let Reports { minute, day, .. } = &mut self.reports[at];

        let today = day.add(now_ms, (now_ms / DAY_MS + 1) * DAY_MS);
        ensure(allowance.per_day.is_none_or(|max| today <= max), UnverifiedError::DailyLimitReached)?;
        ensure(minute.add(now_ms, now_ms + MINUTE_MS) <= allowance.per_minute, KitError::RateLimited)
    }
}

impl Count {
    /// Returns the requests of the period. If that has ended, the next one lasts until `until_ms`.
    fn add(&mut self, now_ms: u64, until_ms: u64) -> u32 {
        if self.until_ms <= now_ms {
            *self = Self { requests: 0, until_ms };
        }
        self.requests = self.requests.saturating_add(1);
        self.requests
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    /// Never change these bytes.
    #[test]
    fn record_of_format_1_decodes() {
        let stored = b"\x0a\x0f\x0a\x01n\x12\x04\x08\x01\x10\x02\x1a\x04\x08\x03\x10\x04";
        let minute = Count { requests: 1, until_ms: 2 };
        let day = Count { requests: 3, until_ms: 4 };
        assert_eq!(Usage::decode(&stored[..]).unwrap().reports, [Reports { name: "n".into(), minute, day }]);
    }

    #[test]
    fn counts_of_earlier_days_are_removed() {
        let allowance = Allowance::new(0..=1);
        let mut usage = Usage::default();
        for (name, now_ms) in [("old", 0), ("late", DAY_MS - 1), ("new", DAY_MS)] {
            usage.take(name, &allowance, now_ms).unwrap();
        }
        assert_eq!(usage.reports.iter().map(|it| &it.name).collect::<Vec<_>>(), ["late", "new"]);
    }
}
