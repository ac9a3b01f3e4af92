//! Draws, their price, and their results after failures.

use std::collections::BTreeSet;

use super::*;

/// Returns a table with twenty equally likely cards.
fn pack(rules: &str) -> String {
    let entries = (0..20).map(|at| format!("loot_entries: table=pack, id=c{at}, weight=1, reward=c{at}:1"));
    format!("loot: id=pack, {rules}\n{}\n", entries.collect::<Vec<_>>().join("\n"))
}

impl Game {
    async fn draw(&self, table: &str, count: u32) -> Result<Vec<String>> {
        let drawn = self.run(|it, tx, ann| it.loot.draw(tx, ann, table, count)).await?;
        Ok(drawn.drops.into_iter().map(|goods| goods.asset).collect())
    }

    async fn odds(&self, table: &str) -> Result<LootOdds, linkstead::client::Error> {
        self.ann.request(LootRequests::ODDS, LootTableId::default().with_table(table)).await
    }
}

/// The failure is the cluster's first draw. Later, the player splits the draws and uses another table in between.
#[simulated]
async fn failed_draw_has_the_same_result_after_a_crash() -> Result {
    let mut game = Game::start(&(pack("rolls=1") + &pack("rolls=1").replace("pack", "other"))).await?;
    let seen = Mutex::new(Vec::new());
    let failing = game.run(|it, tx, ann| {
        *seen.lock() = it.loot.draw(tx, ann, "pack", 10)?.drops.into_iter().map(|it| it.asset).collect();
        it.ledger.spend(tx, ann, "packs", Goods::new("coins", 1))
    });
    assert!(failing.await.unwrap_err().is(LedgerError::InsufficientFunds));
    let handled =
        game.run(|it, tx, ann| match it.loot.draw_for(tx, ann, "pack", 1, &[Goods::new("coins", 1)]) {
            Err(error) if error.is(LedgerError::InsufficientFunds) => Ok(true),
            other => other.map(|_| false),
        });
    assert!(handled.await?);

    game.restart().await?;
    let seen = seen.into_inner();
    assert_ne!(game.draw("other", 10).await?, seen);
    assert_eq!([game.draw("pack", 3).await?, game.draw("pack", 7).await?].concat(), seen);
    assert_ne!(game.draw("pack", 10).await?, seen);
    game.ann = game.cluster.player("bob").await?;
    assert_ne!(game.draw("pack", 10).await?, seen);
    Ok(())
}

#[simulated]
async fn operators_cannot_read_the_seed() -> Result {
    let game = Game::start("").await?;
    for function in ["record.get", "record.history"] {
        let error =
            game.call(function, json!({ "table": "kit_secret_loot_seed", "key": "0" })).await.unwrap_err();
        assert!(error.to_string().contains("is secret"), "{error}");
    }
    Ok(())
}

#[simulated]
async fn purchase_grants_exactly_its_drops() -> Result {
    let rows =
        pack("rolls=2, price=coins:3") + "loot_entries: table=pack, id=dust, guaranteed=yes, reward=dust:4";
    let game = Game::start(&rows).await?;
    game.give("coins", 31).await?;
    let odds = game.odds("pack").await?;
    let buy = |count| game.ann.request_once(LootRequests::BUY, BuyDraws::new("pack", &odds, count));
    for count in [0, 101, u32::MAX] {
        refused(buy(count).await, LootError::InvalidCount);
    }
    refused(buy(11).await, LedgerError::InsufficientFunds);

    let drops = buy(10).await?.drops;
    assert_eq!((drops.len(), game.balance("dust").await?, game.balance("coins").await?), (30, 40, 1));
    for card in (0..20).map(|at| format!("c{at}")) {
        assert_eq!(game.balance(&card).await?, drops.iter().filter(|it| it.asset == card).count() as u64);
    }
    Ok(())
}

#[simulated]
async fn draws_are_sold_only_as_seen() -> Result {
    let rows = pack("rolls=1")
        + "loot: id=top, rolls=1, price=coins:3\nloot_entries: table=top, id=a, weight=1, nested=pack";
    let game = Game::start(&rows).await?;
    game.give("coins", 100).await?;
    let odds = game.odds("top").await?;
    for (old, new, error) in [
        ("coins:3", "coins:4", LootError::OddsChanged),
        ("id=c7, weight=1", "id=c7, weight=2", LootError::OddsChanged),
        ("price=coins:3", "price=", LootError::NotForSale),
        ("price=coins:3", "price=coins:3, from=2031-04-01 00:00Z", LootError::NoSuchTable),
    ] {
        game.publish(&rows.replace(old, new)).await?;
        refused(game.ann.request_once(LootRequests::BUY, BuyDraws::new("top", &odds, 1)).await, error);
    }
    refused(game.odds("top").await, LootError::NoSuchTable);
    Ok(())
}

#[simulated]
async fn entries_do_not_repeat_in_a_draw_or_a_box() -> Result {
    let rows = pack("rolls=15, no_repeats=in draw")
        + &pack("rolls=1, no_repeats=until empty").replace("pack", "box");
    let game = Game::start(&rows).await?;
    assert!(game.draw("pack", 4).await?.chunks(15).all(|draw| BTreeSet::from_iter(draw).len() == 15));

    for _ in 0..2 {
        let first = game.draw("box", 16).await?;
        let odds = game.odds("box").await?.chances;
        assert!(odds.iter().all(|it| it.chance == if first.contains(&it.path) { 0.0 } else { 0.25 }));
        assert_eq!(BTreeSet::from_iter([first, game.draw("box", 4).await?].concat()).len(), 20);
    }
    Ok(())
}

#[simulated]
async fn pity_carries_over_between_banners() -> Result {
    let rows = "loot: id=pool, rolls=1
        loot_entries: table=pool, id=dust, weight=999999999, reward=dust:1
        loot_entries: table=pool, id=crown, weight=1, reward=crown:1, pity=5
        loot: id=spring, rolls=0
        loot_entries: table=spring, id=all, guaranteed=yes, nested=pool
        loot: id=summer, rolls=0
        loot_entries: table=summer, id=all, guaranteed=yes, nested=pool";
    let game = Game::start(rows).await?;
    assert_eq!(game.draw("spring", 4).await?, ["dust"; 4]);
    let crown = game.odds("summer").await?.chances.remove(1);
    assert_eq!(
        (&*crown.path, crown.chance, crown.base_chance, crown.rolls_until_pity),
        ("all/crown", 1.0, 1e-9, 1)
    );
    assert_eq!(game.draw("summer", 6).await?, ["crown", "dust", "dust", "dust", "dust", "crown"]);
    Ok(())
}

#[simulated]
async fn entry_without_weight_gathers_no_pity() -> Result {
    let rows = "loot: id=pool, rolls=1
        loot_entries: table=pool, id=dust, weight=999999999, reward=dust:1
        loot_entries: table=pool, id=crown, weight=0, reward=crown:1, pity=3";
    let game = Game::start(rows).await?;
    game.draw("pool", 5).await?;
    game.publish(&rows.replace("weight=0", "weight=1")).await?;
    assert_eq!(game.draw("pool", 3).await?, ["dust", "dust", "crown"]);
    Ok(())
}
