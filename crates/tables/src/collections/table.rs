//! The pages of one collection as the records of its table, and the open collections of a database.
//!
//! A page's key is its owner's key followed by the page number. The registered schema has the shape of the
//! entries, not of the pages, so entry types evolve by the rules of records.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use node::lock::Mutex;
use redirect_macros::Record;
use storage::{BackendError, TableId};

use super::clear::Detached;
use super::page::Page;
use crate::auto_key::AutoKey;
use crate::cache::Cache;
use crate::cell::{CellRef, ErasedTable, Held, Meta};
use crate::error::Error;
use crate::key::Key;
use crate::lock_order;
use crate::outbox::Outbox;
use crate::privacy::Rules;
use crate::record::{Durability, Record};
use crate::schema::registration::Registration;
use crate::schema::{Graph, TableShape, shape};
use crate::table::catalog::{self, CatalogEntry};
use crate::table::{Registrar, Table, decode};
use crate::tx::{Level, Tx};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Map,
    Queue,
}

/// The declaration of a collection, without its types. The code that uses it is compiled once for all collections.
pub(crate) struct Declaration {
    pub kind: Kind,
    pub meta: Meta,
    pub write_back: bool,
    rules: Rules,
    entry_type: TypeId,
    shape: TableShape,
    /// The shape of an owner and a key together.
    entry_key: String,
    decode: fn(&[u8]) -> Result<Held, prost::DecodeError>,
    is_key: fn(&[u8]) -> bool,
    owner_bytes: fn(&[u8]) -> Option<usize>,
}

impl Declaration {
    pub fn of<O: Key, K: Key, V: Record<Key = (O, K)>>(kind: Kind) -> Self {
        const {
            assert!(!matches!(V::DURABILITY, Durability::Memory), "a collection cannot be in memory only");
            assert!(!V::HISTORY, "a collection cannot have a history");
            assert!(V::INDEXES.is_empty(), "a collection cannot have an index");
        }
        // The key differs from that of any table, so the schema check refuses a change between the kinds.
        let key = match kind {
            Kind::Map => format!("map of {} per {}", K::shape(), O::shape()),
            Kind::Queue => format!("queue per {}", O::shape()),
        };
        Self {
            kind,
            meta: Meta { id: V::ID, name: V::TABLE, durability: V::DURABILITY, history: false },
            write_back: V::WRITE_BACK,
            rules: Rules::of::<V>(),
            entry_type: TypeId::of::<V>(),
            shape: TableShape { key, ..TableShape::of::<V>() },
            entry_key: V::Key::shape(),
            decode: decode::<V>,
            is_key: |key| catalog::decode::<V::Key>(key).is_some(),
            owner_bytes: |key| {
                let mut rest = key;
                O::decode(&mut rest).map(|_| key.len() - rest.len())
            },
        }
    }
}

/// The latest write of an operator to the collection with this id. Pages do not identify the entry that changed,
/// so the history of an entry is read from the history of this record.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_entry_writes", id = 0xF000_0090, key = u32, durability = "grouped")]
pub(crate) struct OperatorWrite {
    /// The owner and the key.
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", optional, tag = "2")]
    pub value: Option<Vec<u8>>,
}

/// The open collections of a database.
#[derive(Default)]
pub(crate) struct Collections {
    pub open: Mutex<BTreeMap<TableId, Arc<Collection>>, { lock_order::COLLECTIONS }>,
    /// Opened with the first collection.
    pub operator_writes: OnceLock<Table<u32, OperatorWrite>>,
}

/// The trees of all owners of one entry type.
pub(crate) struct Collection {
    pub kind: Kind,
    pub meta: Meta,
    /// Returns the length of the owner at the start of a key.
    pub owner_bytes: fn(&[u8]) -> Option<usize>,
    pub operator_writes: Table<u32, OperatorWrite>,
    /// Page numbers are never reused, so a new tree shares no page with one that is being freed.
    pub(super) numbers: AutoKey,
    pub(super) entries: Arc<dyn ErasedTable>,
    pub(super) detached: OnceLock<Outbox<Detached>>,
    pub(super) cache: Arc<Cache>,
    pub pages: Arc<dyn ErasedTable>,
    entry_type: TypeId,
    registration: Arc<Registration>,
}

impl Collection {
    /// Registers the collection, and lists its entries in the catalog.
    pub fn new(
        declared: Declaration,
        cache: Arc<Cache>,
        registrar: &Registrar,
        numbers: AutoKey,
        operator_writes: Table<u32, OperatorWrite>,
    ) -> Self {
        let Declaration {
            kind, meta, rules, entry_type, shape, entry_key, decode, is_key, owner_bytes, ..
        } = declared;
        let entries: Arc<dyn ErasedTable> = Arc::new(Codec { meta, shape: shape.graph.clone(), decode });
        let decode_page = |bytes: &[u8]| -> Result<Held, _> { Ok(Some(Arc::new(Page::from_stored(bytes)?))) };
        let registration = registrar.shape(shape);
        registrar.catalog().insert(CatalogEntry::of_collection(
            entries.clone(),
            entry_key,
            is_key,
            rules,
            registration.clone(),
        ));
        Self {
            kind,
            meta,
            owner_bytes,
            operator_writes,
            numbers,
            entries,
            detached: OnceLock::new(),
            pages: Arc::new(Codec { meta, shape: shape::graph::<Page>(), decode: decode_page }),
            entry_type,
            cache,
            registration,
        }
    }

    pub fn matches(&self, declared: &Declaration) -> bool {
        self.entry_type == declared.entry_type && self.kind == declared.kind
    }

    /// Checks that the transaction may use this collection.
    pub(super) fn admit(&self, tx: &mut Tx) -> Result<(), Error> {
        tx.check_cache(&self.cache)?;
        if !self.registration.is_open() {
            return Err(tx.wait_for_registration(&self.registration));
        }
        if tx.level() == Level::ReadCommitted {
            let what = "a collection needs the isolation level Serializable or Snapshot";
            return Err(tx.refuse(Error::Unfit { table: self.meta.name, what }));
        }
        Ok(())
    }

    pub(super) fn cell(&self, owner: &[u8], number: u64) -> CellRef {
        self.cache.cell(&self.pages, &[owner, &number.to_be_bytes()].concat())
    }

    /// An attempt that has read pages of different moments also gets this error, but it fails validation and is
    /// retried. The error must therefore not refuse the transaction.
    pub fn damaged(&self, what: &str) -> Error {
        Error::Storage(BackendError::Damaged { what: format!("collection {}: {what}", self.meta.name) })
    }

    pub fn check_readable(&self, page: &Page) -> Result<(), Error> {
        match page.is_readable() {
            true => Ok(()),
            false => Err(self.damaged("a page is malformed, or has the format of a later release")),
        }
    }
}

/// A table that has no listeners and no map of its own: the cache's index finds its cells.
struct Codec {
    meta: Meta,
    shape: Graph,
    decode: fn(&[u8]) -> Result<Held, prost::DecodeError>,
}

impl ErasedTable for Codec {
    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn decode(&self, bytes: &[u8]) -> Result<Held, prost::DecodeError> {
        (self.decode)(bytes)
    }

    fn shape(&self) -> &Graph {
        &self.shape
    }

    fn forget(&self, _: &[u8], _: &CellRef) {}

    fn is_listened_to(&self) -> bool {
        false
    }

    fn tell(&self, _: &[u8], _: &Held, _: &Held) {}
}
