//! Optimistic transactions: game code runs in isolation, and its changes commit atomically.
//!
//! | module | purpose |
//! |---|---|
//! | `access` | reading, writing and prefetching a record |
//! | `set` | the read and write set |
//! | `savepoint` | partial rollback |
//! | `dependents` | records that need no grant or no load |
//! | `fresh` | the records of an ID that the transaction has just drawn |
//! | `hooks` | further writes that a table derives from the attempt's |
//! | `commit` | validation and atomic commit |
//! | `seen` | which unwritten commits a caller has seen |
//! | `inputs` | the time and the IDs that retries share |
//! | `effects` | closures that run once a commit may be acknowledged |
//! | `fast_path` | the synchronous first attempt |
//! | `run` | the retry loop |
//! | `aborts` | the abort callbacks between two attempts |
//! | `pins` | acquiring records in order, and pinning them for the next attempt |
//! | `waits` | waiting for the lease, backpressure and durability |
//! | `watch` | watching the records of a read-only transaction |
//! | `refresh` | the time and the index ranges that a watched transaction depends on |

mod aborts;
mod access;
mod commit;
mod dependents;
mod effects;
mod fast_path;
mod fresh;
mod hooks;
mod inputs;
mod options;
mod pins;
mod random;
mod refresh;
mod run;
mod savepoint;
mod seen;
mod set;
mod waits;
mod watch;

use std::cell::{OnceCell, RefCell};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crossbeam::utils::CachePadded;
use storage::KEY_BYTES_MAX;

use crate::cache::{Cache, calls};
use crate::cell::CellRef;
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::history::By;
use crate::rare_vec::RareVec;
use crate::record::Durability;

pub use crate::cache::calls::Calls;
pub(crate) use crate::cache::queue::in_order;
pub use crate::cache::queue::{Queue, Queued};
pub use crate::cache::watchers::Invalidation;
pub use crate::flush::pipeline::Committed;
pub use commit::Finish;
pub(crate) use dependents::Dependent;
pub(crate) use fast_path::{First, first};
pub(crate) use hooks::{Maintained, Write, WriteHook};
use inputs::Inputs;
pub(crate) use inputs::{SpareIds, Taken};
pub use options::{Options, RUN_TIMEOUT};
pub use random::Random;
pub(crate) use refresh::{RangeId, StoredEntry};
pub use run::{Attempt, End, OVERTAKEN_MAX};
pub use savepoint::Savepoint;
#[doc(hidden)]
pub use seen::in_background;
use set::Set;
pub use watch::{WATCHED_RECORDS_MAX, Watch};

/// Records that one transaction may touch.
pub const RECORDS_MAX: usize = 10_000;

/// A transaction's isolation level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Level {
    /// The transaction behaves as if it ran alone.
    #[default]
    Serializable,
    /// Read-only. All reads are consistent as of one moment, which may be in the past. Works while the global
    /// cache is unreachable.
    Snapshot,
    /// Read-only. Each record is read as committed at some moment, with no consistency between records. The
    /// value may be stale, and unless the transaction is `Sync`, not yet durable.
    ReadCommitted,
}

/// A per-thread handle to the cache, which avoids contention on one reference count.
#[derive(Debug, Clone)]
pub struct CacheHandle(Arc<CachePadded<Arc<Cache>>>);

impl CacheHandle {
    pub fn new(cache: Arc<Cache>) -> Self {
        Self(Arc::new(CachePadded::new(cache)))
    }

    pub fn cache(&self) -> &Arc<Cache> {
        &self.0
    }
}

impl std::ops::Deref for CacheHandle {
    type Target = Cache;

    fn deref(&self) -> &Cache {
        &self.0
    }
}

/// A prerequisite, other than a record, that must complete before a retry.
type Prerequisite = Pin<Box<dyn Future<Output = Result<(), Error>> + Send>>;

/// One attempt of a transaction. See [`Table`](crate::Table) for the operations on records.
pub struct Tx {
    cache: CacheHandle,
    level: Level,
    set: PooledSet,
    pub(crate) wants: RareVec<(CellRef, Mode)>,
    /// Prerequisites to await before the retry.
    prerequisites: RareVec<Prerequisite>,
    durability: Durability,
    /// The part of `durability` that [`require`](Self::require) has set.
    required: Durability,
    /// Whether its commit leaves the start of the flush to another one, or to the flush interval.
    joins_later_batch: bool,
    /// See [`set_background`](Self::set_background).
    is_background: bool,
    /// The number of lost sessions at its start. Only the level without validation needs it.
    losses: u64,
    calls: calls::Registered,
    effects: RareVec<calls::Call>,
    /// The hooks of the tables that it has used.
    hooks: RareVec<Arc<dyn WriteHook>>,
    /// Allocated on first use, since most transactions have none.
    inputs: OnceCell<Box<Inputs>>,
    /// Whether it may have written a table with a history; `by` then names the actor.
    recorded: bool,
    /// Whether its history row also has the tables that keep no history.
    history_forced: bool,
    /// Whether it may write reserved records, because it has its own or has yielded long enough.
    pub(crate) ignores_reservations: bool,
    by: Option<Box<By>>,
    /// Whether it computes a view.
    pub(crate) is_watched: bool,
    /// An error that prevents the commit even if the code ignores it.
    refused: Option<Error>,
}

impl std::fmt::Debug for Tx {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tx")
            .field("level", &self.level)
            .field("records", &self.set.len())
            .finish_non_exhaustive()
    }
}

