//! Subscriptions continue when providers, connections and cached records are lost.

use linkstead::client::Event;
use linkstead::testing::{self, Cluster, eventually, expect_value, simulated};

use super::{Board, Runs, Town, Wallet, board, game, player_at, start};

/// The module is movable, so the client gets no report from the gateway.
#[simulated]
async fn a_subscription_moves_off_a_stopping_provider() -> testing::Result {
    let (mut cluster, _) = start(2).await?;
    let ann = player_at(&cluster, 1, "ann").await?;
    let mut wallet = ann.subscribe(Town::WALLET, ()).await?;
    cluster.stop_provider(1).await?;
    cluster.put_record(ann.account(), Wallet { coins: 5 }).await?;
    expect_value(&mut wallet, |coins| *coins == 5).await.map(drop)
}

#[simulated]
async fn a_subscription_survives_the_only_providers_death() -> testing::Result {
    let (mut cluster, _) = start(1).await?;
    cluster.put_record("ann", Wallet { coins: 1 }).await?;
    let mut wallet = cluster.player("ann").await?.subscribe(Town::WALLET, ()).await?;
    cluster.kill_provider(0).await?;
    assert_eq!(wallet.current()?, 1);
    cluster.restart_provider(0).await?;
    cluster.put_record("ann", Wallet { coins: 2 }).await?;
    expect_value(&mut wallet, |coins| *coins == 2).await.map(drop)
}

/// The view runs on a commit that the storage never gets, because its provider is killed.
#[simulated]
async fn a_commit_that_is_lost_is_never_sent() -> testing::Result {
    let (mut cluster, runs) = start(2).await?;
    cluster.put_record(1u64, board(&["stored"])).await?;
    let ann = player_at(&cluster, 0, "ann").await?;
    let mut subscription = ann.subscribe(Town::BOARD, 1).await?;
    let before = runs.of("board");
    cluster.pause_database();
    let boards = cluster.table::<Board>()?;
    cluster.db()?.run(|tx| boards.put(tx, &1, board(&["lost"]))).await?;
    eventually("the view has run again", async || Ok(runs.of("board") > before)).await?;
    ann.request(Town::ROLE, ()).await?;
    assert_eq!(subscription.current()?, board(&["stored"]));
    cluster.kill_provider(0).await?;
    cluster.resume_database();
    // Its next login frees the record, without the wait for its lease.
    cluster.restart_provider(0).await?;
    cluster.put_record(1u64, board(&["next"])).await?;
    assert_eq!(subscription.changed().await?, board(&["next"]));
    Ok(())
}

#[simulated]
async fn a_subscription_survives_a_resume() -> testing::Result {
    let cluster = Cluster::start(|| game(Runs::default()).sessions(|_| Ok(()))).await?;
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    let mut wallet = ann.subscribe(Town::WALLET, ()).await?;
    ann.go_offline();
    ann.expect_event(|event| matches!(event, Event::Lost(_))).await?;
    cluster.put_record("ann", Wallet { coins: 1 }).await?;
    ann.go_online();
    ann.expect_event(|event| matches!(event, Event::Resumed { .. })).await?;
    expect_value(&mut wallet, |coins| *coins == 1).await?;
    cluster.put_record("ann", Wallet { coins: 2 }).await?;
    expect_value(&mut wallet, |coins| *coins == 2).await?;
    ann.close().await;
    assert!(matches!(testing::expect_ended(&mut wallet).await?, linkstead::client::Error::Closed(_)));
    Ok(())
}
