//! The typed API of a queue: an ordered map that assigns its own keys.

use std::ops::RangeBounds;

use super::TRIM_ENTRIES_MAX;
use super::map::{EntryPage, OrderedMap};
use crate::error::Error;
use crate::key::Key;
use crate::record::Record;
use crate::tx::Tx;

/// A queue or capped log for each owner `O`, such as each player's mail. Clones share the same collection.
///
/// The entry type is a record with the key `(O, u64)`. An owner's entries are numbered 1, 2, 3 and so on, in the
/// order of their commits. A number is not reused, unless the queue is [reset](Self::reset).
///
/// ```
/// use tables::collections::Queue;
/// use tables::{Error, Record, Tx};
///
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(crate = "tables", table = "line", id = 1, key = (u32, u64))]
/// pub struct Line { #[prost(string, tag = "1")] pub text: String }
///
/// fn post(rooms: &Queue<u32, Line>, tx: &mut Tx, room: u32, text: &str) -> Result<u64, Error> {
///     rooms.push_capped(tx, &room, Line { text: text.to_owned() }, 1_000)
/// }
/// ```
pub struct Queue<O, V>(pub(crate) OrderedMap<O, u64, V>);

impl<O, V> Clone for Queue<O, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<O, V> std::fmt::Debug for Queue<O, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Queue").field(&self.0).finish()
    }
}

impl<O: Key, V: Record<Key = (O, u64)>> Queue<O, V> {
    /// Appends an entry and returns its number.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] if the value exceeds [`ENTRY_BYTES_MAX`](super::ENTRY_BYTES_MAX).
    pub fn push(&self, tx: &mut Tx, owner: &O, value: V) -> Result<u64, Error> {
        self.0.tree(owner).push(tx, &value.encode_to_vec())
    }

    /// Like [`push`](Self::push), and then removes the oldest entries beyond `len_max`. One call removes at most
    /// [`TRIM_ENTRIES_MAX`], so a much longer queue shrinks over several calls.
    pub fn push_capped(&self, tx: &mut Tx, owner: &O, value: V, len_max: u64) -> Result<u64, Error> {
        let number = self.push(tx, owner, value)?;
        for _ in 0..self.len(tx, owner)?.saturating_sub(len_max).min(TRIM_ENTRIES_MAX) {
            self.pop_front(tx, owner)?;
        }
        Ok(number)
    }

    /// Removes the oldest entry, and returns it with its number.
    pub fn pop_front(&self, tx: &mut Tx, owner: &O) -> Result<Option<(u64, V)>, Error> {
        let Some((number, value)) = self.front(tx, owner)? else { return Ok(None) };
        self.0.tree(owner).remove(tx, &number.to_be_bytes())?;
        Ok(Some((number, value)))
    }

    /// Returns the oldest entry with its number.
    pub fn front(&self, tx: &mut Tx, owner: &O) -> Result<Option<(u64, V)>, Error> {
        self.0.first(tx, owner)
    }

    /// Returns the newest entry with its number.
    pub fn back(&self, tx: &mut Tx, owner: &O) -> Result<Option<(u64, V)>, Error> {
        self.0.last(tx, owner)
    }

    /// Returns the number of the latest push, even if that entry was removed, or 0 if there was none.
    pub fn last_number(&self, tx: &mut Tx, owner: &O) -> Result<u64, Error> {
        Ok(self.0.tree(owner).totals(tx)?.last_number)
    }

    /// Returns the exact number of entries.
    pub fn len(&self, tx: &mut Tx, owner: &O) -> Result<u64, Error> {
        self.0.len(tx, owner)
    }

    /// Returns whether the owner has no entries.
    pub fn is_empty(&self, tx: &mut Tx, owner: &O) -> Result<bool, Error> {
        self.0.is_empty(tx, owner)
    }

    /// Returns a copy of an entry, or `None` if it does not exist.
    pub fn get(&self, tx: &mut Tx, owner: &O, number: u64) -> Result<Option<V>, Error> {
        self.0.get(tx, owner, &number)
    }

    /// Changes an entry and returns the result of `change`, or `None` if the entry does not exist.
    pub fn update<T>(
        &self,
        tx: &mut Tx,
        owner: &O,
        number: u64,
        change: impl FnOnce(&mut V) -> T,
    ) -> Result<Option<T>, Error> {
        self.0.update(tx, owner, &number, change)
    }

    /// Removes an entry at any position and returns it, or `None` if it does not exist.
    pub fn remove(&self, tx: &mut Tx, owner: &O, number: u64) -> Result<Option<V>, Error> {
        self.0.remove(tx, owner, &number)
    }

    /// Removes all entries, as [`OrderedMap::clear`] does. The numbering continues, so one small record remains.
    pub fn clear(&self, tx: &mut Tx, owner: &O) -> Result<(), Error> {
        self.0.tree(owner).clear(tx, true)
    }

    /// Like [`clear`](Self::clear), but leaves nothing of the owner. The numbering starts again at 1.
    pub fn reset(&self, tx: &mut Tx, owner: &O) -> Result<(), Error> {
        self.0.clear(tx, owner)
    }

    /// Returns up to `count` entries by their numbers, oldest first. See [`OrderedMap::range`].
    pub fn range(
        &self,
        tx: &mut Tx,
        owner: &O,
        numbers: impl RangeBounds<u64>,
        count: usize,
    ) -> Result<EntryPage<u64, V>, Error> {
        self.0.range(tx, owner, numbers, count)
    }

    /// Like [`range`](Self::range), newest first.
    pub fn range_rev(
        &self,
        tx: &mut Tx,
        owner: &O,
        numbers: impl RangeBounds<u64>,
        count: usize,
    ) -> Result<EntryPage<u64, V>, Error> {
        self.0.range_rev(tx, owner, numbers, count)
    }

    /// Returns up to `count` entries that are newer than `after`, oldest first.
    pub fn page(
        &self,
        tx: &mut Tx,
        owner: &O,
        after: Option<u64>,
        count: usize,
    ) -> Result<EntryPage<u64, V>, Error> {
        self.0.page(tx, owner, after.as_ref(), count)
    }

    /// Returns up to `count` entries that are older than `before`, newest first.
    pub fn page_rev(
        &self,
        tx: &mut Tx,
        owner: &O,
        before: Option<u64>,
        count: usize,
    ) -> Result<EntryPage<u64, V>, Error> {
        self.0.page_rev(tx, owner, before.as_ref(), count)
    }
}
