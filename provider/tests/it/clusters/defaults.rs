//! Dated defaults: explicit settings win, plugins add entries, and an existing storage keeps its format.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use linkstead::prelude::*;
use linkstead::requests::Plugin;
use linkstead::testing::{self, Cluster, ClusterBuilder, eventually, simulated};
use linkstead::{Defaults, code};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const DATE: Defaults = Defaults::V2027_01;
const DAY: Duration = Duration::from_secs(86_400);

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
struct Rules {
    strict: bool,
}

/// Only [`Builder::when_defaults`] declares it.
struct Marker;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync")]
struct Purse {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Earn {
    #[prost(uint64, tag = "1")]
    id: u64,
}

struct Till {
    purses: Table<String, Purse>,
    choices: String,
}

#[module(id = 7, choice = "hash_account")]
impl Till {
    #[handler(once = id)]
    async fn earn(&self, tx: &mut Tx, _request: Earn) -> Result<String> {
        let account = tx.account().to_string();
        let purse = self.purses.get_or_default(tx, &account)?;
        purse.coins += 1;
        Ok(format!("has {} coins", purse.coins))
    }

    #[handler]
    async fn choices(&self, _cx: &Cx, _request: ()) -> Result<String> {
        Ok(self.choices.clone())
    }
}

struct Tills;

impl Plugin for Tills {
    const NAME: &str = "Tills";

    fn add_to(self, builder: Builder) -> Builder {
        builder
            .settings::<Rules>("game.tills")
            .dated_setting(DATE, "game.tills.strict = true", |rules: &mut Rules| rules.strict = true)
            .when_defaults(DATE, |builder| builder.settings_value(Marker))
            .module(|setup| {
                let strict = setup.settings::<Rules>()?.strict;
                let has_marker = setup.settings::<Marker>().is_ok();
                let choices = format!("{} {has_marker} {strict}", setup.has_defaults(DATE));
                Ok(Till { purses: setup.table()?, choices })
            })
    }
}

fn undated() -> Builder {
    linkstead::provider("till").with(Tills)
}

fn dated() -> Builder {
    undated().defaults(DATE)
}

async fn choices(builder: ClusterBuilder) -> testing::Result<String> {
    let cluster = builder.start().await?;
    Ok(cluster.player("ann").await?.request(Till::CHOICES, ()).await?)
}

/// Starts two providers. Those that start while the flag is set are of the version `second`.
async fn two_versions(
    first: fn() -> Builder,
    second: fn() -> Builder,
) -> testing::Result<(Cluster, Arc<AtomicBool>)> {
    let flag = Arc::new(AtomicBool::new(false));
    let is_second = flag.clone();
    let game = move || if is_second.load(Ordering::Relaxed) { second() } else { first() };
    Ok((Cluster::builder(game).providers(2).start().await?, flag))
}

#[simulated]
async fn plugin_follows_the_game_in_either_order() -> testing::Result {
    assert_eq!(choices(Cluster::builder(undated)).await?, "false false false");
    assert_eq!(choices(Cluster::builder(dated)).await?, "true true true");

    let dated_first = || linkstead::provider("till").defaults(DATE).with(Tills);
    assert_eq!(choices(Cluster::builder(dated_first)).await?, "true true true");
    Ok(())
}

#[simulated]
async fn explicit_settings_win() -> testing::Result {
    assert_eq!(choices(Cluster::builder(dated).set("game.tills.strict", false)).await?, "true true false");

    // Each of these would be on the wrong side of the other's dated value.
    choices(Cluster::builder(dated).set("provider.overload.threshold", "3s")).await?;
    choices(Cluster::builder(dated).set("provider.overload.overload", "5ms")).await?;
    Ok(())
}

#[simulated]
async fn existing_storage_still_allows_a_rollback() -> testing::Result {
    let (mut cluster, is_dated) = two_versions(undated, dated).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Till::EARN, Earn { id: 1 }).await?;

    is_dated.store(true, Ordering::Relaxed);
    for index in 0..2 {
        cluster.restart_provider(index).await?;
    }
    cluster.advance(30 * DAY).await?;
    // Sleep: virtual time, in which a switch would have ended.
    tokio::time::sleep(Duration::from_secs(60)).await;

    is_dated.store(false, Ordering::Relaxed);
    for index in 0..2 {
        cluster.restart_provider(index).await?;
    }
    assert_eq!(ann.request(Till::EARN, Earn { id: 1 }).await?, "has 1 coins");
    Ok(())
}

#[simulated]
async fn new_storage_has_dependent_records_for_good() -> testing::Result {
    let (mut cluster, is_undated) = two_versions(dated, undated).await?;
    for index in 0..2 {
        cluster.restart_provider(index).await?;
    }
    let ann = cluster.player("ann").await?;
    ann.request(Till::EARN, Earn { id: 1 }).await?;

    cluster.advance(9 * DAY).await?;
    eventually("the reply is removed", async || Ok(!cluster.storage_contains("has 1 coins")?)).await?;
    let refusal = ann.request(Till::EARN, Earn { id: 1 }).await.unwrap_err();
    assert_eq!(refusal.code(), Some(&code::RESYNC_REQUIRED));

    is_undated.store(true, Ordering::Relaxed);
    let refusal = cluster.restart_provider(1).await.unwrap_err().to_string();
    assert!(refusal.contains("dependent"), "{refusal}");
    Ok(())
}

#[simulated]
async fn game_can_decline_dependent_records() -> testing::Result {
    let (mut cluster, is_undated) = two_versions(|| dated().without_dependent_records(), undated).await?;
    is_undated.store(true, Ordering::Relaxed);
    cluster.restart_provider(1).await
}
