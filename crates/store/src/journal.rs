//! Write-ahead log of batches that the engine may not have on disk yet. One write and one `fdatasync` make a
//! batch durable. The file is overwritten in place, lap after lap, to avoid file system metadata updates.
//!
//! | part | layout, little endian |
//! |---|---|
//! | file | the lap's salt u32, then records, then zeroes or remains of earlier laps |
//! | record | CRC-32 of the rest, seeded with the salt; the batch number u64; its changes as a field |
//! | change | 1, key and value as fields; or 0 and the key to remove |
//! | field | length u64, bytes |
//!
//! The salt is random, so that data from an earlier lap cannot be mistaken for a record.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::{Batch, Change};

/// Increment by which the file grows.
const GROWTH_BYTES: u64 = 64 << 10;

const PUT: u8 = 1;
const REMOVE: u8 = 0;

/// The write-ahead log file.
#[derive(Debug)]
pub(crate) struct Journal {
    file: File,
    file_bytes: u64,
    /// Bytes written in the current lap.
    used_bytes: u64,
    salt: u32,
}

impl Journal {
    /// Opens the log and returns the numbered batches of the last lap, up to the first incomplete one. The
    /// next append starts a new lap.
    pub fn open(path: &Path) -> io::Result<(Self, Vec<(u64, Batch)>)> {
        let mut file = platform::files::private_options()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(path)?;
        // A killed process may have left a batch in the page cache only, and the engine must receive only
        // durable batches.
        file.sync_all()?;
        crate::data_dir::sync_dir(path)?;
        let mut bytes = Vec::new();
        let file_bytes = file.read_to_end(&mut bytes)? as u64;
        Ok((Self { file, file_bytes, used_bytes: 0, salt: 0 }, read_lap(&bytes)))
    }

    /// Returns when the batch is on the disk.
    pub fn append(&mut self, number: u64, batch: &Batch) -> io::Result<()> {
        let mut bytes = Vec::new();
        if self.used_bytes == 0 {
            self.salt = getrandom::u32().map_err(|error| io::Error::other(error.to_string()))?;
            bytes.extend(self.salt.to_le_bytes());
        }
        write_record(&mut bytes, self.salt, number, batch);
        let end = self.used_bytes + bytes.len() as u64;
        if end > self.file_bytes {
            self.file_bytes = end.next_multiple_of(GROWTH_BYTES);
            bytes.resize((self.file_bytes - self.used_bytes) as usize, 0);
        }
        platform::files::write_all_at(&self.file, &bytes, self.used_bytes)?;
        self.used_bytes = end;
        self.file.sync_data()
    }

    pub fn used_bytes(&self) -> u64 {
        self.used_bytes
    }

    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Starts a new lap. All logged batches must be durable in the engine.
    pub fn rewind(&mut self) {
        self.used_bytes = 0;
    }

    /// Like `rewind`, and also truncates the file.
    pub fn clear(&mut self) -> io::Result<()> {
        (self.used_bytes, self.file_bytes) = (0, 0);
        self.file.set_len(0)
    }
}

fn checksum(salt: u32, bytes: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new_with_initial(salt);
    hasher.update(bytes);
    hasher.finalize().to_le_bytes()
}

fn write_record(out: &mut Vec<u8>, salt: u32, number: u64, batch: &Batch) {
    // The checksum and the length of the changes are filled in when they are known.
    let start = out.len();
    out.extend([0; 4]);
    out.extend(number.to_le_bytes());
    out.extend([0; 8]);
    let changes = out.len();
    for change in batch.changes() {
        out.push(if matches!(change, Change::Put { .. }) { PUT } else { REMOVE });
        write_field(out, change.key());
        if let Change::Put { value, .. } = change {
            write_field(out, value);
        }
    }
    let length = (out.len() - changes) as u64;
    out[changes - 8..changes].copy_from_slice(&length.to_le_bytes());
    let (sum, record) = out[start..].split_at_mut(4);
    sum.copy_from_slice(&checksum(salt, record));
}

fn write_field(out: &mut Vec<u8>, field: &[u8]) {
    out.extend((field.len() as u64).to_le_bytes());
    out.extend(field);
}

fn read_lap(mut bytes: &[u8]) -> Vec<(u64, Batch)> {
    let Some(salt) = take(&mut bytes).map(u32::from_le_bytes) else { return Vec::new() };
    std::iter::from_fn(|| read_record(&mut bytes, salt)).collect()
}

fn read_record(bytes: &mut &[u8], salt: u32) -> Option<(u64, Batch)> {
    let (sum, record) = (take(bytes)?, *bytes);
    let (number, mut changes) = (u64::from_le_bytes(take(bytes)?), read_field(bytes)?);
    if sum != checksum(salt, &record[..record.len() - bytes.len()]) {
        return None;
    }
    let mut batch = Batch::default();
    while let Some([kind]) = take(&mut changes) {
        let key = read_field(&mut changes)?;
        match kind {
            PUT => batch.put(key, read_field(&mut changes)?),
            REMOVE => batch.remove(key),
            _ => return None,
        };
    }
    Some((number, batch))
}

fn read_field<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(u64::from_le_bytes(take(bytes)?)).ok()?;
    bytes.split_off(..length)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbered(number: u64) -> (u64, Batch) {
        let mut batch = Batch::default();
        batch.put("key", number.to_string()).remove("other").put("empty", "");
        (number, batch)
    }

    #[test]
    fn replay_stops_at_first_torn_or_corrupt_batch() {
        let (written, mut bytes) = ([1, 2, 3].map(numbered), 7u32.to_le_bytes().to_vec());
        let ends = written.each_ref().map(|(number, batch)| {
            write_record(&mut bytes, 7, *number, batch);
            bytes.len()
        });
        assert_eq!(read_lap(&bytes), written);
        for at in 0..bytes.len() {
            let whole = &written[..ends.partition_point(|end| *end <= at)];
            assert_eq!(read_lap(&bytes[..at]), whole, "cut at {at}");
            for bit in 0..8 {
                let mut damaged = bytes.clone();
                damaged[at] ^= 1 << bit;
                assert_eq!(read_lap(&damaged), whole, "bit {bit} of byte {at}");
            }
        }
    }

    #[test]
    fn earlier_laps_are_not_replayed() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for lap in [&[1, 2, 3].map(numbered)[..], &[numbered(1)]] {
            let (mut journal, _) = Journal::open(file.path()).unwrap();
            lap.iter().for_each(|(number, batch)| journal.append(*number, batch).unwrap());
            assert_eq!(Journal::open(file.path()).unwrap().1, lap);
        }
    }
}
