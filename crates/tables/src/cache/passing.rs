//! Passes a record's value to its next holder, which then needs no load. A value is only a shortcut: whenever
//! one is missing or unusable, the record is loaded from the storage.

use bytes::Bytes;
use prost::Message;
use storage::{Granted, Stored};
use wire::cache::PASSED_BYTES_MAX;
use wire::cache::message::PassedValue;

use super::Cache;
use super::loading::{Decoded, decode};
use crate::cell::Cell;

impl Cache {
    /// Encodes the value that accompanies a confirmed reduce, if it is known to equal the stored one.
    pub(super) fn value_to_pass(&self, cell: &Cell) -> Option<Bytes> {
        // A value that was only loaded may encode differently, if another version of the game wrote it.
        let is_own_commit = cell.cut > 0 && !cell.permit.is_unchanged();
        if !is_own_commit || self.is_unwritten(cell) || cell.term != self.lease.current() {
            return None;
        }
        if cell.value.as_ref().is_some_and(|value| value.bytes() > PASSED_BYTES_MAX) {
            return None;
        }
        let passed = PassedValue {
            backend: Bytes::from_static(self.storage.as_bytes()),
            table: cell.shelf.meta().id.0,
            key: Bytes::copy_from_slice(&cell.key),
            version: cell.version,
            value: cell.written().bytes().unwrap_or_default(),
        };
        (passed.encoded_len() <= PASSED_BYTES_MAX).then(|| passed.encode_to_vec().into())
    }

    /// Decodes the value that came with a grant, if it may replace the load.
    pub(super) fn accept_passed(&self, cell: &Cell, bytes: Bytes, version_min: u64) -> Option<Decoded> {
        // The barrier also covers the storage check of a new session, before which nothing may commit.
        if self.delays_loads() {
            return None;
        }
        let PassedValue { backend, table, key, version, value } = PassedValue::decode(bytes).ok()?;
        // The global cache knows a record only by a hash.
        let is_same_record = backend == self.storage && table == cell.shelf.meta().id.0 && key == *cell.key;
        if !is_same_record || version < version_min {
            return None;
        }
        decode(cell, (version > 0).then_some(Stored { granted: Granted::default(), version, value })).ok()
    }
}
