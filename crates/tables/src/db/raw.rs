//! The methods of [`Db`] that open the versions of raw tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use node::lock::Mutex;
use storage::TableId;

use super::Db;
use crate::error::{Error, OpenError};
use crate::index::{Undeclared, Wanted};
use crate::raw::{RawSchema, RawTable, Versions};
use crate::record::Durability;
use crate::schema::registration::Registration;
use crate::table::Spec;

#[derive(Default)]
pub(super) struct RawTables {
    open: Mutex<BTreeMap<TableId, Arc<Versions>>>,
    /// A refusal names only the table, so two versions of one must not be registered together.
    turn: tokio::sync::Mutex<()>,
}

impl Db {
    /// Registers one version of some tables that are described at run time, and returns its handles. Handles of other
    /// versions keep working. The tables get the new indexes, and otherwise change little before [`RawTable::activate`].
    ///
    /// It waits through an outage of the storage, and may be cancelled.
    ///
    /// # Errors
    ///
    /// [`Error::Schema`] lists the reasons for which tables are refused, and nothing has changed then.
    /// [`Error::Stopping`].
    pub async fn raw_tables(&self, schemas: Vec<RawSchema>) -> Result<Vec<RawTable>, Error> {
        self.add_raw_tables(schemas, Versions::add).await
    }

    /// Like [`raw_tables`](Self::raw_tables), for a version that was replaced. An active table keeps its indexes.
    ///
    /// # Errors
    ///
    /// As that method.
    pub async fn earlier_raw_tables(&self, schemas: Vec<RawSchema>) -> Result<Vec<RawTable>, Error> {
        self.add_raw_tables(schemas, Versions::add_earlier).await
    }

    async fn add_raw_tables(
        &self,
        schemas: Vec<RawSchema>,
        add: fn(&Arc<Versions>, Arc<RawSchema>) -> RawTable,
    ) -> Result<Vec<RawTable>, Error> {
        let refused = |error: OpenError| Error::Schema(error.to_string());
        let _turn = self.shared.raw_tables.turn.lock().await;

        let mut unregistered = Vec::new();
        for (at, schema) in schemas.iter().enumerate() {
            self.check_raw(schema, &schemas[..at]).map_err(refused)?;
            if self.raw_versions(schema.id).is_none_or(|versions| !versions.has_registered(schema)) {
                let Spec { shape, declared, .. } = Spec::of_raw(schema);
                unregistered.push((shape, declared));
            }
        }

        if !unregistered.is_empty() {
            // Any raw table may get an index. The framework's tables must be stored before the game's.
            self.start_jobs().map_err(refused)?;
            self.index_tables().map_err(refused)?;
            self.shared.registrar.register_together(unregistered).await?;
        }

        let mut tables = Vec::new();
        for schema in schemas.into_iter().map(Arc::new) {
            let versions = match self.raw_versions(schema.id) {
                Some(versions) => versions,
                None => self.open_raw(&schema).map_err(refused)?,
            };
            tables.push(add(&versions, schema));
        }
        Ok(tables)
    }

    /// Returns whether a record type or a collection has this ID.
    pub fn has_typed_table(&self, id: TableId) -> bool {
        let is_claimed = self.shared.tables.lock().contains_key(&id);
        is_claimed && self.raw_versions(id).is_none()
    }

    fn raw_versions(&self, id: TableId) -> Option<Arc<Versions>> {
        self.shared.raw_tables.open.lock().get(&id).cloned()
    }

    fn check_raw(&self, schema: &RawSchema, others: &[RawSchema]) -> Result<(), OpenError> {
        let RawSchema { id, name, .. } = *schema;
        if schema.durability == Durability::Memory {
            return Err(OpenError::RawInMemory { name });
        }
        if let Some(other) = others.iter().find(|other| other.id == id) {
            return Err(OpenError::Table { id, name, other: other.name });
        }

        let claimed = self.shared.tables.lock().get(&id).copied();
        match claimed {
            Some(other) if other != name || self.has_typed_table(id) => {
                Err(OpenError::Table { id, name, other })
            }
            _ => Ok(()),
        }
    }

    fn open_raw(&self, schema: &Arc<RawSchema>) -> Result<Arc<Versions>, OpenError> {
        let spec = Spec::of_raw(schema);
        self.claim_id(schema.id, schema.name)?;
        self.select_write_back(schema.id, schema.name, schema.durability, spec.write_back);

        let wanted =
            Wanted { specs: schema.indexes.clone(), removed: Vec::new(), undeclared: Undeclared::Awaited };
        let (table, following) = self.follow_indexes(spec, wanted, Registration::open())?;
        let catalog = self.shared.registrar.catalog().clone();
        catalog.set_raw(schema);

        let versions =
            Arc::new(Versions::new(table.with_removals(self.shared.delayed.clone()), following, catalog));
        self.shared.raw_tables.open.lock().insert(schema.id, versions.clone());
        Ok(versions)
    }
}
