//! One provider process: the production cache, tables and session, plus workers, a clock, and a backlog for
//! pauses.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::Mono;
use base::backoff::Exponential;
use tables::backend::Batch;
use tables::cache::{Cache, Load};
use tables::flush::pipeline::SealedBatch;
use tables::global_cache_client::routing::Routing;
use tables::global_cache_client::session::Session;
use tables::sim;

use super::cache_server::node;
use super::calls::RpcRuntime;
use super::io::RecordedIo;
use super::item::Item;
use super::keys::{Keys, Tables};
use super::ledger::{LocalState, Permission};
use super::messages::{ConnId, ProcessId};
use super::second_shard::SecondShard;
use super::tasks::Tasks;
use super::work::Worker;

/// A clock that runs at its own rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clock {
    /// Millionths of true time.
    pub rate: u64,
    pub offset: u64,
}

impl Clock {
    pub fn here(self, now: Mono) -> Mono {
        let here = u128::from(now.0) * u128::from(self.rate) / 1_000_000;
        Mono(self.offset + here as u64)
    }

    /// Returns the earliest true time at which this clock shows `here`.
    pub fn there(self, here: Mono) -> Mono {
        let since = u128::from(here.0.saturating_sub(self.offset));
        let there = (since * 1_000_000).div_ceil(u128::from(self.rate));
        Mono(u64::try_from(there).unwrap_or(u64::MAX))
    }
}

/// A batch in flight, which is retried until it is applied or rejected.
pub struct Writing {
    pub sealed: SealedBatch,
    pub batch: Batch,
    pub backoff: Exponential,
}

/// The state that is lost when the process ends.
pub struct Process {
    pub pid: ProcessId,
    pub cache: Arc<Cache>,
    pub tables: Tables,
    pub io: Arc<RecordedIo>,
    hand: Arc<AtomicU64>,
    pub session: Session,
    pub conn: Option<ConnId>,
    /// The connection is logged in, so messages can be sent.
    pub inside: bool,
    pub further: SecondShard,
    pub routing: Routing,
    /// Unacknowledged reassertions.
    pub asserting: usize,
    /// The session's next tick.
    pub tick: Option<Mono>,
    /// The workload's workers, followed by those for calls.
    pub workers: Vec<Worker>,
    own: usize,
    pub writing: Option<Writing>,
    /// A batch that waits for a write-back.
    pub unadmitted: Option<SealedBatch>,
    pub tasks: Tasks,
    /// The loads whose results have not arrived.
    pub loads: Vec<Load>,
    /// More commits arrived during the current flush.
    pub more: Option<bool>,
    pub scratch: i64,
    /// Sessions that the cache has dropped.
    pub losses: u64,
    /// How often it has dropped its unseen commits.
    pub drops: u64,
    /// It is shutting down: it starts no work and flushes its commits.
    pub stopping: bool,
    pub left: bool,
    /// It has sent its goodbye, which the global cache may never receive.
    pub bye: bool,
    /// The RPC state.
    pub rpc: RpcRuntime,
}

impl Process {
    pub fn new(pid: ProcessId, keys: usize, bytes: usize, workers: usize) -> Self {
        let (io, hand) = (RecordedIo::new(), Arc::new(AtomicU64::new(0)));
        let reading = hand.clone();
        let clock = Box::new(move || Mono(reading.load(Ordering::Relaxed)));
        let bytes = bytes + keys;
        let cache = Cache::new(node(pid.who), "sim", bytes, clock, io.clone(), io.clone());
        let cache = Arc::new(cache);
        Self {
            pid,
            tables: Tables::new(&cache),
            cache,
            io,
            hand,
            session: Session::default(),
            conn: None,
            inside: false,
            further: SecondShard::default(),
            routing: Routing::default(),
            asserting: 0,
            tick: None,
            workers: (0..workers).map(|_| Worker::new()).collect(),
            own: workers,
            writing: None,
            unadmitted: None,
            tasks: Tasks::default(),
            loads: Vec::new(),
            more: None,
            scratch: 0,
            losses: 0,
            drops: 0,
            stopping: false,
            left: false,
            bye: false,
            rpc: RpcRuntime::new(pid),
        }
    }

    /// Returns whether this worker serves calls.
    pub fn is_of_calls(&self, worker: usize) -> bool {
        worker >= self.own
    }

    /// Returns an idle worker for a call, creating one if needed.
    pub fn free_worker(&mut self) -> usize {
        let free =
            |(at, worker): (usize, &Worker)| at >= self.own && worker.is_idle() && worker.call.is_none();
        let free = self.workers.iter().enumerate().position(free);
        free.unwrap_or_else(|| {
            self.workers.push(Worker::new());
            self.workers.len() - 1
        })
    }

    pub fn set_clock(&self, now: Mono) {
        self.hand.store(now.0, Ordering::Relaxed);
    }

    /// Returns the local permissions and lease.
    pub fn local_state(&self, keys: &Keys, clock: Clock) -> LocalState {
        let permission = |permission: sim::RecordState| {
            let key = keys.of_record(permission.record)?;
            let held = if permission.current { permission.held } else { tables::Mode::Invalid };
            Some(Permission { key, held })
        };
        let permissions = sim::beliefs(&self.cache).into_iter().filter_map(permission).collect();
        LocalState { permissions, until: clock.there(sim::leased_until(&self.cache)) }
    }

    pub fn end_load(&mut self, ended: &Load) {
        let is_same = |load: &Load| Arc::ptr_eq(&load.cell, &ended.cell) && load.seq == ended.seq;
        let position = self.loads.iter().position(is_same).expect("each result belongs to a load");
        self.loads.remove(position);
    }

    /// Returns whether all commits are flushed.
    pub fn is_written(&self) -> bool {
        self.writing.is_none() && self.unadmitted.is_none() && sim::unwritten(&self.cache) == 0
    }
}

/// A provider across restarts.
pub struct Provider {
    pub who: usize,
    pub life: u64,
    pub clock: Clock,
    pub process: Option<Process>,
    pub paused: bool,
    /// Events to deliver when it resumes.
    pub backlog: VecDeque<Item>,
}

impl Provider {
    pub fn pid(&self) -> ProcessId {
        ProcessId { who: self.who, life: self.life }
    }
}
