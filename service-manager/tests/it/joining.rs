//! Nodes join, discover each other, leave, crash and are duplicated.

use std::time::Duration;

use node::admin::Client;
use node::config::Time;
use node::discovery::JoinError;
use service_manager::ServiceManagerConfig;

use crate::world::{LIMIT, Server, config, until};

const TTL: Duration = Duration::from_millis(600);

/// Leases that outlast the test, so that their expiry neither disturbs it nor ends a wait.
fn long_leases() -> ServiceManagerConfig {
    ServiceManagerConfig {
        ttl: Time::secs(3_600),
        warming: Some(Time(TTL)),
        ..config(Duration::from_secs(15))
    }
}

/// Holds: H-13.
#[tokio::test]
async fn nodes_see_each_other_come_and_go() {
    let server = Server::start(long_leases()).await;
    let (game, linkd) = (server.join("game-1", "hostA"), server.join("linkd-1", "hostB"));
    let mut modules = linkd.service_manager.subscribe("m/");
    let mut exact = linkd.service_manager.subscribe("m/8");
    game.offer(&["m/7", "m/8", "other"]);
    until(&mut modules, &["m/7@game-1", "m/8@game-1"]).await;
    until(&mut exact, &["m/8@game-1"]).await;
    game.offer(&["m/7"]);
    until(&mut exact, &[]).await;
    until(&mut modules, &["m/7@game-1"]).await;

    let nodes = linkd.service_manager.nodes().await;
    let shown: Vec<_> =
        nodes.iter().map(|node| (node.node.as_str(), node.role.as_str(), node.host.as_str())).collect();
    assert_eq!(shown, [("game-1", "provider", "hostA"), ("linkd-1", "provider", "hostB")]);
    assert_eq!(nodes[0].ops_address, "hostA:7703");
    assert_eq!(nodes[0].epoch, game.service_manager.epoch().await.unwrap());

    let mut operator = Client::connect(&server.ops.to_string()).await.unwrap();
    let topology = operator.topology().await.unwrap();
    assert_eq!(topology[0]["services"][0]["name"], "m/7");
    assert_eq!(operator.status().await.unwrap()["role"], "directory");

    game.service_manager.leave().await;
    until(&mut modules, &[]).await;
}

/// Holds: H-11.
#[tokio::test]
async fn crashed_node_is_removed_when_its_lease_expires() {
    let server = Server::start(config(TTL)).await;
    let before_lease = tokio::time::Instant::now();
    let (game, linkd) = (server.join("game-1", "hostA"), server.join("linkd-1", "hostB"));
    let mut modules = linkd.service_manager.subscribe("m/");
    game.offer(&["m/7"]);
    until(&mut modules, &["m/7@game-1"]).await;
    game.kill();
    until(&mut modules, &[]).await;
    assert!(before_lease.elapsed() > TTL / 2, "removed after {:?}, within its lease", before_lease.elapsed());
}

/// Holds: H-10, BI-112.
#[tokio::test]
async fn duplicate_is_refused_until_the_first_exits() {
    let server = Server::start(long_leases()).await;
    let first = server.join("game-1", "hostA");
    let before = first.service_manager.epoch().await.unwrap();
    let second = server.join("game-1", "hostB");
    let refused = second.service_manager.epoch().await.unwrap_err();
    let hosts = matches!(&refused, JoinError::DuplicateNode { ours, theirs, .. } if ours == "hostB" && theirs == "hostA");
    assert!(hosts, "{refused}");
    assert!(first.service_manager.connected());
    // Its connection closes, so its lease is not awaited.
    first.kill();
    let third = server.join("game-1", "hostC");
    let after = tokio::time::timeout(LIMIT, third.service_manager.epoch()).await.unwrap().unwrap();
    assert!(after > before);
}

/// Holds: H-09.
#[tokio::test]
async fn epochs_grow_across_rapid_restarts() {
    let server = Server::start(config(TTL)).await;
    let mut last = base::Epoch::NONE;
    for _ in 0..5 {
        let node = server.join("game-1", "hostA");
        let epoch = node.service_manager.epoch().await.unwrap();
        assert!(epoch > last, "{epoch} after {last}");
        last = epoch;
        node.service_manager.leave().await;
    }
}

/// Holds: BI-112.
#[tokio::test]
async fn wrong_cluster_error_names_both_clusters() {
    let server = Server::start(config(TTL)).await;
    let refused = server
        .join_cluster("game-1", "hostA", "elsewhere")
        .service_manager
        .epoch()
        .await
        .unwrap_err()
        .to_string();
    assert!(refused.contains("\"linkstead\"") && refused.contains("\"elsewhere\""), "{refused}");
}

#[tokio::test]
async fn operator_can_stop_the_service_manager() {
    let server = Server::start(config(TTL)).await;
    let mut operator = Client::connect(&server.ops.to_string()).await.unwrap();
    assert!(!operator.stop(false).await.unwrap());
    server.ended().await;
}
