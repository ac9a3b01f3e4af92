//! Runs the records simulator in each fault setting. Every invariant of `tests::records` must hold until the
//! faults have ended and every provider has changed every record and exited.

use tests::records::{self, Setting, Tally};
use tests::sim::Keep;

/// A seed of `Setting::Pauses` that exposes a provider which flushes the commits of a lost session under the
/// fencing token of its next session. Seeds 0 to 10 miss that bug.
const STALE_FLUSH_SEED: u64 = 11;

/// A seed of `Setting::CallsKilled` that exposes a caller which retries a call with an unknown outcome on
/// another provider, so that the call runs twice. Seeds 0 and 1 miss that bug.
const DUPLICATE_CALL_SEED: u64 = 2;

/// Runs one seed of a setting, and panics with its trace if it violates an invariant.
fn check_seed(setting: Setting, seed: u64) -> Tally {
    let outcome = records::examine(setting, seed);
    assert!(outcome.violation.is_none(), "{outcome}");
    outcome.tally
}

/// Checks the first seeds of a setting and returns their combined counters.
fn hold(setting: Setting) -> Tally {
    let mut tally = Tally::default();
    // A run with calls is several times as long as one without.
    let seeds = if setting.has_calls() { 2 } else { 6 };
    for seed in 0..seeds {
        tally.add(&check_seed(setting, seed));
    }
    assert!(tally.commits > 500 && tally.answered > 500 && tally.passed > 0, "{tally:?}");
    tally
}

/// Holds: Z-48, Z-49, Z-55.
#[test]
fn records_hold_under_high_contention() {
    let tally = hold(Setting::Transfers);
    assert!(tally.reduced > 1_000 && tally.passed > 500, "{tally:?}");
}

/// Holds: Z-50, Z-51.
#[test]
fn records_hold_over_a_slow_network() {
    hold(Setting::Delays);
}

/// Holds: Z-52, Z-59, Z-60.
#[test]
fn records_hold_when_providers_pause() {
    let tally = hold(Setting::Pauses);
    assert!(tally.evicted > 0, "{tally:?}");
    check_seed(Setting::Pauses, STALE_FLUSH_SEED);
}

/// Holds: Z-52, Z-54.
#[test]
fn records_hold_when_providers_crash() {
    let tally = hold(Setting::Crashes);
    assert!(tally.evicted > 0, "{tally:?}");
}

#[test]
fn records_hold_when_providers_stop() {
    hold(Setting::Stops);
}

/// Holds: Z-68.
#[test]
fn records_hold_when_the_global_cache_restarts_empty() {
    let tally = hold(Setting::Restarts);
    assert!(tally.reasserted > 0, "{tally:?}");
}

/// Holds: Z-62, Z-64, Z-68.
#[test]
fn records_hold_across_leader_changes() {
    let tally = hold(Setting::Leads);
    assert!(tally.evicted > 0, "{tally:?}");
}

/// Holds: Z-68.
#[test]
fn records_hold_when_a_new_leader_has_holders_reassert() {
    let tally = hold(Setting::Reclaims);
    assert!(tally.reasserted > 0 && tally.stale_leader > 0, "{tally:?}");
}

#[test]
fn records_hold_while_slots_migrate_between_shards() {
    let tally = hold(Setting::Moves);
    assert!(tally.moved > 100 && tally.evicted > 0, "{tally:?}");
}

/// Holds: Z-57, Z-59.
#[test]
fn records_hold_under_one_way_partitions() {
    hold(Setting::OneWay);
}

/// Holds: Z-57.
#[test]
fn records_hold_with_clocks_at_different_rates() {
    let tally = hold(Setting::Clocks);
    assert!(tally.evicted > 0, "{tally:?}");
}

/// Holds: Z-53, Z-54.
#[test]
fn records_hold_with_duplicate_and_late_logins() {
    hold(Setting::Doubles);
}

#[test]
fn records_hold_when_sessions_end_at_every_moment() {
    hold(Setting::Kills);
}

/// Seed 1 exposes a record that discards its load when a reduce request raises the grant's number.
#[test]
fn records_hold_when_acquires_are_repeated() {
    hold(Setting::Reconnects);
}

#[test]
fn records_hold_when_the_storage_fails() {
    hold(Setting::Disk);
}

#[test]
fn records_hold_when_memory_is_short() {
    hold(Setting::Memory);
}

#[test]
fn records_hold_when_one_provider_cannot_write() {
    let tally = hold(Setting::Stuck);
    assert!(tally.denied > 0, "{tally:?}");
}

#[test]
fn records_hold_when_anything_goes_wrong() {
    hold(Setting::All);
}

/// Holds: Z-35, Z-36, Z-39, Z-41, C-35.
#[test]
fn records_hold_while_providers_call_each_other() {
    let tally = hold(Setting::Calls);
    assert!(tally.called > 200, "{tally:?}");
}

/// Holds: Z-39, Z-41, C-05, C-06, C-16, C-30, C-32, C-35.
#[test]
fn records_hold_while_calling_providers_are_isolated() {
    let tally = hold(Setting::CallsApart);
    assert!(tally.called > 200 && tally.in_doubt > 0 && tally.ignored > 0, "{tally:?}");
}

/// Holds: Z-39, Z-41, C-14, C-22, C-32, C-35, C-38.
#[test]
fn records_hold_while_providers_that_call_die() {
    let tally = hold(Setting::CallsKilled);
    assert!(tally.called > 200 && tally.in_doubt > 0, "{tally:?}");
    check_seed(Setting::CallsKilled, DUPLICATE_CALL_SEED);
}

/// Holds: Z-36, Z-39, Z-41, C-35.
#[test]
fn records_hold_while_providers_call_and_anything_goes_wrong() {
    hold(Setting::CallsAll);
}

#[test]
fn records_hold_with_deferred_tables() {
    let mut tally = Tally::default();
    (0..8).for_each(|seed| tally.add(&check_seed(Setting::WriteBack, seed)));
    assert!(tally.write_backs > 100 && tally.overtaken > 0 && tally.evicted > 0, "{tally:?}");
}

#[test]
fn live_views_hold_with_crashes_and_evictions() {
    let mut tally = Tally::default();
    // The cache of seed 12 is smaller than one view's records.
    (0..8).chain([12]).for_each(|seed| tally.add(&check_seed(Setting::Views, seed)));
    assert!(tally.views_sent > 1_000 && tally.views_evicted > 0 && tally.evicted > 0, "{tally:?}");
}

#[test]
fn indexes_hold_with_crashes_and_evictions() {
    let mut tally = Tally::default();
    (0..8).for_each(|seed| tally.add(&check_seed(Setting::Indexes, seed)));
    assert!(tally.entries_checked > 1_000 && tally.evicted > 0, "{tally:?}");
}

#[test]
fn dependent_records_hold_with_crashes_and_evictions() {
    let mut tally = Tally::default();
    (0..9).for_each(|seed| tally.add(&check_seed(Setting::Dependents, seed)));
    assert!(tally.entries_checked > 1_000 && tally.evicted > 0, "{tally:?}");
}

/// The same seed gives the same run, byte for byte; another seed another one.
#[test]
fn a_seed_of_records_is_always_the_same_run() {
    let hash = |seed| records::run(Setting::All, seed, Keep::Tail).hash;
    let hashes: Vec<u64> = (100..102).map(hash).collect();
    assert_eq!(hashes, (100..102).map(hash).collect::<Vec<u64>>());
    assert_ne!(hashes[0], hashes[1]);
}
