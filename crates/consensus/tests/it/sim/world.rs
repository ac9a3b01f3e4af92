//! A Raft group on simulated machines that can crash, be partitioned or lose unflushed writes. The leader
//! proposes continuously, and acknowledged commands are recorded outside the machines.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::NodeId;
use consensus::files::{Files, MemoryFiles};
use consensus::{Config, DiskSpace, Env, Error, Group, Member, RaftRole, Status, Storage};
use net::hello::Role;
use net::{Network, Security};
use node::Placement;
use node::ops::Readiness;
use parking_lot::Mutex;
use store::{Batch, Durability, Store};
use turmoil::Sim;

use super::history;
use super::net::Simulated;
use crate::disk::{Disk, DiskMode};
use crate::ledger::{Ledger, add};

const PORT: u16 = 7_000;
/// Interval between proposals.
const PACE: Duration = Duration::from_millis(20);

/// State shared by the machines and the test.
#[derive(Default)]
pub struct Shared {
    pub groups: Mutex<BTreeMap<String, Group<Ledger>>>,
    pub readiness: Mutex<BTreeMap<String, Readiness>>,
    /// Acknowledged commands and their times.
    pub acknowledged: Mutex<Vec<(u64, String)>>,
    pub quiet: AtomicBool,
    /// Startup errors.
    pub refused: Mutex<Vec<String>>,
}

/// One machine's disk.
#[derive(Clone)]
pub struct Kept {
    pub disk: Arc<Disk>,
    pub files: MemoryFiles,
    pub net: Simulated,
    pub full: Arc<AtomicBool>,
    /// Its configuration names the founders.
    pub founds: Arc<AtomicBool>,
}

pub struct World {
    pub sim: Sim<'static>,
    pub shared: Arc<Shared>,
    pub kept: BTreeMap<String, Kept>,
}

pub fn name(n: usize) -> String {
    format!("n{n}")
}

pub fn member(node: &str) -> Member {
    Member { node: node.to_owned(), address: format!("{node}:{PORT}") }
}

/// Snapshots often and retains few entries.
pub fn eager(config: Config) -> Config {
    Config { snapshot_after: 40, kept_after_snapshot: 10, ..config }
}

async fn run(
    node: String,
    kept: Kept,
    config: Config,
    founders: Vec<Member>,
    shared: Arc<Shared>,
) -> turmoil::Result {
    let full = kept.full.clone();
    let storage = Storage {
        store: kept.disk.clone(),
        files: Arc::new(kept.files.clone()),
        room: DiskSpace::told(move || Some(if full.load(Ordering::Relaxed) { 0 } else { 2 }), 1),
        path: "/simulated".into(),
    };
    let env = Env {
        net: Network::custom(kept.net.clone()),
        home: Placement::Here,
        cluster: "c".into(),
        node: NodeId::new(&node)?,
        role: Role::Arbiter,
        security: Security::Simulated,
        listen: SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT)),
        founders: if kept.founds.load(Ordering::Relaxed) { founders } else { Vec::new() },
        storage,
    };
    let group = match Group::start(config, env, Ledger::default()).await {
        Ok(group) => group,
        Err(error) => {
            shared.refused.lock().push(format!("{node}: {error}"));
            return Ok(());
        }
    };
    shared.groups.lock().insert(node.clone(), group.clone());
    let readiness = Readiness::new(&[]);
    group.show_readiness_in(readiness.clone());
    shared.readiness.lock().insert(node.clone(), readiness);
    for count in 0_u64.. {
        // Sleep: the pace of the work, in simulated time.
        tokio::time::sleep(PACE).await;
        if shared.quiet.load(Ordering::Relaxed) || group.leads().is_err() {
            continue;
        }
        let now = || turmoil::sim_elapsed().unwrap_or_default().as_millis() as u64;
        // Unique across machines and restarts.
        let command = format!("{node}-{}-{count}", now());
        match group.propose(add(&command)).await {
            Ok(sum) => {
                assert_eq!(sum, 1, "a command was applied twice");
                shared.acknowledged.lock().push((now(), command));
            }
            Err(Error::Stopped(_)) => return Ok(()),
            Err(_) => {}
        }
    }
    Ok(())
}

impl World {
    /// The first `founders` machines bootstrap the group; the others wait to be added.
    pub fn new(seed: u64, machines: usize, founders: usize, config: Config) -> Self {
        let sim = turmoil::Builder::new()
            .rng_seed(seed)
            .simulation_duration(Duration::from_secs(600))
            .tick_duration(Duration::from_millis(1))
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(Duration::from_millis(4))
            .enable_random_order()
            .build();
        let mut world = Self { sim, shared: Arc::default(), kept: BTreeMap::new() };
        let found: Vec<Member> = (0..founders).map(|n| member(&name(n))).collect();
        for n in 0..machines {
            let kept = Kept {
                disk: Disk::new(DiskMode::Healthy),
                files: MemoryFiles::default(),
                net: Simulated::default(),
                full: Arc::default(),
                founds: Arc::new(AtomicBool::new(n < founders)),
            };
            world.kept.insert(name(n), kept.clone());
            let founders = found.clone();
            let (config, shared) = (config.clone(), world.shared.clone());
            world.sim.host(name(n), move || {
                run(name(n), kept.clone(), config.clone(), founders.clone(), shared.clone())
            });
        }
        world
    }

