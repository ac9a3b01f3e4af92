//! Finds, reads and writes the files of recordings.

use std::fs;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use arena::Recording;

const EXTENSION: &str = "match";
/// The largest file. Its head, result and framing do not count towards [`Recording::BYTES_MAX`].
pub(super) const BYTES_MAX: usize = Recording::BYTES_MAX + 16 * 1024 * 1024;

/// Replaces each directory with its recordings.
pub(super) fn list(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for path in paths {
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }

        let found: io::Result<Vec<_>> =
            fs::read_dir(path).and_then(|entries| entries.map(|entry| entry.map(|it| it.path())).collect());
        let mut found = found.map_err(|error| format!("failed to list {}: {error}", path.display()))?;
        found.retain(|file| file.extension().is_some_and(|it| it == EXTENSION));
        if found.is_empty() {
            return Err(format!("{} has no .{EXTENSION} file; `match export` writes them", path.display()));
        }

        found.sort();
        files.extend(found);
    }
    Ok(files)
}

pub(super) fn read(path: &Path) -> Result<Recording, String> {
    let mut bytes = Vec::new();
    let read = fs::File::open(path).and_then(|file| file.take(BYTES_MAX as u64).read_to_end(&mut bytes));
    read.map_err(|error| format!("failed to read a recording: {error}"))?;
    Recording::from_bytes(&bytes).map_err(|error| error.to_string())
}

/// Creates or replaces a match's file, and returns its path.
pub(super) fn write(dir: &Path, recording: &Recording) -> Result<PathBuf, String> {
    let path = dir.join(format!("{}.{EXTENSION}", recording.match_id()));
    let write = || {
        let mut draft = node::out_file::Draft::private(&path)?;
        draft.write_all(&recording.to_bytes())?;
        draft.commit()
    };
    write().map_err(|error| format!("failed to write {}: {error}", path.display()))?;
    Ok(path)
}
