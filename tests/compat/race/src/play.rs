//! The game's own test, on `linkstead::testing`.

use std::time::Duration;

use linkstead::arena::Match;
use linkstead::client::arena::MatchClient;
use linkstead::serde_json::json;
use linkstead::testing::{self, Cluster, eventually};

use crate::club::{Bonus, Club, Note, Purse, Refusal};
use crate::race::Race;

/// Earns coins in every way, and returns their sum.
pub async fn earn_coins() -> testing::Result<u64> {
    let mut cluster =
        Cluster::builder(crate::provider).providers(2).set("game.training", "20s").start().await?;
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    let bob = cluster.player("bob").await?;
    let refused = cluster.player("stranger").await?.request(Club::TRAIN, ()).await;
    assert!(refused.is_err_and(|error| error.is(Refusal::NoMember)));

    ann.request(Club::PLAY, 7).await?;
    bob.request(Club::GREET, 7).await?;
    assert_eq!(bob.expect_push::<Note>().await?.to, "ann");
    ann.request_once(Club::BONUS, Bonus::default()).await?;
    ann.request(Club::TRAIN, ()).await?;
    cluster.advance(Duration::from_secs(20)).await?;
    cluster.call_function("coins.grant", json!({ "account": "ann", "coins": 1_000 }))?.await?;
    let before = cluster.record::<Purse>("ann").await?;

    ann.request(Club::ENTER, ()).await?;
    bob.request(Club::ENTER, ()).await?;
    let race = MatchClient::join_current(&ann, Race::MODULE).await?;
    race.input::<u32>(&50u32).await?;
    cluster.crash_match_host(race.match_id()).await?;
    race.input::<u32>(&50u32).await?;
    eventually("ann is paid", async || Ok(cluster.record::<Purse>("ann").await? != before)).await?;
    Ok(cluster.record::<Purse>("ann").await?.unwrap_or_default().coins)
}
