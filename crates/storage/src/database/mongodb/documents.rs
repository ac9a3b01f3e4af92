//! The stored form of records and fences. MongoDB sorts binary values by length first, so ids are hexadecimal text.

use base::{Epoch, Fence};
use bytes::Bytes;
use mongodb::bson::raw::cstr;
use mongodb::bson::spec::BinarySubtype;
use mongodb::bson::{Binary, RawDocument, RawDocumentBuf, rawdoc};

use super::super::driver::{Fault, signed, stored};
use crate::{BackendError, COMMIT_LOG_TABLE, Change, Stored, TableId};

pub(super) const RECORDS: &str = "linkstead_record";
/// Each node's fence and commit log. They are on one shard, so that an append needs no commit across shards.
pub(super) const WRITERS: &str = "linkstead_writer";
/// The storage id and the schema.
pub(super) const STORAGE: &str = "linkstead_storage";

/// Sorts after every hexadecimal digit, and before the ids of writers.
pub(super) const AFTER_DIGITS: &str = "g";

pub(super) fn collection_of(table: TableId) -> &'static str {
    if table == COMMIT_LOG_TABLE { WRITERS } else { RECORDS }
}

pub(super) fn record_id(table: TableId, key: &[u8]) -> String {
    hex::encode([&table.0.to_be_bytes(), key].concat())
}

pub(super) fn read_id(document: &RawDocument) -> Result<(TableId, Bytes), Fault> {
    let id = document.get_str("_id")?;
    let bytes = hex::decode(id).unwrap_or_default();
    let damaged = || BackendError::Damaged { what: format!("invalid document id {id:?}") };
    let (table, key) = bytes.split_first_chunk().ok_or_else(damaged)?;
    Ok((TableId(u32::from_be_bytes(*table)), Bytes::copy_from_slice(key)))
}

/// Returns a record's id and shard key.
pub(super) fn selector(change: &Change) -> RawDocumentBuf {
    let id = record_id(change.table, &change.key);
    if change.table != COMMIT_LOG_TABLE {
        return rawdoc! { "_id": id };
    }
    let node = change.key.split(|byte| *byte == 0).next().unwrap_or_default();
    rawdoc! { "_id": id, "node": String::from_utf8_lossy(node).into_owned() }
}

pub(super) fn write_record(change: &Change, value: &[u8]) -> Result<RawDocumentBuf, BackendError> {
    let mut document = selector(change);
    document.append(cstr!("epoch"), signed(change.granted.epoch.0)?);
    document.append(cstr!("seq"), signed(change.granted.seq)?);
    document.append(cstr!("version"), signed(change.version)?);
    document.append(cstr!("value"), binary(value));
    Ok(document)
}

/// Reads a record without its value.
pub(super) fn read_head(document: &RawDocument) -> Result<Stored, Fault> {
    Ok(stored(
        document.get_i64("epoch")?,
        document.get_i64("seq")?,
        document.get_i64("version")?,
        Bytes::new(),
    ))
}

pub(super) fn read_record(document: &RawDocument) -> Result<Stored, Fault> {
    Ok(Stored { value: Bytes::copy_from_slice(document.get_binary("value")?.bytes), ..read_head(document)? })
}

pub(super) fn binary(bytes: &[u8]) -> Binary {
    Binary { subtype: BinarySubtype::Generic, bytes: bytes.to_vec() }
}

/// Returns a text that sorts as the fence does, so that `$max` can raise it.
pub(super) fn write_fence(fence: Fence) -> String {
    format!("{:016x}{:016x}", fence.epoch.0, fence.session)
}

pub(super) fn read_fence(text: &str) -> Result<Fence, BackendError> {
    let number = u128::from_str_radix(text, 16);
    let number = number.map_err(|_| BackendError::Damaged { what: format!("invalid fence {text:?}") })?;
    Ok(Fence::new(Epoch((number >> 64) as u64), number as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_and_fences_keep_their_order() {
        let keys: [(u32, &[u8]); 5] = [(9, b"\0"), (9, b"\0\0"), (9, b"a\xff"), (9, b"b"), (16, b"\0")];
        assert!(keys.map(|(table, key)| record_id(TableId(table), key)).is_sorted());
        let fences =
            [(1, 9), (1, u64::MAX), (16, 0)].map(|(epoch, session)| Fence::new(Epoch(epoch), session));
        assert!(fences.map(write_fence).is_sorted());
        assert_eq!(fences.map(|fence| read_fence(&write_fence(fence)).unwrap()), fences);
    }
}
