//! A cluster so large that its providers take turns at scans.

use std::time::Duration;

use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::transactions::Outbox;

const PROVIDERS: usize = 10;
const PLAYERS: u64 = 30;
const DELAY: Duration = Duration::from_secs(3);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "runs", id = 1, key = String, durability = "sync")]
struct Runs {
    #[prost(uint64, tag = "1")]
    count: u64,
}

struct Chores {
    timer: Timer<String>,
    outbox: Outbox<String>,
}

#[module(id = 7, choice = "hash_account")]
impl Chores {
    #[handler]
    async fn begin(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let account = tx.account().to_string();
        self.outbox.send(tx, account.clone())?;
        self.timer.schedule(tx, DELAY, account).map(drop)
    }
}

/// A timer counts 1. A slow delivery counts 100, at least once.
fn chores(setup: &Setup) -> Result<Chores> {
    let runs: Table<String, Runs> = setup.table()?;
    let timer = setup.timer("chore", {
        let runs = runs.clone();
        move |tx, fired: Fired<String>| {
            Ok(runs.get_or_default(tx, &fired.message).map(|runs| runs.count += 1)?)
        }
    })?;

    let db = setup.db()?;
    let outbox = setup.outbox_to("slow", move |_, account: String| {
        let db = db.clone();
        let runs = runs.clone();
        async move {
            // Sleep: the delivery is slow, so that the kill interrupts it.
            tokio::time::sleep(DELAY).await;
            db.transact(|tx| Ok(runs.get_or_default(tx, &account).map(|runs| runs.count += 100)?)).await
        }
    })?;
    Ok(Chores { timer, outbox })
}

#[simulated]
async fn killed_providers_work_is_taken_over() -> testing::Result {
    let game = || linkstead::provider("chores").sessions(|_| Ok(())).module(chores);
    let mut cluster = Cluster::builder(game).providers(PROVIDERS).start().await?;
    let mut players = Vec::new();
    for number in 0..PLAYERS {
        players.push(cluster.player(&number.to_string()).await?);
    }
    futures_util::future::try_join_all(players.iter().map(|player| player.request(Chores::BEGIN, ())))
        .await?;

    let homes: Vec<_> = players.iter().filter_map(|player| cluster.provider_of(player)).collect();
    let victim = *homes.iter().max().unwrap();
    cluster.kill_provider(victim).await?;
    for player in players {
        player.close().await;
    }
    // Sleep: virtual time, until the leases have ended.
    tokio::time::sleep(Duration::from_secs(25)).await;

    let presence = cluster.provider(0)?.links().presence();
    for number in 0..PLAYERS {
        let account = Account::new(&number.to_string())?;
        assert!(!cluster.db()?.transact(|tx| presence.is_online(tx, &account)).await?, "{account} is online");
    }

    // Sleep: virtual time. The takeover may wait for a provider's turn, and the entries are delivered one by one.
    tokio::time::sleep(Duration::from_secs(25)).await;
    for number in 0..PLAYERS {
        let has_run =
            async || Ok(cluster.record::<Runs>(number.to_string()).await?.is_some_and(|it| it.count == 101));
        eventually("the timer has fired once, and the entry is delivered", has_run).await?;
    }
    Ok(())
}

/// The players log in while the cluster is too small to list sessions, and leave while their home is dead.
#[simulated]
async fn sessions_from_before_the_growth_are_taken_over() -> testing::Result {
    let game = || linkstead::provider("chores").sessions(|_| Ok(())).module(chores);
    let mut cluster = Cluster::builder(game).providers(7).start().await?;
    for index in 4..7 {
        cluster.stop_provider(index).await?;
    }
    // Sleep: virtual time, until all have seen the shorter list.
    tokio::time::sleep(DELAY).await;
    let mut players = Vec::new();
    for number in 0..PLAYERS {
        players.push(cluster.player(&number.to_string()).await?);
    }
    for index in 4..7 {
        cluster.restart_provider(index).await?;
    }

    let second = cluster.now().duration_since(std::time::UNIX_EPOCH)?.as_secs() % 60;
    // Sleep: virtual time, until just after the scan of every minute, which would hide a fault.
    tokio::time::sleep(Duration::from_secs(62 - second)).await;
    cluster.kill_provider(3).await?;
    for player in players {
        player.close().await;
    }
    // Sleep: virtual time, until the leases have ended.
    tokio::time::sleep(Duration::from_secs(25)).await;

    let presence = cluster.provider(0)?.links().presence();
    for number in 0..PLAYERS {
        let account = Account::new(&number.to_string())?;
        assert!(!cluster.db()?.transact(|tx| presence.is_online(tx, &account)).await?, "{account} is online");
    }
    Ok(())
}
