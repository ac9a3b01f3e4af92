//! Reads through an index: a lookup inside a transaction, and paged range reads outside of one.

use std::any::Any;
use std::marker::PhantomData;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use prost::Message;
use storage::BackendError;

use super::entry::normalized;
use super::{Entry, EntryKey, Indexes};
use crate::cell::{Held, LockCell};
use crate::error::Error;
use crate::index_spec::{Index, IndexSpec};
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::scan::{self, Order, end_of_prefix};
use crate::table::catalog::decode;
use crate::table::{Table, typed};
use crate::tx::{Attempt, CacheHandle, Options, StoredEntry, Tx};

/// Records that one page of a query may ask for.
pub const PAGE_RECORDS_MAX: usize = 1_000;

/// The end of an encoded text or byte string.
const TEXT_END: [u8; 2] = [0, 1];

/// A value of an index, or the first fields of one: `(A,)` or `(A, B)` for the fields `(A, B)`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a value of this index, whose fields are `{I}`",
    note = "pass all fields, or a tuple of the first ones, such as `&(item,)`; text is a `String`"
)]
pub trait IndexPrefix<I>: Key {}

impl<I: Key> IndexPrefix<I> for I {}
impl<A: Key, B: Key> IndexPrefix<(A, B)> for (A,) {}
impl<A: Key, B: Key, C: Key> IndexPrefix<(A, B, C)> for (A,) {}
impl<A: Key, B: Key, C: Key> IndexPrefix<(A, B, C)> for (A, B) {}
impl<A: Key, B: Key, C: Key, D: Key> IndexPrefix<(A, B, C, D)> for (A,) {}
impl<A: Key, B: Key, C: Key, D: Key> IndexPrefix<(A, B, C, D)> for (A, B) {}
impl<A: Key, B: Key, C: Key, D: Key> IndexPrefix<(A, B, C, D)> for (A, B, C) {}

/// One page of a [`Query`].
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct IndexPage<K, V> {
    /// The records in the order of their values, and then of their keys.
    pub records: Vec<(K, Arc<V>)>,
    /// The cursor for [`Query::after`]. Only `None` marks the end, since a page may be short or empty.
    pub next: Option<String>,
}

/// A range read of an index. See [`Table::query`]. Several conditions select the records that meet all of them.
#[must_use = "a query reads nothing until `page` is awaited"]
pub struct Query<'t, K, V, I> {
    table: &'t Table<K, V>,
    range: EntryRange,
    value: PhantomData<fn() -> I>,
}

/// The part of a query that does not depend on its types. Keys lack the index's prefix.
pub(super) struct EntryRange {
    pub spec: &'static IndexSpec,
    start: Vec<u8>,
    /// Excluded. `None` is the end of the index.
    end: Option<Vec<u8>>,
    pub order: Order,
    cursor: String,
    error: Option<&'static str>,
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Returns the record with this value in a unique index, as the transaction sees it. The transaction conflicts
    /// with any other that gives the value to a record or takes it away.
    ///
    /// # Errors
    ///
    /// [`Error::IndexNotReady`]; otherwise as for [`get`](Self::get).
    pub fn find<I: Key>(
        &self,
        tx: &mut Tx,
        index: Index<V, I, true>,
        value: &I,
    ) -> Result<Option<(K, Arc<V>)>, Error> {
        self.find_by(tx, &V::INDEXES[index.position], value)
    }

    pub(crate) fn find_by(
        &self,
        tx: &mut Tx,
        spec: &IndexSpec,
        value: &impl Key,
    ) -> Result<Option<(K, Arc<V>)>, Error> {
        let indexes = self.indexes(tx)?;
        let read = |tx: &mut Tx, key: &[u8]| self.read_encoded(tx, key);
        let found = indexes.find(tx, spec, &encoded(spec, value), self.erased().meta().durability, &read)?;
        Ok(found.and_then(decoded))
    }

