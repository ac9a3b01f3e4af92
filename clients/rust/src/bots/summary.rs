//! The results of a run, as one JSON object.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use crate::bots::tally::{Tally, histogram};

/// The results of a run. Latencies are in microseconds and cover every answered request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Summary {
    /// Bots started.
    pub bots: u32,
    /// Connections that were authenticated.
    pub logins: u64,
    /// Requests answered.
    pub requests: u64,
    /// Pushes received.
    pub pushes: u64,
    /// Bots that ended with a failed request, a refused login or overdue.
    pub errors: u64,
    /// Bots that ended with a check that did not hold.
    pub failed_assertions: u64,
    /// Median latency.
    pub p50_us: u64,
    /// 99th percentile latency.
    pub p99_us: u64,
    /// Rounds played to their end.
    pub rounds: u64,
    /// Duration of the run.
    pub seconds: f64,
    /// Pushes dropped because a bot's buffer was full.
    pub pushes_forgotten: u64,
    /// Requests that were temporarily rejected and retried.
    pub retried: u64,
    /// Latencies by step: a protocol's name, a name that the scenario chose, [`RESUMED`](Self::RESUMED) or
    /// [`LOGIN_LOST`](Self::LOGIN_LOST).
    pub steps: BTreeMap<String, Step>,
    /// The first failures, at most the plan's `failures_max`.
    pub failures: Vec<String>,
}

/// The latencies of one step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Number of timed requests.
    pub count: u64,
    /// Median latency in microseconds.
    pub p50_us: u64,
    /// 99th percentile latency in microseconds.
    pub p99_us: u64,
    /// Maximum latency in microseconds.
    pub max_us: u64,
}

impl From<&Histogram<u64>> for Step {
    fn from(times: &Histogram<u64>) -> Self {
        let at = |quantile| times.value_at_quantile(quantile);
        Self { count: times.len(), p50_us: at(0.50), p99_us: at(0.99), max_us: times.max() }
    }
}

impl Summary {
    /// The step that counts resumes. Its latency is how long the bot could not send.
    pub const RESUMED: &str = "(resumed)";
    /// The same for reconnects that needed a new login.
    pub const LOGIN_LOST: &str = "(login lost)";

    pub(crate) fn new(bots: u32, took: Duration, tally: &Tally) -> Self {
        let mut merged = tally.merged();
        let mut all = histogram();
        for times in merged.values() {
            all.add(times).expect("their bounds are the same");
        }
        let Step { p50_us, p99_us, .. } = Step::from(&all);
        // Added only now, because they are not request latencies.
        merged.extend(tally.returns.0.lock().clone());
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Self {
            bots,
            logins: get(&tally.logins),
            requests: get(&tally.requests),
            pushes: get(&tally.pushes),
            errors: get(&tally.errors),
            failed_assertions: get(&tally.failed_assertions),
            p50_us,
            p99_us,
            rounds: get(&tally.rounds),
            seconds: took.as_secs_f64(),
            pushes_forgotten: get(&tally.pushes_forgotten),
            retried: get(&tally.retried),
            steps: merged.iter().map(|(step, times)| ((*step).to_owned(), Step::from(times))).collect(),
            failures: tally.failures(),
        }
    }

    /// Returns how often bots resumed their sessions, after a lost connection or to leave a draining linkd.
    pub fn resumes(&self) -> u64 {
        self.steps.get(Self::RESUMED).map_or(0, |step| step.count)
    }

    /// Returns how often bots reconnected by themselves and had to log in again.
    pub fn lost_logins(&self) -> u64 {
        self.steps.get(Self::LOGIN_LOST).map_or(0, |step| step.count)
    }

    /// Returns whether no bot failed and at least one played. Determines the exit code.
    pub fn passed(&self) -> bool {
        self.errors == 0 && self.failed_assertions == 0 && (self.bots == 0 || self.rounds > 0)
    }
}
