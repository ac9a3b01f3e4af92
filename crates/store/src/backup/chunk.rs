//! The chunks that a backup's source sends to its receiver.
//!
//! A chunk is a sequence of entries. Each is a tag, the lengths of its key and its value (u32, little endian), the key
//! and the value. A receiver rejects a tag that it does not know.

use super::BackupError;

/// The first entry. Its key is the store's id, and its value the name of the engine.
pub(super) const BEGIN: u8 = 1;
/// A record as a page had it.
pub(super) const RECORD: u8 = 2;
/// A write since the backup began, which overrides the pages and earlier writes.
pub(super) const PUT: u8 = 3;
/// As [`PUT`], for a removal.
pub(super) const REMOVE: u8 = 4;
/// The last entry.
pub(super) const END: u8 = 5;

/// The size of an entry without its key and value.
pub(super) const HEAD_BYTES: usize = 9;

pub(super) struct Entry<'a> {
    pub tag: u8,
    pub key: &'a [u8],
    pub value: &'a [u8],
}

/// Appends an entry. Keys and values are bounded far below 4 GiB.
pub(super) fn push(chunk: &mut Vec<u8>, tag: u8, key: &[u8], value: &[u8]) {
    chunk.push(tag);
    chunk.extend((key.len() as u32).to_le_bytes());
    chunk.extend((value.len() as u32).to_le_bytes());
    chunk.extend_from_slice(key);
    chunk.extend_from_slice(value);
}

/// Removes the first entry from `chunk`.
pub(super) fn pop<'a>(chunk: &mut &'a [u8]) -> Result<Entry<'a>, BackupError> {
    let mut parse = || {
        let (tag, rest) = chunk.split_first()?;
        let (key_len, rest) = rest.split_first_chunk()?;
        let (value_len, rest) = rest.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(u32::from_le_bytes(*key_len) as usize)?;
        let (value, rest) = rest.split_at_checked(u32::from_le_bytes(*value_len) as usize)?;
        *chunk = rest;
        Some(Entry { tag: *tag, key, value })
    };
    parse().ok_or(BackupError::Malformed)
}
