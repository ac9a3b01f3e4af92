//! The retry loop. Cache misses are awaited without holding locks, and conflicts are retried.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use base::{Mono, Span};
use node::trace;
use parking_lot::Mutex;

use super::calls::Call;
use super::fast_path::abort;
use super::inputs::Inputs;
use super::queue::{Queued, in_order};
use super::{CacheHandle, Committed, Finish, Level, Prerequisite, Tx};
use crate::arbiter::Mode;
use crate::cache::Cache;
use crate::cache::cell::{CellRef, address};
use crate::cache::waiter::Waiter;
use crate::error::Error;
use crate::record::Durability;

/// Number of conflicts after which a transaction fails.
pub const OVERTAKEN_MAX: u32 = 256;
/// Default time limit of a transaction, including all retries.
pub const RUN_TIMEOUT: Span = Span::secs(5);
/// Number of conflicts after which a transaction queues on its records.
const CONFLICTS_BEFORE_QUEUE: u32 = 3;
/// Minimum retry delay after a denied acquire.
const RETRY_DELAY: Span = Span::millis(5);

/// Transaction options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// The isolation level.
    pub level: Level,
    /// The minimum durability before the result is returned.
    pub durability: Durability,
    /// The time limit, including all retries.
    pub timeout: Span,
}

impl Default for Options {
    fn default() -> Self {
        Self { level: Level::default(), durability: Durability::Memory, timeout: RUN_TIMEOUT }
    }
}

/// Pins the records that an attempt waited for, until it is dropped.
struct RecordPins {
    cache: Arc<Cache>,
    wants: Vec<(CellRef, Mode)>,
    waiter: Arc<Waiter>,
}

impl RecordPins {
    fn take(cache: &Arc<Cache>, mut wants: Vec<(CellRef, Mode)>) -> Self {
        let waiter = Arc::new(Waiter::new(wants.len()));
        cache.want(&mut wants, &waiter);
        Self { cache: cache.clone(), wants, waiter }
    }

    /// Waits until the records are granted and loaded.
    async fn acquired(&self) -> Result<(), Error> {
        let mut span = trace::Span::child("acquire", trace::Kind::Client);
        if span.context().is_some() {
            let tables: BTreeSet<_> =
                self.wants.iter().map(|(cell, _)| cell.lock().shelf.meta().name).collect();
            span.set("linkstead.tables", &Vec::from_iter(tables).join(","));
            span.set("linkstead.records", &self.wants.len());
        }
        self.waiter.wait().await.inspect_err(|error| span.fail(error))
    }
}

impl Drop for RecordPins {
    fn drop(&mut self) {
        self.cache.done(&self.wants, &self.waiter);
    }
}

/// Runs the abort callbacks on drop, including when the transaction's future is cancelled.
struct Aborts {
    cache: Arc<Cache>,
    calls: Mutex<Vec<Call>>,
}

impl Drop for Aborts {
    fn drop(&mut self) {
        let calls = std::mem::take(self.calls.get_mut());
        if !calls.is_empty() {
            self.cache.calls.push(calls);
            self.cache.calls.run();
        }
    }
}

/// One transaction across all its attempts, used by handlers and [`Db::run`](crate::Db::run).
///
/// Call [`begin`](Self::begin) and [`end`](Self::end) for each attempt, until `end` returns an outcome.
pub struct Attempt {
    cache: CacheHandle,
    options: Options,
    runs: u32,
    /// Attempts that conflicted, or that lost a record they had already waited for.
    conflicts: u32,
    /// Ids of the records waited for. Cells would not do, since an evicted record returns in a new cell.
    waited: BTreeSet<u128>,
    until: Option<Mono>,
    pins: Vec<RecordPins>,
    aborts: Option<Aborts>,
    /// The records of the last attempt, for queueing.
    last: Vec<(CellRef, Mode)>,
    /// In a mutex only because the attempt is shared across an await.
    inputs: Mutex<Option<Box<Inputs>>>,
}

/// The final outcome of a transaction.
#[derive(Debug)]
pub enum End {
    /// The code's result is valid. If it committed, wait for this commit's durability.
    Over(Committed),
    /// It can't be committed.
    Failed(Error),
}

impl Attempt {
    pub fn new(cache: CacheHandle, options: Options) -> Self {
        let (waited, pins, last) = (BTreeSet::new(), Vec::new(), Vec::new());
        let inputs = Mutex::new(None);
        Self { cache, options, runs: 0, conflicts: 0, waited, until: None, pins, aborts: None, last, inputs }
    }

