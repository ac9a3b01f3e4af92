//! Overload control. This file has the level that a provider reports; each request is admitted or shed by the
//! state of the run queue at that moment.

pub(crate) mod level;
pub(crate) mod policy;
pub(crate) mod run_queue;
pub(crate) mod scheduler;
pub(crate) mod storage_limit;

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use base::{Mono, Span};
use policy::Thresholds;
use wire::Level;

/// The overload level, which decides which requests run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Pressure {
    /// All requests run.
    Fine = 0,
    /// `sheddable` requests are rejected.
    Threshold = 1,
    /// Only `critical_plus` requests are certain to run.
    Overload = 2,
}

impl Pressure {
    /// Whether a protocol of this level runs.
    pub fn admits(self, level: Level) -> bool {
        match self {
            Pressure::Fine => true,
            Pressure::Threshold => level < Level::Sheddable,
            Pressure::Overload => level == Level::CriticalPlus,
        }
    }

    fn of(number: u8) -> Self {
        match number {
            0 => Pressure::Fine,
            1 => Pressure::Threshold,
            _ => Pressure::Overload,
        }
    }
}

/// The reported level. Workers record delays; the supervisor thread evaluates them a few times a second.
#[derive(Debug, Default)]
pub(crate) struct Gauge {
    /// The longest delay since the last evaluation, in microseconds.
    worst: AtomicU64,
    /// When the probe task was queued, in microseconds; 0 if none is queued.
    probe: AtomicU64,
    pressure: AtomicU8,
    /// Since when a lower level has been measured, in microseconds; 0 otherwise.
    calm: AtomicU64,
    /// When the level was last fine, in microseconds.
    fine: AtomicU64,
    /// The retry time before its bounds apply, in microseconds.
    retry: AtomicU64,
}

/// Hysteresis: the level drops only after a lower one was measured for this long, so that reports do not
/// flap.
const HYSTERESIS: Span = Span::secs(1);
/// The bounds of the retry time in a BUSY reply.
const RETRY_MIN: Span = Span::millis(200);
const RETRY_MAX: Span = Span::secs(5);

impl Gauge {
    /// Returns the retry time for a BUSY reply: the queue delay, or a quarter of the overload's duration.
    pub fn retry_after(&self) -> Duration {
        Span(self.retry.load(Ordering::Relaxed)).clamp(RETRY_MIN, RETRY_MAX).into()
    }

    pub fn pressure(&self) -> Pressure {
        Pressure::of(self.pressure.load(Ordering::Relaxed))
    }

    /// Records a delay that a task suffered or caused.
    pub fn note(&self, waited: Span) {
        self.worst.fetch_max(waited.0, Ordering::Relaxed);
    }

