//! Sleep, messages, new builds and data, and the size of a zone's stored data.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use servers::paused;

use super::Land;
use super::game::Room;
use crate::host::{Condition, MatchType, data_in_use};
use crate::storage::{DATA, HOSTS};
use crate::tests::world::{Fault, World, eventually, store_rows};

/// Counts the writes of zones and the batches of transactions from now on.
fn count_writes(world: &World) -> Arc<AtomicUsize> {
    let count = Arc::new(AtomicUsize::new(0));
    let [writes, batches] = [count.clone(), count.clone()];
    world.inject(move |_, write| {
        writes.fetch_add((write.guard.table != HOSTS).into(), Ordering::Relaxed);
        None
    });
    *world.network.on_batch.lock() = Some(Box::new(move || _ = batches.fetch_add(1, Ordering::Relaxed)));
    count
}

#[test]
fn sleeping_zone_writes_nothing_and_learns_the_time() {
    paused(async {
        let land = Land::new();
        land.message("hall", "note first").await.unwrap();
        land.until("hall", "state", "sleeping").await;

        let writes = count_writes(&land.world);
        // Sleep: on the paused clock.
        tokio::time::sleep(Duration::from_secs(20)).await;
        assert_eq!(writes.load(Ordering::Relaxed), 0);

        land.world.clock.advance(Duration::from_secs(5 * 3_600));
        assert_eq!(land.enter("ann", "hall").await.send("notes").await, "first 5h");
    });
}

/// The second message arrives while the host hangs at one of the writes from the load to the unload.
#[test]
fn message_counts_once_after_a_crash_at_any_write() {
    let run = async |fault, mut writes: i32| {
        let land = Land::new();
        land.world.inject(move |host, write| {
            let counts = write.guard.table != HOSTS && host == "a";
            writes -= i32::from(counts);
            (counts && writes == 0).then_some(fault)
        });
        land.message("park", "note 1").await.unwrap();
        let hung = land.world.hung().await;
        land.message("park", "note 2").await.unwrap();
        land.world.kill(&hung).await;

        land.start::<1>("b");
        assert_eq!(land.until("park", "state", "sleeping").await["waiting"], 0);
        land.message("park", "report").await.unwrap();
        land.until("park", "state", "sleeping").await;
        assert_eq!(land.hook_runs("events").await, "1 2");
    };
    for fault in [Fault::HangBefore, Fault::HangAfter] {
        (1..=5).for_each(|writes| paused(run(fault, writes)));
    }
}

#[test]
fn zones_that_flood_each_other_keep_the_order() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        let mut bob = land.enter("bob", "closet").await;
        tokio::join!(ann.send("send closet 150"), bob.send("send hall 256"));
        tokio::join!(ann.send("send closet 130"), bob.send("send hall 256"));

        let numbers: Vec<_> = (0..150).chain(0..130).map(|number: u32| number.to_string()).collect();
        ann.leave().await;
        bob.leave().await;
        assert_eq!(land.enter("bob", "closet").await.send("notes").await, numbers.join(" "));
    });
}

#[test]
fn only_walking_waits_for_the_next_commit() {
    paused(async {
        let land = Land::new();
        let ann = land.enter("ann", "park").await;
        let host = ann.join().await.unwrap();

        let mut step = Box::pin(host.input(&ann.connection, ann.input(1, "step")));
        assert!(tokio::time::timeout(Duration::from_secs(5), &mut step).await.is_err());
        land.world.run(|tx| land.zones.send(tx, &["bob"], "park")).await.unwrap();
        assert!(tokio::time::timeout(Duration::from_millis(200), step).await.unwrap().is_ok());
    });
}

/// Only the spec, the name and one snapshot remain, even with `keep_log`. A reset removes those.
#[test]
fn stored_data_does_not_grow_with_visits_and_owners() {
    paused(async {
        let land = Land::with(World::new(|config| config.keep_log = true));
        let mut sizes = Vec::new();
        for rounds in [1, 4] {
            for zone in ["hall", ""] {
                let crowd = &["bob", "eve", "joe", "kim"][..rounds];
                land.world.run(|tx| land.zones.send(tx, crowd, zone)).await.unwrap();
            }
            for _ in 0..rounds {
                for visit in 0..60 {
                    let mut ann = land.enter("ann", "hall").await;
                    ann.send("gather").await;
                    if visit == 50 {
                        ann.join().await.unwrap().suspend().await;
                        land.world.kill("a").await;
                        land.start::<1>("a");
                    }
                    ann.leave().await;
                }
            }
            sizes.push(land.until("hall", "state", "sleeping").await["snapshot_bytes"].as_u64().unwrap());
            assert_eq!(land.router.0.store.all(DATA).await.unwrap().len(), 3);
        }
        // The counters may take another byte each.
        assert!(sizes[1] <= sizes[0] + 4, "{sizes:?}");

        land.router.reset_zone("hall").await.unwrap();
        eventually(async || land.router.0.store.all(DATA).await.unwrap().is_empty().then_some(())).await;
    });
}

#[test]
fn new_build_takes_running_and_sleeping_zones() {
    paused(async {
        let land = Land::new();
        land.message("field", "note old").await.unwrap();
        land.until("field", "state", "sleeping").await;
        let mut ann = land.enter("ann", "hall").await;
        ann.send("gather").await;

        land.start::<2>("b");
        land.world.network.conditions.lock().insert("a".to_owned(), Condition::Draining);
        land.until("hall", "build", "2").await;
        assert_eq!(ann.send("gather").await, "2");
        let hall = ann.ticket.match_id;
        ann.go("field").await;

        let report = land.zones.recording(hall).await.unwrap().verify_zone::<Room<2>>(());
        assert!(
            report.is_identical() && report.from_tick > 0 && report.replayed_events.len() == 1,
            "{report}"
        );
        assert_eq!(ann.send("notes").await, "old");
    });
}

