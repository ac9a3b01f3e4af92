//! The clocks of a process. Cores receive [`Mono`] from here. The wall clock is read only in this file, and
//! decides only the validity of certificates and tickets.

use std::time::Duration;

use base::Mono;
use net::machine::simulator;
use tokio::time::Instant;

/// Monotonic time since a fixed origin, which copies share. It pauses with tokio's clock.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    zero: Instant,
    /// A simulation's time at `zero`. tokio's clock differs between its machines, and a test calls across them.
    simulated_zero: Option<Duration>,
}

impl Clock {
    /// A clock whose zero is now. One per process: points of two clocks are not comparable.
    pub fn start() -> Self {
        Self { zero: Instant::now(), simulated_zero: simulator().map(|simulator| simulator.elapsed()) }
    }

    pub fn now(&self) -> Mono {
        match self.simulated_zero {
            None => Mono::ZERO + self.zero.elapsed().into(),
            Some(zero) => simulated_now(zero),
        }
    }

    /// Returns the time until this clock shows the next multiple of `period`. Loops that sleep for it share one
    /// wake-up of their thread.
    pub fn until_multiple(&self, period: Duration) -> Duration {
        let period_us = base::Span::from(period).0.max(1);
        Duration::from_micros(period_us - self.now().0 % period_us)
    }

    /// Returns tokio's time on the machine that started this clock. A simulated test may call from another one.
    pub fn own_now(&self) -> Instant {
        self.zero + self.now().since(Mono::ZERO).into()
    }

    /// The point of tokio's clock at which this clock shows `at`, for `sleep_until`.
    pub fn instant(&self, at: Mono) -> Instant {
        match self.simulated_zero {
            None => self.zero + at.since(Mono::ZERO).into(),
            Some(zero) => Instant::now() + at.since(simulated_now(zero)).into(),
        }
    }
}

#[cold]
fn simulated_now(zero: Duration) -> Mono {
    Mono::ZERO + simulator().map_or(zero, |simulator| simulator.elapsed()).saturating_sub(zero).into()
}

/// Returns the wall-clock time in microseconds since 1970, or 0 before that.
///
/// It seeds the epochs of a service manager without a durable store, stamps log lines and spans, validates certificates
/// and tickets, and breaks ties between leaderboard partitions. It may jump in either direction, so nothing
/// else may use it.
#[allow(clippy::disallowed_methods, reason = "the one reader of the wall clock")]
pub fn unix_micros() -> u64 {
    let since = match simulator() {
        Some(simulator) => Ok(simulator.unix_time()),
        None => std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH),
    };
    since.map_or(0, |d| u64::try_from(d.as_micros()).unwrap_or(u64::MAX))
}

/// The same in whole seconds, as tickets and certificates count.
pub fn unix_seconds() -> u64 {
    unix_micros() / 1_000_000
}

/// How far the wall clock may be behind the executable's modification time. The margin covers ordinary skew
/// and archives unpacked in another time zone.
const BEHIND_MAX_S: u64 = 2 * 24 * 3_600;

/// Logs a warning if the wall clock is earlier than the executable's modification time.
pub fn warn_if_behind() {
    let written = || {
        let file = std::env::current_exe()?.metadata()?.modified()?;
        Ok::<_, std::io::Error>(file.duration_since(std::time::UNIX_EPOCH).map_or(0, |since| since.as_secs()))
    };
    // Without the executable's time there is nothing to compare with.
    let Ok(written) = written() else { return };
    if let Some(days) = days_behind(unix_seconds(), written) {
        tracing::warn!(
            days,
            "the system clock is earlier than this program's build time, so tickets and certificates \
                 will be rejected; correct the clock. Leases are not affected"
        );
    }
}

fn days_behind(now_s: u64, written_s: u64) -> Option<u64> {
    let behind = written_s.saturating_sub(now_s);
    (behind > BEHIND_MAX_S).then_some(behind / (24 * 3_600))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: BI-119.
    #[test]
    fn clock_far_behind_the_executable_is_detected() {
        let made = 1_800_000_000;
        assert_eq!(days_behind(made + 1_000_000_000, made), None);
        assert_eq!(days_behind(made - BEHIND_MAX_S, made), None);
        assert_eq!(days_behind(made - 10 * 365 * 24 * 3_600, made), Some(3_650));
        assert_eq!(days_behind(0, made), Some(20_833));
    }
}
