//! Players, pushes, records and bots of a test cluster.

use std::collections::BTreeSet;

use linkstead::testing::{self, Cluster, simulated};
use linkstead::{Error, module};

use crate::clusters::guild::{Deposited, Guild, Vault, Visits, Welcome, provider};

#[simulated]
async fn players_on_three_providers_share_a_record() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(3).start().await?;
    cluster.put_record("guild", Vault { gold: 100 }).await?;
    let mut used = BTreeSet::new();
    for number in 1..=30 {
        let player = cluster.player(&format!("player-{number}")).await?;
        assert_eq!(cluster.provider_of(&player), None);
        assert_eq!(player.request(Guild::DEPOSIT, Vault { gold: 1 }).await?.gold, 100 + number);
        used.extend(cluster.provider_of(&player));
    }
    assert_eq!(used, BTreeSet::from([0, 1, 2]));
    assert_eq!(cluster.record::<Vault>("guild").await?, Some(Vault { gold: 130 }));
    assert_eq!(cluster.record::<Vault>("other").await?, None);
    cluster.stop().await
}

#[simulated]
async fn pushes_are_expected_in_any_order_of_types() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let ann = cluster.player("ann").await?;
    for _ in 0..3 {
        ann.request(Guild::DEPOSIT, Vault { gold: 1 }).await?;
    }
    ann.request(Guild::VISIT, Welcome {}).await?;
    ann.expect_push::<Welcome>().await?;
    ann.expect_no_push::<Welcome>().await?;
    assert_eq!(ann.expect_push_where(|push: &Deposited| push.total > 1).await?.total, 2);
    assert_eq!(ann.expect_push::<Deposited>().await?.total, 1);
    let unexpected = ann.expect_no_push::<Deposited>().await.unwrap_err();
    assert_eq!(unexpected.to_string(), "ann received an unexpected push Guild.Deposited");
    Ok(())
}

#[simulated]
async fn missing_push_lists_what_arrived_instead() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Guild::VISIT, Welcome {}).await?;
    ann.close().await;
    let missing = ann.expect_push::<Deposited>().await.unwrap_err().to_string();
    assert!(missing.starts_with("ann expected a push Guild.Deposited, but received push "), "{missing}");
    Ok(())
}

#[tokio::test]
async fn clusters_of_one_process_are_independent() -> testing::Result {
    let (one, two) = tokio::try_join!(Cluster::start(provider), Cluster::start(provider))?;
    one.player("ann").await?.request(Guild::VISIT, Welcome {}).await?;
    one.advance(std::time::Duration::from_secs(3_600)).await?;
    assert_eq!(two.record::<Visits>("ann").await?, None);
    assert!(one.now().duration_since(two.now())?.as_secs() >= 3_500);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn bots_of_the_game_play() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let summary = cluster.run_bots(5, 1).await?;
    assert!(summary.requests >= 5);
    assert_eq!(cluster.record::<Vault>("guild").await?, Some(Vault { gold: summary.requests }));
    Ok(())
}

struct Empty;

#[module(id = 2)]
impl Empty {}

#[simulated]
async fn mistakes_name_their_cause() -> testing::Result {
    let broken = || linkstead::provider("broken").module::<Empty>(|_| Err(Error::code(1, "no map file")));
    let error = Cluster::start(broken).await.err().unwrap().to_string();
    assert!(error.contains("failed to build module Empty") && error.contains("no map file"), "{error}");
    let error = Cluster::builder(provider).providers(0).start().await.err().unwrap();
    assert_eq!(error.to_string(), "a test cluster has 1 to 256 providers");

    let mut cluster = Cluster::start(|| linkstead::provider("empty").module(|_| Ok(Empty))).await?;
    assert_eq!(cluster.record::<Vault>("guild").await.unwrap_err().to_string(), "the game has no records");
    assert!(cluster.run_bots(1, 1).await.unwrap_err().to_string().contains("this game has no bots"));
    let error = cluster.kill_provider(1).await.unwrap_err();
    assert_eq!(error.to_string(), "there is no provider 1; they are numbered 0 to 0");
    cluster.kill_provider(0).await?;
    assert_eq!(cluster.kill_provider(0).await.unwrap_err().to_string(), "provider 0 is not running");
    Ok(())
}
