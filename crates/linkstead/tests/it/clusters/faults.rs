//! The faults of a test cluster behave like the real ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use linkstead::client::{Event, Options, Reconnect};
use linkstead::testing::{self, Cluster, eventually, simulated};

use crate::clusters::guild::{Guild, Vault, Visits, Welcome, counting, provider};

#[tokio::test]
async fn kill_loses_unwritten_commits_and_keeps_durable_ones() -> testing::Result {
    let mut cluster = Cluster::start(provider).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Guild::VISIT, Welcome {}).await?;
    // Durable commits form a prefix, so this also writes the visit.
    ann.request(Guild::DEPOSIT, Vault { gold: 5 }).await?;
    cluster.pause_database();
    assert_eq!(ann.request(Guild::VISIT, Welcome {}).await?.count, 2);
    cluster.kill_provider(0).await?;
    cluster.resume_database();
    cluster.restart_provider(0).await?;
    assert_eq!(cluster.record::<Visits>("ann").await?, Some(Visits { count: 1 }));
    let ann = cluster.player("ann").await?;
    assert_eq!(ann.request(Guild::DEPOSIT, Vault { gold: 1 }).await?.gold, 6);
    Ok(())
}

#[simulated]
async fn graceful_restart_writes_every_commit() -> testing::Result {
    let mut cluster = Cluster::start(provider).await?;
    for count in 1..=3 {
        let ann = cluster.player("ann").await?;
        assert_eq!(ann.request(Guild::VISIT, Welcome {}).await?.count, count);
        cluster.restart_provider(0).await?;
    }
    Ok(())
}

#[tokio::test]
async fn another_provider_takes_over_after_a_kill() -> testing::Result {
    let mut cluster = Cluster::builder(provider).providers(2).start().await?;
    for gold in 1..=4 {
        let ann = cluster.player("ann").await?;
        assert_eq!(ann.request(Guild::DEPOSIT, Vault { gold: 1 }).await?.gold, gold * 2 - 1);
        let serving = cluster.provider_of(&ann).unwrap();
        cluster.kill_provider(serving).await?;
        let bob = cluster.player("bob").await?;
        assert_eq!(bob.request(Guild::DEPOSIT, Vault { gold: 1 }).await?.gold, gold * 2);
        assert_eq!(cluster.provider_of(&bob), Some(1 - serving));
        cluster.restart_provider(serving).await?;
        cluster.drop_player(bob).await?;
    }
    Ok(())
}

#[simulated]
async fn kill_fails_running_requests_and_runs_no_hook() -> testing::Result {
    let departures = Arc::new(AtomicU32::new(0));
    let counter = departures.clone();
    let mut cluster = Cluster::start(move || counting(counter.clone())).await?;
    let ann = cluster.player("ann").await?;
    let kill = async {
        ann.expect_push::<Welcome>().await?;
        cluster.kill_provider(0).await
    };
    let (reply, killed) = tokio::join!(ann.request(Guild::HANG, Welcome {}), kill);
    killed?;
    let error = reply.unwrap_err();
    assert!(!matches!(error, linkstead::client::Error::Timeout(_)), "{error}");
    assert_eq!(departures.load(Ordering::SeqCst), 0);
    Ok(())
}

#[simulated]
async fn dropped_player_ends_its_session() -> testing::Result {
    let departures = Arc::new(AtomicU32::new(0));
    let counter = departures.clone();
    let cluster = Cluster::start(move || counting(counter.clone())).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Guild::VISIT, Welcome {}).await?;
    assert_eq!(cluster.provider(0)?.status()["online"], 1);
    cluster.drop_player(ann).await?;
    assert_eq!(cluster.provider(0)?.status()["online"], 0);
    eventually("the hook has run", async || Ok(departures.load(Ordering::SeqCst) == 1)).await
}

#[simulated]
async fn paused_database_delays_a_durable_reply() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Guild::DEPOSIT, Vault { gold: 1 }).await?;
    cluster.pause_database();
    let mut reply = Box::pin(ann.request(Guild::DEPOSIT, Vault { gold: 1 }));
    assert!(tokio::time::timeout(Duration::from_millis(300), &mut reply).await.is_err());
    cluster.resume_database();
    assert_eq!(reply.await?.gold, 2);
    Ok(())
}

fn reconnecting(cluster: &Cluster) -> Options {
    Options { reconnect: Some(Reconnect::default()), ..cluster.options("ann") }
}

#[simulated]
async fn silent_outage_leaves_a_half_open_session() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let ann = cluster.player_with(reconnecting(&cluster)).await?;
    let sessions =
        || Ok::<_, testing::Failure>(cluster.provider(0)?.status()["links"][0]["sessions"].clone());
    ann.request(Guild::VISIT, Welcome {}).await?;
    ann.go_offline();
    eventually("the session has ended", async || Ok(sessions()? == 0)).await?;
    for expected in [1, 2] {
        ann.go_online();
        ann.expect_event(|event| matches!(event, Event::Reconnected { .. })).await?;
        ann.request(Guild::VISIT, Welcome {}).await?;
        assert_eq!(sessions()?, expected);
        ann.go_offline_silently();
    }
    Ok(())
}

#[simulated]
async fn player_moves_to_another_gateway() -> testing::Result {
    let cluster = Cluster::builder(provider).linkds(2).start().await?;
    let ann = cluster.player_with(reconnecting(&cluster)).await?;
    let first = ann.addr();
    cluster.stop_linkd_of(&ann).await?;
    ann.expect_event(|event| matches!(event, Event::Reconnected { .. })).await?;
    assert_ne!(ann.addr(), first);
    assert_eq!(ann.request(Guild::VISIT, Welcome {}).await?.count, 1);
    Ok(())
}
