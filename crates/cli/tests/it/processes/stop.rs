//! The documented stop order: providers, gateways, global cache, service manager. No request has an unknown
//! outcome, and every process exits with 0.

use super::players::{Players, refused};
use super::world::{GLOBAL_CACHE, NODES, SERVICE_MANAGER, World, ready};

const PLAYERS: usize = 16;

/// A stopping provider finishes its requests and the other takes over. With no provider, requests get a
/// retryable refusal. No outcome is ever unknown.
///
/// Holds: Z-66, G-02, G-05.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn ordered_stop_is_clean_and_loses_no_request() {
    let mut world = World::new();
    // A node that waited for its drain timeout would outlast the test.
    for node in NODES {
        world.set(node, "node.stop.drain=3600s");
        world.set(node, "node.grace=7200s");
    }

    let mut nodes = world.start_all();
    let players = Players::begin(&world, PLAYERS).await;
    let mut stop = |node: &'static str| {
        let mut process = nodes.remove(node).unwrap();
        process.signal("TERM");
        assert_eq!(process.end().code(), Some(0), "{node}: {:#?}", process.seen);
        assert!(
            process.seen.iter().any(|line| line.contains("stop: finished")),
            "{node}: {:#?}",
            process.seen
        );
    };
    stop("game-1");
    players.served().await;
    stop("game-2");
    let outcome = players.end().await;
    for failed in &outcome.failed {
        assert!(failed.iter().all(refused), "{failed:?}");
    }
    assert_eq!(outcome.reconnects, 0, "a provider's end is no end of a connection");
    stop("linkd-1");
    stop("linkd-2");
    stop(GLOBAL_CACHE);
    stop(SERVICE_MANAGER);
}

/// One node after the other is stopped and started again, and the players play on.
///
/// Holds: G-02.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn rolling_restart_keeps_serving_players() {
    let world = World::new();
    let mut nodes = world.start_all();
    let players = Players::begin(&world, PLAYERS).await;
    for node in [SERVICE_MANAGER, GLOBAL_CACHE, "game-1", "game-2", "linkd-1", "linkd-2"] {
        let mut process = nodes.remove(node).unwrap();
        process.signal("TERM");
        assert_eq!(process.end().code(), Some(0), "{node}: {:#?}", process.seen);
        let mut process = world.start(node);
        process.wait_for(&ready(node));
        nodes.insert(node, process);
        players.served().await;
    }
    let outcome = players.end().await;
    assert!(outcome.said > 0 && outcome.reconnects > 0, "{outcome:?}");
}
