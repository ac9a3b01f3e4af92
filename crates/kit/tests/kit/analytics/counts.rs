//! The daily counts of players, revenue and events.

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

    async fn emit(&self, name: &str, events: &[&str]) -> Result {
        let emit = |tx: &mut DbTx| {
            events.iter().try_for_each(|event| self.analytics.emit(tx, &account(name), event, Value::Null))
        };
        Ok(self.db.transact(emit).await?)
    }
}

impl World {
    /// Returns a report that has the events of all providers.
    async fn report(&self, arguments: Value) -> Result<Value> {
        // Sleep: a provider stores its counts of events every 5 s.
        tokio::time::sleep(Duration::from_secs(6)).await;
        self.daily("", 1).await?;
        Ok(self.cluster.call_function("analytics.daily", arguments)?.await?)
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

/// The game has no destination.
#[simulated]
async fn committed_events_count_per_day_and_variant() -> Result {
    let world = World::start(&[("interval", "1s")]).await?;
    let game = world.game(0);
    world.visit("bob").await?;
    game.emit("ann", &["won"]).await?;
    game.expose("ann", "cheap").await?;
    game.expose("bob", "control").await?;
    game.emit("ann", &["won", "lost"]).await?;
    game.emit("ann", &["won", "not a name"]).await.unwrap_err();
    game.emit("nobody", &["won"]).await?;

    world.cluster.advance(DAY).await?;
    game.emit("ann", &["won"]).await?;
    world.game(1).emit("ann", &["won"]).await?;
    world.game(1).emit("bob", &["won"]).await?;

    let report = world.report(json!({ "experiment": "price@1", "days": 2 })).await?;
    assert_eq!(column(&report["variants"]["cheap"], "events"), json!([{ "won": 1 }, { "won": 2 }]));
    assert_eq!(
        report["events"],
        json!([
            { "name": "won", "totals": { "cheap": 3, "control": 1 } },
            { "name": "lost", "totals": { "cheap": 1, "control": 0 } },
        ])
    );

    let report = world.report(json!({ "days": 2, "event": "lost" })).await?;
    assert_eq!(column(&report["variants"][""], "events"), json!([{ "lost": 1 }, {}]));
    assert_eq!(report["events"][0]["totals"][""], 5);
    Ok(())
}

#[simulated]
async fn event_names_beyond_the_limit_share_one_count() -> Result {
    let world = World::start(&[("interval", "1s")]).await?;
    let names: Vec<_> = (0..130).map(|number| format!("level_{number}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    world.game(0).emit("ann", &names[..110]).await?;
    world.report(json!({})).await?;
    world.game(0).emit("ann", &[&names[110..], &["level_7"]].concat()).await?;

    let events = world.report(json!({})).await?["events"].take();
    assert_eq!(events.as_array().unwrap().len(), 100);
    assert_eq!(events[0], json!({ "name": "(other)", "totals": { "": 30 } }));
    assert_eq!(events[1], json!({ "name": "level_7", "totals": { "": 2 } }));
    Ok(())
}

#[simulated]
async fn stopping_provider_stores_its_counts_of_events() -> Result {
    let mut world = World::start(&[("interval", "1s")]).await?;
    world.game(1).emit("ann", &["won"]).await?;
    world.cluster.stop_provider(1).await?;

    let report = world.cluster.call_function("analytics.daily", json!({}))?.await?;
    assert_eq!(report["events"], json!([{ "name": "won", "totals": { "": 1 } }]));
    Ok(())
}
