//! Hosts that share a storage and a database, with a fault injector in front of each host's writes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Epoch, LinkSid, NodeId};
use parking_lot::Mutex;
use prost::Message;
use servers::is_paused;
use tables::backend::{Answer, Applied, Batch, ConditionalWrite, Over, RecordWrite, StoreId, Stored};
use tables::{Backend, BackendError, Db, GameClock, Local, Record, Settings, Table, TableId, Tx};
use tokio::runtime::Handle;
use tokio::sync::watch;
use wire::arena::message::{Input, Join, MatchResult, State};
use wire::arena::packets;

use super::game::Range;
use crate::data::{DataError, MatchData};
use crate::host::{
    Condition, Connection, Environment, Host, MatchType, PeerReply, PeerRequest, Pending, Push,
};
use crate::host::{Resources, Sessions, Storage, Tables};
use crate::storage::records::HostRecord;
use crate::{Allocation, Arena, Config, Delivery, Error, Hooks, Match, MatchRequest, Outcome};

/// The rewards of one match.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "rewards", id = 1, key = u64)]
pub struct Rewards {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
    #[prost(uint64, tag = "2")]
    pub results: u64,
}

/// The fate of a conditional write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// It never reaches the storage, and the host hangs.
    HangBefore,
    /// It is applied, and the host hangs.
    HangAfter,
    /// It is applied, and the host receives an error.
    LoseResponse,
}

type Injector = Box<dyn FnMut(&str, &ConditionalWrite) -> Option<Fault> + Send>;

#[derive(Default)]
pub struct Network {
    pub hosts: Mutex<BTreeMap<String, Host>>,
    pub conditions: Mutex<BTreeMap<String, Condition>>,
    /// The hosts whose providers have lacked their records beside a healthy one.
    pub replaced: Mutex<Vec<String>>,
    /// The host that each connection is bound to.
    pub routes: Mutex<BTreeMap<Connection, String>>,
    pub states: Mutex<Vec<(Connection, State)>>,
    pub results: Mutex<Vec<MatchResult>>,
    pub packets: Mutex<Vec<(Connection, packets::Delivery)>>,
    pub injector: Mutex<Option<Injector>>,
    /// The number of heads in each commit that has any.
    pub head_groups: Mutex<Vec<usize>>,
    /// The further time of each such commit.
    pub commit_time: Mutex<Duration>,
    /// Called for each durable batch of transactions.
    pub on_batch: Mutex<Option<Box<dyn FnMut() + Send>>>,
    /// A host's conditional writes wait while its lock is held.
    pauses: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<()>>>>,
    /// Queries of the gateway wait while this is held.
    pub gateway: tokio::sync::Mutex<()>,
    /// The connections that their gateway no longer has.
    pub ended: Mutex<Vec<Connection>>,
    /// `None` for a game without cluster-wide sessions.
    pub sessions: Mutex<Option<Sessions>>,
    pub are_gateways_drained: AtomicBool,
    /// The next read of a part of a match's data fails.
    pub fails_next_read: AtomicBool,
    /// The hosts that hang.
    pub hanging: watch::Sender<Vec<String>>,
    /// The hash of the current data tables.
    pub data: Mutex<Option<String>>,
    /// The hashes in the stored heads at each request to keep a version.
    pub used_when_kept: Mutex<Vec<String>>,
}

impl Network {
    async fn commit_heads(&self, writes: &[ConditionalWrite]) {
        let heads = writes.iter().filter(|write| write.guard.table == crate::storage::HEADS).count();
        self.head_groups.lock().extend((heads > 0).then_some(heads));

        let time = *self.commit_time.lock();
        if heads > 0 && !time.is_zero() {
            // Sleep: on the paused clock.
            tokio::time::sleep(time).await;
        }
    }
}

struct Port(String, Weak<Network>);

impl Environment for Port {
    fn condition(&self) -> Condition {
        self.1
            .upgrade()
            .and_then(|it| it.conditions.lock().get(&self.0).copied())
            .unwrap_or(Condition::Serving)
    }

    fn is_replaced(&self) -> bool {
        self.1.upgrade().is_some_and(|network| network.replaced.lock().contains(&self.0))
    }