    /// Begins an attempt.
    pub fn begin(&mut self) -> Tx {
        self.runs += 1;
        let mut tx = Tx::new(self.cache.clone(), self.options.level);
        tx.require(self.options.durability);
        if let Some(inputs) = self.inputs.get_mut().take() {
            tx.inputs = inputs.into();
        }
        tx
    }

    /// Ends an attempt without waiting. `Ok(None)` means retry at once, and [`RetryAfter`] names a prerequisite
    /// for the retry.
    fn end_now(&mut self, tx: &mut Tx, succeeded: bool) -> Result<Option<End>, RetryAfter> {
        let finish = tx.finish(succeeded);
        match finish {
            Finish::Committed(committed) => {
                self.forget_aborts();
                self.cache.calls.run();
                Ok(Some(End::Over(committed)))
            }
            Finish::Aborted => {
                self.forget_aborts();
                self.abort(tx);
                Ok(Some(End::Over(Committed::default())))
            }
            Finish::Refused(error) => {
                self.forget_aborts();
                self.abort(tx);
                Ok(Some(End::Failed(error)))
            }
            Finish::Conflict if self.conflicts + 1 < CONFLICTS_BEFORE_QUEUE => {
                self.conflicts += 1;
                Ok(None)
            }
            other => {
                self.keep_aborts(tx);
                Err(match other {
                    Finish::NotYet if !tx.prerequisites.is_empty() => {
                        RetryAfter::Prerequisites(std::mem::take(&mut tx.prerequisites))
                    }
                    Finish::NotYet => RetryAfter::Records(std::mem::take(&mut tx.wants)),
                    Finish::NoLease => RetryAfter::Lease,
                    _ => RetryAfter::Queue,
                })
            }
        }
    }

    /// Ends an attempt. Returns `None`, after any necessary wait, if it must be retried.
    pub async fn end(&mut self, tx: Tx, succeeded: bool) -> Option<End> {
        let mut tx = tx;
        let ended = self.end_now(&mut tx, succeeded);
        self.remember(&tx);
        if !matches!(ended, Ok(Some(_))) {
            *self.inputs.get_mut() = tx.inputs.take().map(|inputs| Box::new(inputs.for_retry()));
        }
        drop(tx);
        match ended {
            // A local conflict: keep the pins, or each record transfer would serve only one transaction.
            Ok(None) => None,
            Ok(over) => {
                self.pins.clear();
                over
            }
            Err(again) => {
                self.pins.clear();
                self.again(again).await
            }
        }
    }

    async fn again(&mut self, again: RetryAfter) -> Option<End> {
        let now = self.cache.now();
        let until = *self.until.get_or_insert(now + self.options.timeout);
        let again_late = match &again {
            RetryAfter::Records(wants) => {
                wants.iter().fold(false, |late, (cell, _)| !self.waited.insert(cell.lock().record) || late)
            }
            RetryAfter::Queue => true,
            RetryAfter::Lease | RetryAfter::Prerequisites(_) => false,
        };
        self.conflicts += u32::from(again_late);
        if self.conflicts >= OVERTAKEN_MAX {
            return Some(End::Failed(Error::Conflict { runs: self.runs }));
        }
        let left = until.since(now);
        let cache = self.cache.cache().clone();
        let waiting = async {
            tokio::select! {
                biased;
                () = cache.stopped() => Err(Error::Stopping),
                waited = self.wait(again) => waited,
            }
        };
        let waited = tokio::time::timeout(left.into(), waiting).await;
        let waited = waited.unwrap_or_else(|_| Err(self.late()));
        match waited {
            Ok(()) => None,
            Err(error) => self.retry(until, error).await.err().map(End::Failed),
        }
    }

    /// The error for a timed-out wait.
    fn late(&self) -> Error {
        if self.cache.is_leased() { Error::Timeout(self.options.timeout) } else { Error::NoLease }
    }

    /// Sleeps for a denial's retry delay if the deadline allows it. Otherwise returns the error.
    async fn retry(&self, until: Mono, error: Error) -> Result<(), Error> {
        match error {
            Error::Denied { code, retry_after } if retry_after < until.since(self.cache.now()) => {
                tracing::debug!(
                    code = wire::code::Code::find(code).map_or("UNKNOWN", |code| code.name),
                    "global cache denied an acquire; retrying"
                );
                tokio::time::sleep(retry_after.max(RETRY_DELAY).into()).await;
                Ok(())
            }
            error => Err(error),
        }
    }

    async fn wait(&mut self, again: RetryAfter) -> Result<(), Error> {
        match again {
            RetryAfter::Records(wants) if self.conflicts < CONFLICTS_BEFORE_QUEUE => {
                let turn = RecordPins::take(self.cache.cache(), wants);
                turn.acquired().await?;
                self.pins.push(turn);
            }
            // They are acquired in the queue, together with all the others.
            RetryAfter::Records(wants) => self.last.extend(wants),
            RetryAfter::Prerequisites(prerequisites) => {
                for prerequisite in prerequisites {
                    prerequisite.await?;
                }
            }
            RetryAfter::Lease => self.cache.leased().await,
            RetryAfter::Queue => {}
        }
        Ok(())
    }

