//! Providers that cannot use their records, and recovery from the loss of a provider or of all global caches.

use bazaar::Bank;
use bazaar::messages::{Enter, Look, Open};
use client::Client;
use prost::Message;
use servers::cluster::Member;
use servers::proxy::{Proxy, Way};
use servers::{Kind, Poll, Server};
use wire::Rpc;

use super::deployment::{Deployment, Node, open_with_retry};

const READY: &str = "200 ok";
/// The lease ends soon, but waiting for an eviction would outlast any test.
const NO_EVICTION: [&str; 4] = [
    "global_cache.renew=300ms",
    "global_cache.self_release=2s",
    "global_cache.flush=200ms",
    "global_cache.eviction=10m",
];

fn database() -> (Server, String) {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    (server, url)
}

async fn requests(provider: &Node) -> u64 {
    provider.status().await["counts"]["requests"].as_u64().unwrap()
}

async fn players(cluster: &Deployment, name: &str) -> Vec<Client> {
    let mut clients = Vec::new();
    for index in 0..10 {
        let client = cluster.login(&format!("{name}-{index}")).await;
        client.request(Bank::OPEN, Open {}).await.unwrap();
        clients.push(client);
    }
    clients
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_leave_a_provider_without_its_database() {
    let ((server, url), cluster) = (database(), Deployment::new());
    let proxy = Proxy::start(server.port).unwrap();
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let isolated = cluster.provider(1, &server.url_at(proxy.port, "bazaar")).ready();
    let bound = players(&cluster, "bound").await;
    let healthy = cluster.provider(2, &url).ready();

    proxy.set(Way::Broken);
    isolated.shows("/readyz", "the database is unreachable").await;
    // Reads of cached records succeed at either provider, until the sessions move.
    let has_moved = async || {
        bound[0].request(Bank::BALANCE, Look {}).await.unwrap();
        requests(&healthy).await > 0
    };
    // A faster client would exceed the gateway's limit.
    Poll::every_ms(20).until("a session moves", has_moved).await;
    let before = requests(&isolated).await;
    for client in &bound {
        assert!(!client.request(Bank::OPEN, Open {}).await.unwrap().fresh);
    }
    players(&cluster, "new").await;
    assert_eq!(requests(&isolated).await, before);

    proxy.set(Way::Open);
    isolated.shows("/readyz", READY).await;
    players(&cluster, "later").await;
    assert!(requests(&isolated).await > before, "a recovered provider gets new sessions");
}

/// Cuts off a provider's database just before a write of "ann", and starts a second provider.
async fn isolate_before<Q: Message, A: Message + Default>(
    (server, url): &(Server, String),
    cluster: &Deployment,
    (rpc, request): (Rpc<Q, A>, Q),
) -> (Proxy, Client, [Node; 2]) {
    let proxy = Proxy::start(server.port).unwrap();
    let isolated = cluster.provider(1, &server.url_at(proxy.port, "bazaar")).ready();
    let client = cluster.login("ann").await;
    client.request(Bank::ENTER, Enter {}).await.unwrap();
    // This commit is durable, and so are all before it.
    client.request(Bank::OPEN, Open {}).await.unwrap();
    let healthy = cluster.provider(2, url).ready();
    proxy.set(Way::Broken);
    // A `sync` commit times out, and any other is acknowledged.
    let _ = client.request(rpc, request).await;
    (proxy, client, [isolated, healthy])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unacknowledged_commits_do_not_block_their_records() {
    let (database, cluster) = (database(), Deployment::new());
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let (proxy, client, [isolated, _healthy]) =
        isolate_before(&database, &cluster, (Bank::OPEN, Open {})).await;
    assert!(!open_with_retry(&client).await);
    proxy.set(Way::Open);
    isolated.shows("/readyz", READY).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_commits_wait_for_the_database() {
    let (database, cluster) = (database(), Deployment::new());
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let (proxy, client, [mut isolated, _healthy]) =
        isolate_before(&database, &cluster, (Bank::ENTER, Enter {})).await;
    isolated.process.wait_for("records are unavailable");
    // Sleep: longer than a provider waits before it drops unacknowledged commits.
    tokio::time::sleep(std::time::Duration::from_secs(8)).await;
    proxy.set(Way::Open);
    isolated.shows("/readyz", READY).await;
    assert_eq!(client.request(Bank::ENTER, Enter {}).await.unwrap().visits, 3);
}

/// The provider is idle, so no write reveals the outage.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frozen_database_is_reported_and_routing_goes_on() {
    let ((server, url), cluster) = (database(), Deployment::new());
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let provider = cluster.provider(1, &url).ready();
    assert!(cluster.open("ann").await);

    server.signal("STOP").unwrap();
    provider.shows("/metrics", "\nlinkstead_records_failing 1").await;
    provider.shows("/readyz", "503").await;
    cluster.login("ann").await.request(Bank::BALANCE, Look {}).await.unwrap();

    server.signal("CONT").unwrap();
    provider.shows("/readyz", READY).await;
    provider.shows("/metrics", "\nlinkstead_records_failing 0").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn grace_period_applies_only_to_a_used_database() {
    let ((_server, url), cluster) = (database(), Deployment::new());
    let long = ["global_cache.grace=10m"];
    let (_manager, mut cache, _linkd) =
        (cluster.service_manager(), cluster.global_cache(&long), cluster.linkd());
    let mut provider = cluster.provider(1, &url).ready();
    assert!(cluster.open("ann").await);

    cache.stop();
    let mut cache = cluster.global_cache(&long);
    provider.shows("/readyz", "grace period").await;
    provider.stop();
    let mut provider = cluster.provider(1, &url);
    provider.process.wait_for("logged in to the global cache");
    provider.shows("/readyz", "grace period").await;

    cache.stop();
    let _cache = cluster.global_cache(&["global_cache.grace=1s"]);
    let _provider = provider.ready();
    assert!(!cluster.open("ann").await);
}

/// The new leader restores the sessions that the providers have dropped, and must not wait for their eviction.
async fn recovers_from_a_total_outage(grants: &str) {
    let ((_server, url), cluster) = (database(), Deployment::new());
    let (dir, members) = (tempfile::tempdir().unwrap(), Member::several("gc", 3));
    let grants = format!("global_cache.grants={grants}");
    let start = || cluster.global_caches(dir.path(), &members, &[&NO_EVICTION[..], &[&grants]].concat());
    let (_manager, mut caches, _linkd) = (cluster.service_manager(), start(), cluster.linkd());
    let mut providers = [1, 2].map(|number| cluster.provider(number, &url).ready());
    let clients = players(&cluster, "player").await;

    caches.iter_mut().for_each(Node::kill);
    for provider in &mut providers {
        provider.process.wait_for("session lost");
        provider.shows("/readyz", "no lease").await;
    }
    let _caches = start();
    for client in &clients {
        assert!(!open_with_retry(client).await);
    }
    for provider in &providers {
        provider.shows("/readyz", READY).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicated_grants_recover_from_a_total_outage() {
    recovers_from_a_total_outage("replicated").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reclaimed_grants_recover_from_a_total_outage() {
    recovers_from_a_total_outage("reclaim").await;
}

/// With the default lease, the request would exceed a transaction's time limit.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn low_latency_frees_records_within_one_request() {
    let (_server, url) = database();
    let mut cluster = Deployment::new();
    cluster.profile = "low-latency";
    cluster.game_environment = &[("LINKSTEAD_PROVIDER__EXIT_WATCHER__ENABLED", "false")];
    let (_manager, mut cache, linkd) =
        (cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd());
    let mut holder = cluster.provider(1, &url).ready();
    open_with_retry(&cluster.login("ann").await).await;
    let _survivor = cluster.provider(2, &url).ready();

    holder.kill();
    while linkd.status().await["providers"].get("game-1").is_some() {}
    assert!(!cluster.open("ann").await);
    let eviction = cache.process.wait_for("its lease expired");
    assert!(eviction.contains("evicted a provider") && eviction.contains("game-1"), "{eviction}");
}

/// A leader that resumes after a long pause finds every lease expired, but can commit no eviction.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deposed_leader_counts_no_evictions() {
    let ((_server, url), cluster) = (database(), Deployment::new());
    let (dir, members) = (tempfile::tempdir().unwrap(), Member::several("gc", 3));
    let lease = ["global_cache.self_release=3s", "global_cache.flush=100ms", "global_cache.eviction=5s"];
    let (_manager, _linkd) = (cluster.service_manager(), cluster.linkd());
    let mut caches = cluster.global_caches(dir.path(), &members, &lease);
    let _provider = cluster.provider(1, &url).ready();
    let leader = 'found: loop {
        for cache in &mut caches {
            if cache.status().await["sessions"] == 1 {
                break 'found cache;
            }
        }
    };

    leader.process.signal("STOP");
    let before = leader.process.output().len();
    // Sleep: the provider's lease must expire by the paused leader's clock.
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    leader.process.signal("CONT");
    leader.shows("/metrics", "\nlinkstead_arbiter_sessions 0").await;
    assert!(leader.has_metric("linkstead_arbiter_evicted_total 0").await);
    assert!(!leader.process.output()[before..].iter().any(|line| line.contains("evicted")));
}
