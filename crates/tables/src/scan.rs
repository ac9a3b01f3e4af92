//! Range scans over the storage, in key order.
//!
//! Scans are not transactional: they acquire no records, and may or may not see concurrent commits.

use std::ops::{Bound, ControlFlow, Range, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use storage::{BackendError, KEY_BYTES_MAX, TableId};
use tokio::sync::oneshot;

pub(crate) use crate::cache::io::Order;
pub use crate::cache::io::{Page, Rows};
use crate::cache::timeouts::Awaited;
use crate::cache::{Cache, Count};
use crate::cell::Meta;
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::table::{Table, catalog};
use crate::tx::RUN_TIMEOUT;

/// The cause of a timeout while a scan reads.
const READ: &str = "the storage to return a page of a scan";
/// Records that one scan may ask for.
pub const SCAN_RECORDS_MAX: usize = 10_000;
/// Bytes after which a scan ends early.
pub(crate) const SCAN_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Size of the first page, before record sizes are known, and the maximum page size.
const FIRST: usize = 64;
const NEXT_MAX: usize = 1_024;

/// The first parts of a key that is a tuple: `(A,)` of `(A, B)`, and so on. See [`Table::scan_prefix`].
pub trait Prefix<K>: Key {}

impl<A: Key, B: Key> Prefix<(A, B)> for (A,) {}
impl<A: Key, B: Key, C: Key> Prefix<(A, B, C)> for (A,) {}
impl<A: Key, B: Key, C: Key> Prefix<(A, B, C)> for (A, B) {}
impl<A: Key, B: Key, C: Key, D: Key> Prefix<(A, B, C, D)> for (A,) {}
impl<A: Key, B: Key, C: Key, D: Key> Prefix<(A, B, C, D)> for (A, B) {}
impl<A: Key, B: Key, C: Key, D: Key> Prefix<(A, B, C, D)> for (A, B, C) {}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Returns up to `count` records of a range in key order, outside any transaction.
    ///
    /// It sees all earlier commits of this provider and the durable commits of others. It is not a snapshot:
    /// concurrent commits may be seen in whole, in part or not at all. Before acting on a record, read it
    /// again in a transaction.
    ///
    /// Fewer than `count` records are returned at the end of the range or once they total 16 MiB; only an
    /// empty page marks the end. The next page starts after the last key:
    ///
    /// ```
    /// # use std::ops::Bound;
    /// # use tables::{Error, Record, Table};
    /// # #[derive(Clone, PartialEq, prost::Message, Record)]
    /// # #[record(crate = "tables", table = "purse", id = 1, key = u64)]
    /// # pub struct Purse { #[prost(int64, tag = "1")] pub coins: i64 }
    /// async fn sum(purses: &Table<u64, Purse>) -> Result<i64, Error> {
    ///     let (mut sum, mut from) = (0, Bound::Unbounded);
    ///     loop {
    ///         let page = purses.scan((from, Bound::Unbounded), 1_000).await?;
    ///         let Some((last, _)) = page.last() else { return Ok(sum) };
    ///         from = Bound::Excluded(*last);
    ///         sum += page.iter().map(|(_, purse)| purse.coins).sum::<i64>();
    ///     }
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`], [`Error::Storage`], [`Error::Timeout`].
    pub async fn scan(&self, range: impl RangeBounds<K>, count: usize) -> Result<Vec<(K, Arc<V>)>, Error> {
        self.range(range, Order::Ascending, count).await
    }

    /// Like [`scan`](Self::scan), from the end of the range down. The next page ends before the last key.
    ///
    /// # Errors
    ///
    /// As for `scan`.
    pub async fn scan_reverse(
        &self,
        range: impl RangeBounds<K>,
        count: usize,
    ) -> Result<Vec<(K, Arc<V>)>, Error> {
        self.range(range, Order::Descending, count).await
    }

    async fn range(
        &self,
        range: impl RangeBounds<K>,
        order: Order,
        count: usize,
    ) -> Result<Vec<(K, Arc<V>)>, Error> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let from = match if order == Order::Ascending { &range.0 } else { &range.1 } {
            Bound::Included(key) => Bound::Included(self.bytes(key)?),
            Bound::Excluded(key) => Bound::Excluded(self.bytes(key)?),
            Bound::Unbounded => Bound::Unbounded,
        };
        self.pages(from, order, count, move |_: &[u8], key: &K| range.contains(key)).await
    }

    /// Like [`scan`](Self::scan), for the keys that begin with `prefix`: `(account,)` selects all keys
    /// `(account, _)`. The page starts after the key `after`.
    ///
    /// # Errors
    ///
    /// As for `scan`.
    pub async fn scan_prefix(
        &self,
        prefix: &impl Prefix<K>,
        after: Option<&K>,
        count: usize,
    ) -> Result<Vec<(K, Arc<V>)>, Error> {
        let begins = self.bytes(prefix)?;
        let from = match after {
            // If `after` sorts before the prefix, skip ahead to the prefix.
            Some(key) => match self.bytes(key)? {
                key if key < begins => Bound::Included(begins.clone()),
                key => Bound::Excluded(key),
            },
            None => Bound::Included(begins.clone()),
        };
        self.pages(from, Order::Ascending, count, move |bytes: &[u8], _: &K| bytes.starts_with(&begins)).await
    }

    /// Like [`scan_prefix`](Self::scan_prefix), from the highest key down. The page starts below the key `before`.
    ///
    /// # Errors
    ///
    /// As for `scan`.
    pub async fn scan_prefix_reverse(
        &self,
        prefix: &impl Prefix<K>,
        before: Option<&K>,
        count: usize,
    ) -> Result<Vec<(K, Arc<V>)>, Error> {
        let begins = self.bytes(prefix)?;
        let before = before.map(|key| self.bytes(key)).transpose()?;
        let from =
            before.into_iter().chain(end_of_prefix(&begins)).min().map_or(Bound::Unbounded, Bound::Excluded);
        self.pages(from, Order::Descending, count, move |bytes: &[u8], _: &K| bytes.starts_with(&begins))
            .await
    }

    /// Returns the number of records that a [`scan`](Self::scan) of `keys` would find, but at most `count_max`.
    /// PostgreSQL counts them without sending them.
    ///
    /// # Errors
    ///
    /// As for `scan`.
    pub async fn count_range(&self, keys: Range<K>, count_max: usize) -> Result<usize, Error> {
        let keys = self.bytes(&keys.start)?.into()..self.bytes(&keys.end)?.into();
        count_keys(self.cache(), self.erased().meta(), keys, count_max).await
    }

    fn bytes(&self, key: &impl Key) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::with_capacity(16);
        key.encode(&mut bytes);
        if bytes.len() > KEY_BYTES_MAX {
            return Err(Error::Key { table: self.erased().meta().name, bytes: bytes.len() });
        }
        Ok(bytes)
    }

    async fn pages(
        &self,
        from: Bound<Vec<u8>>,
        order: Order,
        count: usize,
        within: impl Fn(&[u8], &K) -> bool + Sync,
    ) -> Result<Vec<(K, Arc<V>)>, Error> {
        let mut found = Vec::new();
        let mut take = |key: &[u8], value: Bytes| {
            let decoded = catalog::decode::<K>(key).ok_or_else(|| invalid_key(key))?;
            if !within(key, &decoded) {
                return Ok(ControlFlow::Break(()));
            }

            found.push((decoded, Arc::new(V::decode(value).map_err(|error| error.to_string())?)));
            Ok(ControlFlow::Continue(()))
        };

        Scan { table: self.erased().meta(), from, order, count }.run(self.cache(), &mut take).await?;
        Ok(found)
    }
}

/// Decodes and keeps a row, or ends the scan before it. An error describes the row's damage.
type TakeRow<'a> = dyn FnMut(&[u8], Bytes) -> Result<ControlFlow<()>, String> + Send + 'a;

/// The part of a scan that is compiled once for all tables.
struct Scan<'a> {
    table: &'a Meta,
    from: Bound<Vec<u8>>,
    order: Order,
    count: usize,
}

impl<'a> Scan<'a> {
    fn run(self, cache: &'a Cache, take: &'a mut TakeRow<'a>) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            prepare(cache, self.table, self.count).await?;
            admitted(cache, READ, self.read(cache, take)).await
        })
    }

    async fn read(self, cache: &Cache, take: &mut TakeRow<'_>) -> Result<(), Error> {
        let Self { table, mut from, order, count } = self;
        let damaged =
            |what| Error::Storage(BackendError::Damaged { what: format!("table {}: {what}", table.name) });

        let mut found = 0;
        let mut bytes = 0;
        let mut next = FIRST;
        loop {
            let asked = next.min(count - found);
            let rows = read_page(cache, table.id, from, order, asked).await?;
            let is_last = rows.len() < asked;
            let last = rows.last().map(|(key, _)| key.to_vec());

            for (key, stored) in rows {
                bytes += key.len() + stored.value.len();
                if take(&key, stored.value).map_err(damaged)?.is_break() || bytes >= SCAN_BYTES_MAX {
                    return Ok(());
                }
                found += 1;
            }

            let Some(last) = last.filter(|_| !is_last && found < count) else { return Ok(()) };
            from = Bound::Excluded(last);
            // As many as fit, if they are as large as those before.
            let mean = (bytes / found.max(1)).max(1);
            next = ((SCAN_BYTES_MAX - bytes) / mean).clamp(1, NEXT_MAX);
        }
    }
}

/// Checks that a scan is possible, and that the storage has the table's rows.
async fn prepare(cache: &Cache, table: &Meta, count: usize) -> Result<(), Error> {
    let refused = |what| Err(Error::Unfit { table: table.name, what });
    if table.durability == Durability::Memory {
        return refused("it is in memory only and cannot be scanned");
    }
    if !(1..=SCAN_RECORDS_MAX).contains(&count) {
        return refused("a scan must request 1 to 10,000 records");
    }

    if cache.log.defers(table.id) {
        apply_logs(cache).await?;
    }
    Ok(())
}

fn count_keys<'a>(
    cache: &'a Cache,
    table: &'a Meta,
    keys: Range<Bytes>,
    count_max: usize,
) -> BoxFuture<'a, Result<usize, Error>> {
    Box::pin(async move {
        prepare(cache, table, count_max).await?;

        let counting = async {
            let (answer, count) = oneshot::channel();
            cache.io.count_keys(Count { table: table.id, keys, count_max, answer });
            Ok(count.await.map_err(|_| Error::Stopping)??)
        };
        admitted(cache, READ, counting).await
    })
}

fn invalid_key(key: &[u8]) -> String {
    format!("invalid key of {} bytes", key.len())
}

/// Reads up to `count` rows of any table, without decoding them.
pub(crate) async fn stored_rows(
    cache: &Cache,
    table: TableId,
    from: Bound<Vec<u8>>,
    count: usize,
) -> Result<Rows, Error> {
    stored_rows_in_order(cache, table, from, Order::Ascending, count).await
}

pub(crate) async fn stored_rows_in_order(
    cache: &Cache,
    table: TableId,
    from: Bound<Vec<u8>>,
    order: Order,
    count: usize,
) -> Result<Rows, Error> {
    admitted(cache, READ, read_page(cache, table, from, order, count)).await
}

/// Returns the lowest key above all that begin with `prefix`, if there is one.
pub(crate) fn end_of_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    Some([&prefix[..last], &[prefix[last] + 1]].concat())
}

/// Writes the rows of all durable commits, so that a scan of a deferred table sees them.
pub(crate) fn apply_logs(cache: &Cache) -> BoxFuture<'_, Result<(), Error>> {
    Box::pin(admitted(cache, "the storage to apply any commit logs before a scan", async {
        let (answer, applied) = oneshot::channel();
        cache.io.apply_logs(answer);
        Ok(applied.await.map_err(|_| Error::Stopping)??)
    }))
}

/// Runs a scan within the limits on concurrency and time, after this provider's commits are durable. `what`
/// names the scan in the log of a timeout.
async fn admitted<T>(
    cache: &Cache,
    what: &'static str,
    scan: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let mut awaited = Awaited::Other("this provider's other scans");
    let reading = async {
        // The semaphore is never closed.
        let _one = cache.scans.acquire().await;
        awaited = Awaited::OwnFlush;
        cache.settled().await;
        awaited = Awaited::Other(what);
        scan.await
    };
    let read = tokio::select! {
        biased;
        () = cache.stopped() => return Err(Error::Stopping),
        read = tokio::time::timeout(RUN_TIMEOUT.into(), reading) => read,
    };
    read.unwrap_or_else(|_| {
        cache.report_timeout(RUN_TIMEOUT, &awaited);
        Err(Error::Timeout(RUN_TIMEOUT))
    })
}

async fn read_page(
    cache: &Cache,
    table: TableId,
    from: Bound<Vec<u8>>,
    order: Order,
    count: usize,
) -> Result<Rows, Error> {
    let (answer, rows) = oneshot::channel();
    let page = Page { table, from, count, answer };
    match order {
        Order::Ascending => cache.io.scan(page),
        Order::Descending => cache.io.scan_reverse(page),
    }
    Ok(rows.await.map_err(|_| Error::Stopping)??)
}
