//! An economy whose catalog is three data tables.

use linkstead_kit::economy::{ShopError, TradeError, TradeRequests};
use linkstead_kit::purchases::PurchaseRequests;

use super::*;

async fn start(offers: &str) -> Result<(Cluster, tempfile::TempDir)> {
    let dir = tempfile::tempdir()?;
    for (name, text) in [
        ("assets.csv", "id,unique,tradable\ncoins,,\nsword,yes,yes"),
        ("products.csv", "id,goods,consumable\npurse,coins:100,yes"),
        ("offers.csv", &format!("id,goods,price,limit,audience,from,until\n{offers}")),
    ] {
        std::fs::write(dir.path().join(name), text)?;
    }

    let path = dir.path().to_owned();
    let game = move || {
        let kit = Kit::new().economy_from_tables().trades().purchases("any", |_| Ok(AnyReceipt));
        linkstead::provider("game").with(kit).data(&path, Schema::new())
    };
    Ok((Cluster::start(game).await?, dir))
}

#[simulated]
async fn rows_decide_products_offers_and_trades() -> Result {
    let offers = "first,sword:1,coins:30,1,,,\nover,sword:1,coins:1,,,,2001-01-01 00:00Z";
    let (cluster, _dir) = start(offers).await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    ann.request(
        PurchaseRequests::REDEEM,
        Receipt::default().with_store("any").with_product("purse").with_proof("1"),
    )
    .await?;

    let offers = ann.request(ShopRequests::LIVE_OFFERS, empty()).await?.offers;
    assert_eq!(offers.len(), 1);
    let sword = ann.request_once(ShopRequests::BUY, Buy::new(&offers[0])).await?.goods.remove(0);
    assert_ne!(sword.item, 0);
    refused(ann.request_once(ShopRequests::BUY, Buy::new(&offers[0])).await, ShopError::LimitReached);

    let trade = ann.request(TradeRequests::BEGIN, crate::world::id(&bob)).await?;
    let put =
        |goods| ann.request(TradeRequests::PUT, PutGoods::default().with_id(trade.id).with_goods(goods));
    refused(put(Goods::new("coins", 1)).await, TradeError::NotTradable);
    Ok(put(sword).await.map(drop)?)
}

#[simulated]
async fn mistake_in_an_offer_fails_the_start() {
    for (row, expected) in [
        ("a,swrod:1,coins:1,,,,", "is no asset"),
        ("a,,coins:1,,,,", "at least one asset"),
        ("a,coins:1,sword:1,,,,", "only countable assets"),
        ("a,sword:1,,,,,", "needs a limit"),
        ("a,sword:1,coins:1,0,,,", "empty for no limit"),
        ("a,sword:1,coins:1,,whales,,", "segment"),
    ] {
        let error = start(row).await.map(drop).unwrap_err().to_string();
        assert!(error.contains(expected), "{row}: {error}");
    }
}
