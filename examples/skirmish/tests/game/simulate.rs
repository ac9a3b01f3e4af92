//! The game's bots in a simulation with faults. The long lane runs many more seeds.

use linkstead::testing::{Cluster, Result};

#[test]
fn first_seed_passes() -> Result {
    Cluster::builder(linkstead_skirmish::provider).providers(3).linkds(2).simulated(0).run_bots(6, 10)
}

/// A host stops while it starts a match, whose players must then queue again.
#[test]
fn lost_start_only_ends_a_round() -> Result {
    let cluster = Cluster::builder(linkstead_skirmish::provider).providers(3).linkds(2);
    cluster.simulated(23).run_bots(12, 20)
}

/// A round fails while it waits for its reward, which then arrives during the next one.
#[test]
fn late_reward_is_no_double_payment() -> Result {
    let cluster = Cluster::builder(linkstead_skirmish::provider).providers(3).linkds(2);
    cluster.simulated(472).run_bots(12, 20)
}