    fn admits_clients(&self) -> bool {
        self.1.upgrade().is_none_or(|network| !network.are_gateways_drained.load(Ordering::Relaxed))
    }

    fn push(&self, to: &Connection, push: Push<'_>) {
        match (self.1.upgrade(), push) {
            (Some(network), Push::State(state)) => {
                network.states.lock().push((to.clone(), state.state.clone()))
            }
            (Some(network), Push::Ended(result)) => network.results.lock().push(result.clone()),
            _ => {}
        }
    }

    fn push_packets(&self, to: &Connection, delivery: &packets::Delivery, _: bool) {
        self.1.upgrade().inspect(|network| network.packets.lock().push((to.clone(), delivery.clone())));
    }

    fn bind(&self, connections: Vec<Connection>) -> Pending<'_, Result<(), String>> {
        let routes = connections.into_iter().map(|connection| (connection, self.0.clone()));
        self.1.upgrade().into_iter().zip([routes]).for_each(|(it, routes)| it.routes.lock().extend(routes));
        Box::pin(async { Ok(()) })
    }

    fn unbind(&self, _: Vec<Connection>) -> Pending<'_, ()> {
        Box::pin(async {})
    }

    fn sessions(&self, _: &mut Tx, _: &[&str]) -> Result<Option<Sessions>, tables::Error> {
        Ok(self.1.upgrade().and_then(|network| network.sessions.lock().clone()))
    }

    fn absent(&self, mut connections: Vec<Connection>) -> Pending<'_, Vec<Connection>> {
        let network = self.1.upgrade().unwrap_or_default();
        Box::pin(async move {
            drop(network.gateway.lock().await);
            connections.retain(|it| network.ended.lock().contains(it));
            connections
        })
    }

    fn data<'a>(&'a self, hash: Option<&'a str>) -> Pending<'a, Result<Option<MatchData>, DataError>> {
        let hash = hash.map(str::to_owned).or_else(|| self.1.upgrade()?.data.lock().clone());
        let data =
            hash.map(|hash| MatchData { loaded: Arc::new(hash.clone()), hash, bundle: Default::default() });
        Box::pin(async { Ok(data) })
    }

    fn keep_data<'a>(&'a self, _: &'a MatchData) -> Pending<'a, Result<(), DataError>> {
        let network = self.1.upgrade().unwrap();
        let backend = network.hosts.lock()[&self.0].0.store.storage.backend().unwrap();
        Box::pin(async move {
            let used = crate::host::data_in_use(&*backend).await.unwrap();
            network.used_when_kept.lock().extend(used.into_keys());
            Ok(())
        })
    }

    fn call<'a>(&'a self, node: &'a str, request: PeerRequest) -> Pending<'a, Result<PeerReply, String>> {
        let host = self.1.upgrade().and_then(|it| it.hosts.lock().get(node).cloned());
        Box::pin(async move { Ok(host.ok_or("it is offline")?.serve(request).await) })
    }
}

struct Faulty(String, Arc<dyn Backend>, Weak<Network>);

