//! Tradable assets, trades with banned players, and the postings of a trade whose goods change.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::client::Error;
use linkstead::prelude::DbTx;
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::economy::{AssetKind, Catalog, LedgerError, TradeError, TradeRequests, WalletRequests};
use linkstead_kit::messages::*;
use linkstead_kit::{Kit, KitError};
use serde_json::json;

use crate::economy::{audit, buy_sword, catalog, gems, grant, put, wallet};
use crate::world::*;

async fn confirm(player: &Player, trade: &Trade) -> Result<bool, Error> {
    let request = ConfirmTrade::default().with_id(trade.id).with_revision(trade.revision);
    Ok(player.request_once(TradeRequests::CONFIRM, request).await?.is_completed)
}

/// Starts a game in which ann has 20 gems and 20 wood.
async fn start(kit: impl Fn() -> Kit + Send + Sync + 'static) -> Result<(Cluster, [Player; 2])> {
    let game = move || linkstead::provider("game").with(kit());
    let cluster = Cluster::builder(game).set("node.log.level", "warn").start().await?;
    let players = [cluster.player("ann").await?, cluster.player("bob").await?];
    for asset in ["gems", "wood"] {
        let arguments = json!({ "holder": "player:ann", "asset": asset, "amount": 20 });
        cluster.call_function("economy.grant", arguments)?.await?;
    }
    Ok((cluster, players))
}

#[simulated]
async fn only_the_catalogs_assets_are_tradable() -> Result {
    let (_cluster, [ann, bob]) =
        start(|| Kit::new().trades().economy(|_| Ok(catalog().tradable("wood")))).await?;
    let trade = ann.request(TradeRequests::BEGIN, id(&bob)).await?;
    refused(put(&ann, &trade, gems(1)).await, TradeError::NotTradable);
    let trade = put(&ann, &trade, Goods::new("wood", 5)).await?;
    assert!(!confirm(&ann, &trade).await? && confirm(&bob, &trade).await?);
    assert_eq!(wallet(&bob).await?, "5 wood");
    Ok(())
}

/// Each rerun is a round of handovers if the other player acts on another provider.
#[simulated]
async fn cancellation_fetches_both_sides_together() -> Result {
    let (cluster, [ann, bob]) =
        start(|| Kit::new().trades().economy(|_| Ok(catalog().tradable("gems")))).await?;
    let grant = json!({ "holder": "player:bob", "asset": "gems", "amount": 5 });
    cluster.call_function("economy.grant", grant)?.await?;
    let trade = ann.request(TradeRequests::BEGIN, id(&bob)).await?;
    put(&ann, &trade, gems(1)).await?;
    put(&bob, &trade, gems(2)).await?;

    let db = cluster.db()?;
    let reruns = || db.costs().into_iter().find_map(|(name, count)| (name == "reruns").then_some(count));
    // The first pass only clears the marks of use.
    (0..2).for_each(|_| db.release_unused(usize::MAX));
    let before = reruns().unwrap();
    ann.request(TradeRequests::CANCEL, TradeId::default().with_id(trade.id)).await?;
    assert_eq!(reruns().unwrap() - before, 7);
    Ok(())
}

/// Every name is an asset, which is tradable while the flag is set.
struct Switch(Arc<AtomicBool>);

impl Catalog for Switch {
    fn asset(&self, _: &mut DbTx, _: &str) -> linkstead::Result<Option<AssetKind>> {
        Ok(Some(AssetKind::Countable))
    }

    fn is_tradable(&self, _: &mut DbTx, _: &str) -> linkstead::Result<bool> {
        Ok(self.0.load(Ordering::Relaxed))
    }
}

#[simulated]
async fn open_trade_follows_a_changed_catalog() -> Result {
    let is_tradable = Arc::new(AtomicBool::new(true));
    let flag = is_tradable.clone();
    let kit = move || {
        let flag = flag.clone();
        Kit::new().economy(move |_| Ok(Switch(flag.clone()))).trades()
    };
    let (_cluster, [ann, bob]) = start(kit).await?;
    let trade = put(&ann, &ann.request(TradeRequests::BEGIN, id(&bob)).await?, gems(5)).await?;
    confirm(&ann, &trade).await?;
    is_tradable.store(false, Ordering::Relaxed);
    refused(confirm(&bob, &trade).await, TradeError::NotTradable);
    ann.request(TradeRequests::PUT, PutGoods::default().with_id(trade.id)).await?;
    assert_eq!(wallet(&ann).await?, "20 gems, 20 wood");
    Ok(())
}

#[simulated]
async fn shop_works_without_trades() -> Result {
    let kit = || Kit::new().economy(|_| Ok(catalog())).without_trades();
    let types = linkstead::provider("game").with(kit()).types_js()?;
    assert!(types.contains("Shop.buy") && !types.contains("Trades.begin"));
    let (_cluster, [ann, _]) = start(kit).await?;
    buy_sword(&ann).await?;
    assert_eq!(wallet(&ann).await?, "10 gems, 1 sword, 20 wood");
    Ok(())
}

