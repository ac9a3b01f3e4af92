//! The state that the machines of a simulation share. Nodes see one loopback interface, as in a real test cluster,
//! and a port's number identifies its machine.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::task::Waker;
use std::time::Duration;

use base::hash;
use bytes::Bytes;
use net::machine::{Arrivals, START, Simulator, StepFaults, Usage};
use parking_lot::Mutex;
use tables::TableId;
use tokio::io::DuplexStream;
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::coverage::Uses;
use super::dice::Dice;
use super::machine::{Handle, Job, Machine};
use super::plan::Moment;
use super::wakers::Wakers;
use super::{PACKETS_MAX, PLAYERS, StorageFault};
use crate::Error;

/// The ports that are assigned for port 0. turmoil's own, for outgoing connections, follow them.
const ASSIGNED_PORTS: std::ops::Range<u16> = 20_000..49_152;
/// How far the test's `Instant`s are ahead of those of the nodes.
const PLAYERS_LEAD: Duration = Duration::from_secs(24 * 3_600);
/// A further record has no known writer.
const WRITERS_MAX: usize = 100_000;

/// A change to the simulation that is possible only between two of its steps.
pub type Order = Box<dyn FnOnce(&mut turmoil::Sim<'static>) + Send>;

pub struct World {
    pub tick: Duration,
    /// Outside the state, because a panic may happen under its lock.
    pub first_panic: OnceLock<String>,
    pub uses: Mutex<Uses>,
    wakers: Arc<Wakers>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    hosts: BTreeMap<String, Host>,
    /// Every name that turmoil knows, with the machine that is about to start under it.
    prepared: BTreeMap<String, Option<Machine>>,
    /// The host that last listened on each port.
    ports: BTreeMap<u16, String>,
    orders: Vec<Order>,
    clusters: u32,
    /// As of the last step.
    elapsed: Duration,
    random: Dice,
    digest: u64,
}

/// The state of a machine's name, which outlasts its crashes.
#[derive(Default)]
pub struct Host {
    pub skew_seconds: i32,
    pub storage_fault: Option<StorageFault>,
    /// It crashes at its next write of the game's records.
    pub crash_at_write: Option<Moment>,
    pub step_faults: StepFaults,
    /// Its connections to players close now and then, in place of a packet.
    pub loses_replies: bool,
    /// The latest of the game's records that it has written.
    pub written: VecDeque<(TableId, Bytes)>,
    /// The ports that it has got for port 0. It gets the same ones after a restart.
    assigned_ports: Vec<u16>,
    running: Option<Running>,
}

struct Running {
    handle: Handle,
    /// `None` until its first turn.
    started: Option<Started>,
    assigned_ports_used: usize,
}

/// A machine's runtime, and one moment on its clock and on the simulation's.
struct Started {
    runtime: runtime::Id,
    at: Instant,
    elapsed: Duration,
}

impl World {
    pub fn new(seed: u64, tick: Duration) -> Self {
        let state = Mutex::new(State { random: Dice::new(seed), ..State::default() });
        Self { tick, first_panic: OnceLock::new(), uses: Mutex::default(), wakers: Arc::default(), state }
    }

    pub fn next_cluster(&self) -> u32 {
        let mut state = self.state.lock();
        state.clusters += 1;
        state.clusters - 1
    }

    pub fn add(self: &Arc<Self>, name: &str) -> Machine {
        let machine = Machine::new(name, self.clone());
        let running = Running { handle: machine.handle(), started: None, assigned_ports_used: 0 };
        self.state.lock().hosts.entry(name.to_owned()).or_default().running = Some(running);
        machine
    }

    /// Returns whether this is the first machine of that name.
    pub fn prepare(&self, name: &str, machine: Machine) -> bool {
        let replaced = self.state.lock().prepared.insert(name.to_owned(), Some(machine));
        replaced.is_none()
    }

    pub fn take_prepared(&self, name: &str) -> Option<Machine> {
        self.state.lock().prepared.get_mut(name)?.take()
    }

    /// Assigns the tasks of the current runtime to a machine. Call it at the start of the machine's first turn.
    ///
    /// tokio's clocks start at the real time, so they differ by an amount that no seed decides. Setting them to one time
    /// would make the order of timers depend on that amount. The test calls the code of nodes, which may then compare
    /// `Instant`s of two machines; the test's clock is so far ahead that the result is the same in every run.
    pub async fn claim_runtime(&self, name: &str) {
        let mut elapsed = self.state.lock().elapsed;
        let mut at = Instant::now();
        if name == PLAYERS {
            elapsed += self.tick;
            at += PLAYERS_LEAD;
            tokio::time::advance(PLAYERS_LEAD).await;
            // Sleep: ends this turn, in virtual time.
            tokio::time::sleep(Duration::from_millis(1)).await;
        }

        if let Some(running) = self.state.lock().hosts.get_mut(name).and_then(|host| host.running.as_mut()) {
            running.started = Some(Started { runtime: runtime::Handle::current().id(), at, elapsed });
        }
    }

    pub fn change<T>(&self, name: &str, change: impl FnOnce(&mut Host) -> T) -> Result<T, Error> {
        let mut state = self.state.lock();
        let changed = state.hosts.get_mut(name).map(change);

        changed.ok_or_else(|| {
            let names: Vec<_> = state.hosts.keys().cloned().collect();
            Error::Usage(format!("there is no machine {name}; there are {}", names.join(", ")))
        })
    }

    pub fn check_exists(&self, name: &str) -> Result<(), Error> {
        self.change(name, |_| ())
    }

    pub fn find(&self, name: &str) -> Result<Handle, Error> {
        let handle = self.change(name, |host| Some(host.running.as_ref()?.handle.clone()))?;
        handle.ok_or_else(|| Error::Usage(format!("{name} is not running")))
    }

    pub fn running(&self) -> Vec<String> {
        let state = self.state.lock();
        state.hosts.iter().filter(|(_, host)| host.running.is_some()).map(|(name, _)| name.clone()).collect()
    }

    /// Returns whether the machine was running.
    pub fn remove(&self, name: &str) -> bool {
        self.change(name, |host| host.running.take()).is_ok_and(|running| running.is_some())
    }

    pub fn order(&self, order: Order) {
        self.state.lock().orders.push(order);
    }

    /// Does the work between two steps.
    pub fn end_step(&self, sim: &mut turmoil::Sim<'static>) {
        let orders = {
            let mut state = self.state.lock();
            state.elapsed = sim.elapsed();
            std::mem::take(&mut state.orders)
        };
        orders.into_iter().for_each(|order| order(sim));
        self.wakers.wake_all();
    }

    /// Frees the machines and orders that refer to this world.
    pub fn clear(&self) {
        let state = std::mem::take(&mut *self.state.lock());
        drop(state);
        self.wakers.wake_all();
    }

    /// Adds a packet to the digest.
    pub fn record(&self, bytes: &[u8]) {
        let mut state = self.state.lock();
        let time = hash::mix(state.digest ^ state.elapsed.as_millis() as u64);
        state.digest = hash::mix(time ^ hash::wide(bytes) as u64);
    }

    pub fn digest(&self) -> u64 {
        self.state.lock().digest
    }
}

/// Returns the machine whose task is running. There is none while a crash drops the tasks.
fn current(hosts: &mut BTreeMap<String, Host>) -> Option<(&String, &mut Host)> {
    let id = runtime::Handle::try_current().ok()?.id();
    let runtime_of = |host: &Host| Some(host.running.as_ref()?.started.as_ref()?.runtime);
    hosts.iter_mut().find(|(_, host)| runtime_of(host) == Some(id))
}

impl Simulator for World {
    fn listen(&self, addr: SocketAddr) -> io::Result<(SocketAddr, Arrivals)> {
        let State { hosts, ports, .. } = &mut *self.state.lock();
        let Some((name, Host { assigned_ports, running: Some(running), .. })) = current(hosts) else {
            return Err(io::ErrorKind::NetworkDown.into());
        };

        let mut port = addr.port();
        if port == 0 {
            if running.assigned_ports_used == assigned_ports.len() {
                let free = ASSIGNED_PORTS.into_iter().find(|port| !ports.contains_key(port));
                assigned_ports.push(free.ok_or(io::ErrorKind::AddrInUse)?);
            }
            port = assigned_ports[running.assigned_ports_used];
            running.assigned_ports_used += 1;
        }

        let (sender, arrivals) = mpsc::channel(PACKETS_MAX);
        running.handle.send(Job::Listen { port, arrivals: sender });
        ports.insert(port, name.clone());
        Ok(((Ipv4Addr::LOCALHOST, port).into(), arrivals))
    }

    fn connect(&self, addr: &str) -> oneshot::Receiver<io::Result<DuplexStream>> {
        let (reply, dialled) = oneshot::channel();
        let State { hosts, ports, .. } = &mut *self.state.lock();
        let port =
            addr.parse::<SocketAddr>().ok().filter(|addr| addr.ip().is_loopback()).map(|addr| addr.port());

        let from = current(hosts).and_then(|(_, host)| host.running.as_ref());
        match (from, port.and_then(|port| ports.get_key_value(&port))) {
            (Some(from), Some((&port, to))) => from.handle.send(Job::Connect { to: to.clone(), port, reply }),
            _ => drop(reply.send(Err(io::ErrorKind::ConnectionRefused.into()))),
        }
        dialled
    }

    fn elapsed(&self) -> Duration {
        let mut state = self.state.lock();
        let started = current(&mut state.hosts).and_then(|(_, host)| host.running.as_ref()?.started.as_ref());
        started.map(|started| started.elapsed + started.at.elapsed()).unwrap_or(state.elapsed)
    }

    fn unix_time(&self) -> Duration {
        let skew = current(&mut self.state.lock().hosts).map_or(0, |(_, host)| host.skew_seconds);
        Duration::from_secs(START.as_secs().saturating_add_signed(skew.into())) + self.elapsed()
    }

    fn in_order(&self, waker: &Waker) -> Waker {
        self.wakers.wrap(waker)
    }

    fn record_use(&self, kind: &'static str, name: &dyn Display, usage: Usage<'_>) {
        self.uses.lock().record(kind, name.to_string(), usage);
    }

    fn record_write(&self, table: &'static str, key: Vec<u8>, writer: &str) {
        let writers = &mut self.uses.lock().writers;
        let record = (table, key);
        if writers.len() < WRITERS_MAX || writers.contains_key(&record) {
            writers.insert(record, writer.to_owned());
        }
    }

    fn last_writer(&self, table: &'static str, key: &[u8]) -> Option<String> {
        self.uses.lock().writers.get(&(table, key.to_vec())).cloned()
    }

    fn step_faults(&self) -> StepFaults {
        current(&mut self.state.lock().hosts).map(|(_, host)| host.step_faults).unwrap_or_default()
    }

    fn crash(&self) {
        let State { hosts, orders, .. } = &mut *self.state.lock();
        let Some((name, host)) = current(hosts) else { return };
        host.step_faults.crashes = false;
        host.running = None;

        let name = name.clone();
        orders.push(Box::new(move |sim| sim.crash(&*name)));
    }

    fn fill_random(&self, bytes: &mut [u8]) {
        let mut state = self.state.lock();
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&state.random.number().to_le_bytes()[..chunk.len()]);
        }
    }
}
