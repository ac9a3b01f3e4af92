//! The checks of records and sessions, on clusters that break them.

use std::collections::HashMap;

use tables::Record;
use tables::backend::{Batch, Change, Csn, Granted};

use super::progress;
use crate::testing::{Cluster, Result, simulated};
use crate::{Builder, Table, Tx, module};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "bag", id = 1, key = u32, durability = "sync")]
struct Bag {
    #[prost(map = "uint32, uint32", tag = "1")]
    items: HashMap<u32, u32>,
}

struct Bags(Table<u32, Bag>);

#[module(id = 1)]
impl Bags {
    #[handler]
    async fn size(&self, tx: &mut Tx, key: u32) -> crate::Result<u64> {
        Ok(self.0.get(tx, &key)?.map_or(0, |bag| bag.items.len() as u64))
    }
}

fn game() -> Builder {
    crate::provider("game").module(|setup| Ok(Bags(setup.table()?)))
}

/// Returns two providers, of which the first has the only copy of a bag.
async fn cluster_with_a_bag() -> Result<Cluster> {
    let cluster = Cluster::builder(game).providers(2).start().await?;
    cluster.put_record(7_u32, Bag { items: (0..50).map(|item| (item, 1)).collect() }).await?;
    Ok(cluster)
}

async fn failed_check(cluster: &Cluster) -> Option<String> {
    progress::check(cluster).await.err().map(|violation| violation.check)
}

#[simulated]
async fn copies_of_a_hash_map_agree() -> Result {
    let cluster = cluster_with_a_bag().await?;
    assert_eq!(failed_check(&cluster).await, None);
    Ok(())
}

#[simulated]
async fn unreachable_record_fails_its_check() -> Result {
    let cluster = cluster_with_a_bag().await?;
    cluster.simulation()?.partition("game-2", "global-cache-1")?;
    assert_eq!(failed_check(&cluster).await.as_deref(), Some("every record is usable"));
    Ok(())
}

/// The storage changes under the first provider's copy, and the second provider loads the new value.
#[simulated]
async fn stale_copy_fails_its_check() -> Result {
    let mut cluster = cluster_with_a_bag().await?;
    cluster.restart_provider(0).await?;
    assert!(cluster.record::<Bag>(7_u32).await?.is_some());

    let (key, stored) = cluster.storage.scan(Bag::ID, std::ops::Bound::Unbounded, 1).await?.remove(0);
    let granted = Granted { seq: stored.granted.seq + 1, ..stored.granted };
    let change = Change { table: Bag::ID, key, granted, version: stored.version, value: Some([][..].into()) };
    let node = base::NodeId::new("intruder")?;
    let fence = base::Fence { epoch: granted.epoch, ..base::Fence::default() };
    cluster.storage.apply(Batch { node, fence, first: Csn(1), last: Csn(1), changes: vec![change] }).await?;

    assert_eq!(failed_check(&cluster).await.as_deref(), Some("all copies of a record agree"));
    Ok(())
}

#[simulated]
async fn remaining_session_fails_its_check() -> Result {
    let cluster = cluster_with_a_bag().await?;
    let ann = cluster.player("ann").await?;
    assert_eq!(ann.request(Bags::SIZE, 7).await?, 50);
    assert_eq!(failed_check(&cluster).await.as_deref(), Some("every session ends"));
    Ok(())
}
