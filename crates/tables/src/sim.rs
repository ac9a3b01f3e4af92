//! Test hooks for the workspace's simulator, which steps through transactions and inspects cache state. They
//! contain no logic and are not part of the game API.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use base::{Mono, NodeId};
use storage::{Backend, BackendError, Batch, TableId};

pub use crate::cache::write_back::Admission;
use crate::cache::{Cache, Counts, Load};
use crate::cell::permit::Obstacle;
use crate::cell::{CellRef, LockCell, Waiter, address};
use crate::dependents::{Dependents, Switch};
use crate::error::Error;
pub use crate::flush::cancellation::Cancellation;
use crate::flush::open::Refusal;
use crate::flush::pipeline::SealedBatch;
use crate::global_cache_client::{Evicted, Mode};
use crate::index::{Entry, IndexTables, Indexes};
use crate::key::Key;
use crate::record::Record;
use crate::schema::registration::Registration;
use crate::table::Table;
use crate::tx::{CacheHandle, Committed, Finish, Level, Tx, Watch};

/// The cache's state for one shared record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordState {
    pub table: TableId,
    pub record: u128,
    /// The granted mode.
    pub held: Mode,
    /// The mode in which the cached value may be used.
    pub usable: Mode,
    pub seq: u64,
    /// It is of the session that is current.
    pub current: bool,
    /// Whether it has waiters or an operation in progress.
    pub busy: bool,
}

/// The records that an attempt waits for.
pub type Wants = Vec<(CellRef, Mode)>;

/// A table of a cache that has no database around it.
pub fn table<V: Record>(cache: &Arc<Cache>) -> Table<V::Key, V> {
    Table::new(cache.clone(), Registration::open())
}

/// The table of all index entries.
pub const INDEX_ENTRIES: TableId = Entry::ID;
/// The table of all outboxes.
pub const OUTBOX_ENTRIES: TableId = crate::outbox::Entry::ID;

/// Like [`table`], with indexes that are ready. A cache can have only one such table.
pub fn indexed_table<V: Record>(cache: &Arc<Cache>) -> Table<V::Key, V> {
    table_with_entries(cache, None)
}

/// Like [`indexed_table`], after the switch to dependent records.
pub fn table_with_dependent_entries<V: Record>(cache: &Arc<Cache>) -> Table<V::Key, V> {
    table_with_entries(cache, Some(Switch::always_on()))
}

/// A table of dependent records, after its switch.
pub fn dependents<V: Record, P: Record>(
    cache: &Arc<Cache>,
    parent_key: fn(&V::Key) -> Option<P::Key>,
) -> Dependents<V::Key, V> {
    Dependents::new(table(cache), Some(Switch::always_on()), &table::<P>(cache), parent_key)
}

fn table_with_entries<V: Record>(cache: &Arc<Cache>, switch: Option<Arc<Switch>>) -> Table<V::Key, V> {
    let stored = IndexTables { states: table(cache), entries: table(cache), switch };
    let indexes = Indexes::new::<V>(
        &crate::table::Spec::of::<V>(),
        V::INDEXES.iter().collect(),
        stored,
        Registration::open(),
    );
    indexes.set_original(V::INDEXES.iter().map(|index| index.name.to_owned()).collect());
    let indexed = table(cache);
    indexed.hook().get_or_init(|| Arc::new(indexes));
    indexed
}

/// The cell of a record, to wait for it.
pub fn cell<K: Key, V: Record<Key = K>>(table: &Table<K, V>, key: &K) -> Option<CellRef> {
    table.cell_of(key)
}

pub fn is_dependent(cell: &CellRef) -> bool {
    cell.locked().permit.is_dependent()
}

/// Begins an attempt.
pub fn begin(cache: &Arc<Cache>, level: Level) -> Tx {
    Tx::new(CacheHandle::new(cache.clone()), level)
}

/// Watches the records of an attempt, before [`finish`]. Also returns the commit that makes their values durable.
pub fn watch(tx: &mut Tx) -> Result<(Watch, Committed), Error> {
    tx.watch()
}

/// Finishes an attempt. Also returns its cache misses and all records that it touched.
pub fn finish(cache: &Cache, mut tx: Tx, succeeded: bool) -> (Finish, Wants, Wants) {
    let finish = tx.finish(succeeded);
    cache.calls.run();
    (finish, tx.wants.take(), tx.touched())
}

/// Reserves records until the result is dropped.
pub fn reserve(cache: &Cache, records: &Wants) -> Box<dyn Send> {
    Box::new(cache.reservations.reserve(records.iter().map(|(cell, _)| address(cell)).collect()))
}

/// Lets an attempt write reserved records.
pub fn ignore_reservations(tx: &mut Tx) {
    tx.ignores_reservations = true;
}

/// Whether an attempt has written a record that another transaction has reserved.
pub fn must_yield(tx: &Tx) -> bool {
    tx.reserved_write().is_some()
}

/// Sorts records into the global acquisition order, without duplicates.
pub fn in_order(all: Wants) -> Wants {
    crate::tx::in_order(all)
}

/// Begins to wait; ended by [`done`].
pub fn want(cache: &Cache, wants: &mut Wants) -> Arc<Waiter> {
    let waiter = Arc::new(Waiter::new(wants.len()));
    cache.want(wants, &waiter);
    waiter
}

