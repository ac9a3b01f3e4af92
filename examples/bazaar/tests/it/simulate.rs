//! The game's bots in a simulation with faults. The seeds lane runs many more seeds.

use linkstead::testing::{Cluster, Result};

#[test]
fn first_seed_passes() -> Result {
    Cluster::builder(linkstead_bazaar::provider).providers(3).linkds(2).simulated(0).run_bots(6, 10)
}
