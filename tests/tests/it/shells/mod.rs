//! Checks the path of a request on a simulated test cluster: a service manager, linkds, providers and players, each
//! on its own machine.
//!
//! A seed determines the fault plan and the network's randomness. Each seed runs twice and must produce the
//! same trace of logs, player events and packet digests, byte for byte. The invariants are in `ledger`.
//!
//! `LINKSTEAD_TURMOIL_SEED=12 cargo turmoil` runs one seed and prints its trace.

mod game;
mod ledger;
mod plan;
mod player;
mod run;
mod supervisor;
mod trace;
mod twice;

use plan::Theme;
use twice::{VARIABLE, examine};

/// Runs the first seed of a theme. The seeds lane runs more.
fn hold(theme: Theme) {
    for nth in servers::rng::seeds(0..1) {
        if let Err(why) = examine(theme.seed(nth)) {
            panic!("{why}");
        }
    }
}

/// Holds: Z-11.
#[test]
fn seeded_calm_cluster_answers_everything() {
    hold(Theme::Calm);
}

/// Requests lost between linkd and provider are reported after the idle timeout, and the two reconnect.
#[test]
fn seeded_partition_between_linkd_and_provider_heals() {
    hold(Theme::LinkPartition);
}

/// Holds: Z-08, H-09.
#[test]
fn seeded_lost_provider_comes_back() {
    hold(Theme::LostProvider);
}

/// Holds: H-09.
#[test]
fn seeded_lost_linkd_comes_back() {
    hold(Theme::LostLinkd);
}

/// Requests keep succeeding for longer than every lease.
/// Holds: Z-23, H-15.
#[test]
fn seeded_service_manager_outage_does_not_affect_players() {
    hold(Theme::LostServiceManager);
}

#[test]
fn seeded_partitioned_player_reconnects() {
    hold(Theme::PlayerPartition);
}

#[test]
fn seeded_delays_lose_nothing() {
    hold(Theme::Delays);
}

#[test]
fn seeded_storms_pass() {
    hold(Theme::Storm);
}

/// Another seed is another run, also without a fault.
#[test]
fn seeds_differ() {
    let (one, other) = (examine(Theme::Calm.seed(1)), examine(Theme::Calm.seed(2)));
    assert!(one.is_ok() && other.is_ok());
    assert_ne!(one, other);
}

/// Runs one seed once and prints its trace: the named one, or 0.
#[test]
fn one_seed() {
    let seed = std::env::var(VARIABLE).unwrap_or_else(|_| "0".to_owned());
    let outcome = run::run(seed.parse().expect("a seed is a number"));
    println!("{outcome}");
    assert!(outcome.wrong.is_empty(), "an invariant was violated");
}
