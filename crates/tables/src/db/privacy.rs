//! The methods of [`Db`] with which the kit finds and removes a player's records, of any type.

use bytes::Bytes;
use storage::TableId;

use super::Db;
use crate::collections::Tree;
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::operator::TableInfo;
use crate::privacy::Rules;
use crate::record::Durability;
use crate::schema::TableShape;
use crate::tx::Tx;

/// The end of the key of a collection's first page, after its owner.
const ROOT_PAGE: [u8; 8] = [0; 8];

impl Db {
    /// Returns the game's open and stored tables whose records belong to players.
    #[doc(hidden)]
    pub fn player_tables(&self) -> Vec<(TableInfo, Rules)> {
        let mut tables = Vec::new();
        for entry in self.shared.registrar.catalog().all() {
            if entry.rules.apply() && !entry.info.internal && entry.info.durability != Durability::Memory {
                tables.push((entry.info.clone(), entry.rules));
            }
        }
        tables
    }

    /// Returns the tables that the storage has and this provider has not opened.
    ///
    /// # Errors
    ///
    /// Fails if the stored schema cannot be read.
    #[doc(hidden)]
    pub async fn unopened_tables(&self) -> Result<Vec<TableShape>, Error> {
        let mut tables = self.stored_schema().await?.tables;
        tables.retain(|table| self.shared.registrar.catalog().get(table.id).is_none());
        Ok(tables)
    }

    /// Removes the records with some of the keys from [`stored_keys`](Self::stored_keys), and returns their number.
    /// In a collection it clears the owners of these pages, and the further pages are freed afterwards.
    ///
    /// # Errors
    ///
    /// Fails if the table is not open, and as the transaction does.
    #[doc(hidden)]
    pub fn remove_stored(&self, tx: &mut Tx, table: TableId, keys: &[Bytes]) -> Result<usize, Error> {
        tx.require(Durability::Sync);

        let collection = self.shared.collections.open.lock().get(&table).cloned();
        if let Some(collection) = collection {
            let owners: Vec<_> = keys.iter().filter_map(|key| key.strip_suffix(&ROOT_PAGE)).collect();
            for owner in &owners {
                Tree::new(&collection, owner.to_vec()).clear(tx, false)?;
            }
            return Ok(owners.len());
        }

        let entry = self.shared.registrar.catalog().get(table);
        let entry = entry.ok_or(Error::Unfit { table: "a table", what: "it is not open" })?;
        for key in keys {
            let cell = entry.cell(tx, key)?;
            tx.want(cell, Mode::Modify);
        }
        tx.all_cached()?;

        for key in keys {
            let cell = entry.cell(tx, key)?;
            let at = tx.read_to_write(cell)?;
            if tx.value(at).is_some() {
                tx.begin_write(at, *entry.erased.meta())?;
                tx.renew(at);
                *tx.value_mut(at) = None;
            }
        }
        Ok(keys.len())
    }
}
