//! The goods of a new player, and their check against the catalog.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use linkstead::data::{Live, Schema};
use linkstead::prelude::{Account, DbTx};
use linkstead::testing::{Cluster, Result, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::{AssetKind, Catalog};
use linkstead_kit::messages::{Goods, Offer};
use serde_json::{Value, json};

use crate::economy::{catalog, gems, wallet};
use crate::world::{check_files, design};

fn fixed(goods: impl IntoIterator<Item = Goods>) -> Kit {
    Kit::new().starting_goods(goods).economy(|_| Ok(catalog())).without_trades()
}

#[simulated]
async fn each_new_player_gets_the_goods_once() -> Result {
    let kit = || fixed([gems(100), Goods::new("sword", 2)]).accounts().hooks(|_| Ok(()));
    for auth in ["open", "module"] {
        let builder = Cluster::builder(move || linkstead::provider("game").with(kit()));
        let mut cluster = builder.providers(2).set("linkd.auth", auth).start().await?;
        let first = if auth == "open" { cluster.player("ann").await? } else { cluster.guest().await? };
        assert_eq!(wallet(&first).await?, "100 gems, 2 sword");

        let again = match auth {
            "open" => cluster.options("ann"),
            _ => linkstead::client::Options::credential(&cluster.addrs(), crate::world::refresh(&first))
                .without_reconnect(),
        };
        cluster.drop_player(first).await?;
        cluster.restart_provider(0).await?;
        cluster.restart_provider(1).await?;
        assert_eq!(wallet(&cluster.player_with(again).await?).await?, "100 gems, 2 sword");
    }
    Ok(())
}

#[simulated]
async fn impossible_goods_fail_the_start() {
    let cases: [(fn() -> Kit, _); 5] = [
        (|| fixed([Goods::new("gmes", 1)]), "cannot have 1 of \"gmes\""),
        (|| fixed([gems(0)]), "cannot have 0 of \"gems\""),
        (|| fixed([Goods::new("sword", 100_000)]), "cannot have 100000 of \"sword\""),
        (|| fixed(vec![gems(1); 33]), "at most 32 starting goods"),
        (|| Kit::new().starting_goods([gems(1)]), "add `.economy()`"),
    ];
    for (kit, expected) in cases {
        let error = Cluster::start(move || linkstead::provider("game").with(kit())).await.err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[simulated]
async fn data_check_reports_a_missing_asset_once() -> Result {
    let directory = design(&[("assets.csv", "id\ngems")])?;
    let path = directory.path().to_owned();
    let kit = || Kit::new().economy_from_tables().starting_goods([gems(5)]);
    let cluster =
        Cluster::start(move || linkstead::provider("game").with(kit()).data(&path, Schema::new())).await?;

    let report = check_files(&cluster, &[("assets.csv", "id\ncoins\nwood")]).await?;
    assert_eq!(report["error_count"], 1, "{report}");
    assert_eq!(
        report["errors"][0]["text"],
        r#""gems" of the starting goods is no asset; add a row for it, or correct the name"#
    );
    Ok(())
}

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
struct Wares {
    lacks_gems: bool,
}

struct LiveCatalog(Live<Wares>);

impl Catalog for LiveCatalog {
    fn asset(&self, tx: &mut DbTx, name: &str) -> linkstead::Result<Option<AssetKind>> {
        Ok((name != "gems" || !self.0.current(tx)?.lacks_gems).then_some(AssetKind::Countable))
    }

    fn offers(&self, _: &mut DbTx, _: &Account) -> linkstead::Result<Vec<Offer>> {
        Ok(Vec::new())
    }
}

#[simulated]
async fn publication_without_an_asset_is_refused() -> Result {
    let cluster = Cluster::start(|| {
        let kit = Kit::new().economy(|setup| setup.live_settings().map(LiveCatalog)).without_trades();
        linkstead::provider("game").live_settings::<Wares>("game.wares").with(kit.starting_goods([gems(5)]))
    })
    .await?;

    let change = json!({ "subject": "game.wares", "values": { "lacks_gems": true } });
    let result: Result<Value, _> = cluster.call_function("data.set", change)?.await;
    assert!(result.unwrap_err().to_string().contains("the starting goods cannot have 5 of"));
    Ok(())
}

/// A rollback is not checked, so the catalog can lose an asset all the same.
#[simulated]
async fn lost_asset_blocks_neither_sign_ups_nor_restarts() -> Result {
    struct Losing(Arc<AtomicBool>);

    impl Catalog for Losing {
        fn asset(&self, _: &mut DbTx, name: &str) -> linkstead::Result<Option<AssetKind>> {
            Ok((name != "gems" || !self.0.load(Relaxed)).then_some(AssetKind::Countable))
        }

        fn offers(&self, _: &mut DbTx, _: &Account) -> linkstead::Result<Vec<Offer>> {
            Ok(Vec::new())
        }
    }

    let is_lost = Arc::new(AtomicBool::new(false));
    let shared = is_lost.clone();
    let mut cluster = Cluster::start(move || {
        let shared = shared.clone();
        let kit = Kit::new().economy(move |_| Ok(Losing(shared.clone()))).without_trades();
        linkstead::provider("game").with(kit.starting_goods([gems(5), Goods::new("wood", 7)]))
    })
    .await?;
    assert_eq!(wallet(&cluster.player("ann").await?).await?, "5 gems, 7 wood");

    is_lost.store(true, Relaxed);
    cluster.restart_provider(0).await?;
    assert_eq!(wallet(&cluster.player("bob").await?).await?, "7 wood");
    Ok(())
}
