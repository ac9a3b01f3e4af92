//! A provider's database: its tables, record cache, storage backend and global-cache session.

mod claim;
mod collections;
mod dependents;
mod duplicates;
mod groups;
mod jobs;
mod operator;
mod outage;
mod outboxes;
mod outcome;
mod privacy;
mod probe;
mod raw;
mod release;
mod status;
mod unsaved;
mod watch;
mod write_back;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, Mono, NodeId};
use node::lock::Mutex;
use node::watchdog::Runs;
use node::{Clock, Placement, task};
use storage::{Backend, TableId};
use tokio::sync::{Notify, oneshot};
use tokio_util::task::AbortOnDropHandle;

use self::groups::Partitionings;
pub use self::status::Status;
pub use self::unsaved::Unsaved;
use crate::auto_key::{AutoKey, Given};
use crate::cache::Cache;
use crate::collections::Collections;
use crate::delayed::Delayed;
use crate::dependents::ParentOf;
use crate::error::{Error, OpenError};
use crate::flush::open::{PLACES, place};
use crate::game_clock::GameClock;
use crate::global_cache_client::embedded::{Embedded, EmbeddedSession};
use crate::global_cache_client::{Arbiter, ArbiterListener};
use crate::key::Key;
use crate::lock_order;
use crate::outbox::Outboxes;
use crate::record::Record;
use crate::shell;
use crate::table::{Registrar, Spec, Table};
use crate::turns::Turns;
use crate::tx::{Attempt, CacheHandle, Committed, First, Options, Tx, first};

/// Database settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// This provider's node id.
    pub node: NodeId,
    /// Approximate record cache size above which unused records are evicted.
    pub cache_bytes_max: usize,
    /// Maximum delay before a commit is flushed, unless a caller waits for it.
    pub flush_interval: Duration,
    /// Interval of background work on the storage. For tests; databases that share a storage need the same
    /// value.
    #[doc(hidden)]
    pub background_interval: Duration,
}

impl Settings {
    /// Default settings: a 256 MiB cache and a 20 ms flush interval.
    pub fn new(node: NodeId) -> Self {
        let flush_interval = Duration::from_millis(20);
        let background_interval = Duration::from_secs(10);
        Self { node, cache_bytes_max: 256 * 1024 * 1024, flush_interval, background_interval }
    }
}

/// A provider's database: typed tables and optimistic transactions over them. Clones share the same database.
///
/// ```
/// use std::sync::Arc;
///
/// use base::{Epoch, NodeId};
/// use store::StoreId;
/// use tables::{Db, Error, Local, Record, Settings};
///
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(crate = "tables", table = "purse", id = 1, key = u64)]
/// pub struct Purse { #[prost(int64, tag = "1")] pub coins: i64 }
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let backend = Arc::new(Local::memory(StoreId(1))?);
/// let db = Db::embedded(Settings::new(NodeId::new("game-1")?), backend, Epoch(1))?;
/// let purses = db.table::<u64, Purse>()?;
/// // All of it happens, or nothing.
/// db.run(|tx| {
///     purses.get_or_default(tx, &7)?.coins -= 5;
///     purses.get_or_default(tx, &8)?.coins += 5;
///     Ok::<_, Error>(())
/// })
/// .await?;
/// # Ok(())
/// # }
/// # tokio::runtime::Runtime::new().unwrap().block_on(example()).unwrap();
/// ```
#[derive(Clone)]
pub struct Db {
    shared: Arc<Shared>,
}

struct Shared {
    cache: Arc<Cache>,
    cache_handles: Box<[CacheHandle]>,
    tables: Mutex<BTreeMap<TableId, &'static str>>,
    /// Creates tables and registers their schema.
    registrar: Registrar,
    given: Table<String, Given>,
    keys: Mutex<BTreeMap<String, AutoKey>, { lock_order::DECLARATIONS }>,
    delayed: Arc<Delayed>,
    outboxes: Arc<Outboxes>,
    partitionings: Partitionings,
    collections: Collections,
    /// The open tables of dependent records.
    parents: Mutex<BTreeMap<TableId, Arc<ParentOf>>>,
    write_back: write_back::Selection,
    table_jobs: jobs::TableJobs,
    raw_tables: raw::RawTables,
    work: Arc<shell::Shared>,
    stop: Arc<Notify>,
    ended: Mutex<Option<oneshot::Receiver<()>>>,
    embedded: Option<(Arc<Embedded>, Arc<EmbeddedSession>)>,
}

impl std::fmt::Debug for Db {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Db").field("storage", &self.shared.cache.storage()).finish_non_exhaustive()
    }
}

/// A database that is not yet connected to its global-cache session.
pub struct Opening {
    db: Db,
}

impl Opening {
    /// Returns the listener to pass to the session.
    pub fn listener(&self) -> Arc<dyn ArbiterListener> {
        self.db.shared.cache.clone()
    }

    /// Returns the database.
    pub fn done(self) -> Db {
        self.db
    }
}

