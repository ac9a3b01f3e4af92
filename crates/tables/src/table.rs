//! The typed table API.

pub(crate) mod catalog;
mod hold;
mod raw_meta;
mod registrar;
mod removal;
mod shortcuts;
mod spec;

use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use bytes::Bytes;
use papaya::Guard;
use storage::KEY_BYTES_MAX;

use self::raw_meta::RawMeta;
pub(crate) use self::registrar::Registrar;
pub(crate) use self::removal::RemovalSchedule;
pub(crate) use self::spec::Spec;
use crate::cache::Cache;
use crate::cell::{CellRef, ErasedTable, Held, LockCell, Meta, Value, address};
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::key::Key;
use crate::record::Record;
use crate::schema::registration::Registration;
use crate::schema::{Graph, keep};
use crate::tx::{Tx, WriteHook};

/// The records of one type, by key. Clones share the same table.
///
/// All reads and writes go through a transaction, which may be retried. A cache miss returns
/// [`Error::NotYet`]; propagate it with `?`, and the transaction runs again once the record is available.
/// Methods can also fail if a key has an invalid length, the schema was rejected, or the transaction is
/// read-only or too large; see [`Error`].
pub struct Table<K, V> {
    inner: Arc<Inner<K>>,
    erased: Arc<dyn ErasedTable>,
    cache: Arc<Cache>,
    /// The delayed-removal service. `None` for the framework's internal tables.
    later: Option<Arc<dyn RemovalSchedule>>,
    value: PhantomData<fn() -> V>,
}

impl<K, V> Clone for Table<K, V> {
    fn clone(&self) -> Self {
        let inner = self.inner.clone();
        let erased = self.erased.clone();
        let cache = self.cache.clone();
        Self { inner, erased, cache, later: self.later.clone(), value: PhantomData }
    }
}

impl<K, V> std::fmt::Debug for Table<K, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Table").field("name", &self.inner.meta.name).finish_non_exhaustive()
    }
}

/// A committed change to a record.
#[derive(Debug, Clone, PartialEq)]
pub struct Changed<K, V> {
    /// The record's key.
    pub key: K,
    /// The old value, or `None` if the record did not exist.
    pub before: Option<Arc<V>>,
    /// The new value, or `None` if the record was removed.
    pub after: Option<Arc<V>>,
}

/// Insertions into a table's map between two flushes of the inserting thread's garbage.
const INSERTS_PER_FLUSH: u32 = 256;

type Listener<K> = Arc<dyn Fn(&K, &Held, &Held) + Send + Sync>;

struct Inner<K> {
    meta: Meta,
    map: papaya::HashMap<K, CellRef, foldhash::fast::RandomState>,
    inserts: AtomicU32,
    shape: Graph,
    registration: Arc<Registration>,
    /// Maintains the indexes. It is set before the registration opens.
    hook: OnceLock<Arc<dyn WriteHook>>,
    decode: fn(&[u8]) -> Result<Held, prost::DecodeError>,
    /// Replaces `meta`. The values of such a table have all stored fields, so it needs no `shape`.
    raw: Option<Box<RawMeta>>,
    listeners: ArcSwap<Vec<Listener<K>>>,
    /// Whether there are listeners. Every commit checks this.
    listened_to: AtomicBool,
}

impl<K: Key> ErasedTable for Inner<K> {
    fn meta(&self) -> &Meta {
        self.raw.as_ref().map_or(&self.meta, |raw| raw.get())
    }

    fn decode(&self, bytes: &[u8]) -> Result<Held, prost::DecodeError> {
        (self.decode)(bytes)
    }

    fn shape(&self) -> &Graph {
        &self.shape
    }

    fn kept(&self, stored: &Bytes) -> Option<Bytes> {
        if self.raw.is_some() { None } else { keep::unknown(&self.shape, stored) }
    }

    fn forget(&self, key: &[u8], cell: &CellRef) {
        let mut rest = key;
        if let Some(key) = K::decode(&mut rest) {
            // Keep a cell that has replaced this one.
            let _ = self.map.pin().remove_if(&key, |_, there| address(there) == address(cell));
        }
    }

    fn is_listened_to(&self) -> bool {
        self.listened_to.load(Ordering::Relaxed)
    }

    fn tell(&self, key: &[u8], before: &Held, after: &Held) {
        let mut rest = key;
        let Some(key) = K::decode(&mut rest) else { return };
        for listener in self.listeners.load().iter() {
            listener(&key, before, after);
        }
    }
}

pub(crate) fn decode<V: Record>(bytes: &[u8]) -> Result<Held, prost::DecodeError> {
    Ok(Some(Arc::new(V::decode(bytes)?)))
}