#[tokio::test]
async fn escrow_returns_after_trades_are_removed() -> Result {
    let is_upgraded = Arc::new(AtomicBool::new(false));
    let flag = is_upgraded.clone();
    let kit = move || {
        let kit = Kit::new().economy(|_| Ok(catalog().tradable("gems")));
        if flag.load(Ordering::Relaxed) { kit.without_trades() } else { kit }
    };
    let (mut cluster, [ann, bob]) = start(kit).await?;
    put(&ann, &ann.request(TradeRequests::BEGIN, id(&bob)).await?, gems(5)).await?;
    cluster.stop_provider(0).await?;
    is_upgraded.store(true, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    cluster.advance(DAY).await?;
    let ann = cluster.player("ann").await?;
    eventually("the trade expires", async || Ok(wallet(&ann).await? == "20 gems, 20 wood")).await
}

#[simulated]
async fn ban_stops_a_trade_but_not_its_refund() -> Result {
    let world = World::open(&[]).await?;
    let [player, cheater, third] = world.players().await?;
    grant(&world, &player, gems(9)).await?;
    grant(&world, &cheater, Goods::new("wood", 9)).await?;
    let trade = put(&player, &player.request(TradeRequests::BEGIN, id(&cheater)).await?, gems(5)).await?;
    let trade = put(&cheater, &trade, Goods::new("wood", 4)).await?;
    confirm(&cheater, &trade).await?;
    put(&cheater, &third.request(TradeRequests::BEGIN, id(&cheater)).await?, Goods::new("wood", 5)).await?;

    let banned = json!({ "account": cheater.account() });
    let listed = world.cluster.call_function("economy.trades", banned.clone())?.await?;
    assert_eq!(listed["trades"].as_array().map(Vec::len), Some(2));
    world
        .cluster
        .call_function("player.ban", json!({ "account": cheater.account(), "reason": "dupes" }))?
        .await?;
    refused(confirm(&player, &trade).await, KitError::PlayerBanned);
    refused(put(&player, &trade, gems(6)).await, KitError::PlayerBanned);
    player.request(TradeRequests::CANCEL, TradeId::default().with_id(trade.id)).await?;
    refused(player.request(TradeRequests::BEGIN, id(&cheater)).await, KitError::PlayerBanned);
    assert_eq!(wallet(&player).await?, "9 gems");

    world.cluster.advance(DAY).await?;
    let balances = || world.cluster.call_function("economy.balances", json!({ "holder": "player:player-1" }));
    eventually("the other trade expires", async || Ok(balances()?.await?["goods"][0]["amount"] == 9)).await?;
    world.cluster.call_function("player.unban", banned)?.await?;
    player.request(TradeRequests::BEGIN, id(&cheater)).await?;
    audit(&world).await.map(drop)
}

#[simulated]
async fn put_posts_only_the_differences() -> Result {
    let world = World::open(&[]).await?;
    let [player, partner] = world.players().await?;
    let sword = grant(&world, &player, Goods::new("sword", 1).with_data("rusty")).await?.goods.remove(0);
    grant(&world, &player, gems(9)).await?;
    let trade = player.request(TradeRequests::BEGIN, id(&partner)).await?;
    let put_all = |goods: &[Goods]| {
        let request = goods.iter().cloned().fold(PutGoods::default().with_id(trade.id), PutGoods::with_goods);
        player.request(TradeRequests::PUT, request)
    };
    put_all(&[gems(2), gems(3), sword.clone()]).await?;
    let same = put_all(&[sword.clone().with_data("legendary"), gems(5)]).await?;
    assert_eq!(same.sides[0].goods, [sword.clone(), gems(5)]);
    refused(put_all(&[sword.clone(), sword.clone()]).await, LedgerError::ItemNotOwned);
    refused(put_all(&[gems(5), gems(0)]).await, LedgerError::InvalidGoods);
    refused(put_all(&[gems(6), gems(u64::MAX)]).await, LedgerError::Overflow);
    refused(put_all(&[gems(10)]).await, LedgerError::InsufficientFunds);
    put_all(&[gems(9)]).await?;
    put_all(&[gems(7)]).await?;
    let changes = player.request(WalletRequests::HISTORY, empty()).await?.changes;
    let changes = changes.iter().rev().skip(2).map(|it| format!("{} {}", it.amount, it.asset));
    assert_eq!(changes.collect::<Vec<_>>(), ["-5 gems", "-1 sword", "1 sword", "-4 gems", "2 gems"]);
    player.request(TradeRequests::CANCEL, TradeId::default().with_id(trade.id)).await?;
    assert_eq!(wallet(&player).await?, "9 gems, 1 sword");
    audit(&world).await.map(drop)
}
