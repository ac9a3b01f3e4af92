//! Panics in the rules, damaged data, missing hosts, and closures.

use std::time::Duration;

use serde_json::json;
use servers::paused;
use tables::backend::{ConditionalWrite, RecordWrite};

use super::game::Room;
use super::{Land, Visitor};
use crate::host::Condition;
use crate::storage::HEADS;
use crate::tests::world::World;
use crate::{Hooks, Refusal};

const FAILED: &str = r#"zone "field" is closed: it has failed"#;

/// Returns a player in `field` with the payload 1, which has come from `hall`.
async fn in_field(land: &Land) -> Visitor<'_> {
    let mut ann = land.enter("ann", "hall").await;
    ann.go("field").await;
    ann
}

/// Follows a player through the restarts of its zone, and returns why it is back.
async fn until_returned(ann: &mut Visitor<'_>) -> String {
    while ann.follow().await[0] == "field" {}
    assert_eq!(ann.ticket.zone, "hall");
    ann.ticket.reason.clone()
}

#[test]
fn restart_refuses_the_input_and_repeats_nothing() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        land.enter("bob", "hall").await.go("field").await;
        ann.send("gather").await;

        assert_eq!(ann.try_send("panic").await.unwrap_err().refusal(), Some(Refusal::Ended));
        assert_eq!(ann.processed().await, 1);
        assert_eq!(ann.follow().await, ["hall", ""]);
        assert_eq!(ann.send("step").await, "2");

        assert_eq!(
            [land.hook_runs("events").await, land.hook_runs("ann").await],
            ["gathered", "+hall Login 0"]
        );
        assert!(land.router.replay(ann.ticket.match_id).await.unwrap()["problem"].is_null());
        land.check().await;
    });
}

/// One message panics itself, and one makes the view panic later in its tick.
#[test]
fn only_the_failing_messages_are_set_aside() {
    paused(async {
        let land = Land::new();
        for _ in 0..6 {
            let texts = ["note a", "panic", "note b", "break view", "note c"];
            land.world
                .run(|tx| tx.each(texts, |tx, it| land.zones.message(tx, "hall", &it.to_owned())))
                .await
                .unwrap();
            land.until("hall", "waiting", 0).await;
        }

        let row = land.until("hall", "state", "sleeping").await;
        assert_eq!(row["set_aside"].as_array().unwrap().len(), 12);
        assert_eq!(land.enter("ann", "hall").await.send("notes").await, ["a b c"; 6].join(" "));
    });
}

/// If `left` fails for a player, only that one has the payload of its entry. A corrected build then continues the zone.
#[test]
fn failing_zone_returns_its_players_and_keeps_its_state() {
    for (command, payload) in [("step", 4), ("break left", 1)] {
        paused(async {
            let land = Land::new();
            let mut ann = in_field(&land).await;
            let mut bob = land.enter("bob", "hall").await;
            bob.go("field").await;
            bob.send("step").await;
            for command in ["note kept", command, "fuse"] {
                ann.send(command).await;
            }

            assert_eq!(until_returned(&mut ann).await, FAILED);
            assert!(
                land.hook_runs("ann")
                    .await
                    .ends_with(&format!("-field Closed {payload}, +hall Returned {payload}"))
            );
            assert!(land.hook_runs("bob").await.ends_with("+hall Returned 2"));
            assert_eq!(ann.go("field").await, ["hall", FAILED]);
            land.check().await;

            let old = ann.join().await.unwrap();
            land.start::<2>("b");
            old.suspend().await;
            land.world.clock.advance(Duration::from_secs(60));
            assert_eq!(ann.go("field").await, ["field", ""]);
            assert_eq!(ann.send("notes").await, "kept");
            land.check().await;
        });
    }
}

#[test]
fn damaged_zone_returns_its_players_until_a_reset() {
    paused(async {
        let land = Land::new();
        let mut ann = in_field(&land).await;
        land.world.kill("a").await;
        let store = &land.router.0.store;
        let version = store.head(ann.ticket.match_id).await.unwrap().unwrap().version;
        let damage = RecordWrite::put(HEADS, store.key(&[ann.ticket.match_id]), vec![1; 20]);
        assert!(
            store.storage.commit(ConditionalWrite::new(damage, version, version + 1, vec![])).await.unwrap()
        );

        land.start::<1>("b");
        assert_eq!(until_returned(&mut ann).await, FAILED);
        land.world.clock.advance(Duration::from_secs(60));
        assert_eq!(ann.go("field").await, ["hall", FAILED]);

        land.router.reset_zone("field").await.unwrap();
        assert_eq!(ann.go("field").await, ["field", ""]);
    });
}

