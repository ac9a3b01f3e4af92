//! The open tables of a database, with their key and value types erased.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use serde_json::Value;
use storage::TableId;

use super::json::ValueCodec;
use super::key::{KeyCodec, hex};
use super::{RecordFailure, RecordRequest};
use crate::cache::ErasedTable;
use crate::cache::cell::{CellRef, Held};
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::table::Table;
use crate::tx::Tx;

/// The lowest id of the framework's own tables.
const INTERNAL_ID_MIN: u32 = 0xF000_0000;

/// The description of an open table.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TableInfo {
    pub name: &'static str,
    pub id: TableId,
    /// The key's encoding, as [`Key::shape`] names it.
    pub key: String,
    pub durability: Durability,
    /// Whether the history has every change, and not only those of operators.
    pub history: bool,
    /// Whether it belongs to the framework. Operators can only read it.
    pub internal: bool,
}

type FindCell = Box<dyn Fn(&mut Tx, &[u8]) -> Result<CellRef, Error> + Send + Sync>;

/// One open table.
pub(crate) struct CatalogEntry {
    pub(super) info: TableInfo,
    pub(super) erased: Arc<dyn ErasedTable>,
    pub(super) keys: KeyCodec,
    values: OnceLock<ValueCodec>,
    /// A key type may accept fewer values than its encoding has, as `Account` does.
    is_key: fn(&[u8]) -> bool,
    find_cell: FindCell,
}

/// The open tables by id.
#[derive(Default)]
pub(crate) struct Catalog(Mutex<BTreeMap<TableId, Arc<CatalogEntry>>>);

impl Catalog {
    pub fn add<K: Key, V: Record<Key = K>>(&self, table: Table<K, V>) {
        let info = TableInfo {
            name: V::TABLE,
            id: V::ID,
            key: K::shape(),
            durability: V::DURABILITY,
            history: V::HISTORY,
            internal: V::ID.0 >= INTERNAL_ID_MIN,
        };
        let erased = table.erased().clone();
        let find_cell = Box::new(move |tx: &mut Tx, key: &[u8]| {
            let key = decode(key).ok_or(Error::Unfit { table: V::TABLE, what: "the key is invalid" })?;
            table.cell(tx, &key)
        });
        self.insert(info, erased, |key| decode::<K>(key).is_some(), find_cell);
    }

    /// The part of `add` that is compiled once for all tables.
    fn insert(
        &self,
        info: TableInfo,
        erased: Arc<dyn ErasedTable>,
        is_key: fn(&[u8]) -> bool,
        find_cell: FindCell,
    ) {
        let (keys, values) = (KeyCodec::new(&info.key), OnceLock::new());
        let entry = CatalogEntry { info, erased, keys, values, is_key, find_cell };
        self.0.lock().entry(entry.info.id).or_insert(Arc::new(entry));
    }

    pub(super) fn all(&self) -> Vec<Arc<CatalogEntry>> {
        self.0.lock().values().cloned().collect()
    }

    /// Finds a table by its name, or else by its id.
    pub(super) fn find(&self, name: &str) -> Result<Arc<CatalogEntry>, RecordFailure> {
        let all = self.all();
        let by_id = || all.iter().find(|entry| name.parse() == Ok(entry.info.id.0));
        let found = all.iter().find(|entry| entry.info.name == name).or_else(by_id);
        found.cloned().ok_or_else(|| {
            let known = all.iter().filter(|entry| !entry.info.internal);
            let known: Vec<_> = known.map(|entry| entry.info.name).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            RecordFailure::Invalid(format!("failed to find table {name:?}; known tables: {known}"))
        })
    }
}

fn decode<K: Key>(mut bytes: &[u8]) -> Option<K> {
    K::decode(&mut bytes).filter(|_| bytes.is_empty())
}

impl CatalogEntry {
    pub(super) fn cell(&self, tx: &mut Tx, key: &[u8]) -> Result<CellRef, Error> {
        (self.find_cell)(tx, key)
    }

    pub(super) fn values(&self) -> &ValueCodec {
        self.values.get_or_init(|| {
            let reencode = |bytes: &[u8]| Some(self.erased.decode(bytes).ok()??.encode());
            ValueCodec::new(self.erased.shape().clone(), &reencode)
        })
    }

    /// Encodes the key of a request for one record.
    pub(super) fn key(&self, request: &RecordRequest) -> Result<Vec<u8>, RecordFailure> {
        let text = request.key.as_deref().ok_or_else(|| self.bad_key("the request has no key"))?;
        let key = self.keys.encode(text).map_err(|why| self.bad_key(&why))?;
        match (self.is_key)(&key) {
            true => Ok(key),
            false => Err(self.bad_key(&format!("the table's key type rejects {text:?}"))),
        }
    }

    pub(super) fn bad_key(&self, why: &str) -> RecordFailure {
        let TableInfo { name, key, .. } = &self.info;
        RecordFailure::Invalid(format!("invalid key for table {name} (key type {key}): {why}"))
    }

    pub(super) fn key_json(&self, key: &[u8]) -> Value {
        self.keys.decode(key).unwrap_or_else(|| hex(key).into())
    }

    /// Returns null for a record that does not exist.
    pub(super) fn value_json(&self, value: &Held) -> Result<Value, RecordFailure> {
        let Some(value) = value else { return Ok(Value::Null) };
        self.values().format(&value.encode()).map_err(|_| self.damaged("it has a malformed field"))
    }

    pub(super) fn stored_json(&self, stored: &[u8]) -> Result<Value, RecordFailure> {
        self.value_json(&self.erased.decode(stored).map_err(|error| self.damaged(&error.to_string()))?)
    }

    fn damaged(&self, why: &str) -> RecordFailure {
        RecordFailure::Failed(format!("failed to decode a record of table {}: {why}", self.info.name))
    }
}
