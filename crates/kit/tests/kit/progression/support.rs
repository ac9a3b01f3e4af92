//! The functions with which support sets a player's counters, streaks, pity, energy and variants.

use super::*;

const ROWS: &str = "quests: id=a_ever, counter=wins, goal=99
    quests: id=b_today, counter=wins, goal=99, reset=daily, zone=UTC
    quests: id=c_streak, counter=wins, goal=7, streak=yes, step=daily, zone=UTC
    quests: id=d_later, counter=kit.friends, goal=7, step=daily, zone=UTC, from=2031-12-01 00:00Z
    loot: id=pack, rolls=1
    loot_entries: table=pack, id=dust, weight=1000000000, reward=dust:1
    loot_entries: table=pack, id=crown, weight=1, reward=crown:1, pity=30
    energy: id=stamina, cap=10, interval=10m, overfill=5
    experiments: id=test, version=1, share=100%, variants=a:1|b:0";

impl Game {
    /// Calls a function for Ann, unless the arguments have an account.
    async fn support(&self, function: &str, mut arguments: Value) -> Result<Value> {
        arguments.as_object_mut().unwrap().entry("account").or_insert(json!("ann"));
        self.call(&format!("support.{function}"), arguments).await
    }

    async fn streak(&self) -> Result<u64> {
        Ok(self.progress().await?[2])
    }
}

#[simulated]
async fn counter_moves_its_quests_by_the_difference() -> Result {
    let game = Game::start(ROWS).await?;
    game.add("wins", 10).await?;
    game.cluster.advance(DAY).await?;

    for (before, total, progress) in [(10, 15, [15, 5, 2]), (15, 12, [12, 2, 2]), (12, 3, [3, 0, 2])] {
        let result = game.support("counter.set", json!({ "counter": "wins", "total": total })).await?;
        assert_eq!(result, json!({ "before": before, "after": total }));
        assert_eq!(game.progress().await?, progress);
    }

    for (counter, total) in [("kit.friends", 2), ("xp", 1), ("xp", 0)] {
        game.support("counter.set", json!({ "counter": counter, "total": total })).await?;
    }
    assert_eq!(
        game.support("counter.list", json!({})).await?["counters"],
        json!({ "kit.friends": 2, "wins": 3 })
    );
    Ok(())
}

#[simulated]
async fn restored_streak_continues_with_the_next_step() -> Result {
    let game = Game::start(ROWS).await?;
    game.support("streak.set", json!({ "quest": "c_streak", "streak": 3 })).await?;
    assert_eq!(game.progress().await?, [0, 0, 3]);
    game.add("wins", 1).await?;
    assert_eq!(game.streak().await?, 4);

    game.support("streak.set", json!({ "quest": "c_streak", "streak": 5, "steps": 8 })).await?;
    game.add("wins", 1).await?;
    assert_eq!(game.streak().await?, 5, "a step counts once");
    game.cluster.advance(DAY).await?;
    game.add("wins", 1).await?;
    assert_eq!(
        game.support("streak.show", json!({ "quest": "c_streak" })).await?,
        json!({ "streak": 6, "best": 6, "steps": 9, "has_current_step": true })
    );
    Ok(())
}

#[simulated]
async fn streak_is_lowered_under_every_spelling() -> Result {
    let game = Game::start(ROWS).await?;
    game.support("streak.set", json!({ "quest": "c_streak", "streak": 70 })).await?;
    game.publish(&ROWS.replace("step=daily", "step=00 00 * * *")).await?;

    game.support("streak.set", json!({ "quest": "c_streak", "streak": 2 })).await?;
    assert_eq!(game.streak().await?, 7, "the best streak keeps the quest finished");
    game.support("streak.set", json!({ "quest": "c_streak", "streak": 2, "best": 2 })).await?;
    assert_eq!(game.streak().await?, 2);
    Ok(())
}

#[simulated]
async fn pity_decides_the_next_draws() -> Result {
    let game = Game::start(ROWS).await?;
    game.run(|it, tx, ann| it.loot.draw(tx, ann, "pack", 3)).await?;
    let listed = game.support("pity.list", json!({ "table": "pack" })).await?;
    assert_eq!(listed["entries"], json!([{ "entry": "crown", "pity": 30, "misses": 3 }]));

    game.support("pity.set", json!({ "table": "pack", "entry": "crown", "misses": 28 })).await?;
    let drawn = game.run(|it, tx, ann| it.loot.draw(tx, ann, "pack", 2)).await?;
    assert_eq!(drawn.drops, [Goods::new("dust", 1), Goods::new("crown", 1)]);
    assert_eq!(game.parts().privacy.export(&account(&game.ann)).await?["loot"]["pack"]["draws"], 5);
    Ok(())
}

