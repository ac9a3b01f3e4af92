//! Logins on a single provider, where the account and the session share a transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use linkstead::client::{self, LoginStorage, MemoryStorage, Options};
use linkstead::players::{SessionHooks, SessionInfo};
use linkstead::prelude::*;
use linkstead::testing::{Cluster, Player, Result, StorageFault, simulated};
use linkstead_kit::messages::MailArrived;
use serde_json::json;
use tokio::sync::watch;

use crate::world::*;

const PROVIDER: &str = "game-1";

/// The behaviour of the game's login hook, after it has counted the login in the player's purse.
#[derive(Debug, Clone, Copy)]
enum Hook {
    Accepts,
    Greets,
    Refuses,
    WritesTooMuch,
    WaitsForever,
}

struct Sessions {
    hook: watch::Receiver<Hook>,
    purses: Table<String, Purse>,
    presence: Presence,
}

impl SessionHooks for Sessions {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> linkstead::Result<()> {
        let purse = self.purses.get_or_default(tx, &session.account.to_string())?;
        purse.coins += 1;
        match *self.hook.borrow() {
            Hook::Accepts => return Ok(()),
            Hook::Greets => {}
            Hook::Refuses => return Err(GameError::Forbidden.into()),
            Hook::WritesTooMuch => purse.note = "x".repeat(20 << 20),
            Hook::WaitsForever => return Err(tx.wait_for(Box::pin(std::future::pending())).into()),
        }

        self.presence.join(tx, session, "world")?;
        self.presence.publish(tx, "world", &MailArrived::default().with_id(1_u64))?;
        self.presence.push(tx, session, &MailArrived::default().with_id(2_u64)).map(drop)
    }
}

async fn start(logins_per_second: u32) -> Result<(Cluster, watch::Sender<Hook>)> {
    let (sender, hook) = watch::channel(Hook::Accepts);
    let game = move || {
        let hook = hook.clone();
        provider()
            .session_hooks(|setup| Ok(Sessions { hook, purses: setup.table()?, presence: setup.presence() }))
    };
    let builder = Cluster::builder(game)
        .set("linkd.auth", "module")
        .set("linkd.login_queue.resumes_per_second", 1_000)
        .set("linkd.login_queue.logins_per_second", logins_per_second)
        .set("game.kit.rates.signups_per_hour", 1_000);
    let cluster = builder.start().await?;

    // The first login also reserves IDs.
    visit(&cluster, &MemoryStorage::default()).await?;
    Ok((cluster, sender))
}

async fn log_in(cluster: &Cluster, device: &MemoryStorage) -> Result<Player, client::Error> {
    cluster.player_with(Options::guest(&cluster.addrs()).without_reconnect().storage(device.clone())).await
}

async fn visit(cluster: &Cluster, device: &MemoryStorage) -> Result<Player> {
    let player = log_in(cluster, device).await?;
    player.close().await;
    pass(300).await;
    Ok(player)
}

async fn pass(millis: u64) {
    // Sleep: virtual time.
    tokio::time::sleep(Duration::from_millis(millis)).await;
}

async fn logins(cluster: &Cluster, player: &Player) -> Result<u64> {
    Ok(cluster.record::<Purse>(player.account()).await?.unwrap_or_default().coins)
}

fn batches(cluster: &Cluster) -> Result<u64> {
    Ok(BTreeMap::from_iter(cluster.db()?.costs())["batches"])
}

async fn crash(cluster: &mut Cluster) -> Result {
    cluster.kill_provider(0).await?;
    cluster.resume_database();
    cluster.simulation()?.set_storage_fault(PROVIDER, None)?;
    cluster.restart_provider(0).await
}

/// In both cases, the client receives the pushes of its login hook.
#[simulated]
async fn login_takes_one_batch_unless_it_can_queue() -> Result {
    for (logins_per_second, expected) in [(0, 1), (100, 2)] {
        let (cluster, hook) = start(logins_per_second).await?;
        hook.send_replace(Hook::Greets);
        let before = batches(&cluster)?;
        let player = log_in(&cluster, &MemoryStorage::default()).await?;
        assert_eq!(batches(&cluster)? - before, expected);

        for id in [1, 2] {
            player.expect_push_where(|push: &MailArrived| push.id == id).await?;
        }
        assert_eq!(logins(&cluster, &player).await?, 1);
    }
    Ok(())
}

