//! The state of a run and its event loop.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Fence, Mono, Span};
use global_cache::slots::Routes;
use servers::Rng;
use tables::backend::{Applied, BackendError, Batch};

use crate::sim::Keep;
use crate::sim::queue::Queue;
use crate::sim::trace::Trace;

use super::calls::{self, HASHES, Wires};
use super::invariants::{Seen, Watch};
use super::item::{Event, Item, name};
use super::keys::{Keys, Seen as Record};
use super::ledger::Ledger;
use super::link::{Direction, Links};
use super::messages::{ConnId, Down, ProcessId, Up};
use super::phase::Phase;
use super::plan::{HEAL, Plan, Setting};
use super::provider::{Clock, Process, Provider};
use super::shard::{self, Shard};
use super::storage::{Storage, failure};
use super::{dependents, indexes};

pub struct World {
    pub plan: Plan,
    pub keys: Keys,
    pub now: Mono,
    pub rng: Rng,
    pub queue: Queue<Item>,
    pub trace: Trace,
    pub links: Links,
    pub storage: Storage,
    /// The changes of each unapplied batch, including those in log entries, by writer and first commit number.
    pub contents: BTreeMap<(ProcessId, u64), BTreeMap<usize, Record>>,
    /// The providers whose batch in flight will reach the storage while they are cut off.
    pub late_batches: BTreeSet<ProcessId>,
    /// The session that made each record's last durable change.
    pub last_writers: BTreeMap<usize, Fence>,
    /// The global cache shards. The first owns the sessions.
    pub shards: Vec<Shard>,
    /// The slots of each shard, as the service manager publishes them.
    pub routes: Routes,
    pub providers: Vec<Provider>,
    pub watch: Watch,
    pub phase: Phase,
    pub ids: u64,
    pub steps: u64,
    /// Records that each provider has changed since the faults ended.
    pub changed: Vec<Vec<bool>>,
    /// Hashes that each has called since then.
    pub called: Vec<Vec<bool>>,
    /// Connections between providers.
    pub wires: Wires,
    /// The listed providers and their epochs.
    pub registry: BTreeMap<usize, u64>,
    pub registry_version: u64,
}

impl World {
    pub fn new(plan: Plan, keep: Keep) -> Self {
        let keys = Keys::new(plan.keys);
        let mut rng = Rng::new(base::hash::mix(plan.seed ^ 0x0077_6f72_6c64));
        let provider = |(who, rate): (usize, &u64)| Provider {
            who,
            life: 0,
            clock: Clock { rate: *rate, offset: 1_000_000 * (who as u64 + 1) },
            process: None,
            paused: false,
            backlog: VecDeque::new(),
        };
        let providers: Vec<Provider> = plan.rates.iter().enumerate().map(provider).collect();
        let mut world = Self {
            storage: Storage::new(&keys),
            shards: (0..plan.groups).map(|_| Shard::new(&plan)).collect(),
            contents: BTreeMap::new(),
            late_batches: BTreeSet::new(),
            last_writers: BTreeMap::new(),
            routes: Routes::default(),
            watch: Watch::new(Ledger::new(&keys), &keys),
            changed: vec![vec![false; plan.keys]; plan.providers],
            called: vec![vec![!plan.calls; HASHES as usize]; plan.providers],
            wires: Wires::default(),
            registry: BTreeMap::new(),
            registry_version: 0,
            keys,
            now: Mono::ZERO,
            queue: Queue::default(),
            trace: Trace::new(keep),
            links: Links::default(),
            providers,
            phase: Phase::Faults,
            ids: 0,
            steps: 0,
            plan,
            rng: rng.clone(),
        };
        (0..world.shards.len()).for_each(|group| world.start_leader(group));
        if world.shards.len() > 1 {
            world.after(Span::ZERO, Item::Carry);
        }
        for who in 0..world.providers.len() {
            world.queue.push(Mono(rng.below(300_000)), Item::Start { who });
        }
        for at in 0..world.plan.faults.len() {
            world.queue.push(world.plan.faults[at].0, Item::Fault(at));
        }
        world.queue.push(HEAL, Item::Heal);
        world
    }

    /// Runs to the end or to the first violation.
    pub fn run(&mut self) {
        while let Some((at, item)) = self.queue.pop() {
            self.now = self.now.max(at);
            self.watch.ledger.now = self.now;
            if self.watch.violation.is_some() || self.is_over() {
                return;
            }
            self.steps += 1;
            self.happen(item);
        }
    }

