//! The game's bots in a simulation with faults. The long lane runs many more seeds.

use linkstead::testing::{Cluster, Result};

#[test]
fn first_seeds_pass() -> Result {
    let cluster = || Cluster::builder(cards::provider).providers(3).linkds(2);
    (0..3).try_for_each(|seed| cluster().simulated(seed).run_bots(6, 10))
}
