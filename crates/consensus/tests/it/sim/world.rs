//! Members of a group on simulated machines, of which each may lose its power, its line, or what it had not flushed. Whoever
//! leads proposes all the time, and what was answered is written down outside.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::NodeId;
use consensus::machine::files::{Files, MemoryFiles};
use consensus::{Config, Env, Error, Group, Member, Part, Room, Status, Storage};
use net::Security;
use net::hello::Role;
use node::Home;
use parking_lot::Mutex;
use store::{Batch, Durability, Store};
use turmoil::Sim;

use super::history;
use super::net::Simulated;
use crate::disk::{Disk, Mood};
use crate::ledger::{Ledger, add};

const PORT: u16 = 7_000;
/// How often each member tries to have something done.
const PACE: Duration = Duration::from_millis(20);

/// What the machines and the test share.
#[derive(Default)]
pub struct Shared {
    pub groups: Mutex<BTreeMap<String, Group<Ledger>>>,
    /// Which commands were answered, and when.
    pub acknowledged: Mutex<Vec<(u64, String)>>,
    pub quiet: AtomicBool,
    /// Why members did not start.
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

/// Snapshots often, and little is kept behind them.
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
        room: Room::told(move || Some(if full.load(Ordering::Relaxed) { 0 } else { 2 }), 1),
        path: "/simulated".into(),
    };
    let env = Env {
        net: kept.net.clone(),
        home: Home::Here,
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
    for count in 0_u64.. {
        // Sleep: the pace of the work, in simulated time.
        tokio::time::sleep(PACE).await;
        if shared.quiet.load(Ordering::Relaxed) || group.leads().is_err() {
            continue;
        }
        let now = || turmoil::sim_elapsed().unwrap_or_default().as_millis() as u64;
        // Of all starts of all machines no two are equal.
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
    /// Machines of these numbers, of which the first `founders` found the group; the others wait to be added.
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
                disk: Disk::new(Mood::Well),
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

    /// Goes on until it is so.
    pub fn until(&mut self, what: &str, is: impl Fn(&Shared) -> bool) {
        let until = self.sim.elapsed() + Duration::from_secs(30);
        while !is(&self.shared) {
            assert!(self.sim.elapsed() < until, "not within 30 s: {what}; {:#?}", self.shared.shown());
            self.step();
        }
    }

    /// The power of a machine goes: what it had not flushed is gone.
    pub fn crash(&mut self, node: &str) {
        self.kept[node].net.cut_off();
        self.sim.crash(node);
        self.shared.groups.lock().remove(node);
        // A machine that dies while it starts says so, and starts again.
        let of_it = format!("{node}: ");
        self.shared.refused.lock().retain(|refused| !refused.starts_with(&of_it));
        self.kept[node].disk.memory.crash();
        self.kept[node].files.crash();
        self.kept[node].disk.set(Mood::Well);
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

    /// Cuts a machine off from all others.
    pub fn cut(&mut self, node: &str) {
        let others: Vec<String> = self.kept.keys().filter(|other| *other != node).cloned().collect();
        others.iter().for_each(|other| self.sim.partition(node, other.as_str()));
    }

    pub fn heal(&mut self, node: &str) {
        let others: Vec<String> = self.kept.keys().filter(|other| *other != node).cloned().collect();
        others.iter().for_each(|other| self.sim.repair(node, other.as_str()));
    }

    /// Waits until somebody leads with a majority.
    pub fn leader(&mut self) -> String {
        self.until("somebody leads", |shared| shared.leader().is_some());
        self.shared.leader().unwrap()
    }

    /// Has what an operator asks for done by whoever leads, and waits for its end.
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

    /// All that was answered is there, once, and all members hold the same. Ends all proposing.
    pub fn settle(&mut self, members: &[String]) -> String {
        self.shared.quiet.store(true, Ordering::Relaxed);
        let names = members.to_vec();
        self.until("all members are where the leader is", move |shared| {
            let groups = shared.groups.lock();
            let all: Vec<Status> =
                names.iter().filter_map(|name| groups.get(name)).map(Group::status).collect();
            let led = all.iter().any(|status| status.part == Part::Leader);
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
