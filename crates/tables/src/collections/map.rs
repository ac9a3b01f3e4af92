//! The typed API of an ordered map. It only encodes and decodes; the tree does the work.

use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use super::range::Range;
use super::table::Collection;
use super::tree::Tree;
use crate::error::Error;
use crate::key::Key;
use crate::record::Record;
use crate::table::catalog;
use crate::tx::Tx;

/// An ordered map from `K` to `V` for each owner `O`, such as the members of each guild. Clones share the same
/// collection.
///
/// The entry type is a record with the key `(O, K)`. A map needs no creation: every owner has one, initially
/// empty. As with a [`Table`](crate::Table), propagate every error with `?`.
///
/// ```
/// use tables::collections::OrderedMap;
/// use tables::{Error, Record, Tx};
///
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(crate = "tables", table = "stack", id = 1, key = (String, u32))]
/// pub struct Stack { #[prost(uint64, tag = "1")] pub count: u64 }
///
/// fn grant(bags: &OrderedMap<String, u32, Stack>, tx: &mut Tx, player: &String, item: u32) -> Result<(), Error> {
///     bags.update_or_default(tx, player, &item, |stack| stack.count += 1)
/// }
/// ```
pub struct OrderedMap<O, K, V> {
    collection: Arc<Collection>,
    types: PhantomData<fn(O, K) -> V>,
}

impl<O, K, V> Clone for OrderedMap<O, K, V> {
    fn clone(&self) -> Self {
        Self { collection: self.collection.clone(), types: PhantomData }
    }
}

impl<O, K, V> std::fmt::Debug for OrderedMap<O, K, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OrderedMap").field("name", &self.collection.meta.name).finish_non_exhaustive()
    }
}

/// The result of a range read. Iterating over it yields the entries.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct EntryPage<K, V> {
    /// The entries, in the order of the read.
    pub entries: Vec<(K, V)>,
    /// The key of the last entry if the range has more, and otherwise `None`. The next page starts beyond it.
    pub next: Option<K>,
}

impl<K, V> IntoIterator for EntryPage<K, V> {
    type Item = (K, V);
    type IntoIter = std::vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.entries.into_iter()
    }
}

fn encoded(key: &impl Key) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(16);
    key.encode(&mut bytes);
    bytes
}

impl<O: Key, K: Key, V: Record<Key = (O, K)>> OrderedMap<O, K, V> {
    pub(crate) fn new(collection: Arc<Collection>) -> Self {
        Self { collection, types: PhantomData }
    }

