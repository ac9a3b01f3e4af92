//! The retry loop. Cache misses are awaited without holding locks, and conflicts are retried.

mod turn;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use base::{Mono, Span};
use node::lock::Mutex;

use super::aborts::Aborts;
use super::fast_path::abort;
use super::fresh::FreshMarks;
use super::inputs::Inputs;
use super::pins::Pins;
use super::{CacheHandle, Committed, Finish, Options, Prerequisite, Tx};
use crate::cache::reservations::Reservation;
use crate::cache::timeouts::Awaited;
use crate::cell::{CellRef, LockCell};
use crate::error::Error;
use crate::global_cache_client::Mode;

/// Number of conflicts after which a transaction fails.
pub const OVERTAKEN_MAX: u32 = 256;
/// Number of conflicts after which a transaction queues on its records.
const CONFLICTS_BEFORE_QUEUE: u32 = 3;
/// How long a transaction yields after it first meets a reservation. The holder may be waiting for it.
const YIELD_MAX: Span = Span::millis(100);
/// Number of conflicts and lost records after which a transaction pins its records for longer.
const SETBACKS_BEFORE_LONG_PINS: u32 = 3;
/// A transaction with more records acquires them in order only once it is contended.
const ORDERED_RECORDS_MAX: usize = 16;
/// Minimum retry delay after a denied acquire.
const RETRY_DELAY: Span = Span::millis(5);

/// The cause of a timeout without a missing record.
const CONFLICTS: &str = "this provider's other transactions on the same records";

/// One transaction across all its attempts, used by handlers and [`Db::run`](crate::Db::run).
///
/// Call [`turn`](Self::turn), [`begin`](Self::begin) and [`end`](Self::end) for each attempt, until `turn` fails or
/// `end` returns an outcome.
pub struct Attempt {
    cache: CacheHandle,
    options: Options,
    runs: u32,
    /// Attempts that conflicted with a commit.
    conflicts: u32,
    /// Attempts that conflicted, or that lost a record they had already waited for.
    setbacks: u32,
    is_large: bool,
    /// Ids of the records waited for. Cells would not do, since an evicted record returns in a new cell.
    waited: BTreeSet<u128>,
    until: Option<Mono>,
    pins: Pins,
    reservation: Option<Box<Reservation>>,
    /// The time from which it ignores reservations, once it has met one.
    yields_until: Option<Mono>,
    aborts: Option<Aborts>,
    /// The code of the last denied acquire, until a wait succeeds.
    denial: Option<i32>,
    /// The cause of its timeout.
    timeout_cause: Option<String>,
    /// In a mutex only because the attempt is shared across an await.
    inputs: Mutex<Option<Box<Inputs>>>,
}

/// The final outcome of a transaction.
#[derive(Debug)]
pub enum End {
    /// The code's result is valid once this commit is durable. That holds for an error too.
    Over(Committed),
    /// It can't be committed.
    Failed(Error),
}

impl Attempt {
    pub fn new(cache: CacheHandle, options: Options) -> Self {
        let (runs, conflicts, setbacks, is_large, waited, until, pins, aborts, inputs) = Default::default();
        let (denial, timeout_cause) = Default::default();
        Self {
            cache,
            options,
            runs,
            conflicts,
            setbacks,
            is_large,
            waited,
            until,
            pins,
            reservation: None,
            yields_until: None,
            aborts,
            denial,
            timeout_cause,
            inputs,
        }
    }

    /// Begins an attempt.
    pub fn begin(&mut self) -> Tx {
        self.runs += 1;
        let mut tx = Tx::new(self.cache.clone(), self.options.level);
        tx.require(self.options.durability);
        tx.ignores_reservations =
            self.reservation.is_some() || self.yields_until.is_some_and(|until| self.cache.now() >= until);
        if let Some(inputs) = self.inputs.get_mut().take() {
            tx.inputs = inputs.into();
        }
        tx
    }

