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
use crate::key_codec::KeyCodec;
use crate::privacy::Rules;
use crate::raw_record::RawSchema;
use crate::record::{Durability, Record};
use crate::schema::Graph;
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

type FindCell = Arc<dyn Fn(&mut Tx, &[u8]) -> Result<CellRef, Error> + Send + Sync>;

pub(crate) type DescribeKey = Arc<dyn Fn(&[u8]) -> String + Send + Sync>;

/// Only the `shape` of a raw table has the type of its keys.
pub(crate) fn key_describer<V: Record>(shape: &str) -> DescribeKey {
    match V::IS_RAW {
        true => describer_of_shape(shape),
        false => describer_of(describe::<V::Key>),
    }
}

fn describer_of_shape(shape: &str) -> DescribeKey {
    let codec = KeyCodec::new(shape);
    Arc::new(move |key| codec.describe(key))
}

/// A game compiles no closure for each of its key types.
fn describer_of(describe: fn(&[u8]) -> String) -> DescribeKey {
    Arc::new(describe)
}

/// One open table.
#[derive(Clone)]
pub(crate) struct CatalogEntry {
    pub info: TableInfo,
    pub erased: Arc<dyn ErasedTable>,
    /// A key type may accept fewer values than its encoding has, as `Account` does.
    pub is_key: fn(&[u8]) -> bool,
    /// Formats a key for messages.
    pub describe_key: DescribeKey,
    /// Such a record is cached only under its parent, which the catalog does not know.
    pub has_dependents: bool,
    pub rules: Rules,
    /// The active version of a raw table.
    pub raw: Option<Arc<RawSchema>>,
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
        let describe_key = key_describer::<V>(&key);
        let erased = table.erased().clone();
        let Meta { id, name, durability, history } = *erased.meta();
        let info = TableInfo { name, id, key, durability, history, internal: id.0 >= INTERNAL_ID_MIN };
        let registration = table.registration().clone();
        let find_cell = Arc::new(move |tx: &mut Tx, key: &[u8]| {
            let key = decode(key).ok_or(Error::Unfit { table: name, what: "the key is invalid" })?;
            if V::IS_RAW {
                table.add_hook(tx);
            }
            table.cell(tx, &key)
        });
        self.insert(CatalogEntry {
            info,
            erased,
            is_key: |key| decode::<K>(key).is_some(),
            describe_key,
            has_dependents,
            rules,
            raw: None,
            registration,
            find_cell,
        });
    }

    /// The part of `add` that is compiled once for all tables.
    pub fn insert(&self, entry: CatalogEntry) {
        self.0.lock().entry(entry.info.id).or_insert(Arc::new(entry));
    }

    /// Shows this version of an open raw table to operators, erasures and exports.
    pub fn set_raw(&self, schema: &Arc<RawSchema>) {
        let mut entries = self.0.lock();
        let Some(entry) = entries.get_mut(&schema.id) else { return };

        let entry = Arc::make_mut(entry);
        entry.info.durability = schema.durability;
        entry.info.history = schema.history;
        entry.rules = schema.rules;
        entry.raw = Some(schema.clone());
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
            describe_key: describer_of(|key| format!("{key:02x?}")),
            has_dependents: false,
            rules,
            raw: None,
            registration,
            find_cell: Arc::new(move |_, _| Err(refusal.clone())),
        }
    }

    pub fn shape(&self) -> &Graph {
        self.raw.as_ref().map_or_else(|| self.erased.shape(), |schema| &schema.graph)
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