    pub(super) fn tree(&self, owner: &O) -> Tree<'_> {
        Tree::new(&self.collection, encoded(owner))
    }

    fn decode(&self, value: &[u8]) -> Result<V, Error> {
        V::decode(value).map_err(|error| self.collection.damaged(&error.to_string()))
    }

    /// Returns the maps of up to `count` owners, in their order, outside any transaction and without the record cache.
    /// It reads the same commits as [`Table::scan`](crate::Table::scan), and only an empty result marks the end.
    ///
    /// An owner comes without entries if its map is above 4 MiB, or visibly changed while it was read. Read that one in
    /// a transaction.
    ///
    /// # Errors
    ///
    /// As for `Table::scan`.
    pub async fn scan_owners(
        &self,
        owners: impl RangeBounds<O>,
        count: usize,
    ) -> Result<Vec<(O, Option<Vec<(K, V)>>)>, Error> {
        let start = owners.start_bound().map(encoded);
        let end = owners.end_bound().map(encoded);
        let invalid = || self.collection.damaged("a key is invalid");
        let mut maps = Vec::new();
        for tree in self.collection.scan_trees(start, end, count).await? {
            let mut entries = Vec::new();
            let is_whole = tree.visit(&mut |key, value| {
                entries.push((catalog::decode(key).ok_or_else(invalid)?, self.decode(value)?));
                Ok(())
            })?;
            maps.push((catalog::decode(&tree.owner).ok_or_else(invalid)?, is_whole.then_some(entries)));
        }
        Ok(maps)
    }

    /// Prefetches the maps of owners that the transaction will modify, so that their cache misses are fetched in one
    /// batch. For a large map that covers only its first page.
    pub fn prefetch_owners_mut(&self, tx: &mut Tx, owners: &[O]) -> Result<(), Error> {
        tx.prefetch(|tx| owners.iter().try_for_each(|owner| self.tree(owner).want_root(tx)))
    }

    /// Returns the exact number of entries.
    pub fn len(&self, tx: &mut Tx, owner: &O) -> Result<u64, Error> {
        Ok(self.tree(owner).totals(tx)?.total)
    }

    /// Returns whether the owner has no entries.
    pub fn is_empty(&self, tx: &mut Tx, owner: &O) -> Result<bool, Error> {
        Ok(self.len(tx, owner)? == 0)
    }

    /// Returns a copy of an entry, or `None` if it does not exist.
    pub fn get(&self, tx: &mut Tx, owner: &O, key: &K) -> Result<Option<V>, Error> {
        self.tree(owner).get(tx, &encoded(key))?.map(|value| self.decode(value)).transpose()
    }

    /// Returns whether the entry exists.
    pub fn contains(&self, tx: &mut Tx, owner: &O, key: &K) -> Result<bool, Error> {
        Ok(self.tree(owner).get(tx, &encoded(key))?.is_some())
    }

    fn get_to_write(&self, tx: &mut Tx, tree: &Tree<'_>, key: &[u8]) -> Result<Option<V>, Error> {
        tree.get_to_write(tx, key)?.map(|value| self.decode(value)).transpose()
    }

    /// Inserts or replaces an entry, and returns the replaced one. Unknown fields of newer game versions are
    /// preserved.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] if the value exceeds [`ENTRY_BYTES_MAX`](super::ENTRY_BYTES_MAX).
    pub fn insert(&self, tx: &mut Tx, owner: &O, key: &K, value: V) -> Result<Option<V>, Error> {
        let tree = self.tree(owner);
        let key = encoded(key);
        let before = self.get_to_write(tx, &tree, &key)?;
        tree.put(tx, &key, &value.encode_to_vec())?;
        Ok(before)
    }

    /// Changes an entry and returns the result of `change`, or `None` if the entry does not exist.
    pub fn update<T>(
        &self,
        tx: &mut Tx,
        owner: &O,
        key: &K,
        change: impl FnOnce(&mut V) -> T,
    ) -> Result<Option<T>, Error> {
        let tree = self.tree(owner);
        let key = encoded(key);
        let Some(mut value) = self.get_to_write(tx, &tree, &key)? else { return Ok(None) };
        let result = change(&mut value);
        tree.put(tx, &key, &value.encode_to_vec())?;
        Ok(Some(result))
    }

    /// Like [`update`](Self::update), but starts from the default value if the entry does not exist.
    pub fn update_or_default<T>(
        &self,
        tx: &mut Tx,
        owner: &O,
        key: &K,
        change: impl FnOnce(&mut V) -> T,
    ) -> Result<T, Error> {
        let tree = self.tree(owner);
        let key = encoded(key);
        let mut value = self.get_to_write(tx, &tree, &key)?.unwrap_or_default();
        let result = change(&mut value);
        tree.put(tx, &key, &value.encode_to_vec())?;
        Ok(result)
    }

    /// Removes an entry and returns it, or `None` if it does not exist.
    pub fn remove(&self, tx: &mut Tx, owner: &O, key: &K) -> Result<Option<V>, Error> {
        let tree = self.tree(owner);
        let key = encoded(key);
        let before = self.get_to_write(tx, &tree, &key)?;
        tree.remove(tx, &key)?;
        Ok(before)
    }

    /// Removes all entries of the owner, in a time that does not depend on their number. The storage is freed in
    /// the background. If the map has several pages, the transaction has the durability `outbox`.
    pub fn clear(&self, tx: &mut Tx, owner: &O) -> Result<(), Error> {
        self.tree(owner).clear(tx, false)
    }

    /// Returns the entry with the lowest key.
    pub fn first(&self, tx: &mut Tx, owner: &O) -> Result<Option<(K, V)>, Error> {
        Ok(self.page(tx, owner, None, 1)?.entries.pop())
    }

    /// Returns the entry with the highest key.
    pub fn last(&self, tx: &mut Tx, owner: &O) -> Result<Option<(K, V)>, Error> {
        Ok(self.page_rev(tx, owner, None, 1)?.entries.pop())
    }

    /// Returns up to `count` entries of a range in ascending order, or fewer once they total 4 MiB. The read is
    /// part of the transaction: it sees the transaction's own changes, and there are no phantoms.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] unless `count` is 1 to [`RANGE_ENTRIES_MAX`](super::RANGE_ENTRIES_MAX).
    pub fn range(
        &self,
        tx: &mut Tx,
        owner: &O,
        range: impl RangeBounds<K>,
        count: usize,
    ) -> Result<EntryPage<K, V>, Error> {
        let start = range.start_bound().map(encoded);
        let end = range.end_bound().map(encoded);
        self.read(tx, owner, Range { start, end, is_reverse: false, count })
    }

    /// Like [`range`](Self::range), in descending order from the end of the range.
    pub fn range_rev(
        &self,
        tx: &mut Tx,
        owner: &O,
        range: impl RangeBounds<K>,
        count: usize,
    ) -> Result<EntryPage<K, V>, Error> {
        let start = range.start_bound().map(encoded);
        let end = range.end_bound().map(encoded);
        self.read(tx, owner, Range { start, end, is_reverse: true, count })
    }

    /// Reads the [`range`](Self::range) above `after`, which is `None` or the `next` of the previous page.
    pub fn page(
        &self,
        tx: &mut Tx,
        owner: &O,
        after: Option<&K>,
        count: usize,
    ) -> Result<EntryPage<K, V>, Error> {
        self.range(tx, owner, (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded), count)
    }

    /// Like [`page`](Self::page), in descending order below `before`.
    pub fn page_rev(
        &self,
        tx: &mut Tx,
        owner: &O,
        before: Option<&K>,
        count: usize,
    ) -> Result<EntryPage<K, V>, Error> {
        self.range_rev(tx, owner, (Bound::Unbounded, before.map_or(Bound::Unbounded, Bound::Excluded)), count)
    }

    fn read(&self, tx: &mut Tx, owner: &O, range: Range) -> Result<EntryPage<K, V>, Error> {
        let mut entries: Vec<(K, V)> = Vec::new();
        let has_more = self.tree(owner).range(tx, range, &mut |key, value| {
            let key =
                catalog::decode(key).ok_or_else(|| self.collection.damaged("an entry has an invalid key"))?;
            entries.push((key, self.decode(value)?));
            Ok(())
        })?;
        let next = entries.last().filter(|_| has_more).map(|(key, _)| key.clone());
        Ok(EntryPage { entries, next })
    }
}
