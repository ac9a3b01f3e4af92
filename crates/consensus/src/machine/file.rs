//! An open snapshot file. Dropping a draft deletes it.

use std::io::{self, SeekFrom};
use std::sync::Arc;

use super::files::{Files, Medium};

/// File name suffix of drafts, which are removed at startup.
pub(super) const DRAFT: &str = ".part";

/// An open snapshot file. Reads and writes are at most a megabyte and hit the page cache, so they run inline.
/// The fsync happens on another thread, when the file is published.
pub struct SnapshotFile {
    medium: Box<dyn Medium>,
    files: Arc<dyn Files>,
    name: String,
    draft: bool,
    /// Size limit of a draft.
    bytes_max: u64,
    at: u64,
}

impl std::fmt::Debug for SnapshotFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotFile").field("name", &self.name).field("draft", &self.draft).finish()
    }
}

impl SnapshotFile {
    pub(super) fn create(files: Arc<dyn Files>, name: &str, bytes_max: u64) -> io::Result<Self> {
        let name = format!("{name}{DRAFT}");
        let medium = files.create(&name)?;
        Ok(Self { medium, files, name, draft: true, bytes_max, at: 0 })
    }

    pub(super) fn open(files: Arc<dyn Files>, name: &str) -> io::Result<Self> {
        let medium = files.open(name)?;
        Ok(Self { medium, files, name: name.to_owned(), draft: false, bytes_max: 0, at: 0 })
    }

    /// Whether this is a draft in `files`.
    pub(super) fn is_draft_of(&self, files: &Arc<dyn Files>) -> bool {
        self.draft && Arc::ptr_eq(&self.files, files)
    }

    /// Rewinds the file and returns it.
    pub(crate) fn medium(&mut self) -> io::Result<&mut dyn Medium> {
        self.medium.seek(SeekFrom::Start(0))?;
        Ok(&mut *self.medium)
    }

    pub(crate) fn size_bytes(&mut self) -> io::Result<u64> {
        self.medium.seek(SeekFrom::End(0))
    }

    pub(crate) fn path(&self) -> std::path::PathBuf {
        self.files.path(&self.name)
    }

    /// Makes the draft durable under `name`. This waits for the disk.
    pub(super) fn publish(mut self, name: &str) -> io::Result<()> {
        self.files.publish(&self.name, name)?;
        self.draft = false;
        Ok(())
    }

    /// Appends bytes, within the size limit.
    pub(crate) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.at + bytes.len() as u64 > self.bytes_max {
            let text = format!("the snapshot exceeds the limit of {} bytes", self.bytes_max);
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
        }
        self.medium.write_all(bytes)?;
        self.at += bytes.len() as u64;
        Ok(())
    }
}

impl Drop for SnapshotFile {
    fn drop(&mut self) {
        if self.draft
            && let Err(error) = self.files.remove(&self.name)
        {
            tracing::warn!(%error, path = %self.path().display(), "failed to remove a snapshot draft");
        }
    }
}

impl io::Write for SnapshotFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.append(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.medium.flush()
    }
}
