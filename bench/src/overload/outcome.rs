//! The figures of one run of `bench overload`. A latency counts from the time at which the request was due.

use std::fmt;
use std::time::Duration;

use linkstead::code;
use linkstead::requests::Level;
use serde::Serialize;

use super::load::{Plan, RECOVERY, Request, SESSIONS};
use crate::report;

/// A successful reply counts as goodput within this time.
const GOOD: Duration = Duration::from_secs(1);
/// Service is normal once every request of half a second succeeds within 100 ms.
const NORMAL_LATENCY: Duration = Duration::from_millis(100);
const NORMAL_FOR: Duration = Duration::from_millis(500);

#[derive(Debug, Serialize)]
pub struct Outcome {
    /// The goodput and its latency.
    pub ops_per_s: f64,
    pub p50_us: f64,
    pub p99_us: f64,
    /// Requests with no reply, or with an error other than BUSY.
    pub errors: usize,
    pub goodput_ratio: f64,
    /// Successful replies during the overload, however late, as a share of the capacity.
    pub served_ratio: f64,
    /// The shares of each level's requests that succeeded.
    pub normal_served: f64,
    pub sheddable_served: f64,
    pub critical_p99_us: f64,
    /// On sessions that send nothing else.
    pub critical_idle_p99_us: f64,
    pub critical_failed: usize,
    /// The time from the end of the overload to normal service; the whole observed time if it did not return.
    pub recovery_s: f64,
}

impl Request {
    /// Returns `None` unless it succeeded.
    fn latency(&self) -> Option<Duration> {
        self.reply.filter(|(_, code)| *code == 0).map(|(at, _)| at.saturating_sub(self.due))
    }
}

impl Outcome {
    /// `requests` are in the order of their times.
    pub fn of(plan: &Plan, requests: &[Request]) -> Self {
        let (during, after) = requests.split_at(requests.partition_point(|it| it.due < plan.overload));
        let possible = plan.capacity * plan.overload.as_secs_f64();
        let good: Vec<_> = during.iter().filter_map(Request::latency).filter(|it| *it <= GOOD).collect();
        let in_time = |it: &&Request| it.reply.is_some_and(|(at, code)| code == 0 && at <= plan.overload);
        let of = |level| during.iter().filter(move |it| it.level == level);
        let served = |level| of(level).filter_map(Request::latency).count() as f64 / of(level).count() as f64;
        let critical = |first_session| {
            let chosen = of(Level::CriticalPlus).filter(|it| it.session >= first_session);
            percentiles(chosen.filter_map(Request::latency).collect()).1
        };
        let is_error = |it: &&Request| it.reply.is_none_or(|(_, it)| it != 0 && it != code::BUSY.result());
        let (goodput, (p50_us, p99_us)) = (good.len() as f64, percentiles(good));
        Self {
            ops_per_s: goodput / plan.overload.as_secs_f64(),
            p50_us,
            p99_us,
            errors: requests.iter().filter(is_error).count(),
            goodput_ratio: goodput / possible,
            served_ratio: during.iter().filter(in_time).count() as f64 / possible,
            normal_served: served(Level::Normal),
            sheddable_served: served(Level::Sheddable),
            critical_p99_us: critical(0),
            critical_idle_p99_us: critical(SESSIONS),
            critical_failed: of(Level::CriticalPlus).filter(|it| it.latency().is_none()).count(),
            recovery_s: recovery(plan.overload, after).as_secs_f64(),
        }
    }
}

fn percentiles(times: Vec<Duration>) -> (f64, f64) {
    let measured = (!times.is_empty()).then(|| report::percentiles(times));
    measured.map_or((f64::NAN, f64::NAN), |measured| (measured.p50_us, measured.p99_us))
}

fn recovery(end: Duration, after: &[Request]) -> Duration {
    let mut last_bad = end;
    for request in after {
        if request.due >= last_bad + NORMAL_FOR {
            return last_bad - end;
        }
        if request.latency().is_none_or(|latency| latency > NORMAL_LATENCY) {
            last_bad = request.due;
        }
    }
    RECOVERY
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { ops_per_s, goodput_ratio, served_ratio, normal_served, sheddable_served, .. } = self;
        let Self {
            p99_us, critical_p99_us, critical_idle_p99_us, critical_failed, recovery_s, errors, ..
        } = self;
        write!(
            f,
            "{ops_per_s:.0} ops/s  p99 {p99_us:.0} us  goodput {goodput_ratio:.2}  served {served_ratio:.2} \
             (normal {normal_served:.2}, sheddable {sheddable_served:.2})  critical p99 {critical_p99_us:.0} us \
             (idle {critical_idle_p99_us:.0} us), failed {critical_failed}  recovery {recovery_s:.2} s  \
             errors {errors}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::game::Bottleneck;
    use super::*;

    #[test]
    fn late_refused_and_lost_requests_are_no_goodput() {
        let (ms, busy) = (Duration::from_millis, code::BUSY.result());
        let requests = [
            (0, Level::Normal, Some((10, 0))),
            (100, Level::Normal, Some((1_500, 0))),
            (200, Level::CriticalPlus, Some((201, busy))),
            (300, Level::Sheddable, None),
            (2_300, Level::Normal, Some((2_500, 0))),
            (2_900, Level::Normal, Some((2_901, 0))),
        ];
        let requests = requests.map(|(due, level, reply)| Request {
            due: ms(due),
            session: 0,
            level,
            reply: reply.map(|(at, code)| (ms(at), code)),
        });
        let plan = Plan { bottleneck: Bottleneck::Cpu, capacity: 2.0, load: 2, overload: ms(2_000) };
        let outcome = Outcome::of(&plan, &requests);
        assert_eq!((outcome.goodput_ratio, outcome.served_ratio, outcome.recovery_s), (0.25, 0.5, 0.3));
        assert_eq!((outcome.errors, outcome.critical_failed), (1, 1));
    }
}
