//! Conditional writes: compare-and-set on a record's version, for data that the record cache does not manage.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX, BackendError, KEY_BYTES_MAX, TableId, VALUE_BYTES_MAX};

/// The new state of one record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordWrite {
    pub table: TableId,
    pub key: Bytes,
    /// `None` removes the record.
    pub value: Option<Bytes>,
}

impl RecordWrite {
    pub fn put(table: TableId, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        Self { table, key: key.into(), value: Some(value.into()) }
    }

    pub fn remove(table: TableId, key: impl Into<Bytes>) -> Self {
        Self { table, key: key.into(), value: None }
    }
}

/// Changes that apply together, and only if one record, the guard, has the expected version.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConditionalWrite {
    pub guard: RecordWrite,
    /// The guard's current version; 0 if it must not exist.
    pub expected: u64,
    /// The version of all records that this write puts. It must be above `expected`.
    pub version: u64,
    /// Changes of other records, each record at most once.
    pub others: Vec<RecordWrite>,
}

impl ConditionalWrite {
    pub fn new(guard: RecordWrite, expected: u64, version: u64, others: Vec<RecordWrite>) -> Self {
        Self { guard, expected, version, others }
    }

    /// Returns the guard's change, and then the others.
    pub fn records(&self) -> impl Iterator<Item = &RecordWrite> {
        std::iter::once(&self.guard).chain(&self.others)
    }
}

/// Validates the writes of one call against the limits.
pub(super) fn check(writes: &[ConditionalWrite]) -> Result<(), BackendError> {
    let bounds = |what: String| Err(BackendError::Bounds { what });
    let (mut keys, mut bytes) = (BTreeSet::new(), 0);
    for write in writes {
        if write.version <= write.expected || write.version > i64::MAX.cast_unsigned() {
            return bounds(format!("version {} does not follow version {}", write.version, write.expected));
        }
        if write.expected == 0 && write.guard.value.is_none() {
            return bounds("the removal of a guard that must not exist".to_owned());
        }
        for record in write.records() {
            let (key, value) = (record.key.len(), record.value.as_ref().map_or(0, Bytes::len));
            if key == 0 || key > KEY_BYTES_MAX || value > VALUE_BYTES_MAX {
                let most = format!("allowed: 1 to {KEY_BYTES_MAX} and up to {VALUE_BYTES_MAX}");
                return bounds(format!("a key of {key} and a record of {value} bytes; {most}"));
            }
            if !keys.insert((record.table, &record.key)) {
                return bounds(format!("two changes of one record of table {}", record.table.0));
            }
            bytes += value;
        }
    }
    if keys.len() > BATCH_RECORDS_MAX || bytes > BATCH_BYTES_MAX {
        return bounds(format!("more than {BATCH_RECORDS_MAX} records or {BATCH_BYTES_MAX} bytes"));
    }
    Ok(())
}

/// Returns the positions of the writes in the order of their guards, so that concurrent writers cannot deadlock.
#[cfg(any(feature = "postgres", feature = "mysql"))]
pub(super) fn lock_order(writes: &[ConditionalWrite]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..writes.len()).collect();
    order.sort_unstable_by_key(|at| (writes[*at].guard.table, &writes[*at].guard.key));
    order
}