#[simulated]
async fn energy_regenerates_from_the_set_amount() -> Result {
    let game = Game::start(ROWS).await?;
    for (before, amount) in [(10, 50), (50, 2)] {
        let result = game.support("energy.set", json!({ "energy": "stamina", "amount": amount })).await?;
        assert_eq!(result, json!({ "before": before, "after": amount }));
    }

    game.cluster.advance(25 * MINUTE).await?;
    assert_eq!(game.support("energy.list", json!({})).await?["levels"][0]["amount"], 4);
    Ok(())
}

#[simulated]
async fn cleared_variant_gives_way_to_the_earlier_one() -> Result {
    let game = Game::start(ROWS).await?;
    assert!(game.is_in("test/a").await?);
    game.support("variant.set", json!({ "experiment": "test", "variant": "b" })).await?;
    assert!(game.is_in("test/b").await?);
    assert_eq!(game.explain().await?["experiments"][0]["why"], "set by support");

    let cleared = game.support("variant.clear", json!({ "experiment": "test" })).await?;
    assert_eq!(cleared["after"]["why"], "stored at the first exposure");
    assert!(game.is_in("test/a").await?);
    Ok(())
}

#[simulated]
async fn forced_variant_is_no_exposure_and_ends_with_its_version() -> Result {
    let rows = ROWS.replace("100%", "0%");
    let game = Game::start(&rows).await?;
    game.support("variant.set", json!({ "experiment": "test", "variant": "b" })).await?;
    assert!(game.is_in("test/b").await?);
    assert_eq!(game.parts().privacy.export(&account(&game.ann)).await?["segments"]["exposures"], json!([]));

    game.publish(&rows.replace("version=1", "version=2")).await?;
    assert!(!game.is_in("test/b").await?);
    Ok(())
}

/// Each line has a function, its arguments and a part of the error.
const MISTAKES: &str = r#"counter.set {"counter": "wnis", "total": 1} => only the counters wins, xp
counter.set {"counter": "kit.lines", "total": 1} => no quest or segment names
counter.set {"counter": "a b", "total": 1} => no space
counter.set {"account": "nobody", "counter": "wins", "total": 1} => NO_SUCH_PLAYER
counter.list {"account": "nobody"} => NO_SUCH_PLAYER
streak.set {"quest": "typo", "streak": 1} => no such row
streak.set {"quest": "b_today", "streak": 1} => it has no step
streak.set {"quest": "d_later", "streak": 1} => it is not running
streak.set {"quest": "c_streak", "streak": 2, "best": 1} => at least the streak
streak.set {"account": "nobody", "quest": "c_streak", "streak": 1} => NO_SUCH_PLAYER
pity.set {"table": "typo", "entry": "crown", "misses": 1} => NO_SUCH_TABLE
pity.set {"table": "pack", "entry": "dust", "misses": 1} => with pity
pity.set {"table": "pack", "entry": "crown", "misses": 30} => pity of 30
pity.set {"account": "nobody", "table": "pack", "entry": "crown", "misses": 1} => NO_SUCH_PLAYER
energy.set {"energy": "typo", "amount": 1} => NO_SUCH_ENERGY
energy.set {"energy": "stamina", "amount": 1000001} => at most 1000000
energy.set {"account": "nobody", "energy": "stamina", "amount": 1} => NO_SUCH_PLAYER
variant.set {"experiment": "test", "variant": "c"} => only the variants
variant.clear {"experiment": "typo"} => has no row
variant.set {"account": "nobody", "experiment": "test", "variant": "a"} => NO_SUCH_PLAYER"#;

#[simulated]
async fn each_mistake_is_refused_with_its_cause() -> Result {
    let game = Game::start(ROWS).await?;
    for (call, cause) in MISTAKES.lines().map(|line| line.split_once(" => ").unwrap()) {
        let (function, arguments) = call.split_once(' ').unwrap();
        let error = game.support(function, serde_json::from_str(arguments)?).await.expect_err(call);
        assert!(error.to_string().contains(cause), "{call}: {error}");
    }
    Ok(())
}
