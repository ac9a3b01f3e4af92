//! A provider without its storage blocks only the records of its seen commits. It is game-1, whose records the test
//! uses directly.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use linkstead::data::Live;
use linkstead::jobs::{Job, Progress, Step};
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, StorageFault, simulated};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "tally", id = 1, key = u32, durability = "grouped")]
struct Tally {
    #[prost(uint64, tag = "1")]
    count: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "logged", id = 2, key = u32, durability = "sync", write_back = true)]
struct Logged {}

/// Whether a provider that has not loaded the price 13 yet refuses it.
static REFUSES: AtomicBool = AtomicBool::new(false);

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
struct Sale {
    #[serde(deserialize_with = "accepted")]
    price: u32,
}

fn accepted<'a, D: serde::Deserializer<'a>>(from: D) -> Result<u32, D::Error> {
    match u32::deserialize(from)? {
        13 if REFUSES.load(Ordering::Relaxed) => Err(serde::de::Error::custom("this build refuses it")),
        price => Ok(price),
    }
}

struct Shop {
    tallies: Table<u32, Tally>,
    logged: Table<u32, Logged>,
    sale: Live<Sale>,
    counting: Job<()>,
}

#[module(id = 1, choice = "hash_account")]
impl Shop {
    #[handler]
    async fn count(&self, tx: &mut Tx, key: u32) -> Result<u64> {
        let tally = self.tallies.get_or_default(tx, &key)?;
        tally.count += 1;
        Ok(tally.count)
    }

    #[handler]
    async fn remove_logged(&self, tx: &mut Tx, key: u32) -> Result<bool> {
        Ok(self.logged.remove(tx, &key)?)
    }

    #[handler]
    async fn price(&self, tx: &mut Tx, _request: ()) -> Result<u32> {
        Ok(self.sale.current(tx)?.price)
    }

    #[handler]
    async fn start_counting(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        self.counting.start(tx, "only", &()).map(drop)
    }
}

fn open(setup: &Setup) -> Result<Shop> {
    let tallies: Table<u32, Tally> = setup.table()?;
    let counted = tallies.clone();
    let counting = setup.job("counting", move |step: Step<()>| {
        let counted = counted.clone();
        async move {
            pass(1).await;
            let count = |tx: &mut DbTx, (): &mut ()| {
                counted.get_or_default(tx, &0)?.count += 1;
                Ok(Progress::more(1))
            };
            step.commit(count).await
        }
    })?;
    Ok(Shop { tallies, logged: setup.table()?, sale: setup.live_settings()?, counting })
}

async fn start() -> testing::Result<Cluster> {
    let game = || linkstead::provider("shop").live_settings::<Sale>("game.sale").module(open);
    Cluster::builder(game).providers(2).start().await
}

async fn pass(seconds: u64) {
    // Sleep: virtual time.
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

fn cut(cluster: &Cluster, provider: &str) -> testing::Result {
    Ok(cluster.simulation()?.set_storage_fault(provider, Some(StorageFault::Stalled))?)
}

/// Makes a `grouped` commit at game-1.
async fn count(cluster: &Cluster, key: u32) -> testing::Result {
    let tallies = cluster.table::<Tally>()?;
    let add = |tx: &mut DbTx| {
        tallies.get_or_default(tx, &key)?.count += 1;
        Ok(())
    };
    Ok(cluster.db()?.transact(add).await?)
}

#[simulated]
async fn bystander_locks_only_its_own_record() -> testing::Result {
    let cluster = start().await?;
    cluster.put_record(1_u32, Tally::default()).await?;
    cluster.put_record(2_u32, Tally::default()).await?;
    cut(&cluster, "game-1")?;
    let (unacknowledged, acknowledged) =
        tokio::join!(cluster.put_record(1_u32, Tally { count: 7 }), count(&cluster, 2));
    assert!(unacknowledged.is_err() && acknowledged.is_ok());
    pass(5).await;

    let ann = cluster.player("ann").await?;
    assert_eq!(ann.request_within(Shop::COUNT, 1, Duration::from_secs(1)).await?, 1);
    cluster.simulation()?.set_storage_fault("game-1", None)?;
    assert_eq!([ann.request(Shop::COUNT, 1).await?, ann.request(Shop::COUNT, 2).await?], [2, 2]);
    Ok(())
}

#[simulated]
async fn commits_stop_only_beside_a_healthy_provider() -> testing::Result {
    let cluster = start().await?;
    count(&cluster, 1).await?;
    cluster.pause_database();
    for _ in 0..3 {
        pass(1).await;
        // The commit is made, although its reply waits for the late flush.
        assert!(count(&cluster, 1).await.unwrap_err().to_string().contains("commit outcome unknown"));
    }
    cluster.resume_database();
    pass(5).await;

    cut(&cluster, "game-1")?;
    pass(4).await;
    assert!(count(&cluster, 1).await.unwrap_err().to_string().contains("leaves them to the others"));
    Ok(())
}

async fn check_commit_log(has_seen_commit: bool) -> testing::Result {
    let cluster = start().await?;
    cluster.put_record(1_u32, Tally::default()).await?;
    // The log starts after its first commit and a lease renewal.
    cluster.put_record(0_u32, Logged {}).await?;
    pass(3).await;
    cluster.put_record(1_u32, Logged {}).await?;
    assert_eq!(cluster.db()?.unsaved().logged, 1);

    cut(&cluster, "game-1")?;
    if has_seen_commit {
        count(&cluster, 1).await?;
    }
    pass(12).await;
    assert!(cluster.player("ann").await?.request(Shop::REMOVE_LOGGED, 1).await?);
    Ok(())
}

#[simulated]
async fn commit_log_locks_no_record() -> testing::Result {
    check_commit_log(false).await
}

#[simulated]
async fn commit_log_locks_no_record_beside_a_seen_commit() -> testing::Result {
    check_commit_log(true).await
}

#[simulated]
async fn job_leaves_a_provider_without_storage() -> testing::Result {
    let cluster = start().await?;
    let ann = cluster.player("ann").await?;
    ann.request(Shop::START_COUNTING, ()).await?;
    pass(5).await;

    cut(&cluster, &format!("game-{}", cluster.provider_of(&ann).unwrap() + 1))?;
    pass(15).await;
    let before = ann.request(Shop::COUNT, 0).await?;
    pass(10).await;
    assert!(ann.request(Shop::COUNT, 0).await? > before + 1);
    Ok(())
}

#[simulated]
async fn provider_catches_up_with_data_published_without_it() -> testing::Result {
    let cluster = start().await?;
    let set = |price: u32| {
        cluster.call_function("data.set", json!({ "subject": "game.sale", "values": { "price": price } }))
    };
    let obstacle = || cluster.provider(1).map(|it| it.status()["obstacle"].to_string());
    cut(&cluster, "game-2")?;
    tokio::time::timeout(Duration::from_secs(10), set(5)?).await??;

    // Until it refuses acquires, a bundle can reach it with a grant.
    pass(10).await;
    set(13)?.await?;
    REFUSES.store(true, Ordering::Relaxed);
    cluster.simulation()?.set_storage_fault("game-2", None)?;
    pass(5).await;
    assert!(obstacle()?.contains("this build refuses it"), "{}", obstacle()?);

    cluster.call_function("data.rollback", json!({ "subject": "game.sale" }))?.await?;
    pass(2).await;
    assert_eq!(obstacle()?, "null");
    assert_eq!(cluster.player("ann").await?.request(Shop::PRICE, ()).await?, 5);
    Ok(())
}