/// Releases the pins of [`want`], or cancels the wait.
pub fn done(cache: &Cache, wants: &Wants, waiter: &Arc<Waiter>) {
    cache.done(wants, waiter);
}

/// Requests an immediate flush.
pub fn hurry(cache: &Cache) {
    cache.flush(true);
}

/// Whether the flush is so late that `grouped` transactions wait as `sync` ones do.
pub fn is_late(cache: &Cache) -> bool {
    cache.pipeline.open.lag.is_late(cache.now())
}

/// Whether a commit is durable enough to be acknowledged, or `None` while that is pending.
pub fn durable(cache: &Cache, committed: Committed) -> Option<Result<(), Error>> {
    if !committed.waits {
        return Some(Ok(()));
    }
    let waiting = pin!(cache.pipeline.wait(committed.cut, committed.losses));
    match waiting.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => Some(result),
        Poll::Pending => None,
    }
}

/// The state of each record, ordered by record id.
pub fn beliefs(cache: &Cache) -> Vec<RecordState> {
    let term = cache.lease.current();
    let belief = |cell: CellRef| {
        let cell = cell.locked();
        RecordState {
            table: cell.shelf.meta().id,
            record: cell.record,
            held: cell.permit.held(),
            usable: cell.usable(),
            seq: cell.permit.seq(),
            current: cell.term == term,
            busy: cell.permit.is_busy(),
        }
    };
    cache.cells().into_iter().map(belief).collect()
}

/// Whether the load's grant is still current, so that its result is needed.
pub fn is_waited_for(load: &Load) -> bool {
    load.cell.locked().permit.is_loading(load.seq)
}

/// The records that wait for a load which no fence delays.
pub fn awaiting_loads(cache: &Cache) -> Vec<CellRef> {
    let mut cells = if cache.delays_loads() { Vec::new() } else { cache.cells() };
    cells.retain(|cell| cell.locked().permit.obstacle() == Some(Obstacle::Load));
    cells
}

/// Until when commits may be made, by the cache's clock.
pub fn leased_until(cache: &Cache) -> Mono {
    cache.lease.until()
}

/// Records that are committed and in no batch yet.
pub fn unwritten(cache: &Cache) -> usize {
    cache.pipeline.open.records()
}

pub fn counts(cache: &Cache) -> &Counts {
    &cache.counts
}

/// Sends a table's changes to the commit log.
pub fn defer(cache: &Cache, table: TableId) {
    cache.log.defer(table);
    cache.log.with(|log| log.allow(true));
}

/// Moves the deferred changes of a batch into log entries, if it can be written now.
pub fn admit(cache: &Cache, sealed: &SealedBatch, batch: &mut Batch) -> Admission {
    cache.admit(sealed, batch)
}

/// Whether [`maintain_log`] has a job.
pub fn is_log_due(cache: &Cache) -> bool {
    cache.log.with(|log| log.due()).is_some_and(|due| due <= cache.now())
}

pub async fn maintain_log(cache: &Cache, backend: &dyn Backend) -> Result<(), BackendError> {
    cache.maintain_log(backend).await
}

/// Begins to empty the commit log for a stop, and returns whether that is complete.
pub fn close_log(cache: &Cache) -> bool {
    cache.log.with(|log| {
        log.closing = true;
        log.is_closed()
    })
}

/// Applies the commit logs of fenced sessions.
pub async fn recover(backend: &dyn Backend, evicted: &[Evicted]) -> Result<(), BackendError> {
    crate::commit_log::replay::recover(backend, evicted).await.map(drop)
}

/// See [`Db::refuse_commits`](crate::Db::refuse_commits).
#[doc(hidden)]
pub fn refuse_commits(cache: &Cache, refuses: bool) {
    cache.pipeline.open.set_refusal(Refusal::WithoutStorage, refuses);
}

/// Drops the unseen commits, or returns the batch that must be cancelled before that.
#[doc(hidden)]
pub fn drop_unseen(cache: &Cache) -> Option<Cancellation> {
    cache.drop_unseen()
}

/// Cancels a batch of `node` and applies its commit log. Returns whether the batch was written.
#[doc(hidden)]
pub async fn cancel(backend: &dyn Backend, node: &NodeId, batch: Cancellation) -> Result<bool, BackendError> {
    crate::cache::unseen::cancel(backend, node, batch).await
}

/// Completes [`drop_unseen`] with the result of [`cancel`].
#[doc(hidden)]
pub fn cancelled(cache: &Cache, batch: Cancellation, is_written: bool) {
    cache.cancelled(batch, is_written);
}

/// Returns whether a batch waits for [`cancelled`].
#[doc(hidden)]
pub fn is_cancelling(cache: &Cache) -> bool {
    cache.pipeline.cancelling().is_some()
}

/// Runs [`cancel`] and [`cancelled`] for the cache's own batch.
#[doc(hidden)]
pub async fn complete_cancellation(cache: &Cache, backend: &dyn Backend) -> Result<(), BackendError> {
    cache.complete_cancellation(backend).await
}

/// How often the unseen commits were dropped.
#[doc(hidden)]
pub fn drops(cache: &Cache) -> u64 {
    cache.pipeline.drops()
}

/// The ids of the records that cannot move before the storage is written.
#[doc(hidden)]
pub fn locked_records(cache: &Cache) -> Vec<u128> {
    cache.cells().iter().filter(|cell| cache.is_locked(cell)).map(|cell| cell.locked().record).collect()
}
