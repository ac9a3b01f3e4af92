//! The open tables of a database, with their key and value types erased.

use std::collections::BTreeMap;
use std::sync::Arc;

use node::lock::Mutex;
use storage::TableId;

use super::Table;
use crate::cell::{CellRef, ErasedTable, Held, Meta};
use crate::error::Error;
use crate::index_spec::describe;
use crate::key::Key;
use crate::privacy::Rules;
use crate::record::{Durability, Record};
use crate::schema::registration::Registration;
use crate::tx::Tx;

/// The lowest id of the framework's own tables.
pub const INTERNAL_ID_MIN: u32 = 0xF000_0000;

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

impl TableInfo {
    /// Returns whether it belongs to the kit. The names of the other internal tables begin with `_`.
    pub fn is_of_kit(&self) -> bool {
        self.internal && !self.name.starts_with('_')
    }
}

type FindCell = Box<dyn Fn(&mut Tx, &[u8]) -> Result<CellRef, Error> + Send + Sync>;

/// One open table.
pub(crate) struct CatalogEntry {
    pub info: TableInfo,
    pub erased: Arc<dyn ErasedTable>,
    /// A key type may accept fewer values than its encoding has, as `Account` does.
    pub is_key: fn(&[u8]) -> bool,
    /// Formats a key for messages.
    pub describe_key: fn(&[u8]) -> String,
    /// Such a record is cached only under its parent, which the catalog does not know.
    pub has_dependents: bool,
    pub rules: Rules,
    registration: Arc<Registration>,
    find_cell: FindCell,
}

/// The open tables by id.
#[derive(Default)]
pub(crate) struct Catalog(Mutex<BTreeMap<TableId, Arc<CatalogEntry>>>);

impl Catalog {
    pub fn add<K: Key, V: Record<Key = K>>(
        &self,
        table: Table<K, V>,
        key: String,
        has_dependents: bool,
        rules: Rules,
    ) {
        let erased = table.erased().clone();
        let Meta { id, name, durability, history } = *erased.meta();
        let info = TableInfo { name, id, key, durability, history, internal: id.0 >= INTERNAL_ID_MIN };
        let registration = table.registration().clone();
        let find_cell = Box::new(move |tx: &mut Tx, key: &[u8]| {
            let key = decode(key).ok_or(Error::Unfit { table: name, what: "the key is invalid" })?;
            table.cell(tx, &key)
        });
        self.insert(CatalogEntry {
            info,
            erased,
            is_key: |key| decode::<K>(key).is_some(),
            describe_key: describe::<K>,
            has_dependents,
            rules,
            registration,
            find_cell,
        });
    }

    /// The part of `add` that is compiled once for all tables.
    pub fn insert(&self, entry: CatalogEntry) {
        self.0.lock().entry(entry.info.id).or_insert(Arc::new(entry));
    }

    pub fn get(&self, id: TableId) -> Option<Arc<CatalogEntry>> {
        self.0.lock().get(&id).cloned()
    }

    pub fn all(&self) -> Vec<Arc<CatalogEntry>> {
        self.0.lock().values().cloned().collect()
    }
}

/// Decodes a whole key.
pub(crate) fn decode<K: Key>(mut bytes: &[u8]) -> Option<K> {
    K::decode(&mut bytes).filter(|_| bytes.is_empty())
}

impl CatalogEntry {
    /// Describes the entries of a collection, which have no cells of their own.
    pub fn of_collection(
        erased: Arc<dyn ErasedTable>,
        key: String,
        is_key: fn(&[u8]) -> bool,
        rules: Rules,
        registration: Arc<Registration>,
    ) -> Self {
        let Meta { id, name, durability, history, .. } = *erased.meta();
        let info = TableInfo { name, id, key, durability, history, internal: id.0 >= INTERNAL_ID_MIN };
        let refusal = Error::Unfit { table: name, what: "it is a collection" };
        Self {
            info,
            erased,
            is_key,
            describe_key: |key| format!("{key:02x?}"),
            has_dependents: false,
            rules,
            registration,
            find_cell: Box::new(move |_, _| Err(refusal.clone())),
        }
    }

    pub fn cell(&self, tx: &mut Tx, key: &[u8]) -> Result<CellRef, Error> {
        (self.find_cell)(tx, key)
    }

    pub fn check_open(&self, tx: &mut Tx) -> Result<(), Error> {
        tx.check_registered(&self.registration)
    }

    /// Returns a record as the transaction sees it.
    pub fn read(&self, tx: &mut Tx, key: &[u8]) -> Result<Held, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read(cell)?;
        Ok(tx.value(at).clone())
    }
}
