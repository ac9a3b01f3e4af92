//! A whole cluster in this process, whose parts come and go while a player plays.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::{NodeId, Retry};
use client::{Client, Event, Options};
use linkstead::embedding::{Env, Linkds, Running};
use net::Tcp;
use node::config::{NodeConfig, Time};
use servers::Poll;
use service_manager::ServiceManagerConfig;
use tavern::messages::{Enter, Login, Who};
use tavern::{Rooms, Tavern};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::process::PATIENCE;

pub const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 0);

pub struct Directory {
    pub addr: SocketAddr,
    cancel: CancellationToken,
    over: JoinHandle<()>,
}

impl Directory {
    /// On a port that it can come back to.
    pub fn start() -> Self {
        Self::start_at(net::port::reserve().unwrap())
    }

    pub fn start_at(addr: SocketAddr) -> Self {
        let listener = Tcp::listen(addr).unwrap();
        let parts = service_manager::server::Parts::new(
            &NodeConfig { cluster: "test".into(), ..NodeConfig::default() },
            None,
            None,
        )
        .unwrap();
        let config = ServiceManagerConfig {
            heartbeat: Time::millis(300),
            ttl: Time::millis(1_000),
            probe: Time::millis(300),
            ..ServiceManagerConfig::default()
        };
        let cancel = CancellationToken::new();
        let stop = cancel.clone();
        let over = tokio::spawn(async move {
            service_manager::run(&config, listener, parts, stop).await.unwrap();
        });
        Self { addr, cancel, over }
    }

    pub async fn kill(self) -> SocketAddr {
        self.cancel.cancel();
        within(self.over).await.unwrap();
        self.addr
    }
}

pub fn join(
    service_manager: SocketAddr,
    name: &str,
    role: &str,
) -> (NodeId, node::Directory, CancellationToken) {
    join_with_ops(service_manager, name, role, String::new())
}

/// A node that operators find.
pub fn join_with_ops(
    service_manager: SocketAddr,
    name: &str,
    role: &str,
    ops_address: String,
) -> (NodeId, node::Directory, CancellationToken) {
    let node = NodeId::new(name).unwrap();
    let (cancel, seed) = (CancellationToken::new(), base::hash::bytes(name.as_bytes()));
    let node_config = NodeConfig {
        cluster: "test".into(),
        host: "here".into(),
        service_manager: vec![service_manager.to_string()],
        ..NodeConfig::default()
    };
    let reconnect = net::dial::Backoff::new(Duration::from_millis(10), Duration::from_millis(100), seed);
    let join = node::Join {
        reconnect,
        ..node::Join::new(&node_config, node.clone(), role, ops_address, net::Security::Insecure)
    };
    (node, node::discovery::join(join, cancel.clone()), cancel)
}

async fn linkd(service_manager: SocketAddr, name: &str) -> Arc<linkd::Linkd> {
    guarded_linkd(service_manager, name, linkd::config::Auth::Open, Vec::new()).await
}

/// Starts a linkd with the given authentication.
pub async fn guarded_linkd(
    service_manager: SocketAddr,
    name: &str,
    auth: linkd::config::Auth,
    ticket_keys: Vec<wire::ticket::Key>,
) -> Arc<linkd::Linkd> {
    let (node, service_manager, _) = join(service_manager, name, "linkd");
    let config = linkd::Config {
        listen: ANY,
        ws_listen: linkd::config::Listen::Off,
        provider_listen: ANY,
        workers: 2,
        auth: Some(auth),
        // All of a test comes from one address.
        auth_failures_per_second: 10_000,
        auth_failures_burst: 10_000,
        ..linkd::Config::default()
    };
    let env = linkd::Env { ticket_keys, ..linkd::Env::insecure("test", node, service_manager) };
    Arc::new(within(linkd::start(&config, env)).await.unwrap())
}

