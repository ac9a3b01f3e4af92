//! Every start order yields the same cluster. A node that starts early logs what it waits for, without
//! repeating itself.

use std::time::Duration;

use client::Client;
use servers::Poll;
use tavern::Tavern;
use tavern::messages::Login;

use super::world::{GLOBAL_CACHE, NODES, SERVICE_MANAGER, World, ready};
use crate::process::{Process, output};

/// How long nodes are left waiting.
const MISSING: Duration = Duration::from_secs(3);
const NO_SERVICE_MANAGER: &str = "waiting for the service manager";
const NO_LINKD: &str = "waiting for linkds";

/// Counts the "waiting for" log lines.
fn complaints(process: &mut Process) -> usize {
    process.output().iter().filter(|line| line.contains("waiting for")).count()
}

/// Waits, then checks that no node flooded its log.
fn left_waiting(waiting: &mut [(&'static str, Process)]) {
    #[allow(clippy::disallowed_methods)]
    // Sleep: the duration of the wait is under test.
    std::thread::sleep(MISSING);
    for (node, process) in waiting {
        let all = complaints(process);
        assert!((1..=3).contains(&all), "{node} logged {all} waiting lines: {:#?}", process.seen);
    }
}

/// A player comes in through either gateway.
async fn serves(world: &World) {
    let connect = async || Client::connect(world.options("ann")).await;
    let client = Poll::every_ms(5).until("a gateway accepts the player", connect).await;
    let login = async || client.request(Tavern::LOGIN, Login::default()).await;
    Poll::every_ms(20).until("a provider responds", login).await;
}

/// Starts `first`, which wait for the service manager, then `rest` in order.
async fn without_a_service_manager(first: &[&'static str], rest: &[&'static str]) {
    let world = World::new();
    let mut waiting: Vec<_> = first.iter().map(|node| (*node, world.start(node))).collect();
    for (node, process) in &mut waiting {
        process.wait_for(NO_SERVICE_MANAGER);
        let status = world.status(node);
        assert_eq!(status["waiting_for"], "directory", "{status}");
    }
    left_waiting(&mut waiting);
    let mut others: Vec<_> = rest.iter().map(|node| (*node, world.start(node))).collect();
    for (node, process) in others.iter_mut().chain(&mut waiting) {
        process.wait_for(&ready(node));
    }
    serves(&world).await;
}

/// Holds: Z-66, Z-20.
#[tokio::test]
async fn early_provider_waits_for_the_service_manager() {
    without_a_service_manager(&["game-1", "game-2"], &[SERVICE_MANAGER, GLOBAL_CACHE, "linkd-1", "linkd-2"])
        .await;
}

/// Holds: Z-66.
#[tokio::test]
async fn early_linkds_wait_for_the_service_manager() {
    without_a_service_manager(&["linkd-1", "linkd-2", "game-1"], &["game-2", SERVICE_MANAGER, GLOBAL_CACHE])
        .await;
}

/// Holds: Z-66.
#[tokio::test]
async fn global_cache_may_start_first_or_last() {
    without_a_service_manager(&[GLOBAL_CACHE], &["game-1", SERVICE_MANAGER, "linkd-1", "game-2", "linkd-2"])
        .await;
    without_a_service_manager(&["game-1"], &[SERVICE_MANAGER, "linkd-2", "linkd-1", "game-2", GLOBAL_CACHE])
        .await;
}

/// Holds: Z-66.
#[tokio::test]
async fn all_at_once_comes_to_the_same_cluster() {
    let world = World::new();
    let mut all: Vec<_> = NODES.into_iter().rev().map(|node| (node, world.start(node))).collect();
    for (node, process) in &mut all {
        process.wait_for(&ready(node));
    }
    serves(&world).await;
}

/// Holds: Z-66, Z-20.
#[tokio::test]
async fn providers_wait_for_a_linkd() {
    let world = World::new();
    let mut service_manager = world.start(SERVICE_MANAGER);
    service_manager.wait_for(&ready(SERVICE_MANAGER));
    let mut games = vec![("game-1", world.start("game-1")), ("game-2", world.start("game-2"))];
    for (_, game) in &mut games {
        let line = game.wait_for(NO_LINKD);
        assert!(line.contains("no linkd is registered"), "{line}");
    }
    left_waiting(&mut games);
    let mut linkds = [("linkd-1", world.start("linkd-1")), ("linkd-2", world.start("linkd-2"))];
    for (node, process) in linkds.iter_mut().chain(&mut games) {
        process.wait_for(&ready(node));
    }
    serves(&world).await;
}

/// A waiting node of any role stops immediately and cleanly.
///
/// Holds: Z-66, G-09.
#[tokio::test]
async fn a_node_that_waits_stops_at_once() {
    let mut world = World::new();
    for node in ["linkd-1", "game-1", GLOBAL_CACHE] {
        // A node that waited for any of these timeouts would outlast the test.
        for setting in
            ["node.stop.close=3600s", "node.stop.drain=3600s", "node.stop.save=3600s", "node.grace=14400s"]
        {
            world.set(node, setting);
        }

        let mut process = world.start(node);
        process.wait_for(NO_SERVICE_MANAGER);
        process.signal("TERM");
        assert!(process.end().success(), "{node}: {:#?}", process.seen);
    }
    // A service manager with no nodes returns an empty topology.
    let mut service_manager = world.start(SERVICE_MANAGER);
    service_manager.wait_for(&ready(SERVICE_MANAGER));
    let (code, out, err) = output(&["topology", "--ops", world.ops(SERVICE_MANAGER), "--json"]);
    assert_eq!((code, out.trim()), (0, "[]"), "{err}");
}
