//! Exports the database's own counters to the metrics recorder by polling them.

use metrics::{Counter, Gauge, counter, gauge};
use node::lock::Mutex;
use tables::Status;

/// A database counter and the part of it already exported.
struct Total {
    exported: Counter,
    of: fn(&Status) -> u64,
    reported: u64,
}

impl Total {
    fn new(exported: Counter, of: fn(&Status) -> u64) -> Self {
        Self { exported, of, reported: 0 }
    }

    /// Adds the difference instead of setting, because all databases of a process share one series.
    fn update(&mut self, status: &Status) {
        let now = (self.of)(status);
        self.exported.increment(now.saturating_sub(self.reported));
        self.reported = self.reported.max(now);
    }
}

/// A database gauge and its last exported value.
struct Level {
    exported: Gauge,
    of: fn(&Status) -> f64,
    reported: f64,
}

impl Level {
    fn new(exported: Gauge, of: fn(&Status) -> f64) -> Self {
        Self { exported, of, reported: 0.0 }
    }

    fn update(&mut self, status: &Status) {
        let now = (self.of)(status);
        self.exported.increment(now - self.reported);
        self.reported = now;
    }

    fn leave(&mut self) {
        self.exported.decrement(self.reported);
    }
}

/// The metrics of one database.
pub(super) struct Metrics(Mutex<All>);

struct All {
    totals: Vec<Total>,
    levels: Vec<Level>,
}

impl Metrics {
    /// Registers the metrics with the currently installed recorder.
    pub fn new() -> Self {
        let totals = vec![
            Total::new(counter!("linkstead_records_asked_total"), |s| s.asked),
            Total::new(counter!("linkstead_records_reduced_total"), |s| s.reduced),
            Total::new(counter!("linkstead_records_loads_total"), |s| s.loads),
            Total::new(counter!("linkstead_records_load_errors_total"), |s| s.load_errors),
            Total::new(counter!("linkstead_records_evicted_total"), |s| s.evicted),
            Total::new(counter!("linkstead_records_losses_total"), |s| s.losses),
            Total::new(counter!("linkstead_records_lost_commits_total"), |s| s.lost),
            Total::new(counter!("linkstead_records_refused_batches_total"), |s| s.refused),
            Total::new(counter!("linkstead_records_write_errors_total"), |s| s.write_errors),
            Total::new(counter!("linkstead_records_outbox_delivered_total"), |s| {
                s.outboxes.iter().map(|outbox| outbox.delivered).sum()
            }),
            Total::new(counter!("linkstead_records_outbox_failed_total"), |s| {
                s.outboxes.iter().map(|outbox| outbox.failed).sum()
            }),
            Total::new(counter!("linkstead_records_removals_total"), |s| s.removals.removed),
            Total::new(counter!("linkstead_records_removals_late_total"), |s| s.removals.late),
            Total::new(counter!("linkstead_records_removals_failed_total"), |s| s.removals.failed),
        ];
        let levels = vec![
            Level::new(gauge!("linkstead_records_in_memory"), |s| s.records as f64),
            Level::new(gauge!("linkstead_records_bytes"), |s| s.bytes as f64),
            Level::new(gauge!("linkstead_records_unwritten"), |s| s.unwritten as f64),
            Level::new(gauge!("linkstead_records_flush_lag_seconds"), |s| {
                std::time::Duration::from(s.flush_lag).as_secs_f64()
            }),
            Level::new(gauge!("linkstead_records_outbox_waiting"), |s| {
                s.outboxes.iter().map(|outbox| outbox.waiting).sum::<usize>() as f64
            }),
            Level::new(gauge!("linkstead_records_outbox_failing"), |s| {
                s.outboxes.iter().map(|outbox| outbox.failing).sum::<usize>() as f64
            }),
            Level::new(gauge!("linkstead_records_outbox_unclaimed"), |s| s.unclaimed as f64),
            Level::new(gauge!("linkstead_records_removals_left"), |s| s.removals.left as f64),
            Level::new(gauge!("linkstead_records_without_lease"), |s| f64::from(u8::from(!s.leased))),
            Level::new(gauge!("linkstead_records_failing"), |s| f64::from(u8::from(s.failing.is_some()))),
        ];
        Self(Mutex::new(All { totals, levels }))
    }

    pub fn update(&self, status: &Status) {
        let All { totals, levels } = &mut *self.0.lock();
        totals.iter_mut().for_each(|total| total.update(status));
        levels.iter_mut().for_each(|level| level.update(status));
    }
}

impl Drop for Metrics {
    /// Removes only this database's share of each gauge.
    fn drop(&mut self) {
        self.0.get_mut().levels.iter_mut().for_each(Level::leave);
    }
}
