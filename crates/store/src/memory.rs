//! A volatile store that can simulate power loss in tests.

use std::collections::{BTreeSet, HashMap};
use std::ops::Bound;

use bytes::Bytes;
use parking_lot::RwLock;

use crate::{Batch, Change, Durability, Each, Order, Store, StoreError, is_empty};

/// An in-memory [`Store`].
#[derive(Debug, Default)]
pub struct Memory(RwLock<Inner>);

#[derive(Debug, Default)]
struct Inner {
    now: Entries,
    /// The values that writes have replaced since the last durable batch, in order.
    undo: Vec<(Vec<u8>, Option<Bytes>)>,
}

impl Memory {
    /// Simulates power loss: discards everything after the last durable write.
    pub fn crash(&self) {
        let mut inner = self.0.write();
        while let Some((key, value)) = inner.undo.pop() {
            inner.now.replace(&key, value);
        }
    }

    fn visit(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        each: &mut Each<'_>,
    ) -> Result<(), StoreError> {
        if is_empty(from, to) {
            return Ok(());
        }
        let Entries { values, order: keys } = &self.0.read().now;
        for key in order.apply(keys.range::<[u8], _>((from, to))) {
            if each(key, &values[key]).is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Most operations name an existing key, and a hash table finds it with far fewer CPU cache misses than a tree.
#[derive(Debug, Default)]
struct Entries {
    values: HashMap<Box<[u8]>, Bytes>,
    order: BTreeSet<Box<[u8]>>,
}

impl Entries {
    /// Sets or removes a key, and returns its previous value.
    fn replace(&mut self, key: &[u8], value: Option<Bytes>) -> Option<Bytes> {
        let Some(value) = value else {
            self.order.remove(key);
            return self.values.remove(key);
        };
        if let Some(stored) = self.values.get_mut(key) {
            return Some(std::mem::replace(stored, value));
        }
        self.order.insert(key.into());
        self.values.insert(key.into(), value)
    }
}

impl Store for Memory {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.0.read().now.values.get(key).cloned())
    }

    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
        self.visit(from, to, Order::Ascending, each)
    }

    fn range_reverse(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        each: &mut Each<'_>,
    ) -> Result<(), StoreError> {
        self.visit(from, to, Order::Descending, each)
    }

    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), StoreError> {
        batch.check()?;
        let mut inner = self.0.write();
        let Inner { now, undo } = &mut *inner;
        if durability == Durability::Durable {
            undo.clear();
        }
        for change in batch.changes() {
            let value = match change {
                Change::Put { value, .. } => Some(Bytes::copy_from_slice(value)),
                Change::Remove { .. } => None,
            };
            let before = now.replace(change.key(), value);
            if durability == Durability::Buffered {
                undo.push((change.key().to_vec(), before));
            }
        }
        Ok(())
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        let inner = self.0.read();
        Ok(inner.now.values.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum())
    }
}
