//! The mesh's metrics. No label names a node.

use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{Counter, Gauge};

use crate::peers::Ignored;

/// The mesh's metrics.
pub(crate) struct Metrics {
    pub online: Gauge,
    pub not_online: Gauge,
    pub callers: Gauge,
    pub running: Gauge,
    pub calls: Counter,
    pub sends: Counter,
    pub called: Counter,
    pub beats: Counter,
    pub reconnects: Counter,
    pub late: LateReplies,
}

/// Counts replies that arrived after their caller stopped waiting.
#[derive(Debug, Default)]
pub(crate) struct LateReplies(AtomicU64);

impl std::fmt::Debug for Metrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Meters")
    }
}

impl Metrics {
    pub fn new() -> Self {
        Self {
            online: metrics::gauge!("linkstead_mesh_nodes_online"),
            not_online: metrics::gauge!("linkstead_mesh_nodes_not_online"),
            callers: metrics::gauge!("linkstead_mesh_callers"),
            running: metrics::gauge!("linkstead_mesh_running"),
            calls: metrics::counter!("linkstead_mesh_calls_total"),
            sends: metrics::counter!("linkstead_mesh_sends_total"),
            called: metrics::counter!("linkstead_mesh_called_total"),
            beats: metrics::counter!("linkstead_mesh_beats_total"),
            reconnects: metrics::counter!("linkstead_mesh_reconnects_total"),
            late: LateReplies::default(),
        }
    }

    /// Counts a rejected connection or a failed dial.
    pub fn refused(cause: &'static str) {
        metrics::counter!("linkstead_mesh_refused_total", "cause" => cause).increment(1);
    }

    /// Counts a received message that had no effect.
    pub fn ignored(why: Ignored) {
        Self::dropped(why.label());
    }

    /// Counts a dropped message.
    pub fn dropped(cause: &'static str) {
        metrics::counter!("linkstead_mesh_dropped_total", "cause" => cause).increment(1);
    }
}

impl LateReplies {
    pub fn count(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
        Metrics::dropped("late_answer");
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
