//! Logins and requests that a provider handles after their client has moved on.

use std::time::Duration;

use bazaar::Bank;
use bazaar::messages::{Open, Transfer};
use client::{Client, Options};
use futures_util::future::join_all;
use servers::Poll;
use servers::proxy::{Proxy, Way};
use servers::{Kind, Server};
use tavern::Rooms;
use tavern::messages::Who;

use super::deployment::{Deployment, open_with_retry};
use crate::process::free_addr;

/// Each linkd logs in at a provider of its own, so freezing the first provider delays the first linkd's logins.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn abandoned_login_does_not_replace_a_newer_one() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("tavern").unwrap();
    let mut cluster = Deployment::new();
    cluster.game = "tavern";
    let slow = free_addr();
    let linkd = |number, addr| {
        let only = format!("linkd.modules.LinksteadSession.providers=[\"game-{number}\"]");
        cluster.linkd_with(number, addr, &[&only])
    };
    let _services = [cluster.service_manager(), cluster.global_cache(&[])];
    let linkds = [linkd(1, &slow), linkd(2, &cluster.players)];
    let games = [1, 2].map(|number| cluster.provider(number, &url).ready());
    // The second provider reserves its session ids while the first can still release the counter.
    cluster.login("early").await;

    games[0].process.signal("STOP");
    let impatient = Options {
        connect_timeout: Duration::from_secs(1),
        reconnect: None,
        ..Options::new(&slow, "ann").without_reconnect()
    };
    assert!(Client::connect(impatient).await.is_err());
    while linkds[0].status().await["sessions"] != 0 {}
    let ann = cluster.login("ann").await;
    games[0].process.signal("CONT");

    linkds[0].shows("/metrics", "linkstead_linkd_attaches_total{").await;
    ann.request(Rooms::WHO, Who { room: "attic".into() }).await.unwrap();
    games[0].shows("/metrics", "{event=\"login_abandoned\"} 1").await;
}

/// The first transfers wait for a record that their provider cannot load, while the session moves.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_keep_their_order_when_the_session_moves() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let mut earlier = cluster.provider(2, &url).ready();
    cluster.open("payee-0").await;
    cluster.open("payee-1").await;
    earlier.stop();
    let isolated = cluster.provider(1, &server.url_at(proxy.port, "bazaar")).ready();
    let ann = cluster.login("ann").await;
    let first = ann.request(Bank::OPEN, Open {}).await.unwrap().first_request;
    let healthy = cluster.provider(2, &url).ready();

    proxy.set(Way::Partitioned);
    let pay = |number: u64| {
        ann.request(
            Bank::TRANSFER,
            Transfer { request: first + number, to: format!("payee-{}", number / 12), coins: 1 },
        )
    };
    let later = async {
        isolated.shows("/readyz", "503").await;
        // Sleep: a session moves once its provider has been unhealthy for 2 s.
        tokio::time::sleep(Duration::from_secs(3)).await;
        let heal = async {
            let has_request = async || healthy.status().await["counts"]["requests"] != 0;
            Poll::every_ms(50).until("the healthy provider has a request", has_request).await;
            proxy.set(Way::Open);
        };
        tokio::join!(join_all((12..24).map(pay)), heal).0
    };
    let (before, after) = tokio::join!(join_all((0..12).map(pay)), later);
    assert!(before.iter().all(Result::is_err), "a request ran after the session had moved: {before:?}");
    let balances: Vec<_> = after.iter().flatten().map(|balance| balance.coins).collect();
    assert!(balances.len() > 1 && balances.is_sorted_by(|a, b| a > b), "{after:?}");
    assert!(!open_with_retry(&ann).await);
}
