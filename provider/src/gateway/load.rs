//! Core: decides when to report load to linkds: immediately on an urgent change, rarely when it is stable.

use std::collections::VecDeque;

use base::{Mono, Span};

use crate::shared::config::Config;

/// Samples retained to count the logins of the last second.
const SAMPLES_MAX: usize = 64;

/// One sample of the provider's load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Sample {
    /// Open sessions.
    pub online: u32,
    /// Logins since the start.
    pub logins: u64,
    /// 0 fine, 1 threshold, 2 overload.
    pub overload: u32,
}

/// An input to [`Load`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// A new sample was taken.
    Look(Sample),
}

/// An output of [`Load`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Send the report to every linkd.
    Report(Report),
}

/// A load report for linkds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Report {
    /// Open sessions.
    pub online: u32,
    /// Logins in the last second.
    pub online_new: u32,
    /// 0 fine, 1 threshold, 2 overload.
    pub overload: u32,
}

impl Config {
    /// Converts a report for the service manager.
    pub(crate) fn load(&self, report: &Report) -> node::discovery::Load {
        let &Report { online, online_new, overload } = report;
        let (propose_max_online, max_online_new) = (self.propose_max_online, self.max_online_new);
        node::discovery::Load { online, online_new, propose_max_online, max_online_new, overload }
    }
}

/// Schedules load reports.
#[derive(Debug)]
pub struct Load {
    min: Span,
    max: Span,
    propose_max_online: u32,
    max_online_new: u32,
    samples: VecDeque<(Mono, u64)>,
    last: Option<(Mono, Report)>,
    /// The current interval; doubles while nothing changes.
    interval: Span,
}

impl Load {
    /// Creates a scheduler with the configured intervals and limits.
    pub fn new(config: &Config) -> Self {
        let (min, max) = (config.load_report_min.span(), config.load_report_max.span());
        Self {
            min,
            max,
            propose_max_online: config.propose_max_online,
            max_online_new: config.max_online_new,
            samples: VecDeque::new(),
            last: None,
            interval: min,
        }
    }

    /// Returns the last report, for a newly connected linkd.
    pub fn last(&self) -> Report {
        self.last.map_or_else(Report::default, |(_, report)| report)
    }

    /// Returns whether the linkds know this sample, and the last second had no login.
    pub(crate) fn is_settled(&self, sample: Sample) -> bool {
        let report = Report { online: sample.online, online_new: 0, overload: sample.overload };
        self.last() == report && self.samples.front().is_some_and(|(_, logins)| *logins == sample.logins)
    }

    /// Ends a pause in the samples. The logins since the last one have ended the pause, so they count as new.
    pub(crate) fn resume(&mut self, now: Mono) {
        if let Some((at, _)) = self.samples.back_mut() {
            *at = now;
        }
    }

    /// Applies an event and appends the resulting actions.
    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        let Event::Look(sample) = event;
        let online_new = self.logins_of_last_second(now, sample.logins);
        let report = Report { online: sample.online, online_new, overload: sample.overload };
        let Some((at, last)) = self.last else { return self.report(now, report, actions) };
        let elapsed = now.since(at);
        // A linkd counts logins against the rate until the next report, even if as many players have left.
        let changed = report.online != last.online || report.online_new > 0;
        if changed {
            self.interval = self.min;
        }
        if self.matters(&last, &report) {
            self.interval = self.min;
            self.report(now, report, actions);
        } else if elapsed >= self.interval {
            if !changed {
                self.interval = self.interval.times(2).min(self.max);
            }
            self.report(now, report, actions);
        }
    }

    /// Returns whether a change is urgent: a new overload level, or the login rate or player limit newly
    /// exceeded.
    fn matters(&self, last: &Report, report: &Report) -> bool {
        let newly = |was: u32, is: u32, limit: u32| was <= limit && is > limit;
        last.overload != report.overload
            || newly(last.online_new, report.online_new, self.max_online_new)
            || newly(last.online, report.online, self.propose_max_online)
    }

    fn report(&mut self, now: Mono, report: Report, actions: &mut Vec<Action>) {
        self.last = Some((now, report));
        actions.push(Action::Report(report));
    }

    fn logins_of_last_second(&mut self, now: Mono, logins: u64) -> u32 {
        if self.samples.is_empty() {
            // There were no logins before the first sample.
            self.samples.push_back((now, 0));
        }
        self.samples.push_back((now, logins));
        let old = |(at, _): &(Mono, u64)| now.since(*at) > Span::secs(1);
        while self.samples.len() > SAMPLES_MAX || self.samples.front().is_some_and(old) {
            self.samples.pop_front();
        }
        let before = self.samples.front().map_or(logins, |(_, before)| *before);
        u32::try_from(logins.saturating_sub(before)).unwrap_or(u32::MAX)
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert!(
            self.interval >= self.min && self.interval <= self.max.max(self.min),
            "the interval is within its bounds"
        );
        assert!(self.samples.len() <= SAMPLES_MAX, "samples are bounded");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Returns the reports of one minute with their times in milliseconds, sampling five times a second.
    fn reports(sample: impl Fn(u64) -> Sample) -> Vec<(u64, Report)> {
        let mut load = Load::new(&Config::default());
        let mut out = Vec::new();
        for millis in (0..60_000).step_by(200) {
            let mut actions = Vec::new();
            load.step(Mono(millis * 1_000), Event::Look(sample(millis)), &mut actions);
            load.check();
            out.extend(actions.into_iter().map(|Action::Report(report)| (millis, report)));
        }
        out
    }

    /// Holds: Z-26.
    #[test]
    fn report_interval_grows_while_load_is_stable() {
        let calm: Vec<u64> = reports(|_| Sample::default()).into_iter().map(|(at, _)| at).collect();
        assert_eq!(calm, [0, 1_000, 3_000, 7_000, 15_000, 25_000, 35_000, 45_000, 55_000]);
        let busy = reports(|millis| Sample { online: (millis / 200) as u32, ..Sample::default() });
        assert!(busy.windows(2).all(|pair| pair[1].0 - pair[0].0 == 1_000));
    }

    /// Holds: Z-25, Z-26.
    #[test]
    fn urgent_changes_are_reported_immediately() {
        let overloaded =
            reports(|millis| Sample { overload: u32::from(millis >= 20_400), ..Sample::default() });
        assert!(overloaded.iter().any(|(at, report)| *at == 20_400 && report.overload == 1));
        let flood = |millis: u64| if millis < 20_400 { 0 } else { (millis - 20_200) * 2 };
        let flooded = reports(|millis| Sample { logins: flood(millis), ..Sample::default() });
        let first = flooded.iter().find(|(_, report)| report.online_new > 100).copied();
        assert_eq!(first.map(|(at, report)| (at, report.online_new)), Some((20_400, 400)));
    }

    proptest! {
        /// Holds: Z-26.
        #[test]
        fn report_gap_never_exceeds_the_maximum(online in prop::collection::vec(0..3u32, 300)) {
            let sample = |millis: u64| Sample { online: online[(millis / 200) as usize], ..Sample::default() };
            let reports = reports(sample);
            prop_assert!(reports.windows(2).all(|pair| pair[1].0 - pair[0].0 <= 10_000));
        }
    }
}
