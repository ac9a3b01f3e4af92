//! The values of the zones' metrics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use parking_lot::Mutex;
use servers::paused;

use super::Land;

/// Each counter, by its name and the value of its last label.
#[derive(Default)]
struct Counters(Mutex<BTreeMap<String, Arc<AtomicU64>>>);

impl Counters {
    fn get(&self, name: &str, label: &str) -> u64 {
        self.0.lock()[&format!("linkstead_zone_{name}_total {label}")].load(Ordering::Relaxed)
    }
}

impl Recorder for Counters {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        let name = format!("{} {}", key.name(), key.labels().next_back().map_or("", |it| it.value()));
        Counter::from_arc(self.0.lock().entry(name).or_default().clone())
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

#[test]
fn crossings_are_counted_by_outcome() {
    paused(async {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let crossings = || ["arrived", "returned", "stranded"].map(|it| counters.get("crossings", it));
        let land = Land::new();

        let mut ann = land.enter("ann", "hall").await;
        assert_eq!(crossings(), [1, 0, 0]);

        ann.go("vault").await;
        assert_eq!(crossings(), [2, 1, 0]);

        land.router.close_zone("hall", "").await.unwrap();
        assert_eq!(crossings(), [2, 1, 1]);
    });
}

#[test]
fn dropped_messages_and_failures_are_counted() {
    paused(async {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let failures = || ["restarts", "failures"].map(|name| counters.get(name, "Room"));
        let land = Land::new();

        let mut ann = land.enter("ann", "hall").await;
        ann.try_send("panic").await.unwrap_err();
        ann.follow().await;
        assert_eq!(failures(), [1, 0]);

        ann.go("ruin").await;
        assert_eq!(failures()[1], 1);

        land.router.close_zone("cellar", "").await.unwrap();
        for command in ["send void 2", "send cellar 200", "send cellar 59"] {
            ann.send(command).await;
        }
        ann.leave().await;
        land.message("hall", "panic").await.unwrap();
        land.until("hall", "state", "sleeping").await;
        assert_eq!(
            ["set_aside", "unknown", "closed"].map(|it| counters.get("messages_dropped", it)),
            [1, 2, 3]
        );
    });
}

/// Metrics need no login and outlast an erasure. A zone's name can contain an account too.
#[test]
fn refused_events_are_counted_without_names() {
    paused(async {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let land = Land::new();

        let mut ann = land.enter("ann", "hall").await;
        ann.send("emit weed").await;
        ann.go("inn").await;
        land.until("hall", "refused_events", 1).await;

        assert_eq!(counters.get("events_set_aside", "Room"), 1);
    });
}
