//! The file with the number of the batch that was flushed last. It is not flushed itself, so after a power cut it may say less
//! than the store holds, never more.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::{NUMBER, read_number};
use crate::StoreError;
use crate::seal::{seal, unseal};

/// See the module.
#[derive(Debug)]
pub(super) struct Flushed(File);

impl Flushed {
    /// With the number that it says.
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
        // Empty or zeroes: made, and never written before the power went.
        let number = match unseal(NUMBER, &sealed) {
            Some(value) => read_number(value),
            None if sealed.iter().all(|byte| *byte == 0) => 0,
            None => return Err(StoreError::damaged(path, "its checksum is wrong")),
        };
        Ok((Self(file), number))
    }

    pub fn raise(&self, number: u64) -> std::io::Result<()> {
        self.0.write_all_at(&seal(NUMBER, &number.to_le_bytes()), 0)
    }
}
