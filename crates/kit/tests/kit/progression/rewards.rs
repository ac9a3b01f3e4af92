//! Payments to an inventory of three items and an inbox of two letters.

use linkstead_kit::economy::FixedCatalog;
use linkstead_kit::leaderboards::Board;
use linkstead_kit::mail::{MailError, MailRequests};
use linkstead_kit::seasons::Season;

use super::*;

#[simulated]
async fn full_inventory_sends_the_rest_by_mail() -> Result {
    let game = Game::start("quests: id=q, counter=wins, goal=0, reward=sword:7|coins:5").await?;
    let paid = game.run(|it, tx, ann| it.quests.claim(tx, ann, "q")).await?;
    assert_eq!((paid.goods.len(), paid.mailed.len(), game.balance("coins").await?), (4, 4, 5));

    let mut received = 0;
    for letter in game.ann.request(MailRequests::INBOX, empty()).await?.letters {
        game.run(|it, tx, ann| {
            let swords = it.ledger.items(tx, &Holder::player(ann), &empty())?.goods;
            tx.each(swords, |tx, sword| it.ledger.spend(tx, ann, "forge", sword))
        })
        .await?;
        game.ann.request(MailRequests::CLAIM, LetterId::default().with_id(letter.id)).await?;
        received += game.balance("sword").await?;
    }
    assert_eq!(received, 4);
    Ok(())
}

#[simulated]
async fn offer_is_mailed_or_else_costs_nothing() -> Result {
    let game = Game::start("offers: id=blades, goods=sword:5, price=coins:10").await?;
    game.give("coins", 30).await?;
    let offer = game.ann.request(ShopRequests::OFFERS, empty()).await?.offers.remove(0);
    let buy = || game.ann.request_once(ShopRequests::BUY, Buy::new(&offer));
    assert_eq!(buy().await?.goods.len(), 5);
    refused(buy().await, MailError::InboxFull);
    assert_eq!(game.balance("coins").await?, 20);
    assert_eq!(game.ann.request(MailRequests::INBOX, empty()).await?.letters.len(), 1);
    Ok(())
}

#[simulated]
async fn payment_of_countless_items_is_refused() -> Result {
    let game = Game::start("").await?;
    assert!(game.give("sword", u64::MAX).await.unwrap_err().is(LedgerError::InvalidMoveCount));
    Ok(())
}

#[test]
fn season_takes_the_same_reward() {
    let first = || SeasonReward::new(1, "First");
    let reward = Reward::default().with("coins", 5).with("sword", 1);
    assert_eq!(first().reward(&reward), first().attach("coins", 5).attach("sword", 1));
}

#[simulated]
async fn start_of_a_sale_reaches_subscribers() -> Result {
    let game =
        Game::start(&format!("offers: id=late, goods=gems:1, from_ms={}", unix_ms("03-01T12:00:08"))).await?;
    let mut offers = game.ann.subscribe(ShopRequests::LIVE_OFFERS, empty()).await?;
    assert_eq!(offers.current()?.offers, []);
    expect_value(&mut offers, |page| page.offers.len() == 1).await.map(drop)
}

/// The inbox is too small for the reward, and the player cannot pay the refill.
#[simulated]
async fn handled_error_leaves_no_claim_and_no_refill() -> Result {
    let game =
        Game::start(&format!("{ONE_OF_EACH}\nquests: id=q, counter=wins, goal=0, reward=sword:20")).await?;
    let refill = RefillEnergy::new(&game.run(|it, tx, ann| it.energy.spend(tx, ann, "stamina", 5)).await?);
    let after = game.run(|it, tx, ann| {
        for error in
            [it.quests.claim(tx, ann, "q").unwrap_err(), it.energy.refill(tx, ann, &refill).unwrap_err()]
        {
            if !error.is(MailError::InboxFull) && !error.is(LedgerError::InsufficientFunds) {
                return Err(error);
            }
        }
        Ok((it.quests.get(tx, ann, "q")?.unwrap().is_claimed, it.energy.get(tx, ann, "stamina")?.amount))
    });
    assert_eq!(after.await?, (false, 0));
    Ok(())
}

const OTHER_KINDS: &str = "energy: id=stamina, cap=5, interval=1h
    energy: id=asset, cap=5, interval=1h
    loot: id=pack, rolls=1
    loot_entries: table=pack, id=both, weight=1, reward=sword:1|energy/stamina:1
    quests: id=q, counter=wins, goal=0, reward=coins:5|energy/stamina:10|loot/pack:4
    offers: id=box, goods=loot/pack:1, price=coins:5";

impl Game {
    async fn stamina(&self) -> Result<u32> {
        Ok(self.run(|it, tx, ann| it.energy.get(tx, ann, "stamina")).await?.amount)
    }
}

