//! The daily counts of players and revenue.

use linkstead::testing::Result;

use super::*;

impl Game {
    async fn buy(&self, name: &str, product: &str, proof: &str) -> Result {
        let receipt = Receipt::default().with_store("test").with_product(product).with_proof(proof);
        let verified = self.purchases.verify(receipt).await?;
        Ok(self.db.transact(|tx| self.purchases.grant(tx, &account(name), &verified).map(drop)).await?)
    }

    async fn refund(&self, proof: &str, percent: u32, as_of_ms: u64) -> Result {
        let status = Status::new(proof).refunded(percent, 100).as_of(as_of_ms);
        Ok(self.db.transact(|tx| self.purchases.apply(tx, "test", &status)).await?)
    }

    async fn expose(&self, name: &str, variant: &str) -> Result {
        Ok(self.db.transact(|tx| self.analytics.exposed(tx, &account(name), "price@1", variant)).await?)
    }
}

fn column(days: &Value, name: &str) -> Value {
    days.as_array().unwrap().iter().map(|day| day[name].clone()).collect()
}

/// The game has no destination.
#[simulated]
async fn retention_counts_exactly_days_1_7_and_30() -> Result {
    let world = World::start(&[("interval", "1s")]).await?;
    let mut today = 0;
    let mut active = [0; 32];
    for (day, names) in
        [(0, "ann bob cat"), (1, "ann bob ann dan"), (6, "cat"), (7, "ann dan"), (30, "cat"), (31, "bob dan")]
    {
        world.cluster.advance(DAY * (day - today)).await?;
        today = day;
        active[day as usize] = BTreeSet::from_iter(names.split(' ')).len();
        for name in names.split(' ') {
            world.visit(name).await?;
        }
    }

    let days = &world.daily("", 32).await?[""];
    assert_eq!(column(days, "active"), json!(active));
    assert_eq!([&days[0]["new"], &days[1]["new"], &days[6]["new"]], [3, 1, 0]);
    assert_eq!(days[0]["retained"], json!({ "1": 2, "7": 1, "30": 1 }));
    assert_eq!(days[1]["retained"], json!({ "30": 1 }));
    Ok(())
}

#[simulated]
async fn session_over_midnight_counts_on_both_days() -> Result {
    let world = World::start(&[]).await?;
    let bob = world.cluster.player("bob").await?;
    world.cluster.advance(DAY).await?;
    world.cluster.drop_player(bob).await?;
    eventually("Bob is active today", async || {
        Ok(column(&world.daily("", 2).await?[""], "active") == json!([2, 1]))
    })
    .await
}

#[simulated]
async fn variants_count_from_the_exposure() -> Result {
    let world = World::start(&[]).await?;
    let game = world.game(0);
    game.buy("ann", "gems", "before").await?;
    world.cluster.advance(DAY).await?;
    for (at, (name, variant)) in
        [("ann", "cheap"), ("bob", "cheap"), ("cat", "control"), ("ann", "control")].iter().enumerate()
    {
        world.visit(name).await?;
        world.game(at % 2).expose(name, variant).await?;
    }
    game.buy("bob", "gems", "after").await?;

    world.cluster.advance(DAY).await?;
    world.visit("ann").await?;
    game.refund("before", 100, 0).await?;
    game.refund("after", 20, 0).await?;
    let variants = world.daily("price@1", 2).await?;
    for (name, cheap, control) in [
        ("new", json!([2, 0]), json!([1, 0])),
        ("active", json!([2, 1]), json!([1, 0])),
        ("retained", json!([{ "1": 1 }, {}]), json!([{}, {}])),
        ("revenue", json!([{ "USD": 5_000_000 }, { "USD": -1_000_000 }]), json!([{}, {}])),
    ] {
        assert_eq!(
            [column(&variants["cheap"], name), column(&variants["control"], name)],
            [cheap, control],
            "{name}"
        );
    }
    assert_eq!(world.exported("kit.exposure", 3).await?.len(), 3);
    assert_eq!(
        world.cluster.call_function("analytics.daily", json!({}))?.await?["experiments"],
        json!(["price@1"])
    );
    Ok(())
}

#[simulated]
async fn currencies_and_test_purchases_stay_apart() -> Result {
    let world = World::start(&[]).await?;
    for (at, proof) in ["one", "one", "two", "two in jpy", "in dollars", "sandbox"].iter().enumerate() {
        world.game(at % 2).buy("ann", "gems", proof).await?;
    }
    world.game(0).buy("ann", "unpriced", "free").await?;
    world.game(0).refund("free", 100, 0).await?;
    world.game(0).refund("sandbox", 20, 0).await?;

    let today = &world.daily("", 1).await?[""][0];
    assert_eq!(today["revenue"], json!({ "USD": 20_000_000, "JPY": 700_000_000 }));
    assert_eq!(today["sandbox_revenue"], json!({ "USD": 4_000_000 }));
    assert_eq!(today["unpriced"], 1);
    assert_eq!(world.exported("kit.purchase", 6).await?.len(), 6);
    Ok(())
}

/// The refunds come before the receipt, repeated, reversed, and after the buyer's erasure.
#[simulated]
async fn each_refund_is_subtracted_once() -> Result {
    let world = World::start(&[]).await?;
    let game = world.game(0);
    game.refund("sale", 20, 1).await?;
    game.buy("ann", "gems", "sale").await?;
    for (percent, as_of_ms, left) in [(20, 1, 4), (100, 2, 0), (100, 2, 0), (0, 3, 5)] {
        game.refund("sale", percent, as_of_ms).await?;
        assert_eq!(world.daily("", 1).await?[""][0]["revenue"]["USD"], left * 1_000_000);
    }
    let refunds = world.exported("kit.refund", 3).await?;
    assert_eq!(
        column(&column(&json!(refunds), "properties"), "micros"),
        json!([-1_000_000, -4_000_000, 5_000_000])
    );

    game.erase("ann").await?;
    game.refund("sale", 100, 4).await?;
    assert_eq!(world.daily("", 1).await?[""][0]["revenue"]["USD"], 0);
    Ok(())
}
