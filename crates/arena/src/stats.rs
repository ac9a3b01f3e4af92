//! The metrics of one match type, and the percentiles that `match list` shows.

use std::time::Duration;

use hdrhistogram::Histogram;
use metrics::{Counter, Gauge, counter, gauge, histogram};
use net::admission::LogLimiter;
use node::lock::Mutex;
use serde_json::{Map, Value, json};

use crate::abort::AbortCause;

const PHASES: [&str; 7] = ["wait", "queue", "simulate", "serialise", "commit", "send", "total"];
const MICROS_MAX: u64 = 600_000_000;

/// The phases of one tick. All but `wait` add up to its total.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TickTimes {
    /// From the arrival of its oldest input until it was due.
    pub wait: Duration,
    /// From then until it ran.
    pub queue: Duration,
    pub simulate: Duration,
    pub serialise: Duration,
    pub commit: Duration,
    pub send: Duration,
}

pub(crate) struct Stats {
    name: &'static str,
    exported: [metrics::Histogram; 7],
    recent: Mutex<Vec<Histogram<u64>>>,
    pub running: Gauge,
    pub slow: Gauge,
    pub reply_delay: Gauge,
    pub orphans: Gauge,
    pub takeovers: Counter,
    pub handovers: Counter,
    pub failed_starts: Counter,
    pub failed_restores: Counter,
    pub differing_replays: Counter,
    pub failed_snapshots: Counter,
    pub failed_deliveries: Counter,
    pub failed_wakeups: Counter,
    pub full_queues: Counter,
    pub dropped_inputs: Counter,
    pub state_bytes: Counter,
    pub skipped_states: Counter,
    pub states: Counter,
    pub entities_in_view: Counter,
    pub packets: Counter,
    /// Limits the warnings about players who send too many inputs.
    pub floods: LogLimiter,
}

impl Stats {
    pub fn new(name: &'static str) -> Self {
        let recent = PHASES.iter().filter_map(|_| Histogram::new_with_max(MICROS_MAX, 2).ok()).collect();
        let stats = Self {
            name,
            exported: PHASES
                .map(|phase| histogram!("linkstead_match_tick_seconds", "type" => name, "phase" => phase)),
            recent: Mutex::new(recent),
            running: gauge!("linkstead_match_running", "type" => name),
            slow: gauge!("linkstead_match_host_slow", "type" => name),
            reply_delay: gauge!("linkstead_match_reply_delay_seconds", "type" => name),
            orphans: gauge!("linkstead_match_orphans", "type" => name),
            takeovers: counter!("linkstead_match_takeovers_total", "type" => name),
            handovers: counter!("linkstead_match_handovers_total", "type" => name),
            failed_starts: counter!("linkstead_match_failed_starts_total", "type" => name),
            failed_restores: counter!("linkstead_match_failed_restores_total", "type" => name),
            differing_replays: counter!("linkstead_match_differing_replays_total", "type" => name),
            dropped_inputs: counter!("linkstead_match_inputs_dropped_total", "type" => name),
            failed_snapshots: counter!("linkstead_match_failed_snapshots_total", "type" => name),
            failed_deliveries: counter!("linkstead_match_failed_deliveries_total", "type" => name),
            failed_wakeups: counter!("linkstead_match_failed_wakeups_total", "type" => name),
            full_queues: counter!("linkstead_match_inputs_refused_total", "type" => name),
            skipped_states: counter!("linkstead_match_states_skipped_total", "type" => name),
            state_bytes: counter!("linkstead_match_state_bytes_total", "type" => name),
            states: counter!("linkstead_match_states_total", "type" => name),
            entities_in_view: counter!("linkstead_match_entities_in_view_total", "type" => name),
            packets: counter!("linkstead_match_packets_total", "type" => name),
            floods: LogLimiter::default(),
        };
        // An alert on an increase needs the series before its first event.
        AbortCause::names().chain(["finished"]).for_each(|cause| stats.ended(cause).increment(0));
        stats
    }

    pub fn ended(&self, cause: &'static str) -> Counter {
        counter!("linkstead_match_ended_total", "type" => self.name, "cause" => cause)
    }

    pub fn dropped_packets(&self, cause: &'static str, count: usize) {
        if count > 0 {
            counter!("linkstead_match_packets_dropped_total", "type" => self.name, "cause" => cause)
                .increment(count as u64);
        }
    }

    /// Creates the series of a zone type, which alerts need before the first event.
    pub fn register_zones(&self) {
        let crossings = ["arrived", "returned", "stranded"].map(|outcome| self.crossings(outcome));
        let drops = ["set_aside", "unknown", "closed"].map(|cause| self.dropped_messages(cause));
        let failures = [self.zone_restarts(), self.zone_failures(), self.refused_events()];
        crossings.iter().chain(&drops).chain(&failures).for_each(|counter| counter.increment(0));
    }

    pub fn crossings(&self, outcome: &'static str) -> Counter {
        counter!("linkstead_zone_crossings_total", "type" => self.name, "outcome" => outcome)
    }

    pub fn dropped_messages(&self, cause: &'static str) -> Counter {
        counter!("linkstead_zone_messages_dropped_total", "type" => self.name, "cause" => cause)
    }

    /// Names neither the player nor the zone, whose name can contain an account: metrics need no login.
    pub fn refused_events(&self) -> Counter {
        counter!("linkstead_zone_events_set_aside_total", "type" => self.name)
    }

    pub fn zone_restarts(&self) -> Counter {
        counter!("linkstead_zone_restarts_total", "type" => self.name)
    }

    pub fn zone_failures(&self) -> Counter {
        counter!("linkstead_zone_failures_total", "type" => self.name)
    }

    /// Records a tick, and returns its total time.
    pub fn record(
        &self,
        TickTimes { wait, queue, simulate, serialise, commit, send }: TickTimes,
    ) -> Duration {
        let total = queue + simulate + serialise + commit + send;
        let times = [wait, queue, simulate, serialise, commit, send, total];
        self.exported.iter().zip(times).for_each(|(exported, time)| exported.record(time));
        for (recent, time) in self.recent.lock().iter_mut().zip(times) {
            recent.saturating_record(u64::try_from(time.as_micros()).unwrap_or(u64::MAX));
        }
        total
    }

    /// Returns the statistics of each phase since the start or the last reset.
    pub fn json(&self, reset: bool) -> Value {
        let mut recent = self.recent.lock();
        let phase = |(name, times): (&&str, &Histogram<u64>)| {
            let [p50, p99] = [0.5, 0.99].map(|quantile| times.value_at_quantile(quantile));
            let mean = times.mean().round() as u64;
            let figures = json!({ "count": times.len(), "mean_us": mean, "p50_us": p50, "p99_us": p99, "max_us": times.max() });
            ((*name).to_owned(), figures)
        };
        let phases: Map<_, _> = PHASES.iter().zip(recent.iter()).map(phase).collect();
        recent.iter_mut().filter(|_| reset).for_each(Histogram::reset);
        phases.into()
    }
}
