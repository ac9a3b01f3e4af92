//! Dependent records, which are only ever written together with a parent record. The parent's grant covers them, so a
//! write needs neither the global cache nor a load. The framework and the kit use them; games do not.

mod switch;

use std::sync::Arc;

pub(crate) use self::switch::{Backfill, Switch};
use crate::cell::{CellRef, Held};
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::table::catalog::decode;
use crate::table::{Table, typed};
use crate::tx::{Dependent, Tx};

type FindParent<K> = dyn Fn(&mut Tx, &K) -> Option<Result<CellRef, Error>> + Send + Sync;
/// Returns the parent of the record with an encoded key, or `None` while that record is an ordinary one.
pub(crate) type ParentOf = dyn Fn(&mut Tx, &[u8]) -> Result<Option<CellRef>, Error> + Send + Sync;

/// A table of dependent records. They are ordinary records until the table has switched. Clones share the same table.
pub struct Dependents<K, V> {
    table: Table<K, V>,
    find_parent: Arc<FindParent<K>>,
    /// `None` if the table never switches.
    switch: Option<Arc<Switch>>,
}

impl<K, V> Clone for Dependents<K, V> {
    fn clone(&self) -> Self {
        Self { table: self.table.clone(), find_parent: self.find_parent.clone(), switch: self.switch.clone() }
    }
}

impl<K, V> std::fmt::Debug for Dependents<K, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Dependents").field(&self.table).finish()
    }
}

impl<K: Key, V: Record<Key = K>> From<Table<K, V>> for Dependents<K, V> {
    /// Wraps a table that never switches.
    fn from(table: Table<K, V>) -> Self {
        Self { table, find_parent: Arc::new(|_, _| None), switch: None }
    }
}

impl<K: Key, V: Record<Key = K>> Dependents<K, V> {
    /// A record for which `parent_key` returns `None` stays an ordinary one.
    pub(crate) fn new<P: Record>(
        table: Table<K, V>,
        switch: Option<Arc<Switch>>,
        parents: &Table<P::Key, P>,
        parent_key: fn(&K) -> Option<P::Key>,
    ) -> Self {
        const {
            assert!(
                !matches!(V::DURABILITY, Durability::Memory) && !matches!(P::DURABILITY, Durability::Memory)
            );
            assert!(V::INDEXES.is_empty() && !V::HISTORY && !V::WRITE_BACK);
        }
        let parents = parents.clone();
        let find_parent = move |tx: &mut Tx, key: &K| Some(parents.cell(tx, &parent_key(key)?));
        Self { table, find_parent: Arc::new(find_parent), switch }
    }

    /// Returns the table, for scans and for its ordinary records.
    pub fn table(&self) -> &Table<K, V> {
        &self.table
    }

    /// Returns whether the table has switched. From then on, every provider that can open it has declared the switch.
    pub fn has_switched(&self, tx: &mut Tx) -> Result<bool, Error> {
        self.switch.as_ref().map_or(Ok(false), |switch| switch.is_on(tx))
    }

    /// See [`Table::get`].
    pub fn get(&self, tx: &mut Tx, key: &K) -> Result<Option<Arc<V>>, Error> {
        let parent = if self.has_switched(tx)? { self.parent(tx, key)? } else { None };
        let Some(parent) = parent else { return self.table.get(tx, key) };

        let parent = tx.read(parent)?;
        let at = tx.read_dependent(Dependent { table: self.table.erased(), key: &encode(key), parent })?;
        Ok(tx.value(at).as_ref().and_then(typed))
    }

    /// See [`Table::put`].
    pub fn put(&self, tx: &mut Tx, key: &K, value: V) -> Result<(), Error> {
        match self.covering_parent(tx, key)? {
            Some(parent) => self.write(tx, key, parent, Some(Arc::new(value))),
            None => self.table.put(tx, key, value),
        }
    }

    /// Removes a record, if it exists.
    pub fn remove(&self, tx: &mut Tx, key: &K) -> Result<(), Error> {
        match self.covering_parent(tx, key)? {
            Some(parent) => self.write(tx, key, parent, None),
            None => self.table.remove(tx, key).map(drop),
        }
    }

    /// See [`Table::prefetch`].
    pub fn prefetch(&self, tx: &mut Tx, keys: &[K]) -> Result<(), Error> {
        tx.each(keys, |tx, key| self.get(tx, key)).map(drop)
    }

    /// Prefetches whatever the writes of these records need.
    pub fn prefetch_mut(&self, tx: &mut Tx, keys: &[K]) -> Result<(), Error> {
        let has_switched = self.has_switched(tx)?;
        tx.prefetch(|tx| {
            for key in keys {
                let parent = self.parent(tx, key)?;
                if !has_switched || parent.is_none() {
                    let cell = self.table.cell(tx, key)?;
                    tx.want(cell, Mode::Modify);
                }
                if let Some(parent) = parent {
                    tx.want(parent, Mode::Modify);
                }
            }
            Ok(())
        })
    }

    pub(crate) fn parent_of(&self) -> Arc<ParentOf> {
        let table = self.clone();
        Arc::new(move |tx: &mut Tx, key: &[u8]| match decode::<K>(key) {
            Some(key) if table.has_switched(tx)? => table.parent(tx, &key),
            _ => Ok(None),
        })
    }

    fn parent(&self, tx: &mut Tx, key: &K) -> Result<Option<CellRef>, Error> {
        self.table.check_open(tx)?;
        if self.switch.is_none() {
            return Ok(None);
        }
        (self.find_parent)(tx, key).transpose()
    }

    /// Prepares a write, and returns the parent's index if its grant covers the record. Before the switch the parent
    /// counts as written too, so that it cannot reach a provider that has switched before this write is durable.
    fn covering_parent(&self, tx: &mut Tx, key: &K) -> Result<Option<usize>, Error> {
        let Some(parent) = self.parent(tx, key)? else { return Ok(None) };
        let parent = tx.read_to_write(parent)?;
        tx.write_unchanged(parent);
        Ok(self.has_switched(tx)?.then_some(parent))
    }

    fn write(&self, tx: &mut Tx, key: &K, parent: usize, value: Held) -> Result<(), Error> {
        tx.write_dependent(Dependent { table: self.table.erased(), key: &encode(key), parent }, value)
    }
}

fn encode(key: &impl Key) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(64);
    key.encode(&mut bytes);
    bytes
}
