//! How soon a provider leaves a lost global cache leader, in virtual time. One server stands for the old leader
//! behind a proxy and for the new one at its own address. Elections are tested in `crates/consensus`.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use global_cache::config::Mode;
use global_cache::slots::{FIRST, Routes, Slots};
use global_cache::{Config, Server};
use linkstead::testing::simulated;
use net::Security;
use node::Clock;
use node::config::{RaftConfig, Time};
use servers::Poll;
use store::StoreId;
use tables::global_cache_client::client::{Addresses, Client, Env, Groups};
use tables::{Backend, Db, Error, Local, Record, Settings, Table};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::calls::line::{Line, Way};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "counter", id = 1, key = u64, durability = "sync")]
struct Counter {
    #[prost(uint64, tag = "1")]
    count: u64,
}

struct Provider {
    db: Db,
    counters: Table<u64, Counter>,
    _client: Arc<Client>,
}

impl Provider {
    /// `members` are those of the first shard.
    fn start(members: &[SocketAddr], shards: &watch::Sender<Arc<Groups>>) -> Self {
        let node = NodeId::new("game-1").unwrap();
        let clock = Clock::start();
        let env = Env {
            cluster: "test".to_owned(),
            node: node.clone(),
            epoch: Epoch(1),
            security: Security::Insecure,
            clock,
            storages: vec![("memory".to_owned(), StoreId(1))],
            place: Addresses::Listed(members.iter().map(ToString::to_string).collect()),
        };
        let client = Arc::new(Client::new(env).with_groups(shards.subscribe()));

        let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
        let opening = Db::with(Settings::new(node), backend, client.clone(), clock).unwrap();
        client.start(opening.listener()).unwrap();
        let db = opening.done();
        Self { counters: db.table().unwrap(), db, _client: client }
    }

    async fn write(&self, key: u64) -> Result<(), Error> {
        self.db.run(|tx| self.counters.get_or_default(tx, &key).map(drop)).await
    }
}

/// Starts a single-member Raft group, and waits until it leads. Raft uses the port after `port`.
async fn shard(dir: &Path, group: &str, port: u16, epoch: Epoch) -> Server {
    let node = NodeId::new(&format!("{group}-1")).unwrap();
    let raft_addr = SocketAddr::from(([127, 0, 0, 1], port + 1));
    let members = vec![format!("{node}={raft_addr}")];
    let config = Config {
        listen: ([127, 0, 0, 1], port).into(),
        mode: Mode::Raft,
        raft: RaftConfig { listen: Some(raft_addr), data_dir: dir.join(group), members },
        grace: Some(Time::secs(0)),
        group: group.to_owned(),
        ..Config::default()
    };

    let env = global_cache::Env { cluster: "test".into(), node, epoch, security: Security::Insecure };
    let server = global_cache::start(&config, env).await.unwrap();
    let slots = server.slots();
    Poll::every_ms(10).until("the member leads", async || slots.borrow().is_some()).await;
    server
}

/// The leader's connection closes, as after a kill, or stays open and silent, as in a freeze.
#[simulated]
async fn provider_leaves_a_lost_leader_within_five_seconds() {
    for (way, port) in [(Way::Broken, 7730), (Way::Deaf, 7732)] {
        let dir = tempfile::tempdir().unwrap();
        let server = shard(dir.path(), FIRST, port, Epoch(7)).await;
        let line = Line::start(server.addr.to_string());
        let shards = watch::Sender::new(Arc::new(Groups::default()));
        let provider = Provider::start(&[line.addr, server.addr], &shards);
        provider.write(1).await.unwrap();

        line.set(way);
        let served = Poll::every_ms(10).until("a write succeeds", || provider.write(2));
        timeout(Duration::from_secs(5), served).await.expect("it waits for the lost leader");
        server.stop().await;
    }
}

/// The leader's connection stays open but unresponsive. A waiting transaction is served by the next leader in
/// time.
#[simulated]
async fn unresponsive_shard_leader_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let first = shard(dir.path(), FIRST, 7730, Epoch(7)).await;
    let b = shard(dir.path(), "b", 7732, Epoch(8)).await;
    let addresses = |group: &str, addr: SocketAddr| (group.to_owned(), vec![addr.to_string()]);
    for server in [&first, &b] {
        server.meet([addresses(FIRST, first.addr), addresses("b", b.addr)].into());
    }
    let all = Slots::all();
    Poll::every_ms(10).until("the slots have moved", || first.move_slots(&all, "b")).await;

    let line = Line::start(b.addr.to_string());
    let mut routes = Routes::default();
    routes.learn("b", &"0-255@2".parse().unwrap());
    let shards = watch::Sender::new(Arc::new(Groups { routes, places: [addresses("b", line.addr)].into() }));
    let provider = Provider::start(&[first.addr], &shards);
    provider.write(1).await.unwrap();

    line.set(Way::Deaf);
    shards.send_modify(|groups| Arc::make_mut(groups).places = [addresses("b", b.addr)].into());
    // The connection itself would time out after three heartbeats.
    let served = timeout(2 * net::link::PING_INTERVAL, provider.write(2));
    served.await.expect("it waits for the silent leader").unwrap();
}
