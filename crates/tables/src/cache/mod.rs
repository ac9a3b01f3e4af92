//! A provider's record cache and its side of the coherence protocol. It is sans-I/O: the shell or the
//! simulator supplies the clock, performs loads, and exchanges messages with the global cache.
//!
//! | module | purpose |
//! |---|---|
//! | `index` | the map from record id to cell |
//! | [`lease`] | the lease deadline |
//! | `io` | the I/O that the cache requests |
//! | `hold` | records as distributed locks |
//! | `fence_barrier` | delays loads until evicted providers are fenced |
//! | `loading`, `passing` | obtain a value from the storage or from the previous holder |
//! | `load_groups` | starts the loads of one round together |
//! | `dependents` | the cells of records that their parents' grants cover |
//! | `eviction` | evicts unused records |
//! | `session` | handles global-cache messages and session events |
//! | [`waiter`] | waiting for records and pinning them |
//! | `watchers` | notifies live views of changed records |
//! | `calls` | commit and abort callbacks |
//! | `effects` | the effects of commits that are not durable yet |
//! | `queue` | serializes transactions that conflict repeatedly |
//! | `reservations` | makes writers yield to a starving transaction |
//! | `timeouts` | names the wait that has timed out |
//! | `unseen` | drops the commits that no caller has seen |
//! | `write_back` | the commit log of deferred tables |

pub(crate) mod calls;
mod counts;
mod dependents;
mod effects;
mod eviction;
mod fence_barrier;
mod hold;
mod index;
pub(crate) mod io;
pub mod lease;
mod load_groups;
mod loading;
mod passing;
pub(crate) mod queue;
pub(crate) mod reservations;
mod session;
pub(crate) mod timeouts;
pub(crate) mod unseen;
pub mod waiter;
pub(crate) mod watchers;
pub(crate) mod write_back;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use base::{Mono, NodeId};
use bytes::Bytes;
use node::lock::Mutex;
use storage::{BackendError, TableId};
use tokio::sync::{Notify, Semaphore};

use crate::cell::permit::{Action, Event, Facts};
use crate::cell::{Cell, CellRef, LockCell};
use crate::error::Error;
use crate::flush::pipeline::{Phase, Pipeline, SealedBatch};
use crate::game_clock::GameClock;
use crate::global_cache_client::{Arbiter, Evicted, Mode, ToArbiter};
use crate::record::Durability;
use crate::schema::survey::Survey;
use crate::turns::Turns;
use calls::Calls;
use effects::PendingEffects;
use eviction::Evictor;
use fence_barrier::FenceBarrier;
use index::Index;
use lease::AtomicLease;
use loading::Decoded;
use queue::Queue;
use reservations::Reservations;
use watchers::{Invalidation, Watchers};

#[doc(hidden)]
pub use crate::cell::{self, ErasedTable, Meta, permit};
pub use counts::Counts;
pub use hold::Hold;
pub use io::{CacheIo, Count, Load};

/// Scans of one database at a time; others wait.
const SCANS_MAX: usize = 16;

