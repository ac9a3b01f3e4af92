//! Restarts of the service manager.

use std::time::Duration;

use node::discovery::{Claim, ClaimError};
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;

use crate::world::{Server, config, until};

/// After a restart without a store, live nodes stay listed and keep their epochs. Dead ones are removed after
/// the warm-up.
///
/// Holds: H-15, Z-22, Z-23.
#[tokio::test]
async fn restart_loses_no_live_node() {
    let ttl = Duration::from_secs(1);
    let server = Server::start(config(ttl)).await;
    let (game, dying) = (server.join("game-1", "hostA"), server.join("game-2", "hostB"));
    let linkd = server.join("linkd-1", "hostC");
    let mut modules = linkd.service_manager.subscribe("m/");
    game.offer(&["m/7"]);
    dying.offer(&["m/7"]);
    until(&mut modules, &["m/7@game-1", "m/7@game-2"]).await;
    let epochs = (game.service_manager.epoch().await.unwrap(), linkd.service_manager.epoch().await.unwrap());

    let addr = server.kill().await;
    dying.kill();
    let server = Server::start_as("", addr, config(ttl)).await;
    let late = server.join("game-3", "hostD");
    late.offer(&["m/7"]);

    let seen = until(&mut modules, &["m/7@game-1", "m/7@game-3"]).await;
    assert!(
        seen.iter().all(|list| list.contains(&"m/7@game-1".to_owned())),
        "game-1 was there all along: {seen:?}"
    );
    assert!(seen.len() <= 4, "each change is seen once: {seen:?}");
    assert!(linkd.service_manager.connected() && !linkd.service_manager.warming());
    assert_eq!((game.service_manager.current_epoch(), linkd.service_manager.current_epoch()), epochs);
    assert!(late.service_manager.epoch().await.unwrap() > epochs.0.max(epochs.1));
}

/// Registrations and subscriptions made during an outage are sent on reconnect.
#[tokio::test]
async fn changes_during_an_outage_are_not_lost() {
    let server = Server::start(config(Duration::from_secs(1))).await;
    let (game, linkd) = (server.join("game-1", "hostA"), server.join("linkd-1", "hostC"));
    game.service_manager.epoch().await.unwrap();
    linkd.service_manager.epoch().await.unwrap();
    let addr = server.kill().await;
    game.offer(&["m/7"]);
    game.offer(&["m/8"]);
    let mut modules = linkd.service_manager.subscribe("m/");
    let _server = Server::start_as("", addr, config(Duration::from_secs(1))).await;
    until(&mut modules, &["m/8@game-1"]).await;
}

/// The state survives even if no node replays it.
///
/// Holds: H-09, Z-24.
#[tokio::test]
async fn store_keeps_acknowledged_state_across_restart() {
    let (dir, patience) = (tempfile::tempdir().unwrap(), Duration::from_secs(10));
    let stored = || ServiceManagerConfig {
        store: Some(StoreKind::Redb),
        data_dir: dir.path().to_owned(),
        ..config(Duration::from_secs(1))
    };
    let server = Server::start(stored()).await;
    let game = server.join("game-1", "hostA");
    let first = game.service_manager.epoch().await.unwrap();
    let ticket = |value: &str| Claim {
        key: "ticket/1".to_owned(),
        value: value.into(),
        ttl: Duration::from_secs(600),
        outlives_node: true,
    };
    game.service_manager.claim(ticket("game-1"), patience).await.unwrap();
    let ids = game.service_manager.allocate_ids("guild", 10, patience).await.unwrap();
    game.kill();
    let addr = server.kill().await;

    let server = Server::start_as("", addr, stored()).await;
    let other = server.join("game-2", "hostB");
    assert!(other.service_manager.epoch().await.unwrap() > first);
    let second = other.service_manager.claim(ticket("game-2"), patience).await;
    assert_eq!(second, Err(ClaimError::Taken));
    assert_eq!(other.service_manager.allocate_ids("guild", 1, patience).await.unwrap(), ids.end..ids.end + 1);
}
