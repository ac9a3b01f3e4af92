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

/// Runs the first seeds of a theme.
fn hold(theme: Theme, seeds: u64) {
    for nth in 0..seeds {
        if let Err(why) = examine(theme.seed(nth)) {
            panic!("{why}");
        }
    }
}

/// Holds: Z-11.
#[test]
fn a_calm_cluster_answers_everything() {
    hold(Theme::Calm, 1);
}

/// Requests lost between linkd and provider are reported after the idle timeout, and the two reconnect.
#[test]
fn partition_between_linkd_and_provider_heals() {
    hold(Theme::LinkPartition, 2);
}

/// Holds: Z-08, H-09.
#[test]
fn a_lost_provider_comes_back() {
    hold(Theme::LostProvider, 2);
}

/// Holds: H-09.
#[test]
fn a_lost_linkd_comes_back() {
    hold(Theme::LostLinkd, 2);
}

/// Requests keep succeeding for longer than every lease.
/// Holds: Z-23, H-15.
#[test]
fn service_manager_outage_does_not_affect_players() {
    hold(Theme::LostServiceManager, 2);
}

#[test]
fn partitioned_player_reconnects() {
    hold(Theme::PlayerPartition, 2);
}

#[test]
fn delays_lose_nothing() {
    hold(Theme::Delays, 2);
}

#[test]
fn storms_pass() {
    hold(Theme::Storm, 3);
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
