//! The metrics of a stop. The log line `stop: finished` repeats them, because the process may exit before the next scrape.

use std::time::Duration;

use base::{Mono, Span};
use metrics::{counter, gauge};

use crate::lifecycle::{Action, Stage, Statistics};

/// Interval between updates of the metrics during a stop.
pub(super) const UPDATE_EVERY: Duration = Duration::from_millis(100);

/// A role's own counts of its requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RequestCounts {
    pub in_flight: u64,
    /// Refused so far because the node is stopping.
    pub rejected: u64,
}

impl RequestCounts {
    pub const fn new(in_flight: u64, rejected: u64) -> Self {
        Self { in_flight, rejected }
    }
}

pub(super) struct Counter(pub Box<dyn Fn() -> RequestCounts + Send + Sync>);

impl std::fmt::Debug for Counter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Counter")
    }
}

/// The figures of one stop so far.
#[derive(Debug, Default)]
pub(super) struct Report {
    counts: RequestCounts,
    stage: Option<(Stage, Mono)>,
    drain: Span,
    save: Span,
    forced: bool,
}

impl Report {
    pub fn update(&mut self, now: Mono, statistics: Statistics, counter: Option<&Counter>) {
        let mut counts = counter.map_or(RequestCounts::new(0, statistics.rejected), |counter| (counter.0)());
        counts.in_flight += statistics.in_flight;
        let rejected = counts.rejected.saturating_sub(self.counts.rejected);
        counter!("linkstead_stop_rejected_total").increment(rejected);
        self.counts.rejected += rejected;
        // The save aborts the remaining requests, and their number must stay visible.
        if !matches!(self.stage, Some((Stage::Save, _))) {
            self.counts.in_flight = counts.in_flight;
        }
        self.forced = statistics.forced;
        if let Some((stage, since)) = self.stage {
            self.set_time(stage, now.since(since));
        }
        self.export();
    }

    /// Records an action. In the outcome, it replaces the number of passes by that of requests.
    pub fn follow(&mut self, now: Mono, action: &mut Action, aborted: Option<u64>) {
        if let Action::Exit(outcome) = action
            && outcome.cut_off > 0
        {
            outcome.cut_off = aborted.unwrap_or(self.counts.in_flight);
        }
        match action {
            Action::Started { stage, .. } => self.stage = Some((*stage, now)),
            Action::Ended { stage, took, .. } => {
                self.set_time(*stage, *took);
                self.export();
            }
            Action::Exit(outcome) => tracing::info!(
                cut_off = outcome.cut_off,
                in_flight = self.counts.in_flight,
                rejected = self.counts.rejected,
                drain = %self.drain,
                save = %self.save,
                forced = self.forced,
                save_error = outcome.save_error,
                "stop: finished"
            ),
            Action::ReadinessOff | Action::CloseListeners | Action::Save => {}
        }
    }

    fn set_time(&mut self, stage: Stage, took: Span) {
        match stage {
            Stage::Drain => self.drain = took,
            Stage::Save => self.save = took,
            Stage::Propagate | Stage::Close => {}
        }
    }

    fn export(&self) {
        gauge!("linkstead_stop_in_flight").set(self.counts.in_flight as f64);
        gauge!("linkstead_stop_drain_seconds").set(Duration::from(self.drain).as_secs_f64());
        gauge!("linkstead_stop_save_seconds").set(Duration::from(self.save).as_secs_f64());
        gauge!("linkstead_stop_forced").set(f64::from(u8::from(self.forced)));
    }
}