impl Db {
    /// Opens a database with its own in-process global cache. `epoch` is this node's epoch.
    ///
    /// # Errors
    ///
    /// Fails if the database thread cannot be spawned.
    pub fn embedded(settings: Settings, backend: Arc<dyn Backend>, epoch: Epoch) -> Result<Self, OpenError> {
        let clock = Clock::start();
        let global_cache = Embedded::new(epoch, Box::new(move || clock.now()));
        Self::beside(settings, backend, &global_cache, epoch)
    }

    /// Opens a database with an in-process global cache that other databases share. [Stop](Self::stop) it before
    /// dropping it, or the others never get its records.
    ///
    /// # Errors
    ///
    /// Fails if the database thread cannot be spawned.
    pub fn beside(
        settings: Settings,
        backend: Arc<dyn Backend>,
        global_cache: &Arc<Embedded>,
        epoch: Epoch,
    ) -> Result<Self, OpenError> {
        let session = global_cache.register(settings.node.clone(), epoch);
        let clock = Clock::start();
        let embedded = Some((global_cache.clone(), session.clone()));
        let opening =
            Self::open(settings, backend, session.clone(), Box::new(move || clock.now()), embedded)?;
        session.open(&opening.listener());
        opening.db.allow_commit_log(true);
        Ok(opening.done())
    }

    /// Opens a database with a remote global cache. The session of `global_cache` must call [`Opening::listener`] and
    /// use the same `clock`.
    ///
    /// # Errors
    ///
    /// Fails if the database thread cannot be spawned.
    pub fn with(
        settings: Settings,
        backend: Arc<dyn Backend>,
        global_cache: Arc<dyn Arbiter>,
        clock: Clock,
    ) -> Result<Opening, OpenError> {
        Self::open(settings, backend, global_cache, Box::new(move || clock.now()), None)
    }

    fn open(
        settings: Settings,
        backend: Arc<dyn Backend>,
        global_cache: Arc<dyn Arbiter>,
        clock: Box<dyn Fn() -> Mono + Send + Sync>,
        embedded: Option<(Arc<Embedded>, Arc<EmbeddedSession>)>,
    ) -> Result<Opening, OpenError> {
        let Settings { node, cache_bytes_max, flush_interval, background_interval } = settings;
        let (io, work) = shell::pair(global_cache.clone(), &backend);
        let io = Arc::new(io);
        let write_back = write_back::Selection::new(&*backend);
        let table_jobs = jobs::TableJobs::new(&backend, background_interval);
        let cache =
            Cache::new(node.clone(), backend.name(), cache_bytes_max, clock, global_cache, io.clone());
        let cache = Arc::new(cache);
        io.of(&cache);
        let shared = work.shared.clone();
        let stop = Arc::new(Notify::new());
        let (done, ended) = oneshot::channel();
        let registrar = Registrar::new(cache.clone(), shared.clone());
        let given = registrar.table();
        let cache_handle = CacheHandle::new(cache.clone());
        let delayed =
            Delayed::new(cache_handle.clone(), node.clone(), background_interval, &registrar, given.clone());
        let outboxes = Outboxes::new(cache_handle, node, background_interval, &registrar, given.clone());
        let cache_there = cache.clone();
        let stop_there = stop.clone();
        let sweeping = delayed.clone().run();
        let following = delayed.clone().follow_game_clock();
        let run = move || async move {
            let _sweeping =
                AbortOnDropHandle::new(task::spawn_essential("the sweeper of delayed removals", sweeping));
            let _following = AbortOnDropHandle::new(task::spawn(following));
            work.run(cache_there, backend, flush_interval, stop_there).await;
        };
        // The end of the runtime has cancelled pending reads, which releases the storage so that it can be reopened.
        // The receiver is gone if the database was dropped without `stop`.
        let after = |()| _ = done.send(());
        Placement::current().run_watched("tables", Runs::Framework, run, after).map_err(OpenError::Thread)?;
        let tables = Mutex::default();
        let ended = Mutex::new(Some(ended));
        let cache_handles = (0..PLACES).map(|_| CacheHandle::new(cache.clone())).collect();
        let keys = Mutex::default();
        let shared = Shared {
            cache,
            cache_handles,
            tables,
            registrar,
            given,
            keys,
            delayed,
            outboxes,
            partitionings: Partitionings::default(),
            collections: Collections::default(),
            parents: Mutex::default(),
            write_back,
            table_jobs,
            raw_tables: raw::RawTables::default(),
            work: shared,
            stop,
            ended,
            embedded,
        };
        Ok(Opening { db: Self { shared: Arc::new(shared) } })
    }

