//! Two databases on one storage, and two global-cache shards between which all records move during writes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::{Epoch, NodeId};
use global_cache::config::Mode;
use global_cache::server::NotMoved;
use global_cache::slots::{FIRST, Routes, Slots};
use global_cache::{Config, Env as ServerEnv, Server};
use net::Security;
use net::port::reserve;
use node::Clock;
use node::config::{RaftConfig, Time};
use store::StoreId;
use tables::global_cache_client::client::{Addresses, Client, Env, Groups};
use tables::{Backend, Db, Error, Local, Record, Settings, Table};
use tokio::sync::watch;

/// Upper bound for any wait.
const PATIENCE: Duration = Duration::from_secs(60);
const COUNTERS: u64 = 40;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "counter", id = 1, key = u64, durability = "sync")]
struct Counter {
    #[prost(uint64, tag = "1")]
    count: u64,
}

/// A single-member Raft group, which can be stopped and restarted.
async fn global_cache(dir: &Path, group: &str, at: SocketAddr, raft_at: SocketAddr, epoch: u64) -> Server {
    let node = format!("{group}-1");
    let members = vec![format!("{node}={raft_at}")];
    let raft = RaftConfig { listen: Some(raft_at), data_dir: dir.join(group), members };
    let (mode, grace) = (Mode::Raft, Some(Time::secs(0)));
    let config = Config { listen: at, mode, raft, grace, group: group.to_owned(), ..Config::default() };
    let (node, epoch) = (NodeId::new(&node).unwrap(), Epoch(epoch));
    let env = ServerEnv { cluster: "test".into(), node, epoch, security: Security::Insecure };
    global_cache::start(&config, env).await.unwrap()
}

/// Stands in for the service manager by publishing each shard's slots.
fn follow(servers: &[(&'static str, &Server)], known: &watch::Sender<Arc<Groups>>) {
    for (group, server) in servers {
        let (mut slots, known, group) = (server.slots(), known.clone(), *group);
        tokio::spawn(async move {
            loop {
                let now = slots.borrow_and_update().clone();
                known.send_modify(|groups| {
                    now.iter().for_each(|now| Arc::make_mut(groups).routes.learn(group, now));
                });
                if slots.changed().await.is_err() {
                    return;
                }
            }
        });
    }
}

type Provider = (Db, Table<u64, Counter>, Arc<Client>);

fn provider(
    node: &str,
    first: SocketAddr,
    known: &watch::Sender<Arc<Groups>>,
    backend: &Arc<dyn Backend>,
) -> Provider {
    let (cluster, node, clock) = ("test".to_owned(), NodeId::new(node).unwrap(), Clock::start());
    let security = Security::Insecure;
    let addresses = Addresses::Listed(vec![first.to_string()]);
    let (storages, epoch) = (vec![("memory".to_owned(), StoreId(1))], Epoch(1));
    let env = Env { cluster, node: node.clone(), epoch, security, clock, storages, place: addresses };
    let client = Arc::new(Client::new(env).with_groups(known.subscribe()));
    let opening = Db::with(Settings::new(node), backend.clone(), client.clone(), clock).unwrap();
    client.start(opening.listener()).unwrap();
    let db = opening.done();
    let counters = db.table().unwrap();
    (db, counters, client)
}

/// Moves all slots, retrying as needed, since a restarted global cache does not report its progress.
async fn move_all(from: &Server, to: &str) {
    let moving = async {
        while !from.slots().borrow().as_ref().is_some_and(|has| has.0.is_empty()) {
            match from.move_slots(&Slots::all(), to).await {
                // The last ones are seen to be gone a moment later.
                Ok(moved) if moved.slots == 0 => {}
                Ok(moved) => println!("{} slots to {to}, at most {:?} away", moved.slots, moved.longest),
                Err(NotMoved::NotLeader(_) | NotMoved::Refused(_)) => tokio::task::yield_now().await,
                Err(error) => panic!("{error}"),
            }
            from.slots().changed().await.unwrap();
        }
    };
    tokio::time::timeout(PATIENCE, moving).await.expect("they are never moved");
}

/// Increments random counters until stopped, and checks that none goes backwards.
async fn count(task: u64, (db, counters, _): Provider, sure: Arc<AtomicU64>, stop: Arc<AtomicBool>) {
    let mut last = BTreeMap::new();
    for turn in 0_u64.. {
        if stop.load(Ordering::Relaxed) {
            return;
        }
        let key = base::hash::mix(turn * 4 + task) % COUNTERS;
        let counted = db.run(|tx| {
            let counter = counters.get_or_default(tx, &key)?;
            counter.count += 1;
            Ok::<_, Error>(counter.count)
        });
        let count = counted.await.unwrap();
        sure.fetch_add(1, Ordering::Relaxed);
        assert!(last.insert(key, count) < Some(count), "counter {key} went back to {count}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn increments_survive_slot_moves() {
    let dir = tempfile::tempdir().unwrap();
    let (first_at, first_raft, b_at, b_raft) =
        (reserve().unwrap(), reserve().unwrap(), reserve().unwrap(), reserve().unwrap());
    let first = global_cache(dir.path(), FIRST, first_at, first_raft, 7).await;
    let b = global_cache(dir.path(), "b", b_at, b_raft, 8).await;
    let members = BTreeMap::from([
        (FIRST.to_owned(), vec![first_at.to_string()]),
        ("b".to_owned(), vec![b_at.to_string()]),
    ]);
    [&first, &b].into_iter().for_each(|server| server.meet(members.clone()));
    let further = BTreeMap::from([("b".to_owned(), vec![b_at.to_string()])]);
    let known = watch::Sender::new(Arc::new(Groups { routes: Routes::default(), places: further }));
    follow(&[(FIRST, &first), ("b", &b)], &known);

    let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
    let providers = ["game-1", "game-2"].map(|node| provider(node, first_at, &known, &backend));
    let (sure, stop) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
    let begin =
        |task| tokio::spawn(count(task, providers[task as usize % 2].clone(), sure.clone(), stop.clone()));
    let counting: Vec<_> = (0..4_u64).map(begin).collect();

    move_all(&first, "b").await;
    let mut shown = b.statuses();
    let grants = tokio::time::timeout(PATIENCE, shown.wait_for(|status| status.counts.granted > 0));
    drop(grants.await.expect("the second group never decides").unwrap());
    // Back, and the group that gives them away is lost in the middle.
    let all = Slots::all();
    let going = b.move_slots(&all, FIRST);
    let mut came = first.slots();
    let some = came.wait_for(|has| has.as_ref().is_some_and(|has| has.0.len() > 10));
    tokio::select! {
        moved = going => panic!("{moved:?}: it ended too early"),
        some = tokio::time::timeout(PATIENCE, some) => drop(some.expect("nothing moves").unwrap()),
    }
    b.stop().await;
    let b = global_cache(dir.path(), "b", b_at, b_raft, 9).await;
    b.meet(members);
    follow(&[("b", &b)], &known);
    move_all(&b, FIRST).await;
    stop.store(true, Ordering::Relaxed);
    for counted in counting {
        counted.await.unwrap();
    }
    let (db, counters, _) = &providers[0];
    let sum = db.run(|tx| {
        let counts = (0..COUNTERS).map(|key| Ok(counters.get(tx, &key)?.map_or(0, |counter| counter.count)));
        Ok::<u64, Error>(counts.collect::<Result<Vec<_>, Error>>()?.into_iter().sum())
    });
    assert_eq!(sum.await.unwrap(), sure.load(Ordering::Relaxed));
}
