//! The file with the number of the last flushed batch. It is not synced itself, so after power loss it may
//! lag behind the store, but is never ahead.

use std::fs::{self, File};
use std::path::Path;

use crate::StoreError;
use crate::seal::{seal, unseal};

/// The key under which a batch number is sealed. Callers cannot use the empty key.
pub(crate) const NUMBER: &[u8] = b"";

/// A lower bound on the number of durable batches.
#[derive(Debug)]
pub(crate) struct Flushed(File);

impl Flushed {
    /// Opens the file and returns the recorded number.
    pub fn open(path: &Path) -> Result<(Self, u64), StoreError> {
        let open = || {
            let text = fs::read(path).or_else(|error| match error.kind() {
                std::io::ErrorKind::NotFound => Ok(Vec::new()),
                _ => Err(error),
            })?;
            let file = File::options().create(true).truncate(false).write(true).open(path)?;
            Ok((text, file))
        };
        let (sealed, file) = open().map_err(|error| StoreError::io(path, &error))?;
        // Empty or all zeroes: created, but not written before power loss.
        let number = match unseal(NUMBER, &sealed) {
            Some(value) => read_number(value),
            None if sealed.iter().all(|byte| *byte == 0) => 0,
            None => return Err(StoreError::damaged(path, "checksum mismatch")),
        };
        Ok((Self(file), number))
    }

    pub fn raise(&self, number: u64) -> std::io::Result<()> {
        platform::files::write_all_at(&self.0, &seal(NUMBER, &number.to_le_bytes()), 0)
    }
}

pub(crate) fn read_number(value: &[u8]) -> u64 {
    value.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}