/// Only a host of the crashed build can replay the log.
#[test]
fn orphan_keeps_its_players_and_returns_its_arrivals() {
    for (is_given_up, steps) in [(false, "3"), (true, "2")] {
        paused(async {
            let land = Land::with(World::new(|config| config.orphan_timeout = node::config::Time::secs(1)));
            let mut ann = in_field(&land).await;
            land.until("hall", "state", "sleeping").await;
            ann.send("step").await;
            land.world.kill("a").await;
            land.start::<2>("b");

            let mut bob = land.enter("bob", "hall").await;
            assert_eq!(bob.go("field").await, ["hall", r#"zone "field" is unavailable"#]);
            assert_eq!(land.router.zone("field").await.unwrap()["accounts"], json!(["ann"]));

            if is_given_up {
                land.router.reset_zone("field").await.unwrap();
                until_returned(&mut ann).await;
            } else {
                land.start::<1>("c");
            }
            assert_eq!(ann.send("step").await, steps);
        });
    }
}

/// The zone is empty at the crash, or an operator closes it. The old build then runs only until no zone waits for it.
#[test]
fn orphan_stays_listed_until_its_build_has_saved_it() {
    for is_closed in [false, true] {
        paused(async {
            let land = Land::new();
            let mut ann = in_field(&land).await;
            land.until("hall", "state", "sleeping").await;
            ann.send("note kept").await;
            if !is_closed {
                ann.leave().await;
            }
            land.world.kill("a").await;
            land.start::<2>("b");
            if is_closed {
                land.router.close_zone("field", "").await.unwrap();
                land.router.open_zone("field").await.unwrap();
            }

            // Sleep: on the paused clock, until the orphan is overdue.
            tokio::time::sleep(Duration::from_secs(20)).await;
            assert_ne!(land.router.zone("field").await.unwrap()["state"], "sleeping");
            let old = land.start::<1>("c");
            land.until("field", "state", "sleeping").await;
            old.suspend().await;

            let mut bob = land.enter("bob", "hall").await;
            assert_eq!(bob.go("field").await, ["field", ""]);
            assert_eq!(bob.send("notes").await, "kept");
        });
    }
}

#[test]
fn zone_that_sleeps_without_a_snapshot_becomes_an_orphan() {
    paused(async {
        let land = Land::new();
        land.message("field", "break restore").await.unwrap();
        land.until("field", "waiting", 0).await;
        land.until("field", "state", "sleeping").await;
        land.world.kill("a").await;
        land.start::<2>("b");

        land.world.clock.advance(Duration::from_secs(60));
        // Sleep: on the paused clock, until the deadlines have been read.
        tokio::time::sleep(Duration::from_secs(20)).await;
        land.until("field", "state", "released").await;
        land.router.reset_zone("field").await.unwrap();
    });
}

#[test]
fn sleeping_zone_without_a_host_returns_its_arrivals() {
    paused(async {
        let land = Land::new();
        land.world.kill("a").await;
        land.world.run(|tx| land.zones.send(tx, &["ann"], "hall")).await.unwrap();
        land.world.clock.advance(Duration::from_secs(10));

        let ann = land.enter("ann", "hall").await;
        assert_eq!(
            [&*ann.ticket.zone, &*ann.ticket.reason],
            ["", r#"zone "hall" is closed: no host can load it"#]
        );
        assert_eq!(land.hook_runs("ann").await, "+hall Moved 0, -hall Refused 0");
        land.check().await;
    });
}

#[test]
fn closed_zone_keeps_its_state_and_its_messages() {
    paused(async {
        let land = Land::new();
        let mut ann = in_field(&land).await;
        ann.send("note before").await;
        // A refusal does not make her forget the hall.
        ann.go("club").await;

        assert_eq!(land.router.close_zone("field", "repairs").await.unwrap()["accounts"], json!([]));
        assert_eq!(ann.follow().await, ["hall", r#"zone "field" is closed: repairs"#]);
        land.message("field", "note during").await.unwrap();

        land.router.open_zone("field").await.unwrap();
        assert_eq!(ann.go("field").await, ["field", ""]);
        assert_eq!([ann.send("notes").await, ann.send("step").await], ["before during", "6"]);
    });
}

#[test]
fn full_mailbox_of_a_closed_zone_holds_no_player_back() {
    paused(async {
        let land = Land::new();
        land.router.close_zone("field", "").await.unwrap();
        let mut ann = land.enter("ann", "hall").await;
        for command in ["send field 200", "send field 200", "send void 1"] {
            ann.send(command).await;
        }

        ann.leave().await;
        assert_eq!(land.router.zone("field").await.unwrap()["waiting"], 256);
        assert_eq!(land.message("field", "").await.unwrap_err().refusal(), Some(Refusal::QueueFull));
    });
}

#[test]
fn player_with_too_large_a_payload_keeps_its_last() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        ann.go("quarry").await;
        assert_eq!(ann.go("hall").await, ["hall", ""]);
        assert!(land.hook_runs("ann").await.ends_with("-quarry Rules 1, +hall Rules 1"));
    });
}

#[test]
fn zone_with_a_failing_hook_closes_and_moves_to_a_corrected_build() {
    paused(async {
        let land = Land::with(World::new(|config| config.set_aside_refused_events = false));
        let mut ann = in_field(&land).await;
        ann.join().await.unwrap().set_zone_hooks(Hooks::<Room>::new().on_event(|_, _| Err("a bug"))).unwrap();
        for _ in 0..196 {
            ann.send("harvest").await;
        }
        land.until("field", "closed", "it has failed").await;

        land.start::<2>("b").set_zone_hooks(Hooks::<Room>::new()).unwrap();
        land.world.network.conditions.lock().insert("a".to_owned(), Condition::Draining);
        assert_eq!(until_returned(&mut ann).await, FAILED);
        assert_eq!(ann.send("step").await, "198");
    });
}
