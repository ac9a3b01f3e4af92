//! The checks of records and sessions, on clusters that break them.
//! `#[simulated]` would run them on the copy of this crate that `linkstead` links.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use tables::backend::{Batch, Change, Csn, Granted, Stored};
use tables::sim::INDEX_ENTRIES;
use tables::{Mode, Record, TableId};

use super::progress;
use crate::testing::{Cluster, Result, eventually, simulate};
use tables::Table;

use engine::{Builder, Tx, module};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "bag", id = 1, key = u32, durability = "sync")]
#[record(index(by_colour: colour))]
struct Bag {
    #[prost(map = "uint32, uint32", tag = "1")]
    items: HashMap<u32, u32>,
    #[prost(string, tag = "2")]
    colour: String,
}

struct Bags(Table<u32, Bag>);

#[module(id = 1)]
impl Bags {
    #[handler]
    async fn size(&self, tx: &mut Tx, key: u32) -> engine::Result<u64> {
        Ok(self.0.get(tx, &key)?.map_or(0, |bag| bag.items.len() as u64))
    }
}

fn game() -> Builder {
    engine::provider("game").module(|setup| Ok(Bags(setup.table()?)))
}

/// Returns two providers, of which the first has the only copy of a bag.
async fn cluster_with_a_bag() -> Result<Cluster> {
    let cluster = Cluster::builder(game).providers(2).start().await?;
    cluster
        .put_record(7_u32, Bag { items: (0..50).map(|item| (item, 1)).collect(), ..Bag::default() })
        .await?;
    Ok(cluster)
}

async fn failed_check(cluster: &Cluster) -> Option<String> {
    progress::check(cluster).await.err().map(|violation| violation.check)
}

#[test]
fn copies_of_a_hash_map_agree() -> Result {
    simulate(None, || async {
        let cluster = cluster_with_a_bag().await?;
        assert_eq!(failed_check(&cluster).await, None);
        Ok(())
    })
}

#[test]
fn unreachable_record_fails_its_check() -> Result {
    simulate(None, || async {
        let cluster = cluster_with_a_bag().await?;
        cluster.simulation()?.partition("game-2", "global-cache-1")?;
        assert_eq!(failed_check(&cluster).await.as_deref(), Some("every record is usable"));
        Ok(())
    })
}

/// The storage changes under the first provider's copy, and the second provider loads the new value.
#[test]
fn stale_copy_fails_its_check() -> Result {
    simulate(None, || async {
        let mut cluster = cluster_with_a_bag().await?;
        cluster.restart_provider(0).await?;
        assert!(cluster.record::<Bag>(7_u32).await?.is_some());

        change_in_storage(&cluster, Bag::ID, Some(Bytes::new())).await?;
        assert_eq!(failed_check(&cluster).await.as_deref(), Some("all copies of a record agree"));
        Ok(())
    })
}

/// The same for an index entry that is removed, so that only the first provider's cache has its key.
#[test]
fn stale_dependent_copy_fails_its_check() -> Result {
    simulate(None, || async {
        let mut cluster = Cluster::builder(|| game().keep_replies_for(Duration::from_secs(86_400)))
            .providers(2)
            .start()
            .await?;
        let has_switched = async || {
            let mut jobs = cluster.db()?.jobs().into_iter().map(|job| job.json());
            Ok(jobs.all(|job| job["name"] != "dependent records" || job["state"] == "done"))
        };
        eventually("the tables have switched", has_switched).await?;
        cluster.put_record(7_u32, Bag::default()).await?;
        assert_eq!(failed_check(&cluster).await, None);

        cluster.restart_provider(1).await?;
        cluster.restart_provider(0).await?;
        let (key, _) = first_row(&cluster, INDEX_ENTRIES).await?;
        assert!(cluster.probe(0, INDEX_ENTRIES, key, Mode::Share).await?.is_some());

        change_in_storage(&cluster, INDEX_ENTRIES, None).await?;
        assert_eq!(failed_check(&cluster).await.as_deref(), Some("all copies of a record agree"));
        Ok(())
    })
}

async fn first_row(cluster: &Cluster, table: TableId) -> Result<(Bytes, Stored)> {
    Ok(cluster.storage.scan(table, std::ops::Bound::Unbounded, 1).await?.remove(0))
}

/// Replaces or removes the first row of a table, past the global cache.
async fn change_in_storage(cluster: &Cluster, table: TableId, value: Option<Bytes>) -> Result {
    let (key, stored) = first_row(cluster, table).await?;
    let granted = Granted { seq: stored.granted.seq + 1, ..stored.granted };
    let change = Change { table, key, granted, version: stored.version, value };

    let node = base::NodeId::new("intruder")?;
    let (_, bag) = first_row(cluster, Bag::ID).await?;
    let fence = base::Fence { epoch: bag.granted.epoch, ..base::Fence::default() };
    cluster.storage.apply(Batch { node, fence, first: Csn(1), last: Csn(1), changes: vec![change] }).await?;
    Ok(())
}

#[test]
fn remaining_session_fails_its_check() -> Result {
    simulate(None, || async {
        let cluster = cluster_with_a_bag().await?;
        let ann = cluster.player("ann").await?;
        assert_eq!(ann.request(Bags::SIZE, 7).await?, 50);
        assert_eq!(failed_check(&cluster).await.as_deref(), Some("every session ends"));
        Ok(())
    })
}
