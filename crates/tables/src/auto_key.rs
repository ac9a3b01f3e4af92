//! Cluster-wide unique IDs for the keys of new records.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::{Mono, Span};
use node::lock::Mutex;
use redirect_macros::Record;

use crate::error::Error;
use crate::record::Durability;
use crate::table::Table;
use crate::tx::{Attempt, CacheHandle, Options, SpareIds, Taken, Tx};

/// Minimum (and initial) and maximum size of a reserved range.
const STEP_MIN: u64 = 16;
const STEP_MAX: u64 = 65_536;
/// The range size doubles if a range is used up within `SOON`, and halves if it lasts longer than `LATE`.
const SOON: Span = Span::secs(1);
const LATE: Span = Span::secs(120);

/// The highest reserved ID of a named sequence.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_autokey", id = 0xF000_0001, key = String, durability = "sync")]
pub struct Given {
    #[prost(fixed64, tag = "1")]
    pub upto: u64,
}

/// A named sequence of IDs starting at 1. Each ID is issued at most once in the cluster, even across crashes.
/// Providers reserve ranges and lose the unused rest on exit, so IDs have gaps.
///
/// Propagate errors of [`next`](Self::next) with `?`, like table errors.
#[derive(Clone)]
pub struct AutoKey {
    shared: Arc<Shared>,
}

struct Shared {
    name: String,
    table: Table<String, Given>,
    cache_handle: CacheHandle,
    range: Mutex<Range>,
    spare: SpareIds,
    /// Serializes range reservations.
    taking: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Range {
    next: u64,
    /// Exclusive.
    end: u64,
    step: u64,
    taken: Mono,
}

impl std::fmt::Debug for AutoKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AutoKey").field("name", &self.shared.name).finish_non_exhaustive()
    }
}

impl AutoKey {
    pub(crate) fn new(name: &str, table: Table<String, Given>, cache_handle: CacheHandle) -> Self {
        let shared = Shared {
            name: name.to_owned(),
            table,
            cache_handle,
            range: Mutex::new(Range { step: STEP_MIN, ..Range::default() }),
            spare: SpareIds::default(),
            taking: tokio::sync::Mutex::new(()),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Returns the next ID. A retry of the transaction gets the same one, so that its key stays cached. The ID of a
    /// transaction that does not commit is reused.
    pub fn next(&self, tx: &mut Tx) -> Result<u64, Error> {
        self.take(tx, |tx| self.fresh(tx))
    }

    /// Returns the next ID and an ordering number that is larger than any issued by this provider before.
    pub(crate) fn next_in_order(&self, tx: &mut Tx) -> Result<(u64, u64), Error> {
        let order = self.fresh(tx)?;
        Ok((self.take(tx, |_| Ok(order))?, order))
    }

    /// Takes the ID of an earlier attempt, a spare one, or else that of `fresh`.
    fn take(&self, tx: &mut Tx, fresh: impl FnOnce(&mut Tx) -> Result<u64, Error>) -> Result<u64, Error> {
        let carried = &mut tx.inputs().carried;
        let earlier = carried.iter().position(|taken| Arc::ptr_eq(&taken.spare, &self.shared.spare));
        let taken = match earlier.and_then(|at| carried.remove(at)) {
            Some(taken) => taken,
            None => {
                let spare = self.shared.spare.lock().pop_first();
                let number = spare.map_or_else(|| fresh(tx), Ok)?;
                Arc::new(Taken { spare: self.shared.spare.clone(), number, is_used: AtomicBool::new(false) })
            }
        };
        let number = taken.number;
        tx.inputs().drawn.push(taken.clone());
        tx.on_commit(move || taken.is_used.store(true, Ordering::Relaxed));
        Ok(number)
    }

    /// Returns an ID larger than any issued by this provider before.
    fn fresh(&self, tx: &mut Tx) -> Result<u64, Error> {
        if let Some(number) = self.shared.take() {
            return Ok(number);
        }
        let shared = self.shared.clone();
        Err(tx.wait_for(Box::pin(async move { shared.take_range().await })))
    }
}

impl Shared {
    fn take(&self) -> Option<u64> {
        let mut range = self.range.lock();
        let number = range.next;
        if number == range.end {
            return None;
        }
        range.next += 1;
        Some(number)
    }

    /// Reserves the next range. The reservation is durable before any of its IDs is used.
    async fn take_range(&self) -> Result<(), Error> {
        let _taking = self.taking.lock().await;
        let step = {
            let mut range = self.range.lock();
            if range.next < range.end {
                return Ok(());
            }
            let now = self.cache_handle.now();
            let since = now.since(range.taken);
            range.step = match since {
                since if range.end > 0 && since < SOON => (range.step * 2).min(STEP_MAX),
                since if since > LATE => (range.step / 2).max(STEP_MIN),
                _ => range.step,
            };
            range.taken = now;
            range.step
        };
        let options = Options { durability: Durability::Sync, ..Options::default() };
        // Boxed, so that the waiting transaction's future does not embed this one.
        let mut attempt = Attempt::new(self.cache_handle.clone(), options);
        let taken = Box::pin(attempt.run(|tx| {
            let given = self.table.get_or_default(tx, &self.name)?;
            given.upto += step;
            Ok::<_, Error>(given.upto)
        }));
        let upto = taken.await?;
        let mut range = self.range.lock();
        (range.next, range.end) = (upto - step + 1, upto + 1);
        Ok(())
    }
}
