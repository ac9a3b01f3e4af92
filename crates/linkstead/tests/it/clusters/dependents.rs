//! The switch to dependent records, and the age limit of stored replies.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use linkstead::code;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player, eventually, simulated};
use tables::Mode;
use tables::operator::{RecordOperation, RecordRequest};

const DAY: Duration = Duration::from_secs(86_400);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync")]
#[record(index(by_coins: coins))]
struct Purse {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Earn {
    #[prost(uint64, tag = "1")]
    id: u64,
}

struct Till(Table<String, Purse>);

#[module(id = 7, choice = "hash_account")]
impl Till {
    #[handler(once = id)]
    async fn earn(&self, tx: &mut Tx, _request: Earn) -> Result<String> {
        let account = tx.account().to_string();
        let purse = self.0.get_or_default(tx, &account)?;
        purse.coins += 1;
        Ok(format!("has {} coins", purse.coins))
    }
}

fn game() -> Builder {
    linkstead::provider("till").module(|setup| setup.table().map(Till))
}

async fn start() -> testing::Result<Cluster> {
    Cluster::builder(game).providers(2).start().await
}

/// Starts two providers. Those that start while the flag is set switch the storage to dependent records.
async fn start_on_older_storage() -> testing::Result<(Cluster, Arc<AtomicBool>)> {
    let flag = Arc::new(AtomicBool::new(false));
    let opts_in = flag.clone();
    let version = move || if opts_in.load(Ordering::Relaxed) { game().dependent_records() } else { game() };
    let storage = super::older_storage::create().await?;
    Ok((Cluster::builder(version).providers(2).storage(storage).start().await?, flag))
}

async fn earn(player: &Player, id: u64) -> testing::Result<String> {
    Ok(player.request(Till::EARN, Earn { id }).await?)
}

fn has_switched(cluster: &Cluster) -> testing::Result<bool> {
    let jobs = cluster.db()?.jobs();
    let switches = jobs.iter().map(|job| job.json()).filter(|job| job["name"] == "dependent records");
    let states: Vec<_> = switches.map(|job| job["state"] == "done").collect();
    Ok(states.len() == 2 && !states.contains(&false))
}

async fn coins_by_index(cluster: &Cluster) -> testing::Result<Vec<u64>> {
    let page = cluster.table::<Purse>()?.query(Purse::BY_COINS).page(10).await?;
    Ok(page.records.iter().map(|(_, purse)| purse.coins).collect())
}

#[simulated]
async fn rolling_update_switches_and_keeps_replies() -> testing::Result {
    let (mut cluster, opts_in) = start_on_older_storage().await?;
    let ann = cluster.player("ann").await?;
    assert_eq!(earn(&ann, 500).await?, "has 1 coins");

    opts_in.store(true, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    assert_eq!(earn(&ann, 7).await?, "has 2 coins");
    // Sleep: virtual time, in which a switch would have ended.
    tokio::time::sleep(Duration::from_secs(30)).await;
    assert!(!has_switched(&cluster)?);

    cluster.restart_provider(1).await?;
    eventually("the tables have switched", async || has_switched(&cluster)).await?;
    for (id, reply) in [(500, "has 1 coins"), (7, "has 2 coins"), (501, "has 3 coins"), (8, "has 4 coins")] {
        assert_eq!(earn(&ann, id).await?, reply);
    }
    assert_eq!(coins_by_index(&cluster).await?, [4]);

    // The storage has switched, so a version without the call uses dependent records too.
    opts_in.store(false, Ordering::Relaxed);
    cluster.restart_provider(1).await?;
    assert_eq!(earn(&ann, 8).await?, "has 4 coins");
    Ok(())
}

/// The stored parent has only a bound of the used ids, and the exact one is lost with the provider.
#[simulated]
async fn resend_after_a_kill_does_not_run_again() -> testing::Result {
    let mut cluster = start().await?;
    let ann = cluster.player("ann").await?;
    for id in 1..=20 {
        earn(&ann, id).await?;
    }

    cluster.kill_provider(cluster.provider_of(&ann).unwrap()).await?;
    // Sleep: virtual time, until the leases have ended.
    tokio::time::sleep(Duration::from_secs(15)).await;
    for id in 1..=21 {
        assert_eq!(earn(&ann, id).await?, format!("has {id} coins"));
    }
    assert_eq!(coins_by_index(&cluster).await?, [21]);
    Ok(())
}

#[simulated]
async fn expired_reply_is_removed_and_its_resend_refused() -> testing::Result {
    let cluster = start().await?;
    let ann = cluster.player("ann").await?;
    earn(&ann, 1).await?;
    cluster.advance(5 * DAY).await?;
    earn(&ann, 2).await?;

    cluster.advance(4 * DAY).await?;
    eventually("the reply is removed", async || Ok(!cluster.storage_contains("has 1 coins")?)).await?;
    let refusal = ann.request(Till::EARN, Earn { id: 1 }).await.unwrap_err();
    assert_eq!(refusal.code(), Some(&code::RESYNC_REQUIRED));
    assert_eq!(earn(&ann, 2).await?, "has 2 coins");
    assert_eq!(earn(&ann, 3).await?, "has 3 coins");
    Ok(())
}

#[simulated]
async fn misses_of_each_item_are_fetched_together() -> testing::Result {
    let cluster = start().await?;
    eventually("the tables have switched", async || has_switched(&cluster)).await?;
    let purses = cluster.table::<Purse>()?;
    let attempts = AtomicU32::new(0);

    let pay_all = |tx: &mut DbTx| {
        attempts.fetch_add(1, Ordering::Relaxed);
        tx.each(0..100, |tx, number| purses.put(tx, &number.to_string(), Purse { coins: number }))?;
        Ok(())
    };
    cluster.db()?.transact(pay_all).await?;
    assert!(attempts.into_inner() <= 3);
    assert_eq!(coins_by_index(&cluster).await?, Vec::from_iter(0..10));
    Ok(())
}

/// A copy under a grant of its own would outlive the removal, and a simulation's check would report it as stale.
#[simulated]
async fn probe_reads_a_reply_through_its_parent() -> testing::Result {
    let mut cluster = start().await?;
    cluster.stop_provider(1).await?;
    eventually("the tables have switched", async || has_switched(&cluster)).await?;
    let ann = cluster.player("ann").await?;
    // The duplicate reads the stored reply, which then stays in the cache.
    earn(&ann, 1).await?;
    earn(&ann, 1).await?;

    let db = cluster.db()?;
    let replies = db.tables().iter().find(|table| table.name == "_once").unwrap().id;
    let (_, key) = db.cached_keys().into_iter().find(|(table, _)| *table == replies).unwrap();
    assert!(db.probe(replies, &key, Mode::Share).await?.is_some());

    cluster.advance(9 * DAY).await?;
    eventually("the reply is gone", async || Ok(db.probe(replies, &key, Mode::Share).await?.is_none())).await
}

/// A purse of the version before its index.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync")]
struct PlainPurse {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

struct PlainTill;

#[module(id = 7, name = "Till", choice = "hash_account")]
impl PlainTill {}

#[simulated]
async fn added_index_is_built_of_dependent_entries() -> testing::Result {
    let flag = Arc::new(AtomicBool::new(false));
    let has_index = flag.clone();
    let game = move || {
        let game = linkstead::provider("till").dependent_records();
        match has_index.load(Ordering::Relaxed) {
            true => game.module(|setup| setup.table().map(Till)),
            false => game.module(|setup| setup.table::<String, PlainPurse>().map(|_| PlainTill)),
        }
    };
    let mut cluster = Cluster::builder(game).providers(2).start().await?;
    for coins in 10..50 {
        cluster.put_record(coins.to_string(), PlainPurse { coins }).await?;
    }

    flag.store(true, Ordering::Relaxed);
    for index in 0..2 {
        cluster.restart_provider(index).await?;
    }
    earn(&cluster.player("10").await?, 1).await?;
    eventually("the index is ready", async || Ok(coins_by_index(&cluster).await.is_ok())).await?;
    assert_eq!(coins_by_index(&cluster).await?[..3], [11, 11, 12]);

    let mut check = RecordRequest::new(RecordOperation::CheckIndex, "purse");
    check.key = Some("by_coins".to_owned());
    let checked = cluster.db()?.operate(&check).await?.to_string();
    assert!(checked.contains(r#""records":40"#) && checked.contains(r#""differences":[]"#), "{checked}");
    Ok(())
}