/// A provider's record cache.
pub struct Cache {
    clock: Box<dyn Fn() -> Mono + Send + Sync>,
    pub(crate) lease: AtomicLease,
    pub(crate) pipeline: Pipeline,
    pub(crate) log: write_back::CommitLog,
    pub(crate) survey: Survey,
    pub(crate) counts: Counts,
    pub(crate) costs: counts::CostCounts,
    pub(crate) health: timeouts::StorageHealth,
    index: Index,
    pub(crate) global_cache: Arc<dyn Arbiter>,
    pub(crate) io: Arc<dyn CacheIo>,
    asked: Mutex<std::collections::BTreeMap<u64, CellRef>>,
    requests: AtomicU64,
    fence_barrier: Mutex<FenceBarrier>,
    load_groups: Mutex<load_groups::LoadGroups>,
    /// Records to recheck after a flush or a timer.
    reducing: Mutex<Vec<CellRef>>,
    evictor: Mutex<Evictor>,
    /// The cells of dependent records that are not in the evictor's ring yet.
    young_dependents: Mutex<Vec<CellRef>>,
    pub(crate) calls: Calls,
    pub(crate) effects: PendingEffects,
    pub(crate) game_clock: OnceLock<GameClock>,
    pub(crate) turns: Turns,
    pub(crate) queue: Queue,
    pub(crate) reservations: Arc<Reservations>,
    pub(crate) watchers: Watchers,
    /// Notified when commits are possible again: the lease is valid or the flush backlog has shrunk.
    pub(crate) changed: Notify,
    /// Limits concurrent scans.
    pub(crate) scans: Semaphore,
    storage: &'static str,
    stopping: AtomicBool,
    /// See [`Db::refuse_acquires`](crate::Db::refuse_acquires).
    pub(crate) refuses_acquires: AtomicBool,
}

impl std::fmt::Debug for Cache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache").field("lease", &self.lease).finish_non_exhaustive()
    }
}

impl Cache {
    /// `bytes_max` is the estimated total record size above which unused records are evicted.
    pub fn new(
        node: NodeId,
        storage: &'static str,
        bytes_max: usize,
        clock: Box<dyn Fn() -> Mono + Send + Sync>,
        global_cache: Arc<dyn Arbiter>,
        io: Arc<dyn CacheIo>,
    ) -> Self {
        Self {
            clock,
            lease: AtomicLease::default(),
            pipeline: Pipeline::new(node),
            log: write_back::CommitLog::default(),
            survey: Survey::default(),
            counts: Counts::default(),
            costs: counts::CostCounts::default(),
            health: timeouts::StorageHealth::default(),
            index: Index::default(),
            global_cache,
            io,
            asked: Mutex::default(),
            requests: AtomicU64::new(1),
            fence_barrier: Mutex::default(),
            load_groups: Mutex::default(),
            reducing: Mutex::default(),
            evictor: Mutex::new(Evictor::new(bytes_max)),
            young_dependents: Mutex::default(),
            calls: Calls::default(),
            effects: PendingEffects::default(),
            game_clock: OnceLock::new(),
            turns: Turns::default(),
            queue: Queue::default(),
            reservations: Arc::default(),
            watchers: Watchers::default(),
            changed: Notify::new(),
            scans: Semaphore::new(SCANS_MAX),
            storage,
            stopping: AtomicBool::new(false),
            refuses_acquires: AtomicBool::new(false),
        }
    }