    /// Ends an attempt without waiting. `Ok(None)` means retry at once, and [`RetryAfter`] names a prerequisite
    /// for the retry.
    fn end_now(&mut self, tx: &mut Tx, succeeded: bool) -> Result<Option<End>, RetryAfter> {
        let finish = tx.finish(succeeded);
        self.reservation = None;

        if matches!(finish, Finish::Conflict)
            && succeeded
            && let Some(record) = tx.reserved_write()
        {
            self.keep_aborts(tx);
            return Err(RetryAfter::Reservation(record));
        }

        match finish {
            Finish::Committed(committed) => {
                self.forget_aborts();
                self.cache.calls.run();
                Ok(Some(End::Over(committed)))
            }
            Finish::Aborted(read) => {
                self.forget_aborts();
                self.abort(tx);
                Ok(Some(End::Over(read)))
            }
            Finish::Refused(error) => {
                self.forget_aborts();
                self.abort(tx);
                Ok(Some(End::Failed(error)))
            }
            Finish::Conflict if self.conflicts + 1 < CONFLICTS_BEFORE_QUEUE => {
                self.keep_aborts(tx);
                (self.conflicts, self.setbacks) = (self.conflicts + 1, self.setbacks + 1);
                Ok(None)
            }
            other => {
                self.keep_aborts(tx);
                Err(match other {
                    Finish::NotYet if !tx.prerequisites.is_empty() => {
                        RetryAfter::Prerequisites(tx.prerequisites.take())
                    }
                    Finish::NotYet => RetryAfter::Records(tx.wants.take()),
                    Finish::NoLease => RetryAfter::Lease,
                    _ => RetryAfter::Queue,
                })
            }
        }
    }

    /// Ends an attempt. Returns `None`, after any necessary wait, if it must be retried.
    pub async fn end(&mut self, tx: Tx, succeeded: bool) -> Option<End> {
        self.end_eagerly(tx, succeeded).await
    }

    /// As [`end`](Self::end), but commits before it returns, so that the future does not contain the transaction.
    #[doc(hidden)]
    pub fn end_eagerly(&mut self, mut tx: Tx, succeeded: bool) -> impl Future<Output = Option<End>> {
        let ended = self.end_now(&mut tx, succeeded);
        if let Ok(Some(_)) = ended {
            drop(tx);
            self.pins.release();
        } else {
            // After a local conflict the pins stay, or each handover would serve only one transaction.
            self.remember(&tx, if let Err(RetryAfter::Records(wants)) = &ended { wants.len() } else { 0 });
            *self.inputs.get_mut() = tx.inputs.take().map(|inputs| Box::new(inputs.for_retry()));
        }
        async move {
            match ended {
                Ok(ended) => ended,
                // Boxed, so that the wait does not enlarge the future of every transaction.
                Err(again) => Box::pin(self.again(again)).await,
            }
        }
    }

    async fn again(&mut self, again: RetryAfter) -> Option<End> {
        let now = self.cache.now();
        let until = *self.until.get_or_insert(now + self.options.timeout);
        let again_late = match &again {
            RetryAfter::Records(wants) => {
                wants.iter().fold(false, |late, (cell, _)| !self.waited.insert(cell.locked().record) || late)
            }
            RetryAfter::Queue => true,
            RetryAfter::Lease | RetryAfter::Prerequisites(_) | RetryAfter::Reservation(_) => false,
        };
        self.conflicts += u32::from(matches!(again, RetryAfter::Queue));
        self.setbacks += u32::from(again_late);
        if self.setbacks >= OVERTAKEN_MAX {
            self.pins.release();
            return Some(End::Failed(Error::Conflict { runs: self.runs }));
        }
        let left = until.since(now);
        let cache = self.cache.cache().clone();
        let other_wait = match again {
            RetryAfter::Prerequisites(_) => {
                "a table's registration, a range of IDs or index entries, or a flush to the storage"
            }
            _ => CONFLICTS,
        };
        let waiting = async {
            tokio::select! {
                biased;
                () = cache.stopped() => Err(Error::Stopping),
                waited = self.wait(again, left) => waited,
            }
        };
        let waited = tokio::time::timeout(left.into(), waiting).await;
        let waited = waited.unwrap_or_else(|_| Err(self.late(Awaited::Other(other_wait))));
        match waited {
            Ok(()) => {
                self.denial = None;
                None
            }
            Err(error) => self.retry(until, error).await.err().map(End::Failed),
        }
    }

    /// The error for a timed-out wait. `otherwise` is its cause unless a record is missing.
    fn late(&mut self, otherwise: Awaited) -> Error {
        if !self.cache.is_leased() {
            return Error::NoLease;
        }
        let missing = self.pins.missing().map(|cell| Awaited::Record { cell, denial: self.denial });
        self.timeout_cause =
            Some(self.cache.report_timeout(self.options.timeout, &missing.unwrap_or(otherwise)));
        Error::Timeout(self.options.timeout)
    }

