//! Exports the workers' counters as metrics once a second, and less often while they stay the same.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, gauge};

use crate::admission::AdmissionControl;
use crate::counters::{Share, Totals};
use crate::pool::WorkerPool;
use crate::worker::Transport;

const EVERY: Duration = Duration::from_secs(1);
const IDLE_EVERY: Duration = Duration::from_secs(3);

/// Exports until the task is dropped.
pub async fn run(pool: Arc<WorkerPool>, limits: AdmissionControl) {
    let mut exporter = Exporter::default();
    let clock = node::Clock::start();
    loop {
        let totals = pool.totals();
        let interval = if totals == exporter.totals { IDLE_EVERY } else { EVERY };
        exporter.export_transports(&pool);
        exporter.export(totals, limits.rejections());
        if let Some(queue) = &pool.login_queue {
            queue.export();
        }
        tokio::time::sleep(clock.until_multiple(interval)).await;
    }
}

/// The last exported values. Only deltas are added, because linkds in one process share each series.
#[derive(Debug, Default)]
struct Exporter {
    totals: Totals,
    shares: [Share; Transport::ALL.len()],
    rejections: BTreeMap<&'static str, u64>,
}

impl Exporter {
    fn export_transports(&mut self, pool: &WorkerPool) {
        for (transport, last) in Transport::ALL.into_iter().zip(&mut self.shares) {
            let label = transport.as_str();
            let now = pool.share(transport);
            let before = std::mem::replace(last, now);
            counter!("linkstead_linkd_accepted_total", "transport" => label)
                .increment(now.accepted - before.accepted);
            gauge!("linkstead_linkd_sessions", "transport" => label)
                .increment(now.sessions as f64 - before.sessions as f64);
        }
    }

    fn export(&mut self, now: Totals, rejections: BTreeMap<&'static str, u64>) {
        let before = std::mem::replace(&mut self.totals, now);
        let now = &self.totals;
        counter!("linkstead_linkd_frames_in_total").increment(now.frames_in - before.frames_in);
        counter!("linkstead_linkd_frames_out_total").increment(now.frames_out - before.frames_out);
        counter!("linkstead_linkd_dispatched_total").increment(now.dispatched - before.dispatched);
        let grown = |map: &BTreeMap<&'static str, u64>, before: &BTreeMap<&'static str, u64>| {
            let grown =
                |(&name, &n): (&&'static str, &u64)| (name, n - before.get(name).copied().unwrap_or(0));
            map.iter().map(grown).collect::<Vec<_>>()
        };
        // An alert on an increase needs the series before its first event.
        counter!("linkstead_linkd_refused_total", "code" => "NO_PROVIDER").increment(0);
        counter!("linkstead_linkd_turned_away_total", "cause" => "too_many_connections").increment(0);
        for (code, n) in grown(&now.refused_by, &before.refused_by) {
            counter!("linkstead_linkd_refused_total", "code" => code).increment(n);
        }
        for (cause, n) in grown(&now.dropped, &before.dropped) {
            counter!("linkstead_linkd_dropped_total", "cause" => cause).increment(n);
        }
        for (code, n) in grown(&now.closed_by, &before.closed_by) {
            counter!("linkstead_linkd_closed_total", "code" => code).increment(n);
        }
        for (cause, n) in grown(&rejections, &self.rejections) {
            counter!("linkstead_linkd_turned_away_total", "cause" => cause).increment(n);
        }
        self.rejections = rejections;
    }
}
