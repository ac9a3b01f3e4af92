//! A volatile store that can simulate power loss in tests.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use parking_lot::RwLock;

use crate::{Batch, Change, Durability, Each, Store, StoreError, is_empty};

/// An in-memory [`Store`].
#[derive(Debug, Default)]
pub struct Memory(RwLock<Inner>);

#[derive(Debug, Default)]
struct Inner {
    now: BTreeMap<Vec<u8>, Bytes>,
    /// The values that writes have replaced since the last durable batch, in order.
    undo: Vec<(Vec<u8>, Option<Bytes>)>,
}

impl Memory {
    /// Simulates power loss: discards everything after the last durable write.
    pub fn crash(&self) {
        let mut inner = self.0.write();
        while let Some((key, value)) = inner.undo.pop() {
            replace(&mut inner.now, &key, value);
        }
    }
}

/// Sets or removes a key, and returns its previous value.
fn replace(map: &mut BTreeMap<Vec<u8>, Bytes>, key: &[u8], value: Option<Bytes>) -> Option<Bytes> {
    let Some(value) = value else { return map.remove(key) };
    match map.get_mut(key) {
        Some(stored) => Some(std::mem::replace(stored, value)),
        None => map.insert(key.to_vec(), value),
    }
}

impl Store for Memory {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.0.read().now.get(key).cloned())
    }

    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
        if is_empty(from, to) {
            return Ok(());
        }
        for (key, value) in self.0.read().now.range::<[u8], _>((from, to)) {
            if each(key, value).is_break() {
                break;
            }
        }
        Ok(())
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
            let before = replace(now, change.key(), value);
            if durability == Durability::Buffered {
                undo.push((change.key().to_vec(), before));
            }
        }
        Ok(())
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        let inner = self.0.read();
        Ok(inner.now.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum())
    }
}