    pub fn step(&mut self) {
        self.sim.step().unwrap();
    }

    pub fn pass(&mut self, time: Duration) {
        let until = self.sim.elapsed() + time;
        while self.sim.elapsed() < until {
            self.step();
        }
    }

    /// Runs until `is` holds.
    pub fn until(&mut self, what: &str, is: impl Fn(&Shared) -> bool) {
        let until = self.sim.elapsed() + Duration::from_secs(30);
        while !is(&self.shared) {
            assert!(self.sim.elapsed() < until, "not within 30 s: {what}; {:#?}", self.shared.shown());
            self.step();
        }
    }

    /// Simulates a power loss, which drops unflushed writes.
    pub fn crash(&mut self, node: &str) {
        self.kept[node].net.disconnect();
        self.sim.crash(node);
        self.shared.groups.lock().remove(node);
        // A crash during startup is not a startup failure.
        let of_it = format!("{node}: ");
        self.shared.refused.lock().retain(|refused| !refused.starts_with(&of_it));
        self.kept[node].disk.memory.crash();
        self.kept[node].files.crash();
        self.kept[node].disk.set(DiskMode::Healthy);
    }

    /// A machine dies, and gets a new disk.
    pub fn wipe(&mut self, node: &str) {
        self.crash(node);
        let Kept { disk, files, .. } = &self.kept[node];
        let mut batch = Batch::default();
        store::range_prefix(&**disk, &[], |key, _| {
            batch.remove(key);
        })
        .unwrap();
        disk.write(&batch, Durability::Durable).unwrap();
        files.list().unwrap().iter().for_each(|name| files.remove(name).unwrap());
    }

    pub fn restart(&mut self, node: &str) {
        self.sim.bounce(node);
    }

    /// Partitions a machine from all others.
    pub fn isolate(&mut self, node: &str) {
        let others: Vec<String> = self.kept.keys().filter(|other| *other != node).cloned().collect();
        others.iter().for_each(|other| self.sim.partition(node, other.as_str()));
    }

    pub fn heal(&mut self, node: &str) {
        let others: Vec<String> = self.kept.keys().filter(|other| *other != node).cloned().collect();
        others.iter().for_each(|other| self.sim.repair(node, other.as_str()));
    }

    /// Waits for a leader with a quorum.
    pub fn leader(&mut self) -> String {
        self.until("a leader is elected", |shared| shared.leader().is_some());
        self.shared.leader().unwrap()
    }

    /// Starts an operator command on the leader.
    pub fn operate<F>(&mut self, work: impl FnOnce(Group<Ledger>) -> F + 'static) -> String
    where
        F: Future<Output = Result<(), Error>> + 'static,
    {
        let leader = self.leader();
        let group = self.shared.groups.lock()[&leader].clone();
        let operators = self.sim.elapsed().as_millis();
        self.sim.client(format!("operator-{operators}"), async move {
            work(group).await?;
            Ok(())
        });
        leader
    }

    /// Stops proposing, and checks that all members converge with each acknowledged command applied once.
    pub fn settle(&mut self, members: &[String]) -> String {
        self.shared.quiet.store(true, Ordering::Relaxed);
        let names = members.to_vec();
        self.until("all members are where the leader is", move |shared| {
            let groups = shared.groups.lock();
            let all: Vec<Status> =
                names.iter().filter_map(|name| groups.get(name)).map(Group::status).collect();
            let led = all.iter().any(|status| status.part == RaftRole::Leader);
            let same = |status: &Status| {
                status.applied == all[0].last_entry && status.last_entry == all[0].last_entry
            };
            all.len() == names.len() && led && all.iter().all(same)
        });
        let groups = self.shared.groups.lock();
        let states: Vec<Ledger> = members.iter().map(|name| groups[name].look(Ledger::clone)).collect();
        let acknowledged = self.shared.acknowledged.lock();
        assert_eq!(history::check(&states, &acknowledged, &self.shared.refused.lock()), Ok(()));
        format!("{:?} {:?} {:x}", *acknowledged, self.sim.elapsed(), states[0].order)
    }

    pub fn acknowledged(&self) -> usize {
        self.shared.acknowledged.lock().len()
    }
}

impl Shared {
    pub fn leader(&self) -> Option<String> {
        let groups = self.groups.lock();
        groups.iter().find(|(_, group)| group.leads().is_ok()).map(|(name, _)| name.clone())
    }

    pub fn status(&self, node: &str) -> Option<Status> {
        self.groups.lock().get(node).map(Group::status)
    }

    fn shown(&self) -> Vec<Status> {
        self.groups.lock().values().map(Group::status).collect()
    }
}
