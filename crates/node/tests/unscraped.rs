//! A process whose metrics are never scraped. It is a separate executable because it measures its whole heap.

use std::time::{Duration, Instant};

use peak_alloc::PeakAlloc;

#[global_allocator]
static HEAP: PeakAlloc = PeakAlloc;

#[test]
fn unscraped_samples_do_not_accumulate() {
    let recorded = node::telemetry::metrics().unwrap();
    let histogram = metrics::histogram!("linkstead_unscraped_seconds");
    let before = HEAP.current_usage();
    // Eight bytes each.
    let mut samples = 500_000;
    (0..samples).for_each(|_| histogram.record(0.003));
    let deadline = Instant::now() + Duration::from_secs(15);
    while HEAP.current_usage() > before + (1 << 20) {
        assert!(Instant::now() < deadline, "{} bytes are kept", HEAP.current_usage() - before);
        // Folded samples are freed by the next call that records one.
        histogram.record(0.003);
        samples += 1;
        std::thread::park_timeout(Duration::from_millis(1));
    }
    assert!(recorded.render().contains(&format!("linkstead_unscraped_seconds_count {samples}\n")));
}