    fn remember(&mut self, tx: &Tx) {
        if self.conflicts + 1 >= CONFLICTS_BEFORE_QUEUE {
            // Accumulate, since an attempt that ended early has not touched every record.
            self.last.extend(tx.touched());
            self.last.sort_by_key(|(cell, mode)| (address(cell), std::cmp::Reverse(*mode)));
            self.last.dedup_by_key(|(cell, _)| address(cell));
        }
    }

    /// Waits until the next attempt may begin. Keep the result until that attempt has ended.
    pub async fn turn(&mut self) -> Result<Queued, Error> {
        let now = self.cache.now();
        let until = *self.until.get_or_insert(now + self.options.timeout);
        let queues = self.conflicts >= CONFLICTS_BEFORE_QUEUE && !self.last.is_empty();
        if !queues && self.cache.may_begin_now() {
            // Fast path: a timer would cost as much as the whole transaction.
            return Ok(Queued::default());
        }
        let cache = self.cache.cache().clone();
        let turn = async {
            cache.may_begin().await?;
            if !queues {
                return Ok(Queued::default());
            }
            let queued = cache.queue.turn(self.last.iter().map(|(cell, _)| address(cell))).await;
            tokio::select! {
                biased;
                () = cache.stopped() => Err(Error::Stopping),
                taken = self.take_all() => taken.map(|()| queued),
            }
        };
        let waited = tokio::time::timeout(until.since(now).into(), turn).await;
        match waited.unwrap_or_else(|_| Err(self.late())) {
            Ok(queued) => Ok(queued),
            // The attempt will miss the record and return here.
            Err(error) => self.retry(until, error).await.map(|()| Queued::default()),
        }
    }

    /// Acquires the last attempt's records one by one in the global order, which avoids deadlock, and pins
    /// them until the next attempt ends.
    async fn take_all(&mut self) -> Result<(), Error> {
        for want in in_order(self.last.clone()) {
            let turn = RecordPins::take(self.cache.cache(), vec![want]);
            turn.acquired().await?;
            self.cache.keep(&turn.wants);
            self.pins.push(turn);
        }
        Ok(())
    }

    /// Waits until a commit is durable enough to be acknowledged.
    ///
    /// # Errors
    ///
    /// [`Error::Unknown`].
    pub async fn durable(&self, committed: Committed) -> Result<(), Error> {
        self.cache.durable(committed).await
    }

    fn abort(&self, tx: &mut Tx) {
        abort(&self.cache, tx);
    }

    fn keep_aborts(&mut self, tx: &mut Tx) {
        self.forget_aborts();
        let calls = Mutex::new(tx.calls.aborted());
        self.aborts = Some(Aborts { cache: self.cache.cache().clone(), calls });
    }

    /// Discards the previous attempt's abort callbacks; the next attempt registers its own.
    fn forget_aborts(&mut self) {
        if let Some(mut aborts) = self.aborts.take() {
            aborts.calls.get_mut().clear();
        }
    }

    /// Runs `code` to completion, with retries.
    pub async fn run<T, E: From<Error>>(
        &mut self,
        code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<T, E> {
        let (committed, result) = self.run_to_commit(code).await?;
        self.cache.durable(committed).await.map_err(E::from)?;
        result
    }

    /// Runs `code` until it commits or returns an error, without waiting for durability.
    pub(crate) async fn run_to_commit<T, E: From<Error>>(
        &mut self,
        mut code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<(Committed, Result<T, E>), E> {
        loop {
            let queued = self.turn().await.map_err(E::from)?;
            let mut tx = self.begin();
            let ran = catch_unwind(AssertUnwindSafe(|| code(&mut tx)));
            let succeeded = matches!(ran, Ok(Ok(_)));
            let ended = self.end(tx, succeeded).await;
            drop(queued);
            let Some(ended) = ended else { continue };
            return match (ended, ran) {
                (End::Failed(error), _) => Err(error.into()),
                // Its reads were valid, so the panic was not caused by an inconsistent view.
                (End::Over(_), Err(panic)) => resume_unwind(panic),
                (End::Over(committed), Ok(result)) => Ok((committed, result)),
            };
        }
    }
}

/// A prerequisite for the next attempt.
enum RetryAfter {
    Records(Vec<(CellRef, Mode)>),
    Prerequisites(Vec<Prerequisite>),
    Lease,
    Queue,
}
