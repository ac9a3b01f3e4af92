//! The latest change of each key since a checkpoint began, in memory. The journal makes them durable.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::Order;

/// The memory of an entry beyond its key and value: its share of a tree node, and two allocation headers.
const ENTRY_BYTES: usize = 80;

/// A key and its value, or `None` for a tombstone, which hides an older value.
pub(super) type Entry<'a> = (&'a [u8], Option<&'a [u8]>);

#[derive(Debug, Default)]
pub(super) struct Memtable {
    entries: BTreeMap<Box<[u8]>, Option<Box<[u8]>>>,
    bytes: usize,
    tombstones: usize,
}

impl Memtable {
    pub fn get(&self, key: &[u8]) -> Option<Entry<'_>> {
        self.entries.get_key_value(key).map(|(key, value)| (&**key, value.as_deref()))
    }

    pub fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl DoubleEndedIterator<Item = Entry<'_>> {
        self.entries.range::<[u8], _>((from, to)).map(|(key, value)| (&**key, value.as_deref()))
    }

    pub fn insert(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.bytes += memory_of(key, value);
        self.tombstones += usize::from(value.is_none());
        if let Some(replaced) = self.entries.insert(key.into(), value.map(Box::from)) {
            self.subtract(key, replaced.as_deref());
        }
    }

    /// Removes an entry without leaving a tombstone.
    pub fn remove(&mut self, key: &[u8]) {
        if let Some(removed) = self.entries.remove(key) {
            self.subtract(key, removed.as_deref());
        }
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the estimated memory use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn tombstones(&self) -> usize {
        self.tombstones
    }

    fn subtract(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.bytes -= memory_of(key, value);
        self.tombstones -= usize::from(value.is_none());
    }
}

fn memory_of(key: &[u8], value: Option<&[u8]>) -> usize {
    ENTRY_BYTES + key.len() + value.map_or(0, <[u8]>::len)
}

/// Merges two sorted sequences. Of two entries with the same key, that of `newer` remains.
pub(super) fn merge<'a>(
    newer: impl Iterator<Item = Entry<'a>>,
    older: impl Iterator<Item = Entry<'a>>,
    order: Order,
) -> impl Iterator<Item = Entry<'a>> {
    let mut newer = newer.peekable();
    let mut older = older.peekable();
    std::iter::from_fn(move || {
        let Some(&(next, _)) = newer.peek() else { return older.next() };
        older
            .next_if(|(key, _)| !order.is_before(next, key))
            .filter(|(key, _)| *key != next)
            .or_else(|| newer.next())
    })
}
