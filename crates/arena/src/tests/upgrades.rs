//! Migrations to a new build, and recordings under other rules.

use std::sync::atomic::Ordering;

use servers::paused;

use super::crashes::play;
use super::duel::*;
use super::health::{abort_cause, owner};
use super::world::{World, eventually};
use crate::{AbortCause, Recording};

#[tokio::test]
async fn handover_migrates_once_and_a_failure_changes_nothing() {
    let world = World::new(|config| config.keep_log = true);
    let a = start::<1>(&world, "a");
    let (id, mut ann) = open(&world, &a, "r").await;
    let mut bob = world.player(&a, "bob", id).await;
    assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
    let before = owner(&a, id).await;
    start::<3>(&world, "broken");
    let error =
        eventually(async || a.hand_over(id, "broken").await.err().filter(|it| it.refusal().is_none())).await;
    assert!(error.to_string().contains("a bug in the migration"), "{error}");
    assert_eq!(owner(&a, id).await, before);

    start::<2>(&world, "b");
    eventually(async || a.hand_over(id, "b").await.ok()).await;
    assert_eq!(play(&world, &mut bob, 1, 1).await, Some(Ok(60)));
    // The recovery starts from the old build's snapshot.
    world.kill("b").await;
    let c = start::<2>(&world, "c");
    assert_eq!(play(&world, &mut ann, 2, 1).await, Some(Ok(70)));
    start::<2>(&world, "d");
    eventually(async || c.hand_over(id, "d").await.ok()).await;
    assert_eq!(play(&world, &mut bob, 2, 0).await, Some(Ok(70)));
    assert!(c.replay(id).await.unwrap()["problem"].is_null());
    let report = duels(&c).recording(id).await.unwrap().verify::<Duel<2>>();
    assert!(report.is_identical() && report.replayed_events.len() == 2, "{report}");
}

#[test]
fn unloaded_match_without_a_host_is_aborted_after_its_deadline() {
    paused(async {
        let world = World::new(|config| config.orphan_timeout = node::config::Time::millis(10));
        let old = start::<2>(&world, "old");
        let (id, _) = open(&world, &old, "r").await;
        unloaded(&world, &old, id, 0).await;
        world.kill("old").await;
        world.clock.advance(DAY);
        assert_eq!(abort_cause(&start::<3>(&world, "new"), id).await, AbortCause::NoHost);
    });
}

#[test]
fn failed_read_does_not_cost_an_unloaded_match_its_snapshot() {
    paused(async {
        let world = World::new(|_| {});
        let old = start::<1>(&world, "old");
        let (id, mut ann) = open(&world, &old, "r").await;
        assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));

        world.network.fails_next_read.store(true, Ordering::Relaxed);
        old.disconnected(&ann.connection);
        unloaded(&world, &old, id, 1).await;

        assert!(!world.network.fails_next_read.load(Ordering::Relaxed));
        assert!(old.0.store.find_head(id).await.unwrap().unwrap().head.final_snapshot().is_some());
    });
}

#[test]
fn export_has_the_whole_match_without_its_secret() {
    paused(async {
        let world = World::new(|config| config.keep_log = true);
        let host = start::<1>(&world, "a");
        let (id, mut ann) = open(&world, &host, "r").await;
        play(&world, &mut ann, 1, 5).await;
        world.clock.advance(DAY);
        play(&world, &mut ann, 2, 0).await;
        let archive = host.archive();
        assert_eq!([archive.next_id(0).await, archive.next_id(id).await], [Ok(Some(id)), Ok(None)]);
        let bytes = archive.read(id).await.unwrap().to_bytes();
        let report = Recording::from_bytes(&bytes).unwrap().verify::<Duel>();
        assert!(report.is_identical() && report.replayed_summary.is_some(), "{report}");
        let secret = world.run(|tx| host.0.allocator.existing(tx, id)).await.unwrap().spec.unwrap().secret;
        assert!(!bytes.windows(secret.len()).any(|it| it == secret));
    });
}

/// The file has format 1, and also fixes the log and the state hash of an event-driven match.
#[test]
fn stored_recording_names_the_first_difference() {
    let bytes = std::fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/duel-1.match")).unwrap();
    let recording = Recording::from_bytes(&bytes).unwrap();
    assert!(recording.verify::<Duel>().is_identical());
    let report = recording.verify::<Duel<2>>().to_string();
    let expected =
        "seat 0 gets another reply at tick 2; event 1 has changed (2 before, 2 now); the result has changed";
    assert!(report.ends_with(expected), "{report}");
    (0..bytes.len()).for_each(|length| assert!(Recording::from_bytes(&bytes[..length]).is_err()));
}
