//! An economy whose catalog is three data tables.

use linkstead_kit::economy::{ShopError, TradeError, TradeRequests};
use linkstead_kit::purchases::PurchaseRequests;

use super::*;

const OFFER: &str = "a,sword:1,coins:1,,,,";

async fn start(offers: &str) -> Result<(Cluster, tempfile::TempDir)> {
    start_with(offers, ",", Kit::new).await
}

/// `list_price` has the cells `price` and `currency` of the only product.
async fn start_with(
    offers: &str,
    list_price: &str,
    kit: fn() -> Kit,
) -> Result<(Cluster, tempfile::TempDir)> {
    let dir = tempfile::tempdir()?;
    for (name, text) in [
        ("assets.csv", "id,unique,tradable\ncoins,,\nsword,yes,yes\naxe,yes,"),
        ("products.csv", &format!("id,goods,consumable,price,currency\npurse,coins:100,yes,{list_price}")),
        ("offers.csv", &format!("id,goods,price,limit,audience,from,until\n{offers}")),
    ] {
        std::fs::write(dir.path().join(name), text)?;
    }

    let path = dir.path().to_owned();
    let game = move || {
        let kit = kit().economy_from_tables().trades().purchases("any", |_| Ok(AnyReceipt));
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
        ("a,sword:17,coins:1,,,,", "at most 16 unique items"),
        ("a,sword:18446744073709551615|axe:1,coins:1,,,,", "at most 16 unique items"),
        ("a,sword:1,,,,,", "needs a limit"),
        ("a,sword:1,coins:1,0,,,", "empty for no limit"),
        ("a,sword:1,coins:1,,whales,,", "segment"),
    ] {
        let error = start(row).await.map(drop).unwrap_err().to_string();
        assert!(error.contains(expected), "{row}: {error}");
    }
}

#[simulated]
async fn disabled_offers_have_no_view() -> Result {
    let (cluster, _dir) = start_with(OFFER, ",", || Kit::new().disable("Shop.offers")).await?;
    let ann = cluster.player("ann").await?;
    refused(ann.subscribe(ShopRequests::LIVE_OFFERS, empty()).await, KitError::Disabled);
    Ok(())
}

/// In an `f64`, 2.01 times a million is just below the whole number.
#[cfg(feature = "analytics")]
#[simulated]
async fn list_price_counts_as_revenue() -> Result {
    let (cluster, _dir) = start_with(OFFER, "2.01,usd", || Kit::new().analytics()).await?;
    let ann = cluster.player("ann").await?;
    let receipt = Receipt::default().with_store("any").with_product("purse").with_proof("1");
    ann.request(PurchaseRequests::REDEEM, receipt).await?;

    let report = cluster.call_function("analytics.daily", json!({ "experiment": "", "days": 2 }))?.await?;
    let days = report["variants"][""].as_array().unwrap();
    assert!(days.iter().any(|day| day["revenue"]["USD"] == 2_010_000), "{report}");
    Ok(())
}

#[simulated]
async fn mistake_in_a_list_price_fails_the_start() {
    for (cells, expected) in [("-1,USD", "use 0 to"), ("5,", "or neither"), ("5,dollars", "ISO 4217")] {
        let error = start_with(OFFER, cells, Kit::new).await.map(drop).unwrap_err().to_string();
        assert!(error.contains(expected), "{cells}: {error}");
    }
}

#[simulated]
async fn audience_sees_its_row_in_place_of_another() -> Result {
    let dir = tempfile::tempdir()?;
    for (name, text) in [
        ("assets.csv", "id\ncoins\ngems"),
        ("experiments.csv", "id,version,share,variants\ntest,1,100%,cheap:1"),
        ("offers.csv", "id,goods,price,audience,replaces\na,gems:1,coins:5,,\nb,gems:1,coins:1,test/cheap,a"),
    ] {
        std::fs::write(dir.path().join(name), text)?;
    }
    let path = dir.path().to_owned();
    let cluster =
        Cluster::start(move || linkstead::provider("game").with(Kit::all()).data(&path, Schema::new()))
            .await?;

    let offers = cluster.player("ann").await?.request(ShopRequests::OFFERS, empty()).await?.offers;
    assert_eq!(Vec::from_iter(offers.iter().map(|it| (&*it.id, it.price[0].amount))), [("a", 1)]);
    Ok(())
}