    /// The name of the storage backend.
    pub fn storage(&self) -> &'static str {
        self.storage
    }

    /// Rejects new transactions from now on.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
        self.changed.notify_waiters();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    pub fn now(&self) -> Mono {
        (self.clock)()
    }

    /// Returns the game time, which is the wall clock if the database has no game clock.
    pub(crate) fn game_unix_micros(&self) -> u64 {
        self.game_clock.get().map_or_else(node::clock::unix_micros, GameClock::unix_micros)
    }

    /// Returns the record's cell, creating it if necessary.
    pub(crate) fn cell(&self, shelf: &Arc<dyn ErasedTable>, key: &[u8]) -> CellRef {
        if shelf.meta().durability == Durability::Memory {
            let cell = Cell::new(shelf.clone(), 0, key.into()).share();
            self.enter(&cell);
            return cell;
        }
        let record = base::hash::wide(&arbiter_key(shelf.meta().id, key));
        let new = || Cell::new(shelf.clone(), record, key.into()).share();
        let (cell, is_new) = self.index.get_or_insert(record, new);
        if is_new {
            self.enter(&cell);
        }
        cell
    }

    fn enter(&self, cell: &CellRef) {
        let bytes = cell.locked().bytes;
        self.evictor.lock().enter(cell.clone(), bytes);
    }

    /// Requests a flush. `soon` means that a caller is waiting for it.
    pub(crate) fn flush(&self, soon: bool) {
        self.io.flush(soon);
    }

    /// Takes the next batch, if there are unflushed commits and no batch is in flight. Complete it with
    /// [`applied`](Self::applied) or [`refused`](Self::refused).
    pub fn take(&self) -> Option<SealedBatch> {
        let was_full = self.pipeline.open.is_full();
        let sealed = self.pipeline.take()?;
        self.grown(sealed.grown);
        if was_full {
            self.changed.notify_waiters();
        }
        Some(sealed)
    }

    /// Feeds an event to a locked record and performs the resulting actions. The caller flushes queued
    /// messages afterwards.
    fn step_locked(&self, cell: &CellRef, locked: &mut Cell, event: Event) {
        self.step_with_value(cell, locked, event, None);
    }

    /// As [`step_locked`](Self::step_locked). `received` replaces the load, if the event causes one.
    fn step_with_value(&self, cell: &CellRef, locked: &mut Cell, event: Event, received: Option<Decoded>) {
        let mut actions = Vec::new();
        let facts = self.facts(locked, &event);
        let was_usable = locked.usable() > Mode::Invalid;
        locked.step(facts, event, &mut actions);
        if was_usable && locked.usable() == Mode::Invalid {
            let cause = if event == Event::LetGo { Invalidation::Evicted } else { Invalidation::Revoked };
            self.watchers.invalidate(cell, cause);
        }
        let dropped = actions.iter().any(|action| matches!(action, Action::Drop));
        // No provider waits for an evicted record.
        let moves =
            event != Event::LetGo && actions.iter().any(|action| matches!(action, Action::Reduced { .. }));
        let has_value = dropped || locked.usable() > Mode::Invalid;
        let mut passed = if moves && has_value { self.value_to_pass(locked) } else { None };
        let mut skipped_load = None;
        for action in actions {
            match action {
                Action::Load { seq, .. } if received.is_some() => skipped_load = Some(seq),
                action => self.perform(cell, locked, action, &mut passed),
            }
        }
        // From here on the version may differ from the storage's: it may never have been written, or the next
        // holder may remove the record. Reporting it under a later grant would make readers wait for a
        // version that never arrives.
        if dropped {
            locked.version = 0;
            // The next value is not a commit of this provider.
            if !facts.dirty {
                locked.cut = 0;
            }
        }
        if let Some((seq, decoded)) = skipped_load.zip(received) {
            self.install(cell, locked, seq, decoded);
        }
    }

    fn facts(&self, cell: &Cell, event: &Event) -> Facts {
        let dirty = self.is_unwritten(cell) || cell.permit.awaited_batch(event) > self.pipeline.durable();
        Facts { now: self.now(), dirty }
    }

    /// Returns whether the record's row lacks a commit of this provider.
    pub(crate) fn is_unwritten(&self, cell: &Cell) -> bool {
        cell.cut > self.pipeline.durable() || self.log.holds(cell)
    }

    fn perform(&self, cell: &CellRef, locked: &mut Cell, action: Action, passed: &mut Option<Bytes>) {
        match action {
            Action::Ask { request, want, have } => {
                self.asked.lock().insert(request, cell.clone());
                self.counts.asked.add(1);
                let key = arbiter_key(locked.shelf.meta().id, &locked.key).into();
                self.queue_message(ToArbiter::Ask { request, want, have, key });
            }
            Action::Load { seq, version_min } => {
                let (table, key) = (locked.shelf.meta().id, Bytes::copy_from_slice(&locked.key));
                self.load(Load { cell: cell.clone(), table, key, seq, version_min, stale: 0 });
            }
            Action::Drop => locked.clear(),
            Action::Wake => locked.waiters.drain(..).for_each(|waiter| waiter.came()),
            // The caller reports the error to the waiters.
            Action::Fail => {}
            Action::Flush => {
                self.list(cell, locked);
                self.hurry_write_back(locked);
                self.io.flush(true);
            }
            Action::LookAt { at } => {
                self.list(cell, locked);
                self.io.look_at(at);
            }
            Action::Reduced { seq, to } => {
                self.counts.reduced.add(1);
                let reduced = ToArbiter::Reduced { record: locked.record, seq, to, flushed: locked.version };
                match passed.take().filter(|_| !self.log.is_orphaned()) {
                    Some(value) => self.global_cache.queue_with_value(reduced, value),
                    None => self.queue_message(reduced),
                }
            }
            Action::Forget => locked.gone = true,
        }
    }

    /// Fails all waiters of the record.
    fn fail(&self, locked: &mut Cell, error: &Error) {
        locked.waiters.drain(..).for_each(|waiter| waiter.fail(error.clone()));
    }

    fn load(&self, load: Load) {
        self.counts.loads.add(1);
        let passed = self.fence_barrier.lock().pass(load);
        if let Some(load) = passed {
            self.start_load(load);
        }
    }

    /// Whether loads wait at the fence barrier.
    pub(crate) fn delays_loads(&self) -> bool {
        !self.fence_barrier.lock().is_open()
    }

    /// Completes [`CacheIo::raise`].
    pub fn raised(&self) {
        let through = self.fence_barrier.lock().raised();
        through.into_iter().for_each(|load| self.io.load(load));
    }

    fn raise(&self, evicted: Vec<Evicted>) {
        if evicted.is_empty() {
            return;
        }
        self.fence_barrier.lock().close();
        self.io.raise(evicted);
    }

    /// Rechecks the records that wait for a flush or for a pin to expire.
    pub fn look(&self) {
        let cells = std::mem::take(&mut *self.reducing.lock());
        for cell in cells {
            let mut locked = cell.locked();
            locked.listed = false;
            self.step_locked(&cell, &mut locked, Event::Look);
        }
        self.global_cache.send();
    }

    /// Adds the cell to the recheck list, once.
    fn list(&self, cell: &CellRef, locked: &mut Cell) {
        if !std::mem::replace(&mut locked.listed, true) {
            self.reducing.lock().push(cell.clone());
        }
    }

    /// The storage has acknowledged a batch. It is durable, unless its cancellation has begun.
    pub fn applied(&self, batch: u64) {
        if !self.pipeline.claim(batch, &[Phase::Writing]) {
            return;
        }
        self.log.end_batch(true);
        // First, so that the effects precede the replies of the waiting callers.
        self.release_effects(batch);
        self.pipeline.applied(batch);
        self.look();
        self.evict_written_dependents();
    }

    /// Handles a permanently rejected batch: another provider holds this one's records.
    pub fn refused(&self, sealed: &SealedBatch, error: &BackendError) {
        self.reject(sealed.cut, self.pipeline.is_dropped(sealed), error);
    }

    /// As [`refused`](Self::refused). `is_dropped` is whether the batch's session has ended.
    fn reject(&self, batch: u64, is_dropped: bool, error: &BackendError) {
        if !self.pipeline.claim(batch, &[Phase::Writing, Phase::Cancelling]) {
            return;
        }
        self.log.end_batch(false);
        if is_dropped {
            // The batch belongs to an ended session and does not affect the current one.
            tracing::info!(%error, "storage rejected a batch of an earlier session; ignoring it");
            return self.pipeline.refused();
        }
        tracing::error!(%error, "storage rejected this provider's writes; dropping all cached records and starting a new session");
        self.counts.refused.add(1);
        self.lose();
        self.pipeline.refused();
        if let BackendError::Fenced { below, .. } = error {
            self.global_cache.handle_fenced(*below);
        }
        self.io.abandon();
    }
}

/// A record's key at the global cache: table id, then key.
pub fn arbiter_key(table: TableId, key: &[u8]) -> Vec<u8> {
    [&table.0.to_be_bytes()[..], key].concat()
}
