//! What is measured. No label names a node.

use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{Counter, Gauge};

use crate::peers::Ignored;

/// The mesh's metrics.
pub(crate) struct Meters {
    pub online: Gauge,
    pub not_online: Gauge,
    pub callers: Gauge,
    pub running: Gauge,
    pub calls: Counter,
    pub sends: Counter,
    pub called: Counter,
    pub beats: Counter,
    pub reconnects: Counter,
    pub late: Late,
}

/// Answers for which nobody waited any more.
#[derive(Debug, Default)]
pub(crate) struct Late(AtomicU64);

impl std::fmt::Debug for Meters {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Meters")
    }
}

impl Meters {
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
            late: Late::default(),
        }
    }

    /// A connection that was not let in, or a dial that came to nothing.
    pub fn refused(cause: &'static str) {
        metrics::counter!("linkstead_mesh_refused_total", "cause" => cause).increment(1);
    }

    /// Something that came over a connection and changed nothing.
    pub fn ignored(why: Ignored) {
        Self::dropped(why.label());
    }

    /// Something that is lost.
    pub fn dropped(cause: &'static str) {
        metrics::counter!("linkstead_mesh_dropped_total", "cause" => cause).increment(1);
    }
}

impl Late {
    pub fn count(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
        Meters::dropped("late_answer");
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