/// Starts a provider and returns a token that kills it abruptly.
pub async fn provider(
    service_manager: SocketAddr,
    name: &str,
    server_id: u32,
) -> (Running, CancellationToken) {
    let (node, service_manager, membership) = join(service_manager, name, "provider");
    let env = Env::new("test", node, Linkds::Directory(service_manager));
    let config = linkstead::embedding::Config {
        server_id,
        max_online_new: u32::MAX,
        overload: linkstead::embedding::Overload::for_shared_machine(),
        ..linkstead::embedding::Config::default()
    };
    let running = within(tavern::provider().start(config, env, membership.clone())).await.unwrap();
    within(running.ready()).await;
    (running, membership)
}

pub async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("it took too long")
}

async fn player(linkd: &linkd::Linkd, account: &str) -> Client {
    let client =
        within(Client::connect(Options::new(&linkd.client_addr.to_string(), account).without_reconnect()))
            .await
            .unwrap();
    patiently(&client, Tavern::LOGIN, Login::default()).await;
    client
}

/// Retries retryable refusals, since a linkd may be up before its providers have connected.
async fn patiently<Q, A>(client: &Client, rpc: client::Rpc<Q, A>, request: Q) -> A
where
    Q: prost::Message + Clone,
    A: prost::Message + Default,
{
    let started = Instant::now();
    loop {
        match within(client.request(rpc, request.clone())).await {
            Ok(answer) => return answer,
            Err(error) => {
                assert!(!matches!(error.retry(), Retry::Never), "{error}");
                assert!(started.elapsed() < PATIENCE, "{error}");
                let wait = match error.retry() {
                    Retry::After(span) => Duration::from(span),
                    _ => Duration::from_millis(10),
                };
                // Sleep: the refusal gives the retry delay; retrying at once would flood.
                tokio::time::sleep(wait).await;
            }
        }
    }
}

async fn plays(client: &Client, room: &str) {
    patiently(client, Rooms::ENTER, Enter { room: room.into() }).await;
    let who = patiently(client, Rooms::WHO, Who { room: room.into() }).await;
    assert!(!who.members.is_empty());
}