    pub fn after(&mut self, span: Span, item: Item) {
        self.queue.push(self.now + span, item);
    }

    pub fn say(&mut self, what: impl FnOnce() -> String) {
        self.trace.say(self.now, what);
    }

    pub fn see(&mut self, seen: &Seen<'_>) {
        self.watch.see(self.now, seen);
    }

    pub(super) fn happen(&mut self, item: Item) {
        match item {
            Item::At { group, event } => self.at_shard(group, event),
            Item::Carry => self.carry(),
            Item::Load { pid, load } => {
                let stored = self.storage.get(load.table, &load.key).cloned();
                self.answer(pid, Event::Loaded { load, result: Ok(stored) });
            }
            Item::Raise { pid, evicted } => self.raise(pid, evicted),
            Item::Apply { pid, batch } => self.apply(pid, &batch),
            Item::LateBatch { pid, batch } => drop(self.store(pid, &batch)),
            Item::Call { pid, call } => {
                call(self, pid);
                self.answer(pid, Event::Responded);
                self.crash_sometimes(pid);
            }
            Item::In { pid, event } => self.to(pid, event),
            Item::Fault(at) => self.fault(self.plan.faults[at].1),
            Item::Resume { who, life } => {
                if self.providers[who].life == life {
                    self.resume(who);
                }
            }
            Item::Start { who } => self.start(who),
            Item::List { who, life, listed } => self.list(who, life, listed),
            Item::Heal => self.heal(),
        }
    }

    /// Delivers a storage response to a provider.
    fn answer(&mut self, pid: ProcessId, event: Event) {
        let takes = Span::micros(self.rng.between(50, 1_000));
        self.after(takes, Item::In { pid, event });
    }

    fn raise(&mut self, pid: ProcessId, evicted: Vec<tables::global_cache_client::Evicted>) {
        if self.storage.refuses(self.now, pid.who) {
            let wait = self.rng.millis(10, 200);
            return self.after(wait, Item::Raise { pid, evicted });
        }
        for one in evicted.clone() {
            self.say(|| format!("{pid}: the minimum fencing token of {} is {}", name(&one.node), one.below));
            self.see(&Seen::Raised { node: one.node.as_ref(), below: one.below });
            self.storage.raise(one.node, one.below);
        }
        self.answer(pid, Event::Raised(evicted));
    }

    fn apply(&mut self, pid: ProcessId, batch: &Batch) {
        let result = self.make(pid, batch);
        self.answer(pid, Event::Applied { result });
        self.crash_sometimes(pid);
    }

    fn make(&mut self, pid: ProcessId, batch: &Batch) -> Result<Applied, BackendError> {
        if self.storage.refuses(self.now, pid.who) {
            return Err(failure());
        }
        self.store(pid, batch)
    }

    fn store(&mut self, pid: ProcessId, batch: &Batch) -> Result<Applied, BackendError> {
        let result = self.storage.apply(batch);
        match indexes::check(&self.storage) {
            Ok(entries) => self.watch.tally.entries_checked += entries as u64,
            Err(why) => self.watch.fail("an index matches its table", self.now, why),
        }
        match dependents::check(&self.storage) {
            Ok(writes) => self.watch.tally.entries_checked += writes,
            Err(why) => self.watch.fail("dependent records are coherent", self.now, why),
        }
        self.say(|| {
            let (fence, first, last) = (batch.fence, batch.first.0, batch.last.0);
            format!("{pid}: batch {first}-{last} under {fence}: {result:?}")
        });
        if result == Ok(Applied::Now) {
            let contents = self.contents.remove(&(pid, batch.first.0)).unwrap_or_default();
            self.last_writers.extend(contents.keys().map(|key| (*key, batch.fence)));
            self.see(&Seen::Applied { pid, batch, contents: &contents });
            self.watch.ledger.applied(pid, batch.first.0);
            self.see(&Seen::Stored);
            self.check_rows();
        }
        if let Err(why) = &result {
            self.see(&Seen::Refused { pid, fence: batch.fence, why });
        }
        if result.is_ok() && self.storage.forgets(self.now) {
            return Err(failure());
        }
        result
    }

