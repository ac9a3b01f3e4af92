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
    replace(dir.join(format!("{}.{EXTENSION}", recording.match_id())), &recording.to_bytes())
}

/// Returns the version of a recording, if `export` has written it beside that file.
pub(super) fn read_bundle(beside: &Path, recording: &Recording) -> Result<Option<Vec<u8>>, String> {
    let path = beside.with_file_name(bundle_name(recording.data_hash()));
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("failed to read {}: {error}", path.display())),
    }
}

pub(super) fn write_bundle(dir: &Path, hash: &str, bundle: &[u8]) -> Result<PathBuf, String> {
    replace(dir.join(bundle_name(hash)), bundle)
}

/// The hash comes from a file, and must not name another directory.
fn bundle_name(hash: &str) -> String {
    let digits: String = hash.chars().filter(char::is_ascii_hexdigit).take(12).collect();
    format!("{digits}.bundle")
}

fn replace(path: PathBuf, bytes: &[u8]) -> Result<PathBuf, String> {
    let write = || {
        let mut draft = node::out_file::Draft::private(&path)?;
        draft.write_all(bytes)?;
        draft.commit()
    };
    write().map_err(|error| format!("failed to write {}: {error}", path.display()))?;
    Ok(path)
}