/// While the service manager is down for longer than every lease, existing and new players are served. When
/// it returns, all nodes register again and providers discover a new linkd without reconfiguration.
///
/// Holds: Z-20, Z-23, H-13, H-15, Z-19.
#[tokio::test(flavor = "multi_thread")]
async fn service_manager_outage_disconnects_no_player() {
    let service_manager = Directory::start();
    let addr = service_manager.addr;
    let first = linkd(addr, "linkd-1").await;
    let (one, _one) = provider(addr, "game-1", 1).await;
    let (_two, _) = provider(addr, "game-2", 2).await;
    let ann = player(&first, "ann").await;
    plays(&ann, "attic").await;

    service_manager.kill().await;
    let dead_since = Instant::now();
    // Longer than the lease of every node.
    while dead_since.elapsed() < Duration::from_millis(2_500) {
        plays(&ann, "attic").await;
        // Sleep: the outage's duration is under test.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let bob = player(&first, "bob").await;
    plays(&bob, "cellar").await;

    let _service_manager = Directory::start_at(addr);
    let second = linkd(addr, "linkd-2").await;
    let cid = player(&second, "cid").await;
    plays(&cid, "attic").await;
    assert!(ann.closed().is_none() && bob.closed().is_none());
    // The new player needs only one worker of the new linkd, and the provider may still be connecting to the other.
    within(one.ready()).await;
}

/// Players are notified of a crashed provider, and its next instance serves them under a newer epoch.
///
/// Holds: Z-08, H-09, Z-24.
#[tokio::test(flavor = "multi_thread")]
async fn lost_provider_is_reported_and_its_restart_serves() {
    let service_manager = Directory::start();
    let linkd = linkd(service_manager.addr, "linkd-1").await;
    let (game, kill) = provider(service_manager.addr, "game-1", 1).await;
    let ann = player(&linkd, "ann").await;
    plays(&ann, "attic").await;
    let old = game.status()["epoch"].as_str().unwrap().parse::<u64>().unwrap();
    kill.cancel();
    within(game.stopped()).await.ok();
    drop(game);
    loop {
        match within(ann.events().next()).await {
            Some(Event::Report(report)) if report.code() == Some(&wire::code::PROVIDER_BROKEN) => break,
            Some(_) => {}
            None => panic!("the connection ended"),
        }
    }
    let (again, _keep) = provider(service_manager.addr, "game-1", 1).await;
    assert!(again.status()["epoch"].as_str().unwrap().parse::<u64>().unwrap() > old);
    within(ann.request(Tavern::LOGIN, Login::default())).await.unwrap();
    plays(&ann, "attic").await;
}

/// With a hundred players on two linkds of two workers each, an account reaches the same provider through
/// either linkd and no room is split.
///
/// Holds: Z-12, Z-05.
#[tokio::test(flavor = "multi_thread")]
async fn rooms_are_not_split_across_linkds() {
    let service_manager = Directory::start();
    let linkds = [linkd(service_manager.addr, "linkd-1").await, linkd(service_manager.addr, "linkd-2").await];
    let _games = [
        provider(service_manager.addr, "game-1", 1).await,
        provider(service_manager.addr, "game-2", 2).await,
    ];
    let mut players = Vec::new();
    for n in 0..100 {
        let client = player(&linkds[n % 2], &format!("p{n}")).await;
        patiently(&client, Rooms::ENTER, Enter { room: format!("room-{}", n % 10) }).await;
        players.push(client);
    }
    for room in 0..10 {
        let who = within(players[0].request(Rooms::WHO, Who { room: format!("room-{room}") })).await.unwrap();
        assert_eq!(who.members.len(), 10, "room-{room}: {:?}", who.members);
    }
}

/// A new client goes to the worker with the fewest sessions, so a linkd uses one core per worker.
#[tokio::test(flavor = "multi_thread")]
async fn the_workers_of_a_linkd_share_its_sessions() {
    let service_manager = Directory::start();
    let linkd = linkd(service_manager.addr, "linkd-1").await;
    let _game = provider(service_manager.addr, "game-1", 1).await;
    let (mut players, mut sessions) = (Vec::new(), [0; 2]);
    for n in 0..20 {
        let account = format!("p{n}");
        // Each login completes before the next starts.
        players.push(player(&linkd, &account).await);
        let who = linkd::router::SessionSelector::Account(base::Account::new(&account).unwrap());
        let found = linkd.lookup(who).await;
        assert_eq!(found.len(), 1, "{found:?}");
        sessions[usize::from(found[0].sid.worker())] += 1;
    }
    assert_eq!(sessions, [10, 10]);
}

/// A provider with a conflicting routing choice is refused. The status names both providers once, however
/// many workers refused it.
#[tokio::test(flavor = "multi_thread")]
async fn choice_conflict_is_shown_in_status() {
    let service_manager = Directory::start();
    let linkd = linkd(service_manager.addr, "linkd-1").await;
    let _first = provider(service_manager.addr, "game-1", 1).await;
    assert_eq!(linkd.status()["clashes"], serde_json::json!([]));
    let (node, membership, cancel) = join(service_manager.addr, "game-2", "provider");
    let env = Env::new("test", node, Linkds::Directory(membership));
    let mut config = linkstead::embedding::Config {
        server_id: 2,
        overload: linkstead::embedding::Overload::for_shared_machine(),
        ..linkstead::embedding::Config::default()
    };
    let choice = linkstead::embedding::ModuleConfig { choice: Some(linkstead::embedding::Choice::Load) };
    config.modules.insert("Tavern".into(), choice);
    let second = within(tavern::provider().start(config, env, cancel.clone())).await.unwrap();
    let clash = async || {
        let clashes = linkd.status()["clashes"].clone();
        match clashes.as_array().map(Vec::as_slice) {
            Some([]) => None,
            Some([one]) => Some(one.as_str().unwrap().to_owned()),
            _ => panic!("{clashes}"),
        }
    };
    let text = Poll::every_ms(20).until("the status shows the clash", clash).await;
    assert!(text.contains("game-1 routes module Tavern by") && text.contains("game-2 by load"), "{text}");
    assert!(!second.is_ready());
}
