//! Storage layout of a log. Entries are split into chunks small enough for sled to store inline.
//!
//! | key | value |
//! |---|---|
//! | `raft/i` | the owner: group and node |
//! | `raft/s` | how often it was opened, as the index of a `LogId` |
//! | `raft/v` | the vote |
//! | `raft/c` | the last entry known to be committed |
//! | `raft/p` | the last purged entry |
//! | `raft/o` | the last entry that the member may have had on a lost disk |
//! | `raft/l`, index u64 BE, chunk u16 BE | a chunk of an entry; the first starts with the chunk count, u16 LE |
//!
//! Each value is prefixed with a checksum of key and value, independent of the store's own checks.

use bytes::{Bytes, BytesMut};
use prost::Message;
use store::Batch;
use store::seal::{seal, unseal};

use crate::types::{BadMessage, Entry, Id, read_entry, write_entry, write_id, write_vote};

pub(super) const OWNER: &[u8] = b"raft/i";
pub(super) const STARTS: &[u8] = b"raft/s";
pub(super) const VOTE: &[u8] = b"raft/v";
pub(super) const COMMITTED: &[u8] = b"raft/c";
pub(super) const PURGED: &[u8] = b"raft/p";
pub(super) const OWED: &[u8] = b"raft/o";
pub(super) const ENTRIES: &[u8] = b"raft/l";

/// sled puts larger values into files of their own, one each.
const PIECE_BYTES: usize = 7 * 1024;
const KEY_BYTES: usize = ENTRIES.len() + 8 + 2;

/// A corrupt record and its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Damage {
    pub key: Vec<u8>,
    pub what: String,
}

impl Damage {
    pub fn new(key: &[u8], what: impl ToString) -> Self {
        Self { key: key.to_vec(), what: what.to_string() }
    }
}

pub(super) fn key(index: u64, piece: u16) -> Vec<u8> {
    let mut key = Vec::with_capacity(KEY_BYTES);
    key.extend_from_slice(ENTRIES);
    key.extend_from_slice(&index.to_be_bytes());
    key.extend_from_slice(&piece.to_be_bytes());
    key
}

/// Parses the entry index and chunk number from a key.
pub(super) fn parse_key(key: &[u8]) -> Option<(u64, u16)> {
    let rest = key.strip_prefix(ENTRIES)?;
    let (index, piece) = rest.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*index), u16::from_be_bytes(piece.try_into().ok()?)))
}

pub(super) fn put(batch: &mut Batch, key: impl Into<Vec<u8>>, value: &[u8]) {
    let key = key.into();
    let sealed = seal(&key, value);
    batch.put(key, sealed);
}

/// The records of a log that is purged up to `last`, whose member may be a candidate in the next term.
pub(crate) fn begun_behind(last: &Id, member: u64) -> Batch {
    let mut batch = Batch::default();
    put(&mut batch, PURGED, &write_id(last).encode_to_vec());
    let vote = openraft::Vote::new(last.leader_id.term, member);
    put(&mut batch, VOTE, &write_vote(&vote).encode_to_vec());
    batch
}

/// Verifies a record's checksum and returns its value.
pub(super) fn open<'a>(key: &[u8], sealed: &'a [u8]) -> Result<&'a [u8], Damage> {
    unseal(key, sealed).ok_or_else(|| Damage::new(key, "checksum mismatch"))
}

/// Decodes a message stored under one key.
pub(super) fn message<M: Message + Default>(key: &[u8], sealed: &[u8]) -> Result<M, Damage> {
    M::decode(open(key, sealed)?).map_err(|error| Damage::new(key, error))
}

/// Adds the chunks of an entry. Returns false, adding nothing, if it is too large.
pub(super) fn put_entry(batch: &mut Batch, entry: &Entry) -> bool {
    let bytes = write_entry(entry).encode_to_vec();
    let Ok(count) = u16::try_from(bytes.len().div_ceil(PIECE_BYTES).max(1)) else { return false };
    let index = entry.log_id.index;
    let first = bytes.len().min(PIECE_BYTES);
    put(batch, key(index, 0), &[&count.to_le_bytes()[..], &bytes[..first]].concat());
    for (piece, bytes) in (1..).zip(bytes[first..].chunks(PIECE_BYTES)) {
        put(batch, key(index, piece), bytes);
    }
    true
}

/// Reassembles entries from their records, in key order.
#[derive(Debug, Default)]
pub(super) struct Assembler {
    index: u64,
    /// Chunks still expected.
    missing: u16,
    next: u16,
    bytes: BytesMut,
}