/// Downcasts a value. Table registration rules out a type mismatch.
pub(crate) fn typed<V: Record>(value: &Arc<dyn Value>) -> Option<Arc<V>> {
    value.clone().any_arc().downcast().ok()
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// The table is unusable until `registration` is open.
    pub(crate) fn new(cache: Arc<Cache>, registration: Arc<Registration>) -> Self {
        Self::with_spec(Spec::of::<V>(), cache, registration)
    }

    pub(crate) fn with_spec(spec: Spec, cache: Arc<Cache>, registration: Arc<Registration>) -> Self {
        let map = papaya::HashMap::with_hasher(foldhash::fast::RandomState::default());
        let inner = Arc::new(Inner {
            meta: spec.meta,
            map,
            inserts: AtomicU32::new(0),
            shape: spec.shape.graph,
            registration,
            hook: OnceLock::new(),
            decode: decode::<V>,
            raw: V::IS_RAW.then(|| Box::new(RawMeta::new(spec.meta))),
            listeners: ArcSwap::default(),
            listened_to: AtomicBool::new(false),
        });
        Self { erased: inner.clone(), inner, cache, later: None, value: PhantomData }
    }

    /// Its records can be removed later.
    pub(crate) fn with_removals(mut self, delayed: Arc<dyn RemovalSchedule>) -> Self {
        self.later = Some(delayed);
        self
    }

    /// Returns the record's id at the global cache and its encoded key.
    pub(crate) fn named(&self, tx: &mut Tx, key: &K) -> Result<(u128, Vec<u8>), Error> {
        let cell = self.cell(tx, key)?;
        let locked = cell.locked();
        Ok((locked.record, locked.key.to_vec()))
    }

    pub(crate) fn cache(&self) -> &Arc<Cache> {
        &self.cache
    }

    /// The constant spares a typed table the load.
    #[inline]
    fn meta(&self) -> Meta {
        if V::IS_RAW { *self.inner.meta() } else { self.inner.meta }
    }

    /// Makes the commit maintain the indexes. A raw table needs this call before each write.
    pub(crate) fn add_hook(&self, tx: &mut Tx) {
        if let Some(hook) = self.inner.hook.get() {
            tx.add_hook(hook);
        }
    }

    pub(crate) fn hook(&self) -> &OnceLock<Arc<dyn WriteHook>> {
        &self.inner.hook
    }

    pub(crate) fn erased(&self) -> &Arc<dyn ErasedTable> {
        &self.erased
    }

    #[inline]
    pub(crate) fn check_open(&self, tx: &mut Tx) -> Result<(), Error> {
        tx.check_cache(&self.cache)?;
        tx.check_registered(&self.inner.registration)
    }

    pub(crate) fn registration(&self) -> &Arc<Registration> {
        &self.inner.registration
    }

    pub(crate) fn cell(&self, tx: &mut Tx, key: &K) -> Result<CellRef, Error> {
        self.check_open(tx)?;
        if !V::INDEXES.is_empty() {
            self.add_hook(tx);
        }
        self.look_up(key).map_err(|error| tx.refuse(error))
    }

    /// The cell of a record; `None` before the table is registered, and for a key that no record can have.
    pub(crate) fn cell_of(&self, key: &K) -> Option<CellRef> {
        if self.inner.registration.is_open() { self.look_up(key).ok() } else { None }
    }

    fn look_up(&self, key: &K) -> Result<CellRef, Error> {
        let map = &self.inner.map;
        let guard = self.inner.map.guard();
        if let Some(cell) = map.get(key, &guard) {
            return Ok(cell.clone());
        }
        let mut bytes = Vec::with_capacity(16);
        key.encode(&mut bytes);
        if bytes.is_empty() || bytes.len() > KEY_BYTES_MAX {
            return Err(Error::Key { table: self.inner.meta.name, bytes: bytes.len() });
        }
        let cell = self.cache.cell(&self.erased, &bytes);
        // Evictions make the map replace its hash table regularly. A thread frees its garbage only in batches of 32
        // objects, and one that only inserts would keep that many old hash tables.
        if self.inner.inserts.fetch_add(1, Ordering::Relaxed).is_multiple_of(INSERTS_PER_FLUSH) {
            guard.flush();
        }
        let cell = map.get_or_insert(key.clone(), cell, &guard).clone();
        if V::IS_RAW {
            // A change of the durability may have missed the new cell.
            self.refresh_durability(&cell);
        }
        Ok(cell)
    }

    /// Returns the record as this transaction sees it, or `None` if it does not exist.
    pub fn get(&self, tx: &mut Tx, key: &K) -> Result<Option<Arc<V>>, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read(cell)?;
        Ok(tx.value(at).as_ref().and_then(typed))
    }

    /// Returns whether the record exists.
    pub fn contains(&self, tx: &mut Tx, key: &K) -> Result<bool, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read(cell)?;
        Ok(tx.value(at).is_some())
    }

    /// Returns the record for modification, or `None` if it does not exist.
    pub fn get_mut<'t>(&self, tx: &'t mut Tx, key: &K) -> Result<Option<&'t mut V>, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read_to_write(cell)?;
        if tx.value(at).is_none() {
            return Ok(None);
        }
        tx.begin_write(at, self.meta())?;
        Ok(tx.value_mut(at).as_mut().and_then(own::<V>))
    }

    /// Returns the record for modification, inserting the default value if it does not exist.
    pub fn get_or_default<'t>(&self, tx: &'t mut Tx, key: &K) -> Result<&'t mut V, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read_to_write(cell)?;
        tx.begin_write(at, self.meta())?;
        let value = tx.value_mut(at).get_or_insert_with(|| Arc::new(V::default()));
        // The registration of tables rules out another type.
        own::<V>(value).ok_or(Error::NotYet)
    }

    /// Returns two records for modification, each `None` if it does not exist. Both are fetched in one batch.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] if the keys are equal.
    pub fn get_pair_mut<'t>(
        &self,
        tx: &'t mut Tx,
        first: &K,
        second: &K,
    ) -> Result<(Option<&'t mut V>, Option<&'t mut V>), Error> {
        let [first, second] = self.write_pair(tx, [first, second], || None)?;
        Ok((first, second))
    }

    /// Like [`get_pair_mut`](Self::get_pair_mut), but inserts the default value for a record that does not exist.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] if the keys are equal.
    pub fn get_pair_or_default<'t>(
        &self,
        tx: &'t mut Tx,
        first: &K,
        second: &K,
    ) -> Result<(&'t mut V, &'t mut V), Error> {
        let [first, second] = self.write_pair(tx, [first, second], || Some(Arc::new(V::default())))?;
        // The registration of tables rules out another type.
        first.zip(second).ok_or(Error::NotYet)
    }

    /// `initial` gives the value of a record that does not exist.
    fn write_pair<'t>(
        &self,
        tx: &'t mut Tx,
        keys: [&K; 2],
        initial: fn() -> Held,
    ) -> Result<[Option<&'t mut V>; 2], Error> {
        let same_key =
            Error::Unfit { table: V::TABLE, what: "the keys of a pair are equal; compare them first" };
        if keys[0] == keys[1] {
            return Err(same_key);
        }
        // Both are requested before a cache miss ends the attempt.
        let [first, second] = keys.map(|key| self.cell(tx, key).and_then(|cell| tx.read_to_write(cell)));
        let indexes = [first?, second?];
        for at in indexes {
            if let Some(value) = tx.value(at).clone().or_else(initial) {
                tx.begin_write(at, self.meta())?;
                *tx.value_mut(at) = Some(value);
            }
        }
        Ok(tx.pair_mut(indexes).ok_or(same_key)?.map(|value| value.as_mut().and_then(own::<V>)))
    }

    /// Inserts or replaces a record. Unknown fields of newer game versions are preserved only if the
    /// transaction has read the record before.
    pub fn put(&self, tx: &mut Tx, key: &K, value: V) -> Result<(), Error> {
        let cell = self.cell(tx, key)?;
        let (at, unseen) = tx.overwrite(cell)?;
        tx.begin_write(at, self.meta())?;
        if unseen {
            tx.renew(at);
        }
        *tx.value_mut(at) = Some(Arc::new(value));
        Ok(())
    }

    /// Removes the record and returns whether it existed.
    pub fn remove(&self, tx: &mut Tx, key: &K) -> Result<bool, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read_to_write(cell)?;
        if tx.value(at).is_none() {
            return Ok(false);
        }
        tx.begin_write(at, self.meta())?;
        tx.renew(at);
        *tx.value_mut(at) = None;
        Ok(true)
    }

    /// Prefetches records that the transaction will read, so that all cache misses are fetched in one batch.
    pub fn prefetch(&self, tx: &mut Tx, keys: &[K]) -> Result<(), Error> {
        self.prefetch_all(tx, keys, Mode::Share)
    }

    /// Prefetches records that the transaction will modify, so that all cache misses are fetched in one
    /// batch.
    pub fn prefetch_mut(&self, tx: &mut Tx, keys: &[K]) -> Result<(), Error> {
        self.prefetch_all(tx, keys, Mode::Modify)
    }

    fn prefetch_all(&self, tx: &mut Tx, keys: &[K], mode: Mode) -> Result<(), Error> {
        tx.prefetch(|tx| keys.iter().try_for_each(|key| self.cell(tx, key).map(|cell| tx.want(cell, mode))))
    }

    /// Registers a listener for every change that this process commits from now on. It is called once per
    /// change, after the commit, in commit order and outside all locks. It may start transactions but must
    /// not block.
    pub fn listen(&self, listener: impl Fn(Changed<K, V>) + Send + Sync + 'static) {
        let listener: Listener<K> = Arc::new(move |key, before, after| {
            let of = |held: &Held| held.as_ref().and_then(typed);
            listener(Changed { key: key.clone(), before: of(before), after: of(after) });
        });
        self.inner.listeners.rcu(|all| {
            let mut all = Vec::clone(all);
            all.push(listener.clone());
            all
        });
        self.inner.listened_to.store(true, Ordering::Relaxed);
    }
}

/// Copy-on-write access to a value.
pub(crate) fn own<V: Record>(value: &mut Arc<dyn Value>) -> Option<&mut V> {
    if Arc::get_mut(value).is_none() {
        let copy: V = value.any().downcast_ref::<V>()?.clone();
        *value = Arc::new(copy);
    }
    Arc::get_mut(value)?.any_mut().downcast_mut()
}