    /// Converts an error of this transaction. The text of a timeout then names what it waited for.
    pub fn explain<E: From<Error>>(&mut self, error: Error) -> E {
        error.into_with_cause(self.timeout_cause.take())
    }

    /// Sleeps for a denial's retry delay if the deadline allows it. Otherwise returns the error.
    async fn retry(&mut self, until: Mono, error: Error) -> Result<(), Error> {
        self.pins.release();
        match error {
            Error::Denied { code, retry_after } if retry_after < until.since(self.cache.now()) => {
                tracing::debug!(
                    code = wire::code::Code::find(code).map_or("UNKNOWN", |code| code.name),
                    "global cache denied an acquire; retrying"
                );
                self.denial = Some(code);
                tokio::time::sleep(retry_after.max(RETRY_DELAY).into()).await;
                Ok(())
            }
            error => Err(error),
        }
    }

    async fn wait(&mut self, again: RetryAfter, left: Span) -> Result<(), Error> {
        let (cache, contended) = (self.cache.cache(), self.setbacks >= SETBACKS_BEFORE_LONG_PINS);
        let mut _marks = None;
        if let RetryAfter::Records(wants) = &again {
            cache.costs.reruns.add(1);
            _marks = self.inputs.get_mut().as_deref().map(|inputs| FreshMarks::set(inputs, wants));
        }

        match again {
            RetryAfter::Records(wants) if !contended && self.is_large => {
                self.pins.acquire_unordered(cache, wants).await?;
            }
            RetryAfter::Records(wants) => {
                self.pins.add(wants.iter().cloned());
                self.pins.acquire(cache, wants, contended).await?;
            }
            RetryAfter::Prerequisites(prerequisites) => {
                self.pins.release();
                for prerequisite in prerequisites {
                    prerequisite.await?;
                }
            }
            RetryAfter::Lease => {
                self.pins.release();
                self.cache.leased().await;
            }
            RetryAfter::Reservation(record) => {
                // At most half of the time left, so that yielding does not cause a timeout.
                let now = cache.now();
                let until = *self.yields_until.get_or_insert(now + YIELD_MAX.min(Span(left.0 / 2)));
                let _ =
                    tokio::time::timeout(until.since(now).into(), cache.reservations.released(record)).await;
            }
            RetryAfter::Queue => {}
        }
        Ok(())
    }

    /// Notes the records of an attempt that must be retried.
    fn remember(&mut self, tx: &Tx, missed: usize) {
        self.is_large |= tx.set.len() + missed > ORDERED_RECORDS_MAX;
        if !self.is_large && missed > 0 || self.setbacks + 1 >= SETBACKS_BEFORE_LONG_PINS {
            self.pins.add(tx.touched());
        }
    }

    /// Waits until a commit is durable enough to be acknowledged.
    ///
    /// # Errors
    ///
    /// [`Error::Unknown`].
    pub async fn durable(&self, committed: Committed) -> Result<(), Error> {
        self.cache.durable(committed).await
    }

    /// As [`durable`](Self::durable), but awaits `first` before. Both count towards the time limit.
    #[doc(hidden)]
    pub fn durable_after(
        &self,
        committed: Committed,
        first: impl Future<Output = ()>,
    ) -> impl Future<Output = Result<(), Error>> {
        self.cache.durable_after(committed, first)
    }

    fn abort(&self, tx: &mut Tx) {
        abort(&self.cache, tx);
    }

    fn keep_aborts(&mut self, tx: &mut Tx) {
        self.forget_aborts();
        self.aborts = Some(Aborts::new(self.cache.cache().clone(), tx.calls.aborted()));
    }

    /// Discards the previous attempt's abort callbacks; the next attempt registers its own.
    fn forget_aborts(&mut self) {
        if let Some(aborts) = self.aborts.take() {
            aborts.discard();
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
    #[doc(hidden)]
    pub async fn run_to_commit<T, E: From<Error>>(
        &mut self,
        mut code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<(Committed, Result<T, E>), E> {
        loop {
            let queued = self.turn().await.map_err(|error| self.explain::<E>(error))?;
            let mut tx = self.begin();
            let ran = catch_unwind(AssertUnwindSafe(|| code(&mut tx)));
            let succeeded = matches!(ran, Ok(Ok(_)));
            let ended = self.end_eagerly(tx, succeeded).await;
            drop(queued);
            let Some(ended) = ended else { continue };
            return match (ended, ran) {
                (End::Failed(error), _) => Err(self.explain(error)),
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
    /// The release of the record at this address.
    Reservation(usize),
    Queue,
}