    /// Connects to a shard's leader, if there is one and it is reachable.
    pub fn connect(&mut self, pid: ProcessId, group: usize) -> Option<ConnId> {
        let server = self.shards[group].server.as_mut().filter(|_| !self.links.is_shut(pid.who, self.now))?;
        let conn = self.links.open(pid, group);
        server.opened(conn);
        Some(conn)
    }

    /// Closes a connection from the provider's side. The global cache notices after a random delay.
    pub fn hang_up(&mut self, conn: ConnId) {
        self.links.silence(conn, Direction::Up);
        self.links.silence(conn, Direction::Down);
        let wait = self.rng.millis(1, 400);
        self.over(conn, wait, shard::Event::Disconnected { conn });
    }

    pub fn send_down(&mut self, conn: ConnId, down: Down) {
        let Some(pid) = self.links.get(conn).map(|link| link.pid) else { return };
        if let Some(at) = self.links.arrives(conn, Direction::Down, self.now, &mut self.rng) {
            self.queue.push(at, Item::In { pid, event: Event::Down { conn, down } });
        }
    }

    pub fn send_up(&mut self, conn: ConnId, up: Up) {
        if let Some(at) = self.links.arrives(conn, Direction::Up, self.now, &mut self.rng) {
            self.over(conn, at.since(self.now), shard::Event::Up { conn, up });
        }
    }

    /// Schedules an event for the shard that this connection belongs to.
    pub fn over(&mut self, conn: ConnId, span: Span, event: shard::Event) {
        if let Some(group) = self.links.get(conn).map(|link| link.group) {
            self.after(span, event.at(group));
        }
    }

    pub fn start(&mut self, who: usize) {
        if self.providers[who].process.is_some() {
            return;
        }
        let Plan { keys, cache_bytes, .. } = self.plan;
        let workers = self.plan.workers_of(who);
        let provider = &mut self.providers[who];
        provider.life += 1;
        (provider.paused, provider.backlog) = (false, VecDeque::new());
        let pid = provider.pid();
        let process = provider.process.insert(Process::new(pid, keys, cache_bytes, workers));
        if self.plan.setting == Setting::Indexes {
            process.tables.badges = Some(tables::sim::indexed_table(&process.cache));
        }
        // Badges make most transactions conflict, which would hide a counter's late flush.
        if self.plan.setting == Setting::Dependents && self.plan.seed.is_multiple_of(3) {
            process.tables.badges = Some(tables::sim::table_with_dependent_entries(&process.cache));
        } else if self.plan.setting == Setting::Dependents || self.plan.has_unseen_counters() {
            process.tables.counters = Some(dependents::Counters::new(&process.cache));
        }
        self.watch.ledger.has_counters = self.plan.has_unseen_counters();
        self.say(|| format!("{pid} starts"));
        self.defer_tables(who);
        let span = self.rng.millis(0, 20);
        self.after(span, Item::In { pid, event: Event::Dial });
        self.after(span, Item::In { pid, event: Event::Beat });
        for worker in 0..workers {
            let wait = self.rng.millis(1, 300);
            self.after(wait, Item::In { pid, event: Event::Work { worker, ticket: 0 } });
        }
        if self.plan.calls {
            let (list, begin) = (self.rng.millis(1, 300), self.rng.millis(1, 300));
            self.after(list, Item::List { who, life: pid.life, listed: true });
            self.after(begin, calls::Event::Begin.at(pid));
            self.after(begin, calls::Event::Publish.at(pid));
        }
    }

    fn resume(&mut self, who: usize) {
        let provider = &mut self.providers[who];
        if !std::mem::take(&mut provider.paused) {
            return;
        }
        let pid = provider.pid();
        let mut backlog: Vec<Item> = std::mem::take(&mut provider.backlog).into();
        self.say(|| format!("{pid} resumes"));
        self.watch.ledger.book.resumed_at(pid, self.now);
        // Threads resume in any order, so workers often run before the session checks its lease.
        if self.rng.one_in(2) {
            backlog.sort_by_key(|item| !matches!(item, Item::In { event, .. } if event.is_work()));
        }
        for item in backlog {
            self.happen(item);
        }
    }

    fn to(&mut self, pid: ProcessId, event: Event) {
        let provider = &mut self.providers[pid.who];
        if provider.pid() != pid || provider.process.is_none() {
            return;
        }
        if provider.paused {
            return provider.backlog.push_back(Item::In { pid, event });
        }
        self.inside(pid, event);
    }
}
