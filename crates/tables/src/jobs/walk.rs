//! Visits the records of a table in batches. A batch and the cursor after it commit together, so no record is visited
//! twice. The storage supplies the keys; the visits read the records in the transaction.

use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use bytes::Bytes;
use redirect_macros::Record;
use storage::{Stored, TableId};
use tokio::time::Instant;

use super::{Failure, Guard, Job, JobState};
use crate::error::Error;
use crate::scan::{self, Rows};
use crate::schema::logs::Document;
use crate::tx::Tx;

/// Records of the first batch, before their size is known, and of the largest batch. Players' commits share a flush
/// with a batch, so its size adds to their latency.
const BATCH_FIRST: usize = 16;
const BATCH_MAX: usize = 64;
/// A batch ends once its records have this many bytes.
const BATCH_BYTES: usize = 1024 * 1024;
/// A provider takes a job over when it has seen no progress for this long.
const TAKEOVER: Duration = Duration::from_secs(5);

/// How far a job is. The key is the table's id and the job's name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_table_jobs", id = 0xF000_0081, key = (u32, String), durability = "sync")]
pub(crate) struct Progress {
    /// The last visited key.
    #[prost(bytes = "bytes", tag = "1")]
    pub cursor: Bytes,
    #[prost(uint64, tag = "2")]
    pub records: u64,
    #[prost(uint64, tag = "3")]
    pub changed: u64,
    #[prost(bool, tag = "4")]
    pub is_done: bool,
    /// The provider that ran the last batch.
    #[prost(string, tag = "5")]
    pub provider: String,
}

/// Visits the record with this key. It may have changed since its row was read, or be gone.
pub(crate) type Visit<'a, T> = &'a (dyn Fn(&mut Tx, &[u8], &Stored) -> Result<T, Failure> + Send + Sync);

/// The keys of a table that begin with a prefix.
pub(crate) struct Keys<'a> {
    pub table: TableId,
    pub prefix: &'a [u8],
}

/// One pass of a job.
pub(crate) struct Pass<'a> {
    pub keys: Keys<'a>,
    /// The state that operators see meanwhile.
    pub state: JobState,
    pub guard: Guard<'a>,
    /// The declaration that all providers with the table need before the pass begins.
    pub declaration: Option<&'a str>,
    /// Returns whether it changed anything.
    pub visit: Visit<'a, bool>,
}

impl Job {
    /// Runs the pass, or follows the provider that does. Returns true at its end, and false if its guard fails.
    pub async fn walk(&self, pass: &Pass<'_>) -> Result<bool, Failure> {
        let mut size = BATCH_FIRST;
        let mut seen = (Progress::default(), Instant::now());
        loop {
            let read =
                |tx: &mut Tx| Ok::<_, Error>(((pass.guard)(tx)?, self.jobs.progress.get(tx, &self.key)?));
            let progress = match self.transaction(read).await? {
                (false, _) => return Ok(false),
                (true, Some(progress)) => Progress::clone(&progress),
                (true, None) => {
                    self.begin(pass).await?;
                    continue;
                }
            };
            self.show(&progress, pass.state);
            if progress.is_done {
                return Ok(true);
            }
            if seen.0 != progress {
                seen = (progress.clone(), Instant::now());
            }
            if progress.provider == self.provider() || seen.1.elapsed() >= TAKEOVER {
                size = self.run_batch(pass, &progress, size).await?;
            } else {
                tokio::time::sleep(self.jobs.poll_interval()).await;
            }
        }
    }

    fn provider(&self) -> &str {
        self.jobs.cache.pipeline.node().as_str()
    }

    fn show(&self, progress: &Progress, state: JobState) {
        let mut status = self.status.lock();
        // An error stays until the pass has moved on.
        let has_moved = status.records != progress.records || status.state != state;
        status.records = progress.records;
        status.changed = progress.changed;
        drop(status);
        if has_moved && !progress.is_done {
            self.set_state(state);
        }
    }

