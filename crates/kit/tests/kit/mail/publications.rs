//! The check of goods when a version is published. The catalog comes from live settings, which take the same path as
//! data tables.

use linkstead::data::Live;
use linkstead::prelude::DbTx;
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::{AssetKind, Catalog};
use linkstead_kit::messages::{Goods, Offer};
use serde_json::{Value, json};

use crate::world::DAY;

const SECTION: &str = "game.wares";

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
struct Wares {
    countable: Vec<String>,
    unique: Vec<String>,
    offered: Vec<String>,
}

struct LiveCatalog(Live<Wares>);

impl Catalog for LiveCatalog {
    fn asset(&self, tx: &mut DbTx, name: &str) -> linkstead::Result<Option<AssetKind>> {
        let wares = self.0.current(tx)?;
        let kinds = [(&wares.countable, AssetKind::Countable), (&wares.unique, AssetKind::Unique)];
        Ok(kinds.into_iter().find(|(names, _)| names.iter().any(|it| it == name)).map(|(_, kind)| kind))
    }

    fn offers(&self, tx: &mut DbTx, _: &linkstead::prelude::Account) -> linkstead::Result<Vec<Offer>> {
        let offer = |name: &String| Offer::default().with_id("deal").with_goods(Goods::new(name, 1));
        Ok(self.0.current(tx)?.offered.iter().map(offer).collect())
    }
}

/// Starts a game with the assets crown and hat.
async fn start() -> Result<Cluster> {
    let game = move || {
        let kit = Kit::new().mail().economy(|setup| setup.live_settings().map(LiveCatalog)).without_trades();
        linkstead::provider("game").live_settings::<Wares>(SECTION).with(kit)
    };
    let cluster = Cluster::builder(game).providers(2).start().await?;
    publish(&cluster, json!({ "countable": ["crown", "hat"] })).await?;
    cluster.player("ann").await?;
    Ok(cluster)
}

async fn publish(cluster: &Cluster, values: Value) -> Result<Value> {
    Ok(cluster.call_function("data.set", json!({ "subject": SECTION, "values": values }))?.await?)
}

async fn send_crown(cluster: &Cluster) -> Result<Value> {
    let letter = json!({ "subject": "Gift", "attachments": [{ "kind": "crown", "amount": 1 }] });
    Ok(cluster
        .call_function("support.mail.send", json!({ "letter": letter, "to_accounts": ["ann"] }))?
        .await?)
}

#[simulated]
async fn version_that_strands_goods_is_refused() -> Result {
    let cluster = start().await?;
    send_crown(&cluster).await?;
    for (values, problem) in [
        (json!({ "countable": ["hat"] }), "\"crown\" is deleted"),
        (json!({ "unique": ["crown"] }), "\"crown\" changes its kind"),
        (json!({ "countable": ["crown"], "offered": ["hat"] }), "\"deal\" names \"hat\""),
    ] {
        let error = publish(&cluster, values).await.expect_err(problem).to_string();
        assert!(error.contains(problem), "{error}");
    }
    send_crown(&cluster).await?;
    assert_eq!(
        publish(&cluster, json!({ "countable": ["crown"] })).await?["number"],
        3,
        "no player has a hat"
    );
    Ok(())
}

#[simulated]
async fn accepted_rollback_and_an_earlier_problem_pass() -> Result {
    let cluster = start().await?;
    send_crown(&cluster).await?;
    let refusal = cluster.call_function("data.rollback", json!({ "subject": SECTION }))?.await.unwrap_err();
    assert!(refusal.message.contains("is deleted"), "{refusal}");

    let accept = servers::harm_names(&refusal.message);
    cluster.call_function("data.rollback", json!({ "subject": SECTION, "accept": accept }))?.await?;
    assert_eq!(publish(&cluster, json!({ "countable": ["hat"] })).await?["state"], "published");
    Ok(())
}

#[simulated]
async fn scheduled_version_is_checked_again() -> Result {
    let cluster = start().await?;
    let at = jiff::Timestamp::try_from(cluster.now() + DAY)?.strftime("%Y-%m-%dT%H:%M+00:00").to_string();
    let values = json!({ "countable": ["hat"] });
    cluster.call_function("data.set", json!({ "subject": SECTION, "values": values, "at": at }))?.await?;
    send_crown(&cluster).await?;
    cluster.advance(2 * DAY).await?;
    let list = || cluster.call_function("data.list", json!({}));
    eventually("the publication fails", async || Ok(list()?.await?.to_string().contains("is deleted")))
        .await?;
    send_crown(&cluster).await.map(drop)
}