#[test]
fn zone_adopts_new_data_unless_that_panics() {
    paused(async {
        let land = Land::new();
        let publish = |hash: &str| *land.world.network.data.lock() = Some(hash.to_owned());
        let in_use =
            async || data_in_use(&*land.world.storage).await.unwrap().into_keys().collect::<String>();
        publish("1");
        land.message("field", "step").await.unwrap();
        land.until("field", "state", "sleeping").await;
        let mut ann = land.enter("ann", "hall").await;

        publish("2");
        eventually(async || (in_use().await == "2").then_some(())).await;
        land.world.kill("a").await;
        land.start::<1>("b");
        assert_eq!(ann.send("notes").await, "data");

        ann.send("break data").await;
        publish("3");
        assert_eq!(ann.follow().await, ["hall", ""]);
        assert_eq!(in_use().await, "2");
        ann.go("field").await;
        assert_eq!(ann.send("notes").await, "data");

        // It keeps its version in its sleep too, until a corrected build has it.
        land.until("hall", "state", "sleeping").await;
        assert_eq!(ann.go("hall").await, ["hall", ""]);
        land.start::<2>("c");
        ann.join().await.unwrap().suspend().await;
        eventually(async || (ann.send("notes").await == "data data").then_some(())).await;
    });
}

#[test]
fn verify_finds_other_crossings_and_a_dropped_build() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        let id = ann.ticket.match_id;
        ann.send("home").await;
        assert!(land.zones.recording(id).await.unwrap().verify_zone::<Room<2>>(()).has_other_crossings);

        land.until("hall", "state", "sleeping").await;
        let asleep = land.zones.recording(id).await.unwrap();
        assert!(
            asleep.verify_zone::<Room>(()).is_identical() && asleep.verify_zone::<Room<2>>(()).is_identical()
        );
        let forgetful = MatchType { continues: &[], ..MatchType::of_zone::<Room<2>>() };
        assert!(asleep.replay(&forgetful, None, false, None).failure.unwrap().contains("CONTINUES"));
    });
}

#[test]
fn message_after_a_reset_reaches_the_new_zone() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        ann.send("note old").await;
        let reset = |tx: &mut _| {
            land.zones.reset(tx, "hall")?;
            land.zones.message(tx, "hall", &"note new".to_owned())
        };
        land.world.run(reset).await.unwrap();

        land.until("hall", "state", "sleeping").await;
        assert_eq!(land.enter("ann", "hall").await.send("notes").await, "new");
    });
}

#[test]
fn sleeping_zone_wakes_with_other_content() {
    paused(async {
        let land = Land::new();
        land.message("hall", "note old").await.unwrap();
        land.until("hall", "state", "sleeping").await;
        land.world.kill("a").await;

        let host = land.world.host_with("b", |game, _| {
            *game = MatchType { content_hash: || 7, ..MatchType::of_zone::<Room>() }
        });
        host.set_zone_hooks(super::game::hooks(&land.runs)).unwrap();
        host.start();
        assert_eq!(land.enter("ann", "hall").await.send("notes").await, "old");
    });
}

#[test]
fn zone_of_a_new_build_never_starts_on_an_old_one() {
    paused(async {
        let land = Land::new();
        let new = super::start::<2>(&land.world, &land.runs, "full", 0);
        let zones = new.zones_of::<Room<2>>().unwrap();
        land.world.run(|tx| zones.message(tx, "cave", &String::new())).await.unwrap();

        // Sleep: several attempts to wake it, on the paused clock.
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(new.zone("cave").await.unwrap()["state"], "waking");
        land.start::<2>("b");
        assert_eq!(land.until("cave", "state", "sleeping").await["build"], "2");
    });
}

/// `format_1.txt` has a sleeping `field` with a waiting message, a crashed `hall` with Ann, and Bob logged out.
#[test]
fn zones_of_format_1_continue() {
    paused(async {
        let world = World::new(|_| {});
        store_rows(&world.host("loader"), include_str!("format_1.txt")).await;
        let land = Land::with(world);

        let mut ann = land.enter("ann", "inn").await;
        assert_eq!([ann.send("step").await, ann.send("notes").await], ["3", "logged"]);
        let mut bob = land.log_in("bob", "inn", true).await.unwrap();
        assert_eq!(bob.send("step").await, "3");
        let notes = bob.send("notes").await;
        assert!(notes.starts_with("saved ") && notes.ends_with(" waiting"), "{notes}");
        land.check().await;
    });
}

/// The only zone of build 2 follows a full page of others.
#[test]
fn builds_of_all_sleeping_zones_are_listed() {
    paused(async {
        let land = Land::new();
        let names = Vec::from_iter((0..crate::storage::PAGE).map(|number| format!("house {number}")));
        for name in &names {
            land.message(name, "step").await.unwrap();
        }
        for name in &names {
            land.until(name, "state", "sleeping").await;
        }

        land.world.kill("a").await;
        land.start::<2>("b");
        land.message("tower", "step").await.unwrap();
        land.until("tower", "state", "sleeping").await;

        let listed = land.router.unloaded_builds().await.unwrap();
        let found =
            listed["matches"].as_array().unwrap().iter().map(|it| [it["state"].clone(), it["build"].clone()]);
        assert_eq!(Vec::from_iter(found), [["unloaded", "1"], ["unloaded", "2"]]);
    });
}