impl Tx {
    /// Begins an attempt. Games use [`Db::run`](crate::Db::run) instead.
    pub fn new(cache: CacheHandle, level: Level) -> Self {
        let set = SPARE.with(|spare| spare.try_borrow_mut().ok().and_then(|mut spare| spare.take()));
        Self {
            losses: if level == Level::ReadCommitted { cache.pipeline.losses() } else { 0 },
            cache,
            level,
            set: PooledSet(Some(set.unwrap_or_default())),
            wants: RareVec::default(),
            prerequisites: RareVec::default(),
            durability: Durability::Memory,
            required: Durability::Memory,
            joins_later_batch: false,
            is_background: false,
            calls: calls::Registered::default(),
            effects: RareVec::default(),
            hooks: RareVec::default(),
            inputs: OnceCell::new(),
            recorded: false,
            history_forced: false,
            ignores_reservations: false,
            by: None,
            is_watched: false,
            refused: None,
        }
    }

    /// Returns the game time: the wall clock, plus the time by which a test has advanced the
    /// [`GameClock`](crate::GameClock). A transaction gets the same time in its retries. Another one may commit
    /// meanwhile, and the clocks of two providers may differ, so a stored time can be slightly in the future.
    pub fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_micros(self.now_unix_micros())
    }

    /// Returns the transaction's random numbers. They cannot be predicted, a retry draws the same ones, and in a
    /// simulation they follow from its seed.
    pub fn random(&mut self) -> &mut Random {
        self.inputs().random.get_or_insert_with(|| Box::new(Random::new()))
    }

    /// Returns whether [`now`](Self::now) was called.
    #[doc(hidden)]
    pub fn has_read_time(&self) -> bool {
        self.inputs.get().is_some_and(|inputs| inputs.now.get().is_some())
    }

    /// Returns whether the transaction computes a view.
    #[doc(hidden)]
    pub fn is_watched(&self) -> bool {
        self.is_watched
    }

    pub(crate) fn now_unix_micros(&self) -> u64 {
        *self.inputs.get_or_init(Box::default).now.get_or_init(|| self.cache.game_unix_micros())
    }

    pub(crate) fn cache_handle(&self) -> &CacheHandle {
        &self.cache
    }

    pub(crate) fn level(&self) -> Level {
        self.level
    }

    pub(crate) fn inputs(&mut self) -> &mut Inputs {
        self.inputs.get_or_init(Box::default);
        self.inputs.get_mut().expect("the cell was just filled")
    }

    /// Schedules a retry after `prerequisite` completes. Returns the error to propagate.
    #[doc(hidden)]
    pub fn wait_for(&mut self, prerequisite: Prerequisite) -> Error {
        self.prerequisites.push(prerequisite);
        Error::NotYet
    }

    /// Raises the transaction's durability to at least this level, regardless of the tables that it writes. With
    /// `Sync`, one that only reads waits until the values that it has read are durable.
    pub fn require(&mut self, durability: Durability) {
        self.required = self.required.max(durability);
        self.durability = self.durability.max(durability);
    }

    /// Like [`require`](Self::require), but [`grouped`](Self::grouped) can lower it again, as for a write to a table of
    /// this level.
    #[doc(hidden)]
    pub fn raise_durability(&mut self, durability: Durability) {
        self.durability = self.durability.max(durability);
    }

    /// Runs `call` once after the commit, in commit order and outside all locks. It does not run if the
    /// transaction aborts.
    pub fn on_commit(&mut self, call: impl FnOnce() + Send + 'static) {
        self.calls.on_commit(Box::new(call));
    }

    /// Runs `call` once if the transaction aborts, including when its caller stops waiting.
    pub fn on_abort(&mut self, call: impl FnOnce() + Send + 'static) {
        self.calls.on_abort(Box::new(call));
    }

    /// Sets the actor for the history. `by` is called only if the transaction has already written a table
    /// with a history.
    pub fn on_behalf_of(&mut self, by: impl FnOnce() -> By) {
        if self.recorded {
            self.by = Some(Box::new(by()));
        }
    }

    /// Records all writes to stored tables in the history.
    pub(crate) fn force_history(&mut self, by: By) {
        (self.recorded, self.history_forced, self.by) = (true, true, Some(Box::new(by)));
    }

    /// Rejects a table of another database.
    pub(crate) fn check_cache(&mut self, cache: &Arc<Cache>) -> Result<(), Error> {
        if Arc::ptr_eq(self.cache.cache(), cache) {
            return Ok(());
        }
        let (one, other) = (self.cache.storage(), cache.storage());
        Err(self.refuse(Error::CrossStore { one, other }))
    }

    /// Prevents the commit, even if the code ignores the error.
    pub(crate) fn refuse(&mut self, error: Error) -> Error {
        self.refused.get_or_insert(error.clone());
        error
    }
}

/// A reusable read and write set. The `Option` lets `drop` take it without allocating a replacement.
struct PooledSet(Option<Box<Set>>);

impl std::ops::Deref for PooledSet {
    type Target = Set;

    fn deref(&self) -> &Set {
        self.0.as_deref().expect("taken by the drop only")
    }
}

impl std::ops::DerefMut for PooledSet {
    fn deref_mut(&mut self) -> &mut Set {
        self.0.as_deref_mut().expect("taken by the drop only")
    }
}

thread_local! {
    /// The set of this thread's previous attempt, kept for reuse.
    static SPARE: RefCell<Option<Box<Set>>> = const { RefCell::new(None) };
}

impl Drop for Tx {
    /// Releases the records and keeps the set's allocation for the next attempt.
    fn drop(&mut self) {
        let Some(mut set) = self.set.0.take() else { return };
        set.clear();
        // This fails only while the thread is exiting.
        let _ = SPARE.try_with(|spare| spare.try_borrow_mut().map(|mut spare| spare.replace(set)));
    }
}

const _: () = assert!(KEY_BYTES_MAX <= wire::cache::KEY_BYTES_MAX);
