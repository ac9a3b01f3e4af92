//! The file that keeps `dev` out of a directory of records that production has used. It is beside the store, so that
//! reading it takes no lock. The directory's lock keeps other processes out.

use std::io::{self, Write};
use std::path::Path;

use store::StoreError;

const FILE: &str = "PRODUCTION";

/// Returns whether `serve` or a provider has used the directory.
pub fn is_marked(dir: &Path) -> bool {
    dir.join(FILE).exists()
}

/// Marks a directory whose store this process has open.
///
/// # Errors
///
/// Fails if the disk does.
pub fn mark(dir: &Path) -> Result<(), StoreError> {
    if is_marked(dir) {
        return Ok(());
    }
    store::data_dir::replace(&dir.join(FILE), |file| file.write_all(b"`dev` refuses these records.\n"))
}

/// Opens a directory to `dev`.
///
/// # Errors
///
/// Fails if the mark cannot be removed.
pub fn unmark(dir: &Path) -> io::Result<()> {
    if is_marked(dir) { std::fs::remove_file(dir.join(FILE)) } else { Ok(()) }
}