    /// Prefetches a value of a unique index that the transaction will give to a record or take away. After a
    /// [`find`](Self::find) alone, the commit needs a second grant.
    #[doc(hidden)]
    pub fn prefetch_value_mut<I: Key>(
        &self,
        tx: &mut Tx,
        index: Index<V, I, true>,
        value: &I,
    ) -> Result<(), Error> {
        let indexes = self.indexes(tx)?;
        let spec = &V::INDEXES[index.position];
        let key = indexes.entry_key(spec, &encoded(spec, value), &[]);
        if key.fits() { indexes.stored.entries.prefetch_mut(tx, &[key]) } else { Ok(()) }
    }

    /// Begins a range read of an index, outside any transaction or [in a view](Query::live_page).
    ///
    /// Each returned record is read in a transaction and still has the value that selected it. A record that keeps
    /// its value during the whole read appears exactly once, if this provider committed it or its commit is durable.
    /// One that changes its value meanwhile may be missed, or appear on two pages.
    pub fn query<I, const UNIQUE: bool>(&self, index: Index<V, I, UNIQUE>) -> Query<'_, K, V, I> {
        self.query_by(&V::INDEXES[index.position])
    }

    pub(crate) fn query_by<I>(&self, spec: &'static IndexSpec) -> Query<'_, K, V, I> {
        let range = EntryRange {
            spec,
            start: Vec::new(),
            end: None,
            order: Order::Ascending,
            cursor: String::new(),
            error: None,
        };
        Query { table: self, range, value: PhantomData }
    }

    pub(crate) fn indexes(&self, tx: &mut Tx) -> Result<&Indexes, Error> {
        self.check_open(tx)?;
        let indexes = self.hook().get().and_then(|hook| (&**hook as &dyn Any).downcast_ref());
        indexes.ok_or(Error::Unfit {
            table: self.erased().meta().name,
            what: "it was opened without its indexes",
        })
    }

    fn read_encoded(&self, tx: &mut Tx, key: &[u8]) -> Result<Held, Error> {
        let Some(key) = decode(key) else { return Ok(None) };
        let cell = self.cell(tx, &key)?;
        let at = tx.read(cell)?;
        Ok(tx.value(at).clone())
    }
}

impl<K: Key, V: Record<Key = K>, I> Query<'_, K, V, I> {
    /// Selects the records with this value, or with these first fields.
    pub fn equal(self, value: &impl IndexPrefix<I>) -> Self {
        self.range(value.clone()..=value.clone())
    }

    /// Like [`equal`](Self::equal), but the last given field, which must be text or bytes, only has to begin with
    /// the given value.
    pub fn starts_with<P: IndexPrefix<I>>(mut self, value: &P) -> Self {
        self.range.starts_with(&encoded(self.range.spec, value), &P::shape());
        self
    }

    /// Selects the records whose value, or whose first fields, are in the range.
    pub fn range<P: IndexPrefix<I>>(mut self, range: impl RangeBounds<P>) -> Self {
        let [start, end] = [range.start_bound(), range.end_bound()];
        let spec = self.range.spec;
        self.range.narrow(start.map(|value| encoded(spec, value)), end.map(|value| encoded(spec, value)));
        self
    }

    /// Reads from the highest value down.
    pub fn reverse(mut self) -> Self {
        self.range.order = Order::Descending;
        self
    }

    /// Continues after the page whose [`next`](IndexPage::next) this is. An empty cursor selects the first page.
    /// A cursor may come from a client, since it cannot widen the query.
    pub fn after(mut self, cursor: &str) -> Self {
        cursor.clone_into(&mut self.range.cursor);
        self
    }

    /// Reads up to `count` records, 1 to [`PAGE_RECORDS_MAX`].
    ///
    /// # Errors
    ///
    /// [`Error::IndexNotReady`], [`Error::Cursor`], and those of a scan and of a transaction.
    pub async fn page(self, count: usize) -> Result<IndexPage<K, V>, Error> {
        let table = self.table;
        let cache = CacheHandle::new(table.cache().clone());
        let indexes = Attempt::new(cache.clone(), Options::default()).run(|tx| table.indexes(tx)).await?;
        let read = |tx: &mut Tx, key: &[u8]| table.read_encoded(tx, key);
        let (found, next) = indexes.page(&cache, self.range, count, &read).await?;
        Ok(IndexPage { records: found.into_iter().filter_map(decoded).collect(), next })
    }

    /// Reads up to `count` records in a view. They are read by `tx`, meet the conditions, are in order, and are watched
    /// like any others. The range itself is not serializable: the view runs again every second, and then finds the
    /// records that have entered the page by a durable commit.
    ///
    /// # Errors
    ///
    /// As for [`page`](Self::page). [`Error::Unfit`] outside a view, and for the ninth page of one run.
    pub fn live_page(self, tx: &mut Tx, count: usize) -> Result<IndexPage<K, V>, Error> {
        let table = self.table;
        let read = |tx: &mut Tx, key: &[u8]| table.read_encoded(tx, key);
        let (found, next) = table.indexes(tx)?.live_page(tx, self.range, count, &read)?;
        Ok(IndexPage { records: found.into_iter().filter_map(decoded).collect(), next })
    }
}

