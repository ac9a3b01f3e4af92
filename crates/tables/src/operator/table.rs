//! An open table whose keys and values are read and written as JSON.

use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::json::ValueCodec;
use super::{RecordFailure, RecordRequest};
use crate::cell::Held;
use crate::collections::{Collection, Collections};
use crate::key_codec::{KeyCodec, hex};
use crate::table::catalog::{Catalog, CatalogEntry, TableInfo};

/// The table of one request, with its codecs.
pub(super) struct JsonTable {
    pub entry: Arc<CatalogEntry>,
    /// Present if the records are the entries of a collection.
    pub collection: Option<Arc<Collection>>,
    pub keys: KeyCodec,
    values: OnceLock<ValueCodec>,
}

impl JsonTable {
    /// Finds a table by its name, or else by its id.
    pub(super) fn find(
        catalog: &Catalog,
        collections: &Collections,
        name: &str,
    ) -> Result<Self, RecordFailure> {
        let all = catalog.all();
        let by_id = || all.iter().find(|entry| name.parse() == Ok(entry.info.id.0));
        let found = all.iter().find(|entry| entry.info.name == name).or_else(by_id);
        let entry = found.cloned().ok_or_else(|| {
            // A game may have only the kit's tables.
            let has_own = all.iter().any(|entry| !entry.info.internal);
            let known = all.iter().filter(|entry| !entry.info.internal || !has_own && entry.info.is_of_kit());
            let known: Vec<_> = known.map(|entry| entry.info.name).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            RecordFailure::Invalid(format!("failed to find table {name:?}; known tables: {known}"))
        })?;
        let collection = collections.open.lock().get(&entry.info.id).cloned();
        Ok(Self { collection, keys: KeyCodec::new(&entry.info.key), values: OnceLock::new(), entry })
    }

    pub(super) fn values(&self) -> &ValueCodec {
        self.values.get_or_init(|| {
            let table = &self.entry;
            let reencode = |bytes: &[u8]| Some(table.erased.decode(bytes).ok()??.encode());
            match table.raw.as_ref().and_then(|schema| schema.optional.as_ref()) {
                Some(optional) => ValueCodec::with_optional(table.shape().clone(), optional.clone()),
                None => ValueCodec::new(table.shape().clone(), &reencode),
            }
        })
    }

    /// Encodes the key of a request for one record.
    pub(super) fn key(&self, request: &RecordRequest) -> Result<Vec<u8>, RecordFailure> {
        let text = request.key.as_deref().ok_or_else(|| self.bad_key("the request has no key"))?;
        let key = self.keys.encode(text).map_err(|why| self.bad_key(&why))?;
        match (self.entry.is_key)(&key) {
            true => Ok(key),
            false => Err(self.bad_key(&format!("the table's key type rejects {text:?}"))),
        }
    }

    pub(super) fn bad_key(&self, why: &str) -> RecordFailure {
        let TableInfo { name, key, .. } = &self.entry.info;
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
        self.value_json(&self.decode(Some(stored))?)
    }

    pub(super) fn decode(&self, stored: Option<&[u8]>) -> Result<Held, RecordFailure> {
        let Some(stored) = stored else { return Ok(None) };
        self.entry.erased.decode(stored).map_err(|error| self.damaged(&error.to_string()))
    }

    fn damaged(&self, why: &str) -> RecordFailure {
        RecordFailure::Failed(format!("failed to decode a record of table {}: {why}", self.entry.info.name))
    }
}
