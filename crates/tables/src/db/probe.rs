//! Reads records without their types, for the checks of a simulation. It changes none.

use bytes::Bytes;
use storage::TableId;

use super::Db;
use crate::cell::{CellRef, LockCell};
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::index::Entry;
use crate::record::Record;
use crate::tx::{Dependent, Tx};

impl Db {
    /// Returns the table and the encoded key of each shared record in the cache, whether it exists or not.
    #[doc(hidden)]
    pub fn cached_keys(&self) -> Vec<(TableId, Bytes)> {
        self.shared.cache.cells_and_dependents().iter().map(table_and_key).collect()
    }

    /// Returns each cached record that needs a grant, and whether it cannot move before the storage is written.
    #[doc(hidden)]
    pub fn locks(&self) -> Vec<((TableId, Bytes), bool)> {
        let cache = &self.shared.cache;
        cache.cells().iter().map(|cell| (table_and_key(cell), cache.is_locked(cell))).collect()
    }

    /// Returns whether the table is open.
    #[doc(hidden)]
    pub fn can_probe(&self, table: TableId) -> bool {
        self.shared.registrar.catalog().get(table).is_some()
    }

    /// Returns a record's table and key, for a message.
    #[doc(hidden)]
    pub fn describe_record(&self, table: TableId, key: &[u8]) -> String {
        let is_collection = self.shared.collections.open.lock().contains_key(&table);
        match self.shared.registrar.catalog().get(table) {
            Some(entry) if is_collection => format!("a page of {}", entry.info.name),
            Some(entry) if !(entry.is_key)(key) => format!("an unused key of {}", entry.info.name),
            Some(entry) => format!("{} {}", entry.info.name, (entry.describe_key)(key)),
            None => format!("a record of table {}", table.0),
        }
    }

    /// Acquires a record or a collection's page in `mode`, and returns its version and its encoding. For a dependent
    /// record it acquires the parent, and the version is 0, because a write does not load the previous one.
    ///
    /// # Errors
    ///
    /// Fails if the table is not open, and as a transaction does.
    #[doc(hidden)]
    pub async fn probe(&self, table: TableId, key: &[u8], mode: Mode) -> Result<Option<(u64, Bytes)>, Error> {
        let pages =
            self.shared.collections.open.lock().get(&table).map(|collection| collection.pages.clone());
        let erased = pages.or_else(|| Some(self.shared.registrar.catalog().get(table)?.erased.clone()));
        let erased =
            erased.ok_or(Error::Unfit { table: "a table", what: "this provider has not opened it" })?;

        self.run(|tx| {
            tx.set_background();
            if let Some(parent) = self.parent_of(tx, table, key)? {
                let parent = tx.read_in_mode(parent, mode)?;
                let at = tx.read_dependent(Dependent { table: &erased, key, parent })?;
                return Ok(tx.value(at).as_ref().map(|value| (0, value.encode())));
            }

            let cell = self.shared.cache.cell(&erased, key);
            let at = tx.read_in_mode(cell.clone(), mode)?;
            Ok(tx.value(at).as_ref().map(|value| (cell.locked().version, value.encode())))
        })
        .await
    }

    /// Returns the parent of a dependent record, or `None` for an ordinary one.
    fn parent_of(&self, tx: &mut Tx, table: TableId, key: &[u8]) -> Result<Option<CellRef>, Error> {
        if table == Entry::ID {
            let indexes = self.shared.table_jobs.declared().indexes;
            return indexes.iter().find_map(|index| index.parent_of(tx, key).transpose()).transpose();
        }

        let find = self.shared.parents.lock().get(&table).cloned();
        find.map_or(Ok(None), |find| find(tx, key))
    }
}

fn table_and_key(cell: &CellRef) -> (TableId, Bytes) {
    let cell = cell.locked();
    (cell.shelf.meta().id, Bytes::copy_from_slice(&cell.key))
}