fn encoded(spec: &IndexSpec, value: &impl Key) -> Vec<u8> {
    let mut fields = Vec::new();
    value.encode(&mut fields);
    normalized(spec, &fields)
}

fn decoded<K: Key, V: Record>((key, record): Found) -> Option<(K, Arc<V>)> {
    Some((decode(&key)?, typed(&record?)?))
}

impl EntryRange {
    /// Returns the range of the stored keys.
    pub fn keys(&self, prefix: &[u8]) -> Range<Vec<u8>> {
        let end = match &self.end {
            Some(end) => [prefix, end].concat(),
            None => end_of_prefix(prefix).unwrap_or_default(),
        };
        [prefix, &self.start].concat()..end
    }

    fn narrow(&mut self, start: Bound<Vec<u8>>, end: Bound<Vec<u8>>) {
        let start = match start {
            Bound::Included(value) => Some(value),
            Bound::Excluded(value) => end_of_prefix(&value),
            Bound::Unbounded => Some(Vec::new()),
        };
        let end = match end {
            // No value is above the excluded start.
            _ if start.is_none() => Some(Vec::new()),
            Bound::Included(value) => end_of_prefix(&value),
            Bound::Excluded(value) => Some(value),
            Bound::Unbounded => None,
        };
        self.start = std::mem::take(&mut self.start).max(start.unwrap_or_default());
        self.end = self.end.take().into_iter().chain(end).min();
    }

    fn starts_with(&mut self, value: &[u8], shape: &str) {
        let is_text = ["text", "bytes"].iter().any(|name| shape.trim_end_matches(')').ends_with(name));
        match value.strip_suffix(&TEXT_END).filter(|_| is_text) {
            Some(begins) => self.narrow(Bound::Included(begins.to_vec()), Bound::Included(begins.to_vec())),
            None => self.error = Some("`starts_with` needs text or bytes as its last field; use `equal`"),
        }
    }

    /// Excludes the cursor's entry and all that were read before it.
    fn skip_to(&mut self, cursor: Vec<u8>) {
        match self.order {
            Order::Ascending => self.narrow(Bound::Included([&cursor[..], &[0]].concat()), Bound::Unbounded),
            Order::Descending => self.narrow(Bound::Unbounded, Bound::Excluded(cursor)),
        }
    }
}

/// Encodes an entry's key without the index's prefix. Its hash exposes a cursor that is damaged or of another index.
pub(super) fn write_cursor(key: &[u8], prefix_bytes: usize) -> String {
    URL_SAFE_NO_PAD.encode([&key[prefix_bytes..], &base::hash::bytes(key).to_be_bytes()].concat())
}

fn read_cursor(prefix: &[u8], cursor: &str) -> Option<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(cursor).ok()?;
    let (rest, hash) = bytes.split_last_chunk()?;
    let key = EntryKey([prefix, rest].concat());
    (key.fits() && base::hash::bytes(&key.0) == u64::from_be_bytes(*hash)).then(|| rest.to_vec())
}

/// A record with its encoded key.
pub(super) type Found = (Bytes, Held);
pub(super) type Read<'a> = &'a (dyn Fn(&mut Tx, &[u8]) -> Result<Held, Error> + Sync);

