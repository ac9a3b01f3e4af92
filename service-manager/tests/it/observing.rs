//! Load reports, takeover of offline nodes' work, and reachability.

use std::sync::Arc;
use std::time::Duration;

use node::config::Time;
use node::discovery::{Load, Loads, Service, Services};
use service_manager::ServiceManagerConfig;
use tokio::sync::watch;

use crate::world::{LIMIT, Server, config};

/// Observers also get the loads of later nodes, and after a service manager restart.
#[tokio::test]
async fn loads_follow_the_subscription_across_restarts() {
    let server = Server::start(config(Duration::from_secs(1))).await;
    let (game, linkd) = (server.join("game-1", "hostA"), server.join("linkd-1", "hostB"));
    let mut loads = linkd.service_manager.observe("m/");
    let online = |online| Load { online, ..Load::default() };
    game.offer(&["m/7"]);
    game.service_manager.report_load(online(5));
    loads_are(&mut loads, &[("game-1", 5)]).await;
    let addr = server.kill().await;
    let server = Server::start_as("", addr, config(Duration::from_secs(1))).await;
    let late = server.join("game-2", "hostC");
    late.service_manager.report_load(online(7));
    late.offer(&["m/8"]);
    loads_are(&mut loads, &[("game-1", 5), ("game-2", 7)]).await;
    game.service_manager.report_load(online(6));
    loads_are(&mut loads, &[("game-1", 6), ("game-2", 7)]).await;
    late.service_manager.leave().await;
    loads_are(&mut loads, &[("game-1", 6)]).await;
}

async fn loads_are(loads: &mut watch::Receiver<Arc<Loads>>, expected: &[(&str, u32)]) {
    let seen = |loads: &Arc<Loads>| {
        let online = loads.iter().map(|(node, (_, load))| (node.as_str(), load.online));
        online.eq(expected.iter().copied())
    };
    let waited = tokio::time::timeout(LIMIT, loads.wait_for(seen)).await.map(|seen| seen.is_ok());
    assert_eq!(waited, Ok(true), "{:?} instead of {expected:?}", loads.borrow());
}

/// A candidate that declines is skipped.
#[tokio::test]
async fn orphaned_work_is_offered_until_taken() {
    let offline_linger = Time(Duration::from_millis(300));
    let config = ServiceManagerConfig { offline_linger, ..config(Duration::from_secs(1)) };
    let server = Server::start(config).await;
    let dying = server.join("game-1", "hostA");
    let epoch = dying.service_manager.epoch().await.unwrap();
    let _timers = dying.service_manager.name_offline("timers");
    let (second, third) = (server.join("game-2", "hostB"), server.join("game-3", "hostC"));
    let (mut declines, mut takes) =
        (second.service_manager.name_offline("timers"), third.service_manager.name_offline("timers"));
    second.service_manager.epoch().await.unwrap();
    third.service_manager.epoch().await.unwrap();
    dying.service_manager.leave().await;
    let asked = tokio::time::timeout(LIMIT, declines.recv()).await.unwrap().unwrap();
    assert_eq!((asked.id.as_str(), asked.node.as_str(), asked.epoch), ("timers", "game-1", epoch));
    drop(asked);
    tokio::time::timeout(LIMIT, takes.recv()).await.unwrap().unwrap().taken();
}

/// It is unmarked once it accepts connections.
///
/// Holds: H-17.
#[tokio::test]
async fn closed_port_is_listed_as_unreachable() {
    let server = Server::start(config(Duration::from_secs(30))).await;
    let (game, linkd) = (server.join("game-1", "hostA"), server.join("linkd-1", "hostB"));
    let addr = net::port::reserve().unwrap();
    let mut services = linkd.service_manager.subscribe("m/");
    let service = Service { name: "m/7".to_owned(), address: addr.to_string(), ..Service::default() };
    game.service_manager.register(vec![service]);
    let mut listed = async |unreachable: bool| {
        let is =
            |services: &Arc<Services>| services.values().any(|instance| instance.unreachable == unreachable);
        let waited = tokio::time::timeout(LIMIT, services.wait_for(is)).await;
        assert!(waited.is_ok_and(|seen| seen.is_ok()));
    };
    listed(true).await;
    let _answers = net::Tcp::listen(addr).unwrap();
    listed(false).await;
}
