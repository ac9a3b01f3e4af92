//! The methods of [`Db`] that open the versions of raw tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use node::lock::Mutex;
use storage::TableId;

use super::Db;
use crate::error::{Error, OpenError};
use crate::index::{Undeclared, Wanted};
use crate::privacy::Rules;
use crate::raw::{RawSchema, RawTable, Versions};
use crate::record::Durability;
use crate::schema::declarations::key_type;
use crate::schema::language::Language;
use crate::schema::registration::Registration;
use crate::schema::{Schema, TableShape, check, stored};
use crate::table::Spec;
use crate::tx::Tx;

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

    /// Returns the reasons for which the registered schema would refuse these tables. It changes nothing.
    ///
    /// # Errors
    ///
    /// Fails if the stored schema cannot be read.
    pub async fn raw_table_refusals(&self, schemas: &[RawSchema]) -> Result<Vec<String>, Error> {
        let registered = self.stored_schema().await?;
        let shapes: Vec<_> = schemas.iter().map(RawSchema::shape).collect();
        let shapes: Vec<_> = shapes.iter().map(|shape| (shape, Language::TypeScript)).collect();

        let refused = check::merge_declared(&registered, &shapes).err().unwrap_or_default();
        Ok(refused.iter().map(ToString::to_string).collect())
    }

    /// Makes each removal of a raw table's index depend on `is_current`, in the same transaction. That returns whether this
    /// provider has activated the version that the cluster runs. Only the first call counts.
    pub fn check_activations(
        &self,
        is_current: impl Fn(&mut Tx) -> Result<bool, Error> + Send + Sync + 'static,
    ) {
        self.shared.table_jobs.activation_check.get_or_init(|| Box::new(is_current));
    }

    /// Opens a raw table that the current version lacks, from the registered schema and without its indexes. It does nothing
    /// unless this provider [has activated](Self::check_activations) that version.
    ///
    /// # Errors
    ///
    /// Fails as a transaction does.
    #[doc(hidden)]
    pub async fn open_removed_raw_table(&self, shape: TableShape, rules: Rules) -> Result<(), Error> {
        let Some(is_current) = self.shared.table_jobs.activation_check.get() else { return Ok(()) };
        if !self.run(|tx| is_current(tx)).await? {
            return Ok(());
        }

        let _turn = self.shared.raw_tables.turn.lock().await;
        if self.shared.tables.lock().contains_key(&shape.id) {
            return Ok(());
        }

        let key = key_type(&shape.key).to_owned();
        let schema =
            Arc::new(RawSchema { rules, ..RawSchema::new(shape.name(), shape.id, key, shape.graph.clone()) });
        let versions = self.open_raw(&schema).map_err(|error| Error::Schema(error.to_string()))?;
        versions.add(schema).activate();
        Ok(())
    }

    pub(super) async fn stored_schema(&self) -> Result<Schema, Error> {
        let backend = self.shared.table_jobs.backend.upgrade().ok_or(Error::Stopping)?;
        let (_, schema) = backend.schema().await.map_err(Error::Storage)?;
        stored::read(&schema).map_err(Error::Schema)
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
