//! The kit's entries of the dated defaults.

use linkstead::Defaults::{V2027_01, V2027_02};
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::economy::{ShopRequests, TradeError, TradeRequests};
use linkstead_kit::leaderboards::Board;
use linkstead_kit::messages::*;
use linkstead_kit::seasons::Season;
use linkstead_kit::settings::Settings;
use linkstead_kit::{Kit, KitError};
use serde_json::json;

use crate::economy::gems;
use crate::world::*;

#[simulated]
async fn date_changes_settings_unless_they_are_set() -> testing::Result {
    let (sender, seen) = tokio::sync::watch::channel(json!(null));
    let game = move || {
        let sender = sender.clone();
        provider().defaults(V2027_01).session_hooks(move |setup| {
            sender.send_replace(json!(*setup.settings::<Settings>()?));
            Ok(())
        })
    };
    let _cluster = Cluster::builder(game).set("game.kit.accounts.renew_lost_guests", false).start().await?;

    let page = include_str!("../../../../docs/reference/defaults.md");
    for (key, expected) in [
        ("strict_names", json!(true)),
        ("accounts.revoke_on_reuse", json!(true)),
        ("accounts.renew_lost_guests", json!(false)),
        ("guilds.barred_max", json!(100)),
        ("chat.unread_interval", json!("500ms")),
    ] {
        assert_eq!(seen.borrow().pointer(&format!("/{}", key.replace('.', "/"))), Some(&expected), "{key}");
        assert!(page.contains(&format!("`game.kit.{key} = ")), "{key}");
    }
    Ok(())
}

#[simulated]
async fn date_guards_trades_and_goods() -> testing::Result {
    let cluster = Cluster::start(|| provider().defaults(V2027_01)).await?;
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

    let older = Cluster::start(provider).await?;
    refused(older.player("ann").await?.request(ShopRequests::LIVE_OFFERS, empty()).await, KitError::Disabled);
    Ok(())
}

#[simulated]
async fn date_checks_seasons_before_or_after_the_kit() -> testing::Result {
    fn kit() -> Kit {
        let season =
            Season::starting("0 0 * * *", "UTC").reward(SeasonReward::new(1, "First").attach("gmes", 1));
        Kit::new().seasons(Board::new("daily"), season)
    }

    let games: [fn() -> Builder; 2] = [
        || linkstead::provider("game").defaults(V2027_01).with(kit()),
        || linkstead::provider("game").with(kit()).defaults(V2027_01),
    ];
    for game in games {
        assert!(Cluster::start(game).await.err().unwrap().to_string().contains("gmes"));
        assert_eq!(game().types_ts()?, linkstead::provider("game").with(kit()).types_ts()?);
    }
    Cluster::start(|| linkstead::provider("game").with(kit())).await.map(drop)
}

#[tokio::test]
async fn test_cluster_does_not_limit_its_own_signups() -> testing::Result {
    let builder = Cluster::builder(|| provider().defaults(V2027_02)).set("linkd.auth", "module");
    let cluster = builder.set("game.kit.rates.signups_per_hour", 0).start().await?;
    cluster.guest().await?;
    Ok(())
}
