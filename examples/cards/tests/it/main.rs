//! The game's own rules. `clients/js/browser/cards.test.js` plays the page.

mod costs;
mod duels;
mod idle;
mod next_build;
mod production;
mod rules;
mod simulate;
mod stored;
mod unrated;
mod uploads;

use cards::collection::{CardError, Cards};
use cards::messages::OpenPack;
use linkstead::serde_json::json;
use linkstead::testing::{Cluster, Player, Result, simulated};
use linkstead_kit::economy::{TradeError, TradeRequests};
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::{ClaimQuest, FoundGuild, Goods, LetterId, Paging, PlayerId, PutGoods};
use linkstead_kit::quests::QuestRequests;

async fn claim_welcome(player: &Player) -> Result {
    let inbox = player.request(MailRequests::INBOX, Paging::default()).await?;
    player.request(MailRequests::CLAIM, LetterId::default().with_id(inbox.letters[0].id)).await?;
    Ok(())
}

#[simulated]
async fn guild_is_founded_only_with_its_price() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let ann = cluster.player("ann").await?;
    let found = || ann.request(GuildRequests::FOUND, FoundGuild::default().with_name("Owls"));
    assert!(found().await.is_err_and(|error| error.is(CardError::NotEnoughCoins)));
    claim_welcome(&ann).await?;
    found().await?;
    assert_eq!(ann.request(Cards::COLLECTION, ()).await?.coins, 100);
    Ok(())
}

#[simulated]
async fn third_pack_finishes_a_quest_and_starts_the_experiment() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let mut prices = std::collections::BTreeSet::new();
    for name in ["ann", "bob", "cat", "dan", "eve", "fay"] {
        let player = cluster.player(name).await?;
        claim_welcome(&player).await?;
        let open = |price| player.request_once(Cards::OPEN_PACK, OpenPack { price, ..OpenPack::default() });
        for _ in 0..3 {
            open(20).await?;
        }
        player.request_once(QuestRequests::CLAIM, ClaimQuest::default().with_quest("packs")).await?;

        let price = player.request(Cards::COLLECTION, ()).await?.pack_price;
        for _ in 0..160 / price {
            open(price).await?;
        }
        assert!(open(price).await.is_err_and(|error| error.is(CardError::NotEnoughCoins)));
        let cards = player.request(Cards::COLLECTION, ()).await?.cards;
        assert_eq!(cards.iter().map(|card| u64::from(card.count)).sum::<u64>(), 3 * (3 + 160 / price));
        assert!(cards.iter().any(|card| card.name == "Crown" && card.count > 0), "its pity is 30 cards");
        prices.insert(price);
    }
    assert_eq!(prices, [15, 20].into());
    Ok(())
}

#[simulated]
async fn pack_is_sold_only_at_the_price_seen() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let ann = cluster.player("ann").await?;
    claim_welcome(&ann).await?;
    let event = json!({ "subject": "game.event", "values": { "pack_price": 50 } });
    cluster.call_function("data.set", event)?.await?;
    let open = |price| ann.request_once(Cards::OPEN_PACK, OpenPack { price, ..OpenPack::default() });
    assert!(open(20).await.is_err_and(|error| error.is(CardError::PriceChanged)));
    open(50).await?;
    assert_eq!(ann.request(Cards::COLLECTION, ()).await?.coins, 150);
    Ok(())
}

#[simulated]
async fn cards_are_tradable_but_coins_are_not() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let ann = cluster.player("ann").await?;
    cluster.player("bob").await?;
    claim_welcome(&ann).await?;
    let pack = ann.request_once(Cards::OPEN_PACK, OpenPack::default()).await?;
    let trade = ann.request(TradeRequests::BEGIN, PlayerId::default().with_account("bob")).await?;
    let put = |asset| {
        ann.request(
            TradeRequests::PUT,
            PutGoods::default().with_id(trade.id).with_goods(Goods::new(asset, 1)),
        )
    };
    assert!(put("coins").await.is_err_and(|error| error.is(TradeError::NotTradable)));
    put(&pack.names[0]).await?;
    Ok(())
}

/// `UPDATE_EXPECT=1` rewrites the file.
#[test]
fn browser_types_match_the_modules() -> Result {
    expect_test::expect_file!["../../web/cards.js"].assert_eq(&cards::provider().types_js()?);
    Ok(())
}
