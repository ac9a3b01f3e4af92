//! The tick rate and the time limits of one match. They are its type's, unless the version of its rules has others.

use std::time::Duration;

use super::Output;
use crate::config::millis;
use crate::data::LoadedData;

/// Returns the timing that a version of the data gives the match type with this name.
pub type TimingOf = fn(&LoadedData, &str) -> Option<RawTiming>;

/// The constants of a [`Match`](crate::Match) with the same names. Each is clamped to its range.
#[derive(Debug, Clone, Copy)]
pub struct RawTiming {
    /// An event-driven type ignores it, and `rewind_max`.
    pub tick_rate: u32,
    /// How far lag compensation looks back.
    pub rewind_max: Duration,
    /// A match is aborted after this time.
    pub duration_max: Duration,
    /// After a takeover, a match with a fixed rate waits this long for its players before it ticks.
    pub players_wait: Duration,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    pub tick_rate: u32,
    /// The ticks that lag compensation looks back.
    pub rewind_ticks: usize,
    pub duration_max: Duration,
    pub players_wait: Duration,
    pub source: Option<Source>,
}

/// Finds the timing of a type whose rules are part of the data.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Source {
    pub timing_of: TimingOf,
    pub name: &'static str,
    pub is_event_driven: bool,
}

impl Timing {
    pub const fn new(tick_rate: u32, rewind_max: Duration, duration_max: Duration) -> Self {
        let rewind_ticks = (rewind_max.as_millis() * tick_rate as u128).div_ceil(1_000) as usize;
        Self { tick_rate, rewind_ticks, duration_max, players_wait: Duration::ZERO, source: None }
    }

    /// Replaces the rate and the rewind, within their ranges.
    pub fn ticking_as(self, tick_rate: u32, rewind_max: Duration) -> Self {
        let Self { tick_rate, rewind_ticks, .. } =
            Self::new(tick_rate.clamp(1, 240), rewind_max, self.duration_max);
        Self { tick_rate, rewind_ticks: rewind_ticks.min(64), ..self }
    }

    /// Returns the timing of a match that has started with this data.
    pub fn of_version(self, data: Option<&LoadedData>) -> Self {
        let (Some(source), Some(data)) = (self.source, data) else { return self };
        let Some(raw) = (source.timing_of)(data, source.name) else { return self };

        let timing = Self { duration_max: raw.duration_max, players_wait: raw.players_wait, ..self };
        if source.is_event_driven { timing } else { timing.ticking_as(raw.tick_rate, raw.rewind_max) }
    }

    /// Passes the values that may differ from the type's to the host, which may be another process.
    pub fn report(&self, output: &mut Output) {
        if self.source.is_some() {
            output.tick_rate = Some(self.tick_rate);
            output.duration_max_ms = Some(millis(self.duration_max));
            output.players_wait_ms = millis(self.players_wait);
        }
    }

    pub fn period(&self) -> Duration {
        Duration::from_secs(1) / self.tick_rate
    }

    /// Converts a duration to ticks, rounding up.
    pub fn ticks(&self, duration: Duration) -> u64 {
        u64::try_from(duration.as_nanos().div_ceil(self.period().as_nanos())).unwrap_or(u64::MAX)
    }
}
