//! The stored entries of all indexes.
//!
//! | entry | key, after the table's id, the index's name and a zero byte |
//! |---|---|
//! | of an ordinary index | 0, the value, the record's key |
//! | of a unique index | 0, the value |
//! | of a duplicate that a build has found | 1, the value, the record's key |
//!
//! Each record has its own entry, so records with the same value do not contend.

use bytes::Bytes;
use redirect_macros::Record;
use storage::{BackendError, KEY_BYTES_MAX, Stored};

use super::Indexes;
use crate::cell::Held;
use crate::error::Error;
use crate::index_spec::IndexSpec;
use crate::key::Key;

const REGULAR: u8 = 0;
const DUPLICATE: u8 = 1;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_index_entries", id = 0xF000_0082, key = EntryKey, durability = "grouped")]
pub(crate) struct Entry {
    /// The key of the indexed record.
    #[prost(bytes = "bytes", tag = "1")]
    pub record: Bytes,
}

/// Its parts are already encoded, so it needs no escaping. It cannot be part of a tuple.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EntryKey(pub Vec<u8>);

impl Key for EntryKey {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn decode(bytes: &mut &[u8]) -> Option<Self> {
        Some(Self(std::mem::take(bytes).to_vec()))
    }

    fn shape() -> String {
        "index entry".to_owned()
    }
}

impl Entry {
    pub(super) fn of_row(stored: &Stored) -> Result<Self, Error> {
        let damaged = |error| BackendError::Damaged { what: format!("an index entry: {error}") };
        Ok(prost::Message::decode(stored.value.clone()).map_err(damaged)?)
    }
}

impl EntryKey {
    pub(super) fn fits(&self) -> bool {
        self.0.len() <= KEY_BYTES_MAX
    }
}

impl Indexes {
    /// Returns the beginning of all keys of an index.
    pub(super) fn prefix(&self, name: &str) -> Vec<u8> {
        [&self.id.0.to_be_bytes(), name.as_bytes(), &[0]].concat()
    }

    pub(super) fn regular_prefix(&self, spec: &IndexSpec) -> Vec<u8> {
        [&self.prefix(spec.name)[..], &[REGULAR]].concat()
    }

    pub(super) fn duplicate_prefix(&self, spec: &IndexSpec) -> Vec<u8> {
        [&self.prefix(spec.name)[..], &[DUPLICATE]].concat()
    }

    pub(super) fn entry_key(&self, spec: &IndexSpec, value: &[u8], record: &[u8]) -> EntryKey {
        let record = if spec.is_unique { &[] } else { record };
        EntryKey([&self.regular_prefix(spec)[..], value, record].concat())
    }

    pub(super) fn duplicate_key(&self, spec: &IndexSpec, value: &[u8], record: &[u8]) -> EntryKey {
        EntryKey([&self.duplicate_prefix(spec)[..], value, record].concat())
    }

    /// Returns the key of a new entry. A value must also fit into the entry of a duplicate.
    pub(super) fn new_entry_key(
        &self,
        spec: &IndexSpec,
        value: &[u8],
        record: &[u8],
    ) -> Result<EntryKey, Error> {
        let longest = self.duplicate_key(spec, value, record);
        match longest.fits() {
            true => Ok(self.entry_key(spec, value, record)),
            false => Err(Error::IndexValue { table: self.table, index: spec.name, bytes: longest.0.len() }),
        }
    }

    /// Returns the key of the entry that a record should have.
    pub(super) fn expected_key(&self, spec: &IndexSpec, key: &[u8], record: &Held) -> Option<EntryKey> {
        Some(self.entry_key(spec, &value_of(spec, record)?, key))
    }
}

/// Returns a record's indexed fields as they are, or `None` if it has no entry.
pub(super) fn fields_of(spec: &IndexSpec, record: &Held) -> Option<Vec<u8>> {
    let mut fields = Vec::with_capacity(32);
    (spec.encode)(record.as_ref()?.any(), &mut fields)?;
    Some(fields)
}

/// Returns a record's normalised value, or `None` if it has no entry.
pub(super) fn value_of(spec: &IndexSpec, record: &Held) -> Option<Vec<u8>> {
    fields_of(spec, record).map(|fields| normalized(spec, &fields))
}

pub(super) fn normalized(spec: &IndexSpec, fields: &[u8]) -> Vec<u8> {
    let mut value = Vec::with_capacity(fields.len());
    spec.normalize(fields, &mut value);
    value
}
