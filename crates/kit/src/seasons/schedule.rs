//! The starts and ends of a board's seasons in their time zone. It stores nothing.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use linkstead::scheduling::Calendar;

use crate::common::millis;

const SECOND: Duration = Duration::from_secs(1);

pub(super) struct Schedule {
    starts: Calendar,
    ends: Calendar,
    zone: TimeZone,
    /// The same expressions over local times, which no clock change moves.
    local_starts: Calendar,
    local_ends: Calendar,
}

/// The times around the latest season, in Unix milliseconds. A time that does not exist is 0.
#[derive(Clone, Copy)]
pub(super) struct Window {
    pub previous: u64,
    pub start: u64,
    pub end: u64,
    pub next: u64,
}

impl Schedule {
    pub fn new(starts: &str, ends: &str, zone: &str) -> Result<Self, String> {
        let schedule = Self {
            starts: Calendar::new(starts, zone)?,
            ends: Calendar::new(ends, zone)?,
            zone: TimeZone::get(zone).map_err(|error| error.to_string())?,
            local_starts: Calendar::new(starts, "UTC")?,
            local_ends: Calendar::new(ends, "UTC")?,
        };
        if schedule.starts.after(UNIX_EPOCH).and_then(|first| schedule.end(first)).is_none() {
            return Err("the season never ends; give `ending` a time after its start".to_owned());
        }
        Ok(schedule)
    }

    pub fn window(&self, now: SystemTime) -> Window {
        let start = self.starts.latest(now);
        let next = self.starts.after(now);
        Window {
            previous: unix_ms(start.and_then(|start| self.starts.latest(start - SECOND))),
            start: unix_ms(start),
            end: unix_ms(start.and_then(|start| self.end(start).into_iter().chain(next).min())),
            next: unix_ms(next),
        }
    }

    fn end(&self, start: SystemTime) -> Option<SystemTime> {
        self.skipped_length(start).map(|length| start + length).or_else(|| self.ends.after(start))
    }

    /// Returns the usual length of a season that a clock change skips whole. Its start and its end are both due right
    /// after the gap, so the first end after that start belongs to a later season.
    fn skipped_length(&self, start: SystemTime) -> Option<Duration> {
        let clock = self.local(start)?;
        // Without a gap, the local start is the clock's time, and the local end is later.
        let local_start = self.local_starts.latest(clock)?;
        let local_end = self.local_ends.after(local_start).filter(|end| *end <= clock)?;
        local_end.duration_since(local_start).ok()
    }

    /// Returns the time at which UTC has the date and the time of day that the zone has at `time`.
    fn local(&self, time: SystemTime) -> Option<SystemTime> {
        let time = Timestamp::try_from(time).ok()?;
        let seconds = time.as_second() + i64::from(self.zone.to_offset(time).seconds());
        Some(UNIX_EPOCH + Duration::from_secs(seconds.try_into().ok()?))
    }
}

pub(super) fn unix_ms(time: Option<SystemTime>) -> u64 {
    time.and_then(|time| time.duration_since(UNIX_EPOCH).ok()).map_or(0, millis)
}
