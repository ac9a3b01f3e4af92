//! Core: load shedding, toward an overloaded provider and toward clients when egress exceeds its limit. Both
//! use smoothed measurements, so a single batch sheds nothing.

use base::{Mono, Span};
use wire::Level;
use wire::payload::Family;

use super::Loss;

/// Smoothing window for rates.
const RATE_OVER: Span = Span::secs(1);
/// Smoothing window for the backlog.
const BACKLOG_OVER: Span = Span::millis(100);
/// How often rates are recomputed. Amounts accumulate in between.
const FOLD: Span = Span::millis(10);
const FRACTION_BITS: u32 = 8;

/// A measurement relative to its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    Calm,
    /// Above 70 %.
    High,
    /// Above the limit.
    Full,
}

impl Pressure {
    /// A limit of 0 is unlimited.
    fn of(measure: u64, limit: u64) -> Self {
        match limit {
            0 => Pressure::Calm,
            _ if measure > limit => Pressure::Full,
            _ if measure > limit - limit / 10 * 3 => Pressure::High,
            _ => Pressure::Calm,
        }
    }
}

/// A rate per second, exponentially smoothed.
#[derive(Debug, Clone, Copy, Default)]
pub struct Meter {
    /// Fixed point with [`FRACTION_BITS`], because rounding a hundred times a second would accumulate.
    per_second: u64,
    /// Since `at`.
    sum: u64,
    at: Mono,
}

impl Meter {
    pub fn add(&mut self, now: Mono, amount: u64) {
        self.fold(now);
        self.sum = self.sum.saturating_add(amount);
    }

    pub fn per_second(&mut self, now: Mono) -> u64 {
        self.fold(now);
        self.per_second >> FRACTION_BITS
    }

    fn fold(&mut self, now: Mono) {
        let passed = now.since(self.at);
        if passed < FOLD {
            return;
        }

        let before = self.per_second.saturating_mul(RATE_OVER.0);
        let fresh = self.sum.saturating_mul(1_000_000 << FRACTION_BITS);
        let whole = before.saturating_add(fresh);
        self.per_second = whole / RATE_OVER.0.saturating_add(passed.0);
        (self.sum, self.at) = (0, now);
    }
}

/// Limits one worker's egress to clients.
#[derive(Debug, Clone, Copy, Default)]
pub struct EgressLimiter {
    bytes: Meter,
}

impl EgressLimiter {
    pub fn sent(&mut self, now: Mono, bytes: usize) {
        self.bytes.add(now, bytes as u64);
    }

    /// Returns whether traffic of this level is shed now. Not called for responses and keep-alives.
    pub fn sheds(&mut self, now: Mono, bytes_per_second_max: u64, level: Level) -> bool {
        if bytes_per_second_max == 0 {
            return false;
        }

        match Pressure::of(self.bytes.per_second(now), bytes_per_second_max) {
            Pressure::Calm => false,
            Pressure::High => level == Level::Sheddable,
            Pressure::Full => level > Level::Critical,
        }
    }
}

/// One worker's limits for one provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// Maximum queued bytes.
    pub backlog_bytes_max: u64,
    /// 0 is no limit.
    pub requests_per_second_max: u64,
}

/// The properties of a client frame that decide whether it is shed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Weight {
    pub family: Family,
    pub level: Level,
    pub bytes: usize,
}

/// Limits the traffic to one provider.
#[derive(Debug, Clone, Copy, Default)]
pub struct Guard {
    backlog: u64,
    smoothed: u64,
    at: Mono,
    requests: Meter,
}

impl Guard {
    /// Records the bytes queued for the provider.
    pub fn observe(&mut self, now: Mono, backlog: usize) {
        // The cap prevents overflow and does not affect the result.
        let passed = now.since(self.at).min(BACKLOG_OVER.times(100)).0;
        self.backlog = backlog as u64;
        let whole = self.smoothed * BACKLOG_OVER.0 + self.backlog * passed;
        self.smoothed = whole / (BACKLOG_OVER.0 + passed);
        self.at = now;
    }

    /// Admits a frame or returns why not; a rejected request is refused with BUSY. One-way messages are
    /// dropped only if sheddable; otherwise their client gets backpressure.
    pub fn admit(&mut self, now: Mono, bounds: Bounds, weight: Weight) -> Result<(), Loss> {
        let request = weight.family == Family::Request;
        let spared = weight.family == Family::Response || weight.level == Level::CriticalPlus;
        if !spared {
            self.check_pressure(now, bounds, weight)?;
        }

        self.backlog += weight.bytes as u64;
        if request {
            self.requests.add(now, 1);
        }
        Ok(())
    }

