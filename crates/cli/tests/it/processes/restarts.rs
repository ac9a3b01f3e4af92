//! Kills and restarts each role under load, and bounds the failures.

use std::time::{Duration, Instant};

use client::{Client, Error, Options};

use super::players::{Players, lost, refused};
use super::world::{SERVICE_MANAGER, World, ready};
use crate::process::PATIENCE;

const PLAYERS: usize = 16;

/// A recovery that waited for the killed node's lease would outlast the test.
fn world_with_long_leases() -> World {
    let mut world = World::new();
    world.set(SERVICE_MANAGER, "service_manager.ttl=3600s");
    world.set(SERVICE_MANAGER, "service_manager.warming=15s");
    world
}

/// Players are unaffected by an outage longer than every lease. Afterwards all nodes return under their old
/// epochs, and new logins succeed.
///
/// Holds: Z-23, H-15.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn service_manager_crash_does_not_affect_players() {
    let mut world = World::new();
    world.set(SERVICE_MANAGER, "service_manager.ttl=3s");
    world.set(SERVICE_MANAGER, "service_manager.heartbeat=500ms");
    let mut nodes = world.start_all();
    let players = Players::begin(&world, PLAYERS).await;
    let before = world.epochs();
    assert_eq!(before.len(), 5, "{before:?}");

    let mut service_manager = nodes.remove(SERVICE_MANAGER).unwrap();
    service_manager.signal("KILL");
    assert!(!service_manager.end().success());
    let died = Instant::now();
    // A new ticket cannot be checked for replay, so the login gets a retryable refusal.
    let newcomer = Options { reconnect: None, ..world.options("newcomer") };
    let refusal = Client::connect(newcomer).await.unwrap_err();
    assert!(matches!(refusal, Error::Refused { name: "BUSY", .. }), "{refusal}");
    while died.elapsed() < Duration::from_secs(4) {
        players.served().await;
    }

    let began = Instant::now();
    let mut service_manager = world.start(SERVICE_MANAGER);
    service_manager.wait_for(&ready(SERVICE_MANAGER));
    while world.epochs() != before {
        assert!(began.elapsed() < PATIENCE, "{:?} instead of {before:?}", world.epochs());
    }
    let newcomer = loop {
        match Client::connect(world.options("newcomer")).await {
            Ok(client) => break client,
            Err(error) => assert!(refused(&error) && began.elapsed() < PATIENCE, "{error}"),
        }
    };
    newcomer.close().await;
    let outcome = players.end().await;
    assert_eq!(outcome.failed().next(), None, "{outcome:?}");
    assert_eq!(outcome.reconnects, 0);
}

/// Its players come back through the other gateway, those of the other one notice nothing, and its next start serves
/// again under a newer epoch.
///
/// Holds: H-09, Z-20.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn players_fail_over_from_a_killed_linkd() {
    let world = world_with_long_leases();
    let mut nodes = world.start_all();
    let players = Players::begin(&world, PLAYERS).await;
    let before = world.epochs()["linkd-1"];
    let mut linkd = nodes.remove("linkd-1").unwrap();
    linkd.signal("KILL");
    assert!(!linkd.end().success());
    players.served().await;

    let mut linkd = world.start("linkd-1");
    linkd.wait_for(&ready("linkd-1"));
    assert!(world.epochs()["linkd-1"] > before);
    let began = Instant::now();
    let through_it = Options { addrs: vec![world.gateway(0).to_owned()], ..world.options("late") };
    let client = Client::connect(through_it).await.unwrap();
    while let Err(error) = client.request(tavern::Tavern::LOGIN, Default::default()).await {
        assert!(refused(&error) && began.elapsed() < PATIENCE, "{error}");
    }
    client.close().await;
    players.served().await;
    let outcome = players.end().await;
    for failed in &outcome.failed {
        // Only the in-flight request may have an unknown outcome.
        assert!(failed.iter().all(|error| refused(error) || lost(error)), "{failed:?}");
        assert!(failed.iter().filter(|error| lost(error)).count() <= 1, "{failed:?}");
    }
    let untouched = outcome.failed.iter().filter(|failed| failed.is_empty()).count();
    assert!((1..PLAYERS).contains(&untouched), "{untouched} players noticed nothing");
    assert_eq!(outcome.reconnects as usize, PLAYERS - untouched);
}

/// Its players go on at the other provider, and its next start takes its share again.
///
/// Holds: H-09, Z-08.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn players_fail_over_from_a_killed_provider() {
    let world = world_with_long_leases();
    let mut nodes = world.start_all();
    let players = Players::begin(&world, PLAYERS).await;
    let before = world.epochs()["game-1"];
    let mut game = nodes.remove("game-1").unwrap();
    game.signal("KILL");
    assert!(!game.end().success());
    // Requests that were on their way end with their deadline at the latest.
    players.served().await;

    let mut game = world.start("game-1");
    game.wait_for(&ready("game-1"));
    assert!(world.epochs()["game-1"] > before);
    players.served().await;
    let began = Instant::now();
    while world.status("game-1")["counts"]["requests"].as_u64() == Some(0) {
        assert!(began.elapsed() < PATIENCE, "the restarted provider gets no requests");
    }
    let outcome = players.end().await;
    for failed in &outcome.failed {
        assert!(failed.iter().all(|error| refused(error) || lost(error)), "{failed:?}");
    }
    assert_eq!(outcome.reconnects, 0, "the gateways live");
}