#[simulated]
async fn logout_joins_the_next_batch() -> Result {
    let (cluster, _hook) = start(0).await?;
    let player = log_in(&cluster, &MemoryStorage::default()).await?;
    let db = cluster.db()?;
    let before = batches(&cluster)?;

    player.go_offline();
    while db.status().unwritten == 0 && batches(&cluster)? == before {
        pass(1).await;
    }
    pass(10).await;
    cluster.put_record(player.account(), Purse::default()).await?;
    pass(300).await;
    assert_eq!(batches(&cluster)? - before, 1);
    Ok(())
}

#[simulated]
async fn refused_session_keeps_its_account() -> Result {
    let (mut cluster, hook) = start(0).await?;
    for obstacle in [Hook::Refuses, Hook::WritesTooMuch, Hook::WaitsForever] {
        let device = MemoryStorage::default();
        hook.send_replace(obstacle);
        assert!(log_in(&cluster, &device).await.is_err(), "{obstacle:?}");

        crash(&mut cluster).await?;
        hook.send_replace(Hook::Accepts);
        let player = visit(&cluster, &device).await?;
        assert!(!player.is_new_account(), "{obstacle:?}");
        assert_eq!(logins(&cluster, &player).await?, 1, "{obstacle:?}");
    }
    Ok(())
}

#[simulated]
async fn banned_player_gets_the_token_and_no_session() -> Result {
    let (cluster, _hook) = start(0).await?;
    let device = MemoryStorage::default();
    let player = visit(&cluster, &device).await?;
    cluster.call_function("player.ban", json!({ "account": player.account(), "reason": "cheats" }))?.await?;

    let saved = device.load()?;
    let error = log_in(&cluster, &device).await.expect_err("the account is banned");
    assert!(error.to_string().contains("cheats"), "{error}");
    assert_ne!(device.load()?, saved);
    assert_eq!(logins(&cluster, &player).await?, 1);
    Ok(())
}

/// The returning player's records are cached, so that login commits in memory.
#[simulated]
async fn provider_without_its_database_sends_no_secret() -> Result {
    let (mut cluster, _hook) = start(0).await?;
    let known = MemoryStorage::default();
    let player = visit(&cluster, &known).await?;

    cluster.pause_database();
    for device in [&known, &MemoryStorage::default()] {
        let saved = device.load()?;
        assert!(log_in(&cluster, device).await.is_err());
        assert_eq!(device.load()?, saved);
    }

    crash(&mut cluster).await?;
    assert_eq!(log_in(&cluster, &known).await?.account(), player.account());
    assert_eq!(logins(&cluster, &player).await?, 2);
    Ok(())
}

/// The commit becomes durable after the linkd has given up.
#[simulated]
async fn session_without_a_reply_ends() -> Result {
    let (cluster, _hook) = start(0).await?;
    let device = MemoryStorage::default();
    let player = visit(&cluster, &device).await?;

    cluster.pause_database();
    assert!(log_in(&cluster, &device).await.is_err());
    cluster.resume_database();
    pass(8_000).await;

    assert_eq!(logins(&cluster, &player).await?, 2);
    assert!(!cluster.provider(0)?.links().is_online(&Account::new(player.account())?).await?);
    Ok(())
}

/// The storage stops at each stage of a first login, and the provider crashes soon afterwards.
#[simulated]
async fn received_secret_survives_a_crash_at_any_time() -> Result {
    let (mut cluster, _hook) = start(0).await?;
    let mut outcomes = BTreeSet::new();
    for millis in [5, 15, 25, 35, 50, 70, 1_000] {
        let device = MemoryStorage::default();
        cluster
            .simulation()?
            .set_storage_fault(PROVIDER, Some(StorageFault::Slow(Duration::from_millis(20))))?;
        let outage = async {
            pass(millis).await;
            cluster.pause_database();
        };
        let login = tokio::time::timeout(Duration::from_millis(millis + 100), log_in(&cluster, &device));
        let _login = tokio::join!(login, outage);
        crash(&mut cluster).await?;

        let has_secret = device.load()?.is_some();
        assert_eq!(visit(&cluster, &device).await?.is_new_account(), !has_secret, "after {millis} ms");
        outcomes.insert(has_secret);
    }
    assert_eq!(outcomes.len(), 2, "the crashes must come before and after the reply");
    Ok(())
}