impl std::fmt::Debug for Faulty {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl Over for Faulty {
    fn over(&self) -> &dyn Backend {
        &*self.1
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let network = self.2.upgrade().unwrap_or_default();
        if table == crate::storage::DATA && network.fails_next_read.swap(false, Ordering::Relaxed) {
            return Box::pin(async { Err(BackendError::Busy { waiting: 0 }) });
        }
        self.1.load(table, key)
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        if let Some(network) = self.2.upgrade() {
            network.on_batch.lock().iter_mut().for_each(|call| call());
        }
        let applied = self.1.apply(batch);
        Box::pin(async move {
            write_time().await;
            applied.await
        })
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        let network = self.2.upgrade().unwrap_or_default();
        let inject = |write| network.injector.lock().as_mut()?(&self.0, write);
        let fault = writes.iter().find_map(inject);
        let pause = network.pauses.lock().entry(self.0.clone()).or_default().clone();
        Box::pin(async move {
            drop(pause.lock().await);
            network.commit_heads(&writes).await;
            let applied = match fault {
                Some(Fault::HangBefore) => Ok(Vec::new()),
                _ => self.1.apply_conditional(writes).await,
            };
            write_time().await;
            match fault {
                None => applied,
                Some(Fault::LoseResponse) => Err(BackendError::Busy { waiting: 0 }),
                Some(_) => {
                    network.hanging.send_modify(|hosts| hosts.push(self.0.clone()));
                    std::future::pending().await
                }
            }
        })
    }
}

/// Lets other tasks run during a write, as they do while the storage's thread works.
async fn write_time() {
    if is_paused() {
        // Sleep: on the paused clock.
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

pub struct World {
    pub storage: Arc<dyn Backend>,
    pub network: Arc<Network>,
    pub db: Db,
    pub config: Config,
    pub clock: GameClock,
    tables: Tables,
    pub rewards: Table<u64, Rewards>,
    /// Hosts hold their backends weakly.
    backends: Mutex<Vec<Arc<dyn Backend>>>,
    last_number: AtomicU64,
}

impl World {
    pub fn new(change: impl FnOnce(&mut Config)) -> Self {
        let (storage, network): (Arc<dyn Backend>, _) =
            (Arc::new(Local::memory(StoreId(1)).unwrap()), Arc::default());
        let backend = Arc::new(Faulty("db".to_owned(), storage.clone(), Arc::downgrade(&network)));
        let db = Db::embedded(Settings::new(NodeId::new("db").unwrap()), backend, Epoch(1)).unwrap();
        let mut config = Config::default();
        if !is_paused() {
            // A busy machine must not make a host slow or dead.
            let long = node::config::Time::secs(60);
            config = Config { lease: long, tick_delay_max: long, start_timeout: long, ..config };
        }
        change(&mut config);
        let (tables, rewards, clock) = (
            Tables::open(&db).unwrap().with_zones(crate::host::ZoneTables::open(&db).unwrap()),
            db.table().unwrap(),
            GameClock::default(),
        );
        db.set_game_clock(clock.clone());
        let (backends, last_number) = Default::default();
        Self { storage, network, db, config, clock, tables, rewards, backends, last_number }
    }

    fn number(&self) -> u64 {
        self.last_number.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Creates a new incarnation of a host, without its background work.
    pub fn host(&self, name: &str) -> Host {
        self.host_with(name, |_, _| {})
    }

    pub fn host_with(&self, name: &str, change: impl FnOnce(&mut MatchType, &mut Resources)) -> Host {
        let network = Arc::downgrade(&self.network);
        let backend: Arc<dyn Backend> =
            Arc::new(Faulty(name.to_owned(), self.storage.clone(), network.clone()));
        let mut resources = Resources {
            node: NodeId::new(name).unwrap(),
            incarnation: self.number(),
            region: String::new(),
            config: self.config.clone(),
            tables: self.tables.clone(),
            storage: Storage::start(Arc::downgrade(&backend), &Handle::current()),
            runtime: Handle::current(),
            clock: self.clock.clone(),
        };
        self.backends.lock().push(backend);
        let mut game = MatchType::of::<Range>();
        change(&mut game, &mut resources);
        let host = Host::new(game, resources, Box::new(Port(name.to_owned(), network)));
        let (coins, results) = (self.rewards.clone(), self.rewards.clone());
        let hooks = Hooks::new()
            .on_event(move |tx, it: Delivery<Range>| {
                coins.get_or_default(tx, &it.match_id).map(|to| to.coins += it.event)
            })
            .on_result(move |tx, it: &Outcome<Range>| {
                results.get_or_default(tx, &it.match_id).map(|to| to.results += 1)
            });
        if !game.is_zone() {
            host.set_hooks(hooks).unwrap();
        }
        self.network.hosts.lock().insert(name.to_owned(), host.clone());
        host
    }

    pub fn start(&self, name: &str) -> Host {
        let host = self.host(name);
        host.start();
        host
    }

    /// Ends a host as a crash would, and spares the others the wait for its lease.
    pub async fn kill(&self, name: &str) {
        let host = self.network.hosts.lock().remove(name).unwrap();
        host.stop(Some(Storage::start(Arc::downgrade(&self.storage), &Handle::current()))).await;
    }

    pub fn inject(&self, injector: impl FnMut(&str, &ConditionalWrite) -> Option<Fault> + Send + 'static) {
        *self.network.injector.lock() = Some(Box::new(injector));
    }

    /// Delays a host's commits and heartbeats until the guard is dropped, as if it were frozen.
    pub async fn pause(&self, name: &str) -> tokio::sync::OwnedMutexGuard<()> {
        let pause = self.network.pauses.lock().entry(name.to_owned()).or_default().clone();
        pause.lock_owned().await
    }

    pub async fn hung(&self) -> String {
        self.network.hanging.subscribe().wait_for(|hosts| !hosts.is_empty()).await.unwrap();
        self.network.hanging.send_replace(Vec::new()).remove(0)
    }

    pub async fn run<T>(&self, code: impl FnMut(&mut Tx) -> Result<T, Error>) -> Result<T, Error> {
        self.db.run(code).await
    }

    /// Allocates a match on this host, whether or not it runs its background work.
    pub async fn allocate(&self, host: &Host, request: &MatchRequest<Range>) -> Allocation {
        let hosts = [record(host)];
        self.run(|tx| host.0.allocator.allocate(tx, &request.erased, (&self.config, &hosts))).await.unwrap()
    }

    pub async fn rewards(&self, id: u64) -> (u64, u64) {
        let rewards = self.db.run(|tx| self.rewards.get(tx, &id)).await.unwrap().unwrap_or_default();
        (rewards.coins, rewards.results)
    }

    /// Returns the ids of the matches that have capacity reserved, on any host.
    pub async fn reserved(&self) -> Vec<u64> {
        let all = self.tables.reservations.scan(.., 100).await.unwrap();
        all.iter().flat_map(|(_, it)| &it.matches).map(|it| it.match_id).collect()
    }

    pub fn connection(&self) -> Connection {
        Connection { sid: LinkSid(self.number()), epoch: Epoch(1), linkd: NodeId::new("linkd").unwrap() }
    }

    /// Returns a new connection and a ticket for it.
    pub async fn player(&self, host: &Host, account: &'static str, id: u64) -> Player {
        let token = eventually(async || host.ticket(account, id).await.ok()).await.token;
        let connection = self.connection();
        Player {
            account,
            join: Join { match_id: id, token, client: connection.sid.0 },
            connection,
            session: 0,
        }
    }
}

impl Drop for World {
    fn drop(&mut self) {
        self.network.hosts.lock().values().for_each(Host::halt);
    }
}

#[derive(Clone)]
pub struct Player {
    pub account: &'static str,
    pub connection: Connection,
    pub join: Join,
    pub session: u64,
}

impl Player {
    pub fn input(&self, sequence: u64, action: u32) -> Input {
        let (match_id, session, body) = (self.join.match_id, self.session, action.encode_to_vec().into());
        Input { match_id, session, sequence, body, ..Input::default() }
    }
}

pub fn record(host: &Host) -> HostRecord {
    let (node, incarnation, build) = (host.0.node.to_string(), host.0.incarnation, Range::BUILD.to_owned());
    HostRecord { node, incarnation, build, capacity: host.0.config.capacity, ..HostRecord::default() }
}

/// Stores a fixture, whose lines have a table, a key and a value in hexadecimal.
pub async fn store_rows(host: &Host, fixture: &str) {
    let bytes = |hex: &str| -> Vec<u8> {
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
    };
    for line in fixture.lines() {
        let [table, key, value] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let record =
            RecordWrite::put(TableId(u32::from_str_radix(table, 16).unwrap()), bytes(key), bytes(value));
        assert!(host.0.store.storage.commit(ConditionalWrite::new(record, 0, 1, Vec::new())).await.unwrap());
    }
}

pub fn arena(host: &Host) -> Arena<Range> {
    host.arena().unwrap()
}

/// A match of `ann` and `bob`.
pub fn request(id: &str, bullets: u32) -> MatchRequest<Range> {
    MatchRequest::new(id, &bullets).player("ann").player("bob")
}

/// Polls until `attempt` returns a value.
#[track_caller]
pub fn eventually<T>(mut attempt: impl AsyncFnMut() -> Option<T>) -> impl Future<Output = T> {
    let caller = std::panic::Location::caller();
    async move {
        for _ in 0..10_000 {
            if let Some(value) = attempt().await {
                return value;
            }
            // Sleep: the interval of the poll.
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
        panic!("timed out waiting at {caller}");
    }
}