    /// Opens a table. Open each table once and clone the handle. Its records are unavailable until its schema
    /// is [`registered`](Self::registered).
    ///
    /// # Errors
    ///
    /// Fails if a table with the same id is already open.
    pub fn table<K: Key, V: Record<Key = K>>(&self) -> Result<Table<K, V>, OpenError> {
        let spec = Spec::of::<V>();
        self.claim_id(spec.meta.id, spec.meta.name)?;
        self.select_write_back(spec.meta.id, spec.meta.name, spec.meta.durability, spec.write_back);

        // The constant keeps the code of indexes out of a table that has none.
        let is_plain = const { V::INDEXES.is_empty() && V::REMOVED_INDEXES.is_empty() };
        let table = if is_plain { self.shared.registrar.table_of(spec) } else { self.indexed_table(spec)? };
        Ok(table.with_removals(self.shared.delayed.clone()))
    }

    fn claim_id(&self, id: TableId, name: &'static str) -> Result<(), OpenError> {
        let mut tables = self.shared.tables.lock();
        match tables.get(&id) {
            Some(other) => Err(OpenError::Table { id, name, other }),
            None => {
                tables.insert(id, name);
                Ok(())
            }
        }
    }

    /// Waits until all opened tables are registered in the storage, even through a storage outage.
    ///
    /// # Errors
    ///
    /// [`Error::Schema`], listing every incompatibility with the schemas of other versions, or
    /// [`Error::Stopping`].
    pub async fn registered(&self) -> Result<(), Error> {
        self.shared.registrar.registered().await
    }

    /// Sets the clock of [`Tx::now`] and of delayed removals, in place of the wall clock. Only the first call has
    /// an effect.
    pub fn set_game_clock(&self, clock: GameClock) {
        self.shared.delayed.set_game_clock(clock);
    }

    /// Performs the delayed removals that are due because the game clock was advanced. They also happen in the
    /// background; a test calls this on each provider to wait for them.
    ///
    /// # Errors
    ///
    /// Fails if the storage or a record is unavailable.
    pub async fn remove_due(&self) -> Result<(), Error> {
        self.shared.delayed.remove_due().await
    }

    #[doc(hidden)]
    pub fn turns(&self) -> &Turns {
        &self.shared.cache.turns
    }

    /// Returns the cluster-wide ID sequence with this name. See [`AutoKey`].
    pub fn auto_key(&self, name: &str) -> AutoKey {
        let new = || AutoKey::new(name, self.shared.given.clone(), self.cache_handle().clone());
        self.shared.keys.lock().entry(name.to_owned()).or_insert_with(new).clone()
    }

    /// Runs `code` as a transaction, retrying on conflict until it commits or returns an error.
    ///
    /// # Errors
    ///
    /// The error of `code`, or an [`Error`].
    pub async fn run<T, E: From<Error>>(&self, code: impl FnMut(&mut Tx) -> Result<T, E>) -> Result<T, E> {
        self.run_with(Options::default(), code).await
    }

    /// Like [`run`](Self::run), with options.
    pub async fn run_with<T, E: From<Error>>(
        &self,
        options: Options,
        mut code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<T, E> {
        match first(self.cache_handle().clone(), options, &mut code) {
            First::Over(result) => result,
            First::Waits(committed, result) => {
                self.shared.cache.durable(committed).await.map_err(E::from)?;
                result
            }
            First::Retry => self.attempt(options).run(code).await,
        }
    }

    fn cache_handle(&self) -> &CacheHandle {
        &self.shared.cache_handles[place()]
    }

    /// Waits until a commit is durable, if its tables or its transaction require that.
    ///
    /// # Errors
    ///
    /// Fails if the commit was lost.
    pub async fn durable(&self, committed: Committed) -> Result<(), Error> {
        self.shared.cache.durable(committed).await
    }

    /// Returns a transaction whose attempts the caller drives.
    pub fn attempt(&self, options: Options) -> Attempt {
        Attempt::new(self.cache_handle().clone(), options)
    }

    /// Frees the records that unwritten commits keep from other providers, by dropping those commits and ending
    /// the session at a remote global cache. Their callers get [`Error::Unknown`]. Does nothing, and returns false,
    /// if no record waits for the storage, or if a caller has seen a commit that is not durable.
    pub fn abandon_unacknowledged(&self) -> bool {
        self.shared.embedded.is_none() && self.shared.cache.abandon_unacknowledged()
    }

    /// While this is set, a transaction fails at once if it lacks a record. A provider without its storage would
    /// otherwise keep taking records from healthy ones.
    pub fn refuse_acquires(&self, refuses: bool) {
        self.shared.cache.refuses_acquires.store(refuses, std::sync::atomic::Ordering::Relaxed);
    }

    /// Rejects new transactions, flushes all commits and releases all records.
    pub async fn stop(&self) {
        self.shared.outboxes.close().await;
        self.shared.table_jobs.stop().await;
        self.shared.cache.stop();
        self.shared.stop.notify_one();
        let ended = self.shared.ended.lock().take();
        if let Some(ended) = ended
            && ended.await.is_err()
        {
            tracing::error!("database thread panicked");
        }
        // They may hold references to this database.
        self.shared.cache.effects.clear();
        if let Some((_, session)) = &self.shared.embedded {
            session.leave();
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.outboxes.abandon();
        self.stop.notify_one();
    }
}
