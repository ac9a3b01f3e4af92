//! The protections of a kit with no settings.

use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::{ShopRequests, TradeError, TradeRequests};
use linkstead_kit::leaderboards::Board;
use linkstead_kit::messages::*;
use linkstead_kit::seasons::Season;
use serde_json::json;

use crate::economy::{catalog, gems};
use crate::world::*;

#[simulated]
async fn unmarked_trades_and_unknown_goods_are_refused() -> testing::Result {
    let unmarked = || Kit::new().economy(|_| Ok(catalog())).mail();
    let cluster = Cluster::start(move || linkstead::provider("game").with(unmarked())).await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    ann.request(ShopRequests::LIVE_OFFERS, empty()).await?;

    let trade = ann.request(TradeRequests::BEGIN, id(&bob)).await?;
    let put = PutGoods::default().with_id(trade.id).with_goods(gems(1));
    refused(ann.request(TradeRequests::PUT, put).await, TradeError::NotTradable);

    let letter = json!({ "subject": "Hi", "attachments": [{ "kind": "gmes", "amount": 1 }] });
    let sent =
        cluster.call_function("support.mail.send", json!({ "to_accounts": ["ann"], "letter": letter }))?;
    assert!(sent.await.unwrap_err().to_string().contains("gmes"));

    Ok(())
}

#[simulated]
async fn unknown_reward_of_a_season_fails_the_start() -> testing::Result {
    fn kit() -> Kit {
        let season =
            Season::starting("0 0 * * *", "UTC").reward(SeasonReward::new(1, "First").attach("gmes", 1));
        Kit::new().seasons(Board::new("daily"), season)
    }

    let started = Cluster::start(|| linkstead::provider("game").with(kit())).await;
    assert!(started.err().unwrap().to_string().contains("gmes"));
    Ok(())
}

#[tokio::test]
async fn test_cluster_does_not_limit_its_own_signups() -> testing::Result {
    let builder = Cluster::builder(provider).set("linkd.auth", "module");
    let cluster = builder.set("game.kit.rates.signups_per_hour", 0).start().await?;
    cluster.guest().await?;
    Ok(())
}