    /// Creates the progress record, once the storage has every key that the pass must visit.
    async fn begin(&self, pass: &Pass<'_>) -> Result<(), Failure> {
        let is_due = |tx: &mut Tx| Ok((pass.guard)(tx)? && !self.jobs.progress.contains(tx, &self.key)?);
        let list = |schema: &mut Document| {
            schema.added.extend(pass.declaration.map(|one| (self.table.info.id, one.to_owned())));
        };
        if !self.agree(&is_due, &list, pass.declaration).await? {
            return Ok(());
        }
        scan::apply_logs(&self.jobs.cache).await?;
        let first = Progress { provider: self.provider().to_owned(), ..Progress::default() };
        let create = |tx: &mut Tx| {
            if is_due(tx)? { self.jobs.progress.put(tx, &self.key, first.clone()) } else { Ok(()) }
        };
        Ok(self.transaction(create).await?)
    }

    /// Returns the size of the next batch.
    async fn run_batch(&self, pass: &Pass<'_>, before: &Progress, size: usize) -> Result<usize, Failure> {
        let began = Instant::now();
        let keys = self.next_rows(&pass.keys, &before.cursor, size).await?;
        let batch = self.transaction_uncached(|tx| {
            if !(pass.guard)(tx)? || self.jobs.progress.get(tx, &self.key)?.as_deref() != Some(before) {
                return Ok(());
            }
            let changed = visit_all(tx, &keys, pass.visit)?.into_iter().filter(|changed| *changed).count();
            let after = Progress {
                cursor: keys.last().map(|(key, _)| key.clone()).unwrap_or_default(),
                records: before.records + keys.len() as u64,
                changed: before.changed + changed as u64,
                is_done: keys.is_empty(),
                provider: self.provider().to_owned(),
            };
            Ok(self.jobs.progress.put(tx, &self.key, after)?)
        });
        match (batch.await, &keys[..]) {
            (Ok(()), _) => {
                // The pause leaves time for players' requests, and more of it when the machine is busy.
                tokio::time::sleep(began.elapsed() / 2).await;
                Ok((keys.len() * 2).clamp(1, BATCH_MAX))
            }
            // A smaller batch conflicts less, and isolates a record that fails.
            (Err(_), [_, _, ..]) => Ok(keys.len().div_ceil(4)),
            (Err(failure), [(key, _)]) if pass.keys.table == self.table.info.id && is_permanent(&failure) => {
                Err(Failure::Record(format!("record {}: {failure}", (self.table.describe_key)(key))))
            }
            (Err(failure), _) => Err(failure),
        }
    }

    /// Returns up to `count` rows above `after`, and none at the end.
    pub async fn next_rows(&self, keys: &Keys<'_>, after: &[u8], count: usize) -> Result<Rows, Error> {
        let from = match after.max(keys.prefix) {
            [] => Bound::Unbounded,
            after => Bound::Excluded(after.to_vec()),
        };
        let rows = scan::stored_rows(&self.jobs.cache, keys.table, from, count).await?;
        let mut bytes = 0;
        let within = rows.into_iter().take_while(|(key, stored)| {
            let fits = bytes < BATCH_BYTES;
            bytes += stored.value.len();
            fits && key.starts_with(keys.prefix)
        });
        Ok(within.collect())
    }

    /// Runs a transaction, and then evicts the records that it had to load.
    pub async fn transaction_uncached<T>(
        &self,
        code: impl FnMut(&mut Tx) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        super::run_uncached(&self.jobs.cache, crate::tx::in_background(code)).await
    }
}

/// Visits every row. Its cache misses are fetched together.
pub(crate) fn visit_all<T>(tx: &mut Tx, rows: &Rows, visit: Visit<'_, T>) -> Result<Vec<T>, Failure> {
    let results = tx.each(rows, |tx, (key, stored)| catch_panic(|| visit(tx, key, stored)));
    if tx.has_missed() { Err(Error::NotYet.into()) } else { results }
}

pub(crate) fn catch_panic<T>(call: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    let panicked =
        |_| Err(Failure::Record("the game's function panicked; see the provider's log".to_owned()));
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(panicked)
}

fn is_permanent(failure: &Failure) -> bool {
    match failure {
        Failure::Db(error) => error.retry() == base::Retry::Never && *error != Error::Stopping,
        Failure::Record(_) => true,
    }
}