impl Indexes {
    fn find(
        &self,
        tx: &mut Tx,
        spec: &IndexSpec,
        value: &[u8],
        durability: Durability,
        read: Read<'_>,
    ) -> Result<Option<Found>, Error> {
        self.ready(tx, spec)?;
        let wanted = self.entry_key(spec, value, &[]);
        let matches =
            |key: &[u8], record: &Held| self.expected_key(spec, key, record).as_ref() == Some(&wanted);
        // The transaction's own writes get their entries only when it commits.
        if let Some(write) = tx.writes_to(self.id).into_iter().find(|write| matches(&write.key, &write.after))
        {
            return Ok(Some((write.key.into(), write.after)));
        }
        if !wanted.fits() {
            return Ok(None);
        }
        if durability >= Durability::Sync {
            // The caller must not learn that a value is free before that is durable.
            self.stored.entries.cell(tx, &wanted)?.locked().sync = true;
        }
        let Some(entry) = self.stored.entries.get(tx, &wanted)? else { return Ok(None) };
        let record = read(tx, &entry.record)?;
        Ok(matches(&entry.record, &record).then(|| (entry.record.clone(), record)))
    }

    async fn page(
        &self,
        cache: &CacheHandle,
        mut range: EntryRange,
        count: usize,
        read: Read<'_>,
    ) -> Result<(Vec<Found>, Option<String>), Error> {
        let spec = range.spec;
        let prefix = self.prepare(&mut range, count)?;
        let attempt = || Attempt::new(cache.clone(), Options::default());
        let state = attempt().run(|tx| self.ready(tx, spec)).await?;
        let mut entries = stored_entries(cache, spec, range.keys(&prefix), range.order, count + 1).await?;
        let next = (entries.len() > count).then(|| write_cursor(&entries[count - 1].key, prefix.len()));
        entries.truncate(count);
        let reread = |tx: &mut Tx| {
            if self.ready(tx, spec)? != state {
                return Err(Error::IndexNotReady { table: self.table, index: spec.name });
            }
            // All are requested before a cache miss ends the attempt.
            let records: Vec<_> = entries.iter().map(|entry| read(tx, &entry.record)).collect();
            let mut found = Vec::new();
            for (entry, record) in entries.iter().zip(records) {
                let record = record?;
                if self.expected_key(spec, &entry.record, &record).is_some_and(|key| key.0 == entry.key) {
                    found.push((entry.record.clone(), record));
                }
            }
            Ok(found)
        };
        Ok((attempt().run(reread).await?, next))
    }

    /// Checks a query, applies its cursor, and returns the index's prefix.
    pub(super) fn prepare(&self, range: &mut EntryRange, count: usize) -> Result<Vec<u8>, Error> {
        let bad_count = !(1..=PAGE_RECORDS_MAX).contains(&count);
        if let Some(what) = range.error.or(bad_count.then_some("a query must request 1 to 1,000 records")) {
            return Err(Error::Unfit { table: self.table, what });
        }

        let prefix = self.regular_prefix(range.spec);
        if !range.cursor.is_empty() {
            let cursor = read_cursor(&prefix, &range.cursor);
            range.skip_to(cursor.ok_or(Error::Cursor { table: self.table, index: range.spec.name })?);
        }
        Ok(prefix)
    }
}

pub(super) async fn stored_entries(
    cache: &CacheHandle,
    spec: &IndexSpec,
    keys: Range<Vec<u8>>,
    order: Order,
    count: usize,
) -> Result<Vec<StoredEntry>, Error> {
    let from = match order {
        Order::Ascending => Bound::Included(keys.start.clone()),
        Order::Descending => Bound::Excluded(keys.end.clone()),
    };
    let rows = scan::stored_rows_in_order(cache, Entry::ID, from, order, count).await?;

    let within = rows.into_iter().take_while(|(key, _)| (&keys.start[..]..&keys.end[..]).contains(&&key[..]));
    let damaged = |error| BackendError::Damaged { what: format!("an entry of index {}: {error}", spec.name) };
    within
        .map(|(key, stored)| {
            Ok(StoredEntry { key, record: Entry::decode(stored.value).map_err(damaged)?.record })
        })
        .collect()
}
