//! Runs the records simulator in each fault setting. Every invariant of `tests::records` must hold until the
//! faults have ended and every provider has changed every record and exited.

use tests::records::{self, Setting, Tally};
use tests::sim::Keep;

const SEEDS_MAX: u64 = 9;

/// Checks the first seeds of a setting, until their combined counters show that the setting has had its effect.
/// The seeds lane runs more.
fn hold_until(setting: Setting, is_covered: impl Fn(&Tally) -> bool) {
    let mut tally = Tally::default();
    for seed in 0..SEEDS_MAX {
        let outcome = records::examine(setting, seed);
        assert!(outcome.violation.is_none(), "{outcome}");

        tally.add(&outcome.tally);
        if is_covered(&tally) {
            return;
        }
    }
    panic!("{SEEDS_MAX} seeds have tested too little: {tally:?}");
}

/// Also requires traffic, because a run that does nothing would satisfy every invariant.
fn hold_with(setting: Setting, is_covered: fn(&Tally) -> bool) {
    hold_until(setting, |tally| {
        tally.commits > 500 && tally.answered > 500 && tally.passed > 0 && is_covered(tally)
    });
}

fn hold(setting: Setting) {
    hold_with(setting, |_| true);
}

/// Holds: Z-48, Z-49, Z-55.
#[test]
fn records_hold_under_high_contention() {
    hold_with(Setting::Transfers, |tally| tally.reduced > 1_000 && tally.passed > 500);
}

/// Holds: Z-50, Z-51.
#[test]
fn records_hold_over_a_slow_network() {
    hold(Setting::Delays);
}

/// Holds: Z-52, Z-59, Z-60.
#[test]
fn records_hold_when_providers_pause() {
    hold_with(Setting::Pauses, |tally| tally.evicted > 0);
}

/// Holds: Z-52, Z-54.
#[test]
fn records_hold_when_providers_crash() {
    hold_with(Setting::Crashes, |tally| tally.evicted > 0);
}

#[test]
fn records_hold_when_providers_stop() {
    hold(Setting::Stops);
}

/// Holds: Z-68.
#[test]
fn records_hold_when_the_global_cache_restarts_empty() {
    hold_with(Setting::Restarts, |tally| tally.reasserted > 0);
}

/// Holds: Z-62, Z-64, Z-68.
#[test]
fn records_hold_across_leader_changes() {
    hold_with(Setting::Leads, |tally| tally.evicted > 0);
}

/// Holds: Z-68.
#[test]
fn records_hold_when_a_new_leader_has_holders_reassert() {
    hold_with(Setting::Reclaims, |tally| tally.reasserted > 0 && tally.stale_leader > 0);
}

#[test]
fn records_hold_while_slots_migrate_between_shards() {
    hold_with(Setting::Moves, |tally| tally.moved > 100 && tally.evicted > 0);
}

/// Holds: Z-57, Z-59.
#[test]
fn records_hold_under_one_way_partitions() {
    hold(Setting::OneWay);
}

/// Holds: Z-57.
#[test]
fn records_hold_with_clocks_at_different_rates() {
    hold_with(Setting::Clocks, |tally| tally.evicted > 0);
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

#[test]
fn records_hold_when_acquires_are_repeated() {
    hold(Setting::Reconnects);
}

#[test]
fn records_hold_when_unseen_commits_are_dropped() {
    hold_with(Setting::Unseen, |tally| {
        tally.dropped > 20 && tally.locked > 5 && tally.views_sent > 0 && tally.entries_checked > 0
    });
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
    hold_with(Setting::Stuck, |tally| tally.denied > 0);
}

#[test]
fn records_hold_when_anything_goes_wrong() {
    hold(Setting::All);
}

/// Holds: Z-35, Z-36, Z-39, Z-41, C-35.
#[test]
fn records_hold_while_providers_call_each_other() {
    hold_with(Setting::Calls, |tally| tally.called > 200);
}

/// Holds: Z-39, Z-41, C-05, C-06, C-16, C-30, C-32, C-35.
#[test]
fn records_hold_while_calling_providers_are_isolated() {
    hold_with(Setting::CallsApart, |tally| tally.called > 200 && tally.in_doubt > 0 && tally.ignored > 0);
}

/// Holds: Z-39, Z-41, C-14, C-22, C-32, C-35, C-38.
#[test]
fn records_hold_while_providers_that_call_die() {
    hold_with(Setting::CallsKilled, |tally| tally.called > 200 && tally.in_doubt > 0);
}

/// Holds: Z-36, Z-39, Z-41, C-35.
#[test]
fn records_hold_while_providers_call_and_anything_goes_wrong() {
    hold(Setting::CallsAll);
}

#[test]
fn records_hold_with_deferred_tables() {
    hold_until(Setting::WriteBack, |tally| {
        tally.write_backs > 100 && tally.overtaken > 0 && tally.evicted > 0
    });
}

#[test]
fn live_views_hold_with_crashes_and_evictions() {
    hold_until(Setting::Views, |tally| {
        tally.views_sent > 1_000 && tally.views_evicted > 0 && tally.evicted > 0
    });
}

#[test]
fn indexes_hold_with_crashes_and_evictions() {
    hold_until(Setting::Indexes, |tally| tally.entries_checked > 1_000 && tally.evicted > 0);
}

#[test]
fn dependent_records_hold_with_crashes_and_evictions() {
    hold_until(Setting::Dependents, |tally| tally.entries_checked > 1_000 && tally.evicted > 0);
}

#[test]
fn records_hold_with_reservations() {
    hold_with(Setting::Reservations, |tally| tally.yielded > 50 && tally.evicted > 0);
}

/// The same seed gives the same run, byte for byte; another seed another one.
#[test]
fn a_seed_of_records_is_always_the_same_run() {
    let hash = |seed| records::run(Setting::All, seed, Keep::Tail).hash;
    let hashes: Vec<u64> = (100..102).map(hash).collect();
    assert_eq!(hashes, (100..102).map(hash).collect::<Vec<u64>>());
    assert_ne!(hashes[0], hashes[1]);
}