    fn check_pressure(&mut self, now: Mono, bounds: Bounds, weight: Weight) -> Result<(), Loss> {
        let request = weight.family == Family::Request;
        let rate = match request {
            true => Pressure::of(self.requests.per_second(now), bounds.requests_per_second_max),
            false => Pressure::Calm,
        };
        let crowded = Pressure::of(self.smoothed, bounds.backlog_bytes_max).max(rate);
        let full = Pressure::of(self.backlog + weight.bytes as u64, bounds.backlog_bytes_max).max(rate);
        if weight.level == Level::Sheddable && (crowded >= Pressure::High || full == Pressure::Full) {
            return Err(Loss::ProviderShed);
        }

        if request && full == Pressure::Full {
            return Err(Loss::ProviderFull);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: Bounds = Bounds { backlog_bytes_max: 1_000, requests_per_second_max: 0 };

    fn weigh(family: Family, level: Level) -> Weight {
        Weight { family, level, bytes: 10 }
    }

    /// Returns the result for each level at a steady backlog.
    fn admitted(backlog: usize, family: Family) -> [Result<(), Loss>; 4] {
        Level::ALL.map(|level| {
            let mut guard = Guard::default();
            guard.observe(Mono(0), backlog);
            guard.observe(Mono(60_000_000), backlog);
            guard.admit(Mono(60_000_000), BOUNDS, weigh(family, level))
        })
    }

    #[test]
    fn backlog_sheds_by_level_and_spares_critical_plus() {
        let (full, shed) = (Err(Loss::ProviderFull), Err(Loss::ProviderShed));
        assert_eq!(admitted(600, Family::Request), [Ok(()); 4]);
        assert_eq!(admitted(800, Family::Request), [Ok(()), Ok(()), Ok(()), shed]);
        assert_eq!(admitted(1_200, Family::Request), [Ok(()), full, full, shed]);
        assert_eq!(admitted(1_200, Family::Protocol), [Ok(()), Ok(()), Ok(()), shed]);
        assert_eq!(admitted(1_200, Family::Response), [Ok(()); 4]);
    }

    #[test]
    fn one_batch_sheds_nothing_and_the_limit_holds_within_it() {
        let mut guard = Guard::default();
        guard.observe(Mono(0), 0);
        guard.observe(Mono(50), 900);
        let sheddable = weigh(Family::Request, Level::Sheddable);
        assert_eq!(guard.admit(Mono(50), BOUNDS, sheddable), Ok(()));
        let normal = weigh(Family::Request, Level::Normal);
        let admitted = (0..20).filter(|_| guard.admit(Mono(50), BOUNDS, normal).is_ok()).count();
        assert_eq!(admitted, 9);
    }

    #[test]
    fn a_rate_of_requests_is_smoothed_and_bounded() {
        let bounds = Bounds { backlog_bytes_max: 1 << 20, requests_per_second_max: 100 };
        let (mut guard, mut now) = (Guard::default(), Mono(0));
        let mut admitted = 0;
        for _ in 0..10_000 {
            now += Span::millis(1);
            admitted += u32::from(guard.admit(now, bounds, weigh(Family::Request, Level::Normal)).is_ok());
        }
        assert!((950..=1_200).contains(&admitted), "{admitted} in 10 s at 100 per second");
    }

    #[test]
    fn saturated_egress_sheds_by_level_and_recovers() {
        let sheds = |line: &mut EgressLimiter, now| Level::ALL.map(|level| line.sheds(now, 100_000, level));
        let (mut line, mut now) = (EgressLimiter::default(), Mono(0));
        let mut run = |line: &mut EgressLimiter, bytes_per_ms: usize| {
            for _ in 0..5_000 {
                now += Span::millis(1);
                line.sent(now, bytes_per_ms);
            }
            now
        };
        let calm = run(&mut line, 60);
        assert_eq!(sheds(&mut line, calm), [false; 4]);
        let high = run(&mut line, 85);
        assert_eq!(sheds(&mut line, high), [false, false, false, true]);
        let full = run(&mut line, 130);
        assert_eq!(sheds(&mut line, full), [false, false, true, true]);
        assert!(!line.sheds(full, 0, Level::Sheddable));
        let rested = full + Span::secs(5);
        assert_eq!(sheds(&mut line, rested), [false; 4]);
    }
}
