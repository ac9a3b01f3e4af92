//! One step of a job: reads outside a transaction, and then one commit.

use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use prost::Message;
use tables::{Db, Key, Record, Table, Tx};

use super::record::{JobKey, StoredJob, StoredJobs, encode_state};
use crate::shared::error::Result;

/// One step of a job, as its function receives it. The function may run again after a crash or an error, and at two
/// providers at once, so only [`commit`](Self::commit) takes effect exactly once.
pub struct Step<S> {
    claim: Claim,
    state: S,
    /// The cursor that the commit stores.
    cursor: Vec<u8>,
}

/// The result of a step's transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    records: u64,
    is_done: bool,
}

/// The proof that a step has ended. Return it from the job's function.
#[must_use]
pub struct Stepped(pub(super) Option<StoredJob>);

/// A job as this provider has last committed it.
#[derive(Clone)]
pub(crate) struct Claim {
    pub(super) db: Db,
    pub(super) table: StoredJobs,
    pub(super) key: JobKey,
    pub(super) job: StoredJob,
}

impl Progress {
    /// Continues with another step. Operators see the sum of `records`.
    pub fn more(records: usize) -> Self {
        Self { records: records as u64, is_done: false }
    }

    /// Ends the job.
    pub fn done() -> Self {
        Self { records: 0, is_done: true }
    }
}

impl<S: Message + Default> Step<S> {
    pub(crate) fn new(claim: Claim) -> Result<Self> {
        Ok(Self { state: claim.job.decode_state()?, cursor: claim.job.cursor.clone(), claim })
    }

    /// Returns the job's key.
    pub fn key(&self) -> &str {
        &self.claim.key.1
    }

    /// Returns the state that the previous step has committed.
    pub fn state(&self) -> &S {
        &self.state
    }

    /// Returns the next page of a [scan](Table::scan), whose cursor commits with the step. Pass the same table and range
    /// in each step. An empty page ends the scan, and the next call begins a new one.
    ///
    /// # Errors
    ///
    /// As for [`Table::scan`].
    pub async fn scan<K: Key, V: Record<Key = K>>(
        &mut self,
        table: &Table<K, V>,
        range: impl RangeBounds<K>,
        count: usize,
    ) -> Result<Vec<(K, Arc<V>)>> {
        let start = match K::decode(&mut self.cursor.as_slice()) {
            Some(last) => Bound::Excluded(last),
            None => range.start_bound().cloned(),
        };
        let page = table.scan((start, range.end_bound().cloned()), count).await?;

        self.cursor.clear();
        if let Some((last, _)) = page.last() {
            last.encode(&mut self.cursor);
        }
        Ok(page)
    }

    /// Runs `code` as a transaction, and commits the state as `code` has left it. If the job was cancelled or taken over
    /// meanwhile, `code` does not run. The records that it had to load leave the cache again, unless it changed them.
    ///
    /// # Errors
    ///
    /// The error of `code`, `LIMIT` for a state above 64 KiB, and the errors of transactions.
    pub async fn commit(&self, mut code: impl FnMut(&mut Tx, &mut S) -> Result<Progress>) -> Result<Stepped> {
        let Claim { db, table, key, job: before } = &self.claim;
        let commit = db.run_uncached(|tx| -> Result<Stepped> {
            tx.set_background();
            table.prefetch_mut(tx, std::slice::from_ref(key))?;
            if !table.get(tx, key)?.is_some_and(|job| job.is_still(before)) {
                return Ok(Stepped(None));
            }

            let mut state = before.decode_state()?;
            let progress = code(tx, &mut state)?;
            if progress.is_done {
                table.remove(tx, key)?;
                return Ok(Stepped(None));
            }

            // `code` may have cancelled the job.
            let Some(job) = table.get_mut(tx, key)? else { return Ok(Stepped(None)) };
            job.state = encode_state(&state)?;
            job.cursor.clone_from(&self.cursor);
            job.steps += 1;
            job.records += progress.records;
            job.failures = 0;
            job.error.clear();
            Ok(Stepped(Some(job.clone())))
        });
        commit.await
    }
}
