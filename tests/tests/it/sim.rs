//! Runs the cluster simulator. Every invariant of `tests::sim` must hold until the faults have ended and the
//! cluster is quiescent.

use tests::sim::growth::{self, Kind, Phase, Role};
use tests::sim::{self, Keep};

/// The same seed gives the same run, byte for byte; another seed another one.
#[test]
fn a_seed_is_always_the_same_run() {
    let hashes: Vec<u64> = (1_000..1_005).map(|seed| sim::run(seed, Keep::Tail).hash).collect();
    let again: Vec<u64> = (1_000..1_005).map(|seed| sim::run(seed, Keep::Tail).hash).collect();
    assert_eq!(hashes, again);
    assert!(hashes.windows(2).all(|pair| pair[0] != pair[1]));
}

/// A run that does nothing would satisfy every invariant. The seeds lane runs more seeds.
#[test]
fn seeds_violate_no_invariant() {
    let mut tally = sim::Tally::default();
    for seed in 2_000..2_010 {
        let outcome = sim::examine(seed);
        assert!(outcome.violation.is_none(), "{outcome}");
        tally.add(&outcome.tally);
    }
    assert!(tally.asked > 1_000 && tally.answered > tally.asked / 2, "{tally:?}");
    assert!(tally.refused > 0 && tally.closed > 0 && tally.stale > 0 && !tally.lost.is_empty(), "{tally:?}");
}

/// In a cluster of four times the size, only a node's messages from all its peers grow, and only fourfold.
#[test]
fn messages_per_node_grow_at_most_with_its_peers() {
    let small = growth::measure(8).unwrap();
    let large = growth::measure(32).unwrap();
    let table = growth::table(&small, &large);
    for (key, count) in &large {
        let expected = match key {
            (_, _, Kind::LoadReports | Kind::Pings)
            | (Phase::Rest | Phase::Load, Role::ServiceManager, _)
            | (_, Role::Restarted, Kind::Handshakes | Kind::ListBytes)
            | (Phase::Restart(Role::ServiceManager), _, Kind::Lists | Kind::ListBytes) => 4.0,
            _ => 1.0,
        };
        // Under load, pings depend on the share of idle connections. Those at rest are their upper bound.
        let base = if key.2 == Kind::Pings { (Phase::Rest, key.1, key.2) } else { *key };
        // The margin covers the random load, and is half of a further fourfold growth.
        let limit = small.get(&base).unwrap_or(&0.0) * expected * 2.0;
        assert!(*count <= limit, "{key:?} exceeds {limit:.1}\n{table}");
    }
    assert!(large[&(Phase::Load, Role::Provider, Kind::Players)] > 5.0, "{table}");
}