/// The energy goes above its cap, and the fourth sword into a letter.
#[simulated]
async fn quest_and_offer_give_energy_and_draws() -> Result {
    let game = Game::start_with("", Kit::new).await?;
    game.publish(OTHER_KINDS).await?;
    let paid = game.run(|it, tx, ann| it.quests.claim(tx, ann, "q")).await?;
    let names: Vec<_> = paid.goods.iter().map(|it| format!("{}:{}", it.asset, it.amount)).collect();
    assert_eq!(names.join(" "), "coins:5 energy/stamina:10 sword:1 sword:1 sword:1 energy/stamina:4");
    assert_eq!((paid.mailed, game.stamina().await?), (vec![Goods::new("sword", 1)], 19));

    let offer = game.ann.request(ShopRequests::OFFERS, empty()).await?.offers.remove(0);
    assert_eq!(game.ann.request_once(ShopRequests::BUY, Buy::new(&offer)).await?.goods.len(), 2);
    assert_eq!((game.balance("coins").await?, game.stamina().await?), (0, 20));
    Ok(())
}

#[simulated]
async fn letter_gives_energy_and_draws() -> Result {
    let game = Game::start_with(OTHER_KINDS, Kit::new).await?;
    let send = async |kind: &str| {
        let attachments = json!([{ "kind": "energy/stamina", "amount": 2 }, { "kind": kind, "amount": 1 }]);
        let letter = json!({ "subject": "Sorry", "attachments": attachments });
        game.call("support.mail.send", json!({ "to_accounts": ["ann"], "letter": letter })).await
    };
    assert!(send("loot/pcak").await.unwrap_err().to_string().contains("loot/pcak"));
    send("loot/pack").await?;

    let letter = game.ann.request(MailRequests::INBOX, empty()).await?.letters.remove(0);
    let claimed = game.ann.request(MailRequests::CLAIM, LetterId::default().with_id(letter.id)).await?;
    let kinds: Vec<_> = claimed.attachments.iter().map(|it| it.kind.as_str()).collect();
    assert_eq!(kinds, ["energy/stamina", "loot/pack", "sword", "energy/stamina"]);
    assert_eq!((game.balance("sword").await?, game.stamina().await?), (1, 8));
    Ok(())
}

#[simulated]
async fn failed_draw_undoes_the_rest_of_its_reward() -> Result {
    let game = Game::start(OTHER_KINDS).await?;
    let reward = Reward::default().with("coins", 1).with("energy/stamina", 1).with("loot/pack", 101);
    let paid = game.run(|it, tx, ann| match it.rewards.pay(tx, "test", ann, &reward) {
        Err(error) if error.is(LootError::InvalidCount) => Ok(None),
        paid => paid.map(Some),
    });
    assert_eq!((paid.await?, game.balance("coins").await?, game.stamina().await?), (None, 0, 5));
    Ok(())
}

#[simulated]
async fn asset_keeps_a_name_that_looks_like_energy() -> Result {
    let game = Game::start(OTHER_KINDS).await?;
    game.give("energy/asset", 2).await?;
    assert_eq!(game.balance("energy/asset").await?, 2);
    Ok(())
}

/// Without `asset_names`, no check refuses a game's first version.
#[simulated]
async fn drop_cannot_draw_its_own_table() -> Result {
    let dir = tempfile::tempdir()?;
    let rows = "loot: id=a, rolls=1, price=coins:1\nloot_entries: table=a, id=x, weight=1, reward=loot/a:1";
    files(rows).iter().take(3).try_for_each(|(name, text)| std::fs::write(dir.path().join(name), text))?;
    let path = dir.path().to_owned();
    let kit = || Kit::new().economy(|_| Ok(FixedCatalog::default().countable("coins"))).quests().loot();
    let cluster =
        Cluster::start(move || linkstead::provider("game").with(kit()).data(&path, Schema::new())).await?;

    let ann = cluster.player("ann").await?;
    let coins = json!({ "holder": "player:ann", "asset": "coins", "amount": 1 });
    cluster.call_function("economy.grant", coins)?.await?;
    let odds = ann.request(LootRequests::ODDS, LootTableId::default().with_table("a")).await?;
    refused(
        ann.request_once(LootRequests::BUY, BuyDraws::new("a", &odds, 1)).await,
        LedgerError::UnknownAsset,
    );
    Ok(())
}

#[simulated]
async fn deleted_draw_of_a_season_prevents_no_restart() -> Result {
    let kit = || {
        let season =
            Season::starting("0 0 1 1 *", "UTC").reward(SeasonReward::new(1, "First").attach("loot/pack", 1));
        Kit::new().seasons(Board::new("yearly"), season)
    };
    let mut game = Game::start_with(OTHER_KINDS, kit).await?;
    game.publish("").await?;
    game.restart().await
}
