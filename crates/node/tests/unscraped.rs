//! A process whose metrics nobody reads. A program of its own, since it weighs its whole heap.

use std::time::{Duration, Instant};

use peak_alloc::PeakAlloc;

#[global_allocator]
static HEAP: PeakAlloc = PeakAlloc;

#[test]
fn samples_that_nobody_asks_for_do_not_pile_up() {
    let recorded = node::telemetry::metrics().unwrap();
    let histogram = metrics::histogram!("linkstead_unscraped_seconds");
    let before = HEAP.current_usage();
    // Eight bytes each.
    let mut samples = 500_000;
    (0..samples).for_each(|_| histogram.record(0.003));
    let deadline = Instant::now() + Duration::from_secs(15);
    while HEAP.current_usage() > before + (1 << 20) {
        assert!(Instant::now() < deadline, "{} bytes are kept", HEAP.current_usage() - before);
        // What was counted is freed by whoever records next.
        histogram.record(0.003);
        samples += 1;
        std::thread::park_timeout(Duration::from_millis(1));
    }
    assert!(recorded.render().contains(&format!("linkstead_unscraped_seconds_count {samples}\n")));
}
