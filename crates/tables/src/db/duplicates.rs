//! Searches the stored records of a raw table for duplicates in its new unique indexes, without building those.

use std::collections::BTreeSet;
use std::ops::Bound;

use super::Db;
use crate::error::Error;
use crate::index_spec::IndexSpec;
use crate::raw::RawSchema;
use crate::raw_record::RawRecord;
use crate::schema::declarations::required;

const PAGE_RECORDS: usize = 1_000;

impl Db {
    /// Describes the first value that two records have. It keeps a hash of each value, so limit its time.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be read.
    pub async fn find_duplicate(&self, schema: &RawSchema) -> Result<Option<String>, Error> {
        let registered = self.stored_schema().await?;
        if registered.tables.iter().all(|table| table.id != schema.id) {
            return Ok(None);
        }

        let existing = required(&registered);
        for spec in schema.indexes.iter().filter(|spec| spec.is_unique) {
            if existing.contains(&(schema.id, spec.declaration.to_owned())) {
                continue;
            }
            if let Some(value) = self.repeated_value(schema, spec).await? {
                let RawSchema { name: table, .. } = schema;
                return Ok(Some(format!(
                    "the index {table}.{} has duplicates, such as the value {value}",
                    spec.name
                )));
            }
        }
        Ok(None)
    }

    async fn repeated_value(&self, schema: &RawSchema, spec: &IndexSpec) -> Result<Option<String>, Error> {
        let backend = self.shared.table_jobs.backend.upgrade().ok_or(Error::Stopping)?;
        let mut seen = BTreeSet::new();
        let mut after = None;
        loop {
            let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
            let mut page = backend.scan(schema.id, from, PAGE_RECORDS).await.map_err(Error::Storage)?;

            for (_, stored) in &page {
                let mut fields = Vec::new();
                if (spec.encode)(&RawRecord::new(&*stored.value), &mut fields).is_none() {
                    continue;
                }

                let mut value = Vec::new();
                spec.normalize(&fields, &mut value);
                if !seen.insert(base::hash::wide(&value)) {
                    return Ok(Some((spec.describe)(&value)));
                }
            }

            let Some((last, _)) = page.pop() else { return Ok(None) };
            after = Some(last);
        }
    }
}
