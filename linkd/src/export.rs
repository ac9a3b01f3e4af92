//! Exports the workers' counters as metrics once a second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, gauge};
use net::NetIo;

use crate::admission::AdmissionControl;
use crate::counters::Totals;
use crate::pool::WorkerPool;

const EVERY: Duration = Duration::from_secs(1);

/// Exports until the task is dropped.
pub async fn run<N: NetIo>(pool: Arc<WorkerPool<N>>, limits: AdmissionControl) {
    let mut exporter = Exporter::default();
    loop {
        exporter.export(pool.totals(), limits.rejections());
        if let Some(queue) = &pool.login_queue {
            queue.export();
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// The last exported values. Only deltas are added, because linkds in one process share each series.
#[derive(Debug, Default)]
struct Exporter {
    totals: Totals,
    rejections: BTreeMap<&'static str, u64>,
}

impl Exporter {
    fn export(&mut self, now: Totals, rejections: BTreeMap<&'static str, u64>) {
        let before = std::mem::replace(&mut self.totals, now);
        let now = &self.totals;
        let by_transport = |name, all: u64, ws: u64, all_before: u64, ws_before: u64| {
            counter!(name, "transport" => "tcp").increment((all - ws) - (all_before - ws_before));
            counter!(name, "transport" => "websocket").increment(ws - ws_before);
        };
        let (all, ws) = (now.accepted, now.websocket_accepted);
        let accepted = "linkstead_linkd_accepted_total";
        by_transport(accepted, all, ws, before.accepted, before.websocket_accepted);
        let inside = |transport, now: u64, before: u64| {
            gauge!("linkstead_linkd_sessions", "transport" => transport)
                .increment(now as f64 - before as f64);
        };
        let tcp = |totals: &Totals| totals.sessions - totals.websocket_sessions;
        inside("tcp", tcp(now), tcp(&before));
        inside("websocket", now.websocket_sessions, before.websocket_sessions);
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