impl Assembler {
    /// Consumes a record. Returns the entry and its size after its last chunk.
    pub fn take(&mut self, key: &[u8], sealed: &[u8]) -> Result<Option<(Entry, usize)>, Damage> {
        let (index, piece) = parse_key(key).ok_or_else(|| Damage::new(key, "not a log key"))?;
        let value = open(key, sealed)?;
        if self.missing == 0 {
            if piece != 0 {
                (self.index, self.next) = (index, 0);
                return Err(self.incomplete());
            }
            let (count, value) =
                value.split_first_chunk().ok_or_else(|| Damage::new(key, "record too short"))?;
            let count = u16::from_le_bytes(*count);
            if count == 0 {
                return Err(Damage::new(key, format!("entry {index} has no chunks")));
            }
            (self.index, self.missing, self.next) = (index, count, 0);
            self.bytes.extend_from_slice(value);
        } else if (index, piece) == (self.index, self.next) {
            self.bytes.extend_from_slice(value);
        } else {
            return Err(self.incomplete());
        }
        self.missing -= 1;
        self.next += 1;
        if self.missing > 0 {
            return Ok(None);
        }
        let bytes = self.bytes.split().freeze();
        let size = bytes.len();
        entry(index, bytes).map(|entry| Some((entry, size))).map_err(|error| Damage::new(key, error))
    }

    /// Checks, after the last record, that the last entry is complete.
    pub fn end(&self) -> Result<(), Damage> {
        if self.missing == 0 { Ok(()) } else { Err(self.incomplete()) }
    }

    fn incomplete(&self) -> Damage {
        Damage::new(&key(self.index, self.next), format!("this chunk of entry {} is missing", self.index))
    }
}

fn entry(index: u64, bytes: Bytes) -> Result<Entry, BadMessage> {
    let entry = read_entry(wire::raft::Entry::decode(bytes)?)?;
    if entry.log_id.index != index {
        return Err(BadMessage::Decode(format!("the record contains entry {}", entry.log_id.index)));
    }
    Ok(entry)
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use store::Change;

    use super::*;
    use crate::types::{Commands, entry_id};

    fn large(index: u64, bytes: usize) -> Entry {
        let commands = Commands { elapsed_ms: 1, commands: vec![vec![7; bytes].into()] };
        let log_id = entry_id(3, 9, index);
        Entry { log_id, payload: EntryPayload::Normal(commands) }
    }

    fn records(entries: &[Entry]) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut batch = Batch::default();
        assert!(entries.iter().all(|entry| put_entry(&mut batch, entry)));
        let record = |change: &Change| match change {
            Change::Put { key, value } => (key.clone(), value.clone()),
            Change::Remove { .. } => panic!("nothing is removed"),
        };
        batch.changes().iter().map(record).collect()
    }

    fn assemble(records: &[(Vec<u8>, Vec<u8>)]) -> Result<Vec<Entry>, Damage> {
        let (mut assembler, mut entries) = (Assembler::default(), Vec::new());
        for (key, value) in records {
            entries.extend(assembler.take(key, value)?.map(|(entry, _)| entry));
        }
        assembler.end().map(|()| entries)
    }

    /// Every record stays below sled's inline limit.
    #[test]
    fn entries_of_any_size_round_trip() {
        let entries: Vec<_> = [0, 1, PIECE_BYTES, 3 * PIECE_BYTES, 1 << 20]
            .into_iter()
            .zip(4..)
            .map(|(b, i)| large(i, b))
            .collect();
        let records = records(&entries);
        assert!(records.is_sorted() && records.iter().all(|(_, value)| value.len() < 8 * 1024));
        assert_eq!(assemble(&records), Ok(entries));
    }

    #[test]
    fn missing_chunk_and_flipped_bit_are_reported() {
        let all = records(&[large(4, 3 * PIECE_BYTES), large(5, 1)]);
        for missing in 0..all.len() - 1 {
            let mut records = all.clone();
            records.remove(missing);
            let damage = assemble(&records).unwrap_err();
            assert!(damage.what.contains("entry 4"), "{damage:?}");
        }
        for at in 0..all.len() {
            let mut records = all.clone();
            let middle = records[at].1.len() / 2;
            records[at].1[middle] ^= 1;
            assert_eq!(assemble(&records), Err(Damage::new(&all[at].0, "checksum mismatch")));
        }
    }
}
