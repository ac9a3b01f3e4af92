//! Payments to an inventory of three items and an inbox of two letters.

use linkstead_kit::mail::{MailError, MailRequests};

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

#[simulated]
async fn view_of_offers_is_off_by_default() -> Result {
    let game = Game::start_with("", Kit::new).await?;
    refused(game.ann.subscribe(ShopRequests::LIVE_OFFERS, empty()).await, KitError::Disabled);
    Ok(())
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