    /// Records that a probe is being queued. Returns false if one is already queued.
    pub fn probe(&self, now: Mono) -> bool {
        self.probe.compare_exchange(0, now.0.max(1), Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }

    /// The probe ran.
    pub fn probed(&self, now: Mono) {
        let since = self.probe.swap(0, Ordering::Relaxed);
        self.note(now.since(Mono(since)));
    }

    /// Evaluates the delays since the last call. A queued probe counts with its age, so a stuck pool is
    /// detected before any task completes. The measured level is at least `floor`.
    pub fn evaluate(&self, now: Mono, thresholds: &Thresholds, floor: Pressure) -> Pressure {
        let probe = self.probe.load(Ordering::Relaxed);
        let age = if probe == 0 { Span::ZERO } else { now.since(Mono(probe)) };
        let worst = Span(self.worst.swap(0, Ordering::Relaxed)).max(age);
        let pressure = self.settle(now, thresholds.pressure(worst).max(floor));
        if pressure == Pressure::Fine {
            self.fine.store(now.0, Ordering::Relaxed);
        }
        let lasted = now.since(Mono(self.fine.load(Ordering::Relaxed)));
        self.retry.store(worst.0.max(lasted.0 / 4), Ordering::Relaxed);
        self.pressure.store(pressure as u8, Ordering::Relaxed);
        pressure
    }

    /// Raises the level immediately and lowers it after a delay.
    fn settle(&self, now: Mono, measured: Pressure) -> Pressure {
        let present = self.pressure();
        if measured >= present {
            self.calm.store(0, Ordering::Relaxed);
            return measured;
        }
        let since = match self.calm.load(Ordering::Relaxed) {
            0 => now.0.max(1),
            since => since,
        };
        let settled = now.since(Mono(since)) >= HYSTERESIS;
        self.calm.store(if settled { 0 } else { since }, Ordering::Relaxed);
        if settled { measured } else { present }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defaults() -> Thresholds {
        crate::shared::config::Overload::for_shared_machine().thresholds()
    }

    /// Holds: Z-31.
    #[test]
    fn retry_time_grows_with_the_delay_and_the_duration() {
        let gauge = Gauge::default();
        let retry = |(second, wait): (u64, u64), floor| {
            gauge.note(Span::millis(wait));
            gauge.evaluate(Mono::ZERO + Span::secs(second), &defaults(), floor);
            gauge.retry_after().as_millis()
        };
        assert_eq!(retry((10, 0), Pressure::Fine), 200);
        let overloaded = [(11, 2_500), (14, 30), (90, 30)].map(|sample| retry(sample, Pressure::Overload));
        assert_eq!(overloaded, [2_500, 1_000, 5_000]);
        assert_eq!([(91, 0), (92, 0)].map(|sample| retry(sample, Pressure::Fine)), [5_000, 200]);
    }

    /// Checks the boundaries to the millisecond. Each case has its own gauge, because levels drop slowly.
    ///
    /// Holds: Z-27.
    #[test]
    fn delay_and_in_flight_count_raise_the_level() {
        let after = |wait: u64, in_flight| {
            let gauge = Gauge::default();
            gauge.note(Span::millis(wait));
            gauge.evaluate(Mono(1), &defaults(), policy::crowding(in_flight, defaults().in_flight_max))
        };
        let levels = [0, 1_999, 2_000, 3_999, 4_000].map(|wait| after(wait, 0));
        use Pressure::{Fine, Overload, Threshold};
        assert_eq!(levels, [Fine, Fine, Threshold, Threshold, Overload]);
        let crowds = [32_767, 32_768, 65_535, 65_536].map(|in_flight| after(0, in_flight));
        assert_eq!(crowds, [Fine, Threshold, Threshold, Overload]);
    }

    /// A stuck pool is detected before any task completes.
    ///
    /// Holds: Z-29.
    #[test]
    fn queued_probe_counts_with_its_age() {
        let gauge = Gauge::default();
        assert!(gauge.probe(Mono(4)) && !gauge.probe(Mono(5)));
        assert_eq!(
            gauge.evaluate(Mono(4) + Span::millis(3_999), &defaults(), Pressure::Fine),
            Pressure::Threshold
        );
        let late = Mono(4) + Span::millis(4_000);
        assert_eq!(gauge.evaluate(late, &defaults(), Pressure::Fine), Pressure::Overload);
        gauge.probed(late);
        assert!(gauge.probe(late));
    }

    /// The level rises immediately and drops at most once a second.
    ///
    /// Holds: Z-30.
    #[test]
    fn level_drops_after_one_second() {
        let gauge = Gauge::default();
        let evaluate = |millis: u64, wait: u64| {
            gauge.note(Span::millis(wait));
            gauge.evaluate(Mono(millis * 1_000), &defaults(), Pressure::Fine) as u8
        };
        let samples = [(1, 4_000), (200, 0), (400, 2_500), (900, 0), (1_199, 0), (1_200, 2_500), (1_400, 0)];
        assert_eq!(samples.map(|(at, wait)| evaluate(at, wait)), [2, 2, 2, 2, 2, 1, 1]);
        assert_eq!(
            [(1_600, 2_000), (1_800, 0), (2_799, 0), (2_800, 0)].map(|(at, wait)| evaluate(at, wait)),
            [1, 1, 1, 0]
        );
    }

    #[test]
    fn higher_pressure_admits_fewer_levels() {
        let runs =
            |pressure: Pressure| Level::ALL.into_iter().filter(|&level| pressure.admits(level)).count();
        assert_eq!([Pressure::Fine, Pressure::Threshold, Pressure::Overload].map(runs), [4, 3, 1]);
    }
}
