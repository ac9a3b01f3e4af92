//! Events that `on_event` refuses, with and without `set_aside_refused_events`.

use std::time::Duration;

use serde_json::Value;
use servers::paused;
use tokio::time::sleep;

use super::Land;
use super::game::HookRuns;
use crate::tests::world::World;

fn land() -> Land {
    Land::with(World::new(|config| config.set_aside_refused_events = true))
}

impl Land {
    async fn refused(&self) -> Vec<Value> {
        self.router.refused_events("").await.unwrap()["events"].as_array().unwrap().clone()
    }

    async fn fix_the_hook(&self) {
        self.world.db.run(|tx| self.runs.put(tx, &"fixed".to_owned(), HookRuns::default())).await.unwrap();
    }
}

#[test]
fn refused_event_lets_players_leave_and_is_applied_once() {
    paused(async {
        let land = land();
        let mut ann = land.enter("ann", "hall").await;
        for command in ["emit weed", "emit wheat", "emit weed"] {
            ann.send(command).await;
        }
        assert_eq!(ann.go("inn").await, ["inn", ""]);
        assert_eq!(land.hook_runs("events").await, "wheat");

        let [first, second] = &land.refused().await[..] else { panic!("two events are set aside") };
        assert_eq!([&first["zone"], &first["account"]], ["hall", "ann"]);
        let [first, second] = [first, second].map(|it| it["event"].as_str().unwrap());
        let again = land.router.apply_refused_events("hall", first).await.unwrap_err();
        assert!(again.to_string().contains("the barn takes no weeds"), "{again}");

        land.fix_the_hook().await;
        land.router.apply_refused_events("hall", first).await.unwrap();
        land.router.drop_refused_events("hall", second).await.unwrap();
        for event in [first, second, "all", "x"] {
            assert!(land.router.apply_refused_events("hall", event).await.is_err(), "{event}");
        }
        assert_eq!(land.hook_runs("events").await, "wheat, weed");
        land.until("hall", "refused_events", 0).await;
    });
}

#[test]
fn outage_and_strict_order_retry() {
    for (sets_aside, event) in [(true, "rain"), (false, "weed")] {
        paused(async {
            let land = Land::with(World::new(|config| config.set_aside_refused_events = sets_aside));
            let mut ann = land.enter("ann", "hall").await;
            ann.send(&format!("emit {event}")).await;
            // Sleep: several attempts, on the paused clock.
            sleep(Duration::from_secs(3)).await;
            assert!(land.refused().await.is_empty());

            land.fix_the_hook().await;
            land.until_runs("events", event).await;
        });
    }
}

/// A hook's error may quote a player, who can write anything.
#[test]
fn words_of_an_outage_are_no_outage() {
    paused(async {
        let land = land();
        land.enter("ann", "hall").await.send("emit rumour").await;
        land.until("hall", "refused_events", 1).await;
    });
}

#[test]
fn refused_events_outlast_a_reset_but_not_their_player() {
    paused(async {
        let land = land();
        for account in ["ann", "bob"] {
            land.enter(account, "hall").await.send("emit weed").await;
        }
        land.router.reset_zone("hall").await.unwrap();
        assert_eq!(land.router.zone("hall").await.unwrap()["refused_events"], 2);
        assert!(land.router.refused_events("void").await.is_err());

        let tables = land.router.0.zones().unwrap().tables;
        tables.erase_events(&land.world.db, &|account| account == "ann").await.unwrap();
        land.fix_the_hook().await;
        assert_eq!(land.router.apply_refused_events("hall", "all").await.unwrap()["events"], 1);
    });
}

#[test]
fn event_has_the_player_that_the_rules_name() {
    paused(async {
        let land = land();
        let mut ann = land.enter("ann", "hall").await;
        ann.send("give eve weed").await;
        land.until("hall", "refused_events", 1).await;
        assert_eq!(land.refused().await[0]["account"], "eve");
    });
}

#[test]
fn event_of_an_erased_player_is_not_kept() {
    paused(async {
        let land = land();
        let mut ann = land.enter("ann", "hall").await;
        let zones = land.router.0.zones().unwrap();
        land.world.db.run(|tx| zones.tables.locations.remove(tx, &zones.key("ann"))).await.unwrap();

        ann.send("emit weed").await;
        ann.send("emit wheat").await;
        land.until_runs("events", "wheat").await;
        assert!(land.refused().await.is_empty());
    });
}
