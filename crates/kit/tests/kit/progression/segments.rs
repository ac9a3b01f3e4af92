//! Conditions, exposures and overrides.

use linkstead_kit::economy::ShopError;

use super::*;

const TEST: &str = "experiments: id=test, version=1, share=100%, variants=a:1|b:0
    quests: id=for_a, counter=wins, goal=1, audience=test/a
    quests: id=for_b, counter=wins, goal=1, audience=test/b
    overrides: setting=game.event.bonus, audience=test/a, value=7";

impl Game {
    pub(super) async fn is_in(&self, audience: &str) -> Result<bool> {
        Ok(self.run(|it, tx, ann| it.segments.includes(tx, ann, audience)).await?)
    }

    async fn event(&self) -> Result<Arc<Event>> {
        Ok(self.run(|it, tx, ann| it.segments.settings(tx, ann, &it.event)).await?)
    }

    pub(super) async fn explain(&self) -> Result<Value> {
        self.call("segments.explain", json!({ "account": "ann" })).await
    }
}

#[simulated]
async fn conditions_read_counters_purchases_and_version() -> Result {
    let rows = "segments: id=good, condition=wins>=3 AND xp != 1 or purchases > 0
        segments: id=updated, condition=version >= 1.10";
    let game = Game::start(rows).await?;
    assert!(!game.is_in("good").await? && !game.is_in("unknown").await?);
    game.add("wins", 3).await?;
    assert!(game.is_in("good").await?);
    game.add("xp", 1).await?;
    assert!(!game.is_in("good").await?);
    game.purchase("hat").await?;
    assert!(game.is_in("good").await?);

    for (version, is_member) in [("1.10.2", true), ("1.9", false)] {
        let mut options = game.cluster.options("ann");
        options.app_version = version.to_owned();
        game.cluster.player_with(options).await?;
        assert_eq!(game.is_in("updated").await?, is_member);
    }
    Ok(())
}

#[simulated]
async fn purchase_counts_once_however_often_it_is_restored() -> Result {
    let game = Game::start("segments: id=once, condition=purchases = 1").await?;
    game.cluster.player("bob").await?;
    game.purchase("cape").await?;
    for account in ["bob", "ann", "bob", "ann"] {
        let sale = json!({ "store": "any", "transaction": "cape", "account": account });
        game.call("economy.purchase.restore", sale).await?;
        assert!(game.is_in("once").await?);
    }
    Ok(())
}

#[simulated]
async fn offer_for_new_players_ends_with_their_age() -> Result {
    let game =
        Game::start("segments: id=new, condition=age < 7d\noffers: id=gift, goods=gems:1, audience=new")
            .await?;
    let mut offers = game.ann.subscribe(ShopRequests::LIVE_OFFERS, empty()).await?;
    let gift = offers.current()?.offers.remove(0);
    assert_eq!(gift.audience, "");

    game.cluster.advance(7 * DAY - Duration::from_secs(5)).await?;
    expect_value(&mut offers, |page| page.offers.is_empty()).await?;
    refused(game.ann.request_once(ShopRequests::BUY, Buy::new(&gift)).await, ShopError::NotOnSale);
    Ok(())
}

#[simulated]
async fn exposure_in_a_view_holds_until_the_next_version() -> Result {
    let mut game = Game::start(TEST).await?;
    assert_eq!(game.ann.subscribe(QuestRequests::LIST, empty()).await?.current()?.quests[0].id, "for_a");
    game.restart().await?;

    let reweighted = TEST.replace("a:1|b:0", "a:0|b:1");
    game.publish(&reweighted.replace("100%", "0%")).await?;
    assert!(game.is_in("test/a").await?);
    game.publish(&reweighted.replace("version=1", "version=2")).await?;
    assert!(game.is_in("test/b").await?);
    game.publish(&reweighted).await?;
    assert!(game.is_in("test/a").await?);

    game.publish(&TEST.replace("version=1", "version=1, until=2031-03-01 00:00Z")).await?;
    assert_eq!(game.event().await?.bonus, 0);
    Ok(())
}

#[simulated]
async fn operator_sees_the_cause_and_exposes_no_player() -> Result {
    let game = Game::start(TEST).await?;
    let bonus = json!({ "key": "game.event.bonus", "value": "7", "why": "the override for test/a" });
    assert!(game.explain().await?["settings"].as_array().unwrap().contains(&bonus));
    assert_eq!(game.call("quests.list", json!({ "account": "ann" })).await?["quests"][0]["id"], "for_a");

    game.publish(&TEST.replace("a:1|b:0", "a:0|b:1")).await?;
    assert!(game.is_in("test/b").await?);
    assert_eq!(game.explain().await?["experiments"][0]["why"], "stored at the first exposure");
    Ok(())
}

#[simulated]
async fn priority_then_variant_then_segment_decide() -> Result {
    let rows = "segments: id=all, condition=wins >= 0
        segments: id=winners, condition=wins > 0
        overrides: setting=game.event.bonus, audience=all, value=1
        overrides: setting=game.event.bonus, audience=winners, value=9, priority=1
        overrides: setting=game.event.banner, audience=all, value=2031
        overrides: setting=game.event.has_ads, audience=all, value=TRUE";
    let game = Game::start(&format!("{TEST}\n{rows}")).await?;
    game.call("data.set", json!({ "subject": "game.event", "values": { "discount": 20, "bonus": 3 } }))
        .await?;
    let event = game.event().await?;
    assert_eq!((event.bonus, event.discount, &*event.banner, event.has_ads), (7, 20, "2031", true));
    game.add("wins", 1).await?;
    assert_eq!(game.event().await?.bonus, 9);
    Ok(())
}

#[simulated]
async fn no_override_breaks_the_rules_of_the_settings() -> Result {
    let game = Game::start(TEST).await?;
    let error = game.publish(&TEST.replace("value=7", "value=101")).await.unwrap_err();
    assert!(error.to_string().contains("too generous"), "{error}");
    let error = game.call("data.set", json!({ "subject": "game.event", "values": { "discount": 99 } })).await;
    assert!(error.unwrap_err().to_string().contains("the override for test/a"));

    // Each audience is valid by itself.
    let rows = "segments: id=all, condition=wins >= 0\noverrides: setting=game.event.discount, audience=all, value=99";
    game.publish(&format!("{TEST}\n{rows}")).await?;
    let event = game.event().await?;
    assert_eq!((event.bonus, event.discount), (7, 0));
    assert!(game.explain().await?.to_string().contains("the override for all is invalid"));
    Ok(())
}

#[simulated]
async fn offer_of_a_variant_replaces_the_general_one() -> Result {
    let rows = "offers: id=deal1, goods=gems:1, audience=test/b
        offers: id=deal2, goods=gems:2, audience=test/a
        offers: id=deal0, goods=gems:3";
    let game = Game::start(&format!("{TEST}\n{rows}")).await?;
    let offers = game.ann.request(ShopRequests::OFFERS, empty()).await?.offers;
    assert_eq!(offers.len(), 1);
    assert_eq!(game.ann.request_once(ShopRequests::BUY, Buy::new(&offers[0])).await?.goods[0].amount, 2);
    Ok(())
}
