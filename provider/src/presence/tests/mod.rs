//! A seeded simulation of the production cores ([`Machine`], [`Watches`], [`Queue`](super::records::Queue)) with
//! model clients, linkds and a network that loses, delays, reorders and duplicates messages.

mod checkers;
mod store;
mod world;

use std::collections::BTreeMap;

use world::World;

const SEEDS: u64 = 200;

/// The invariants are asserted after every transaction, and completeness at the end of each run.
/// Holds: G-21, G-22, G-23.
#[test]
fn seeded_sessions_stay_consistent_under_faults() {
    let seeds = servers::rng::seeds(0..SEEDS);
    let mut seen = BTreeMap::<&str, u64>::new();
    for seed in seeds.clone() {
        let counts = std::panic::catch_unwind(|| World::new(seed).run());
        for (what, count) in counts.unwrap_or_else(|_| panic!("failed with LINKSTEAD_TEST_SEED={seed}")) {
            *seen.entry(what).or_default() += count;
        }
    }
    println!("{seen:?}");
    let paths = [
        "resumed",
        "refused",
        "reattached",
        "fenced",
        "delivered",
        "resync",
        "expired",
        "replaced",
        "orphan",
        "abandoned",
    ];
    for path in paths.into_iter().filter(|_| seeds.end - seeds.start == SEEDS) {
        assert!(seen.get(path).is_some_and(|count| *count >= SEEDS / 2), "{path} is too rare: {seen:?}");
    }
}
