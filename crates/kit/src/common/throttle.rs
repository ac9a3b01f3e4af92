//! Rate limits per key, in one provider's memory. Their refusals are counted and logged.

use std::hash::Hash;
use std::time::Duration;

use linkstead::crates::node::Clock;
use tokio::time::Instant;

use linkstead::Result;
use linkstead::crates::base::Span;
use linkstead::crates::base::rate::Rate;
use linkstead::crates::node::rate_limiter::RateLimiter;
use parking_lot::Mutex;

use super::error::KitError;

/// The most keys that one limit remembers.
const KEYS_MAX: usize = 200_000;
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Allows each key `count` uses at once, and then `count` per period.
pub(crate) struct Throttle {
    count: u32,
    limiter: RateLimiter,
    clock: Clock,
    /// The limit's key below `game.kit`.
    setting: &'static str,
    refusals: metrics::Counter,
    log: LogLimit,
}

/// Limits a warning that clients can cause to one line a minute.
#[derive(Debug, Default)]
pub(crate) struct LogLimit(Mutex<Unlogged>);

#[derive(Debug, Default)]
struct Unlogged {
    events: u64,
    last_line: Option<Instant>,
}

impl Throttle {
    pub fn per_minute(count: u32) -> Self {
        Self::new(count, Span::secs(60))
    }

    pub fn per_hour(count: u32) -> Self {
        Self::new(count, Span::secs(3_600))
    }

    pub fn per_day(count: u32) -> Self {
        Self::new(count, Span::secs(86_400))
    }

    fn new(count: u32, period: Span) -> Self {
        Self {
            count,
            limiter: RateLimiter::new(Rate::per_period(count, period), KEYS_MAX),
            clock: Clock::start(),
            setting: "rates",
            refusals: metrics::Counter::noop(),
            log: LogLimit::default(),
        }
    }

    /// Names the limit in the log and in the counter of refusals, by its key below `game.kit`.
    pub fn named(self, setting: &'static str) -> Self {
        let refusals = metrics::counter!("linkstead_kit_rate_limited_total", "limit" => setting);
        Self { setting, refusals, ..self }
    }

    /// Counts one use. Call it outside transactions, which may run several times.
    pub fn take(&self, key: impl Hash) -> Result<()> {
        if self.limiter.take(self.clock.now(), key) {
            return Ok(());
        }

        self.report_refusal(self.clock.own_now());
        Err(KitError::RateLimited.into())
    }

    /// The key stays out of the log, since it may be an email address.
    fn report_refusal(&self, now: Instant) {
        self.refusals.increment(1);
        if let Some(refused) = self.log.count(now) {
            tracing::warn!(
                refused,
                allowed = self.count,
                "refused requests with RATE_LIMITED: game.kit.{} is reached; raise it if they come from real players",
                self.setting
            );
        }
    }
}

impl LogLimit {
    /// Counts an event. If a line is due, returns the number of events since the previous line.
    pub fn count(&self, now: Instant) -> Option<u64> {
        let unlogged = &mut *self.0.lock();
        unlogged.events += 1;
        if unlogged.last_line.is_some_and(|last_line| now < last_line + LOG_INTERVAL) {
            return None;
        }

        unlogged.last_line = Some(now);
        Some(std::mem::take(&mut unlogged.events))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn only_refusals_are_counted_and_logged() {
        let counted = Arc::new(AtomicU64::new(0));
        let throttle =
            Throttle { refusals: metrics::Counter::from_arc(counted.clone()), ..Throttle::per_hour(1) };
        throttle.take("key").unwrap();
        assert!(throttle.log.0.lock().last_line.is_none());

        for _ in 0..2 {
            assert!(throttle.take("key").unwrap_err().is(KitError::RateLimited));
        }
        assert_eq!(counted.load(Ordering::Relaxed), 2);
        assert!(throttle.log.0.lock().last_line.is_some());
    }

    #[test]
    fn one_line_a_minute_covers_all_events() {
        let log = LogLimit::default();
        let start = Instant::now();
        let lines = [0, 1, 59, 60, 61].map(|at| log.count(start + Duration::from_secs(at)));
        assert_eq!(lines, [Some(1), None, None, Some(3), None]);
    }
}
