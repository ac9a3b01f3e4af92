//! A member's snapshot store: the current snapshot, and drafts.

use std::io::{self, BufReader, BufWriter};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Blame, Retry};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::file::{DRAFT, SnapshotFile};
use super::files::Files;
use super::format::{Damage, Reader, Writer};
use super::{Machine, View};
use crate::types::{Header, Meta, Snapshot, read_header, write_header};

/// File name suffix of snapshots.
const SNAPSHOT: &str = ".snapshot";

/// Why a snapshot could not be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Corruption on disk (needs an operator) or in transit.
    #[error(
        "the snapshot {path} is damaged {damage}; none of it is used. If it is this member's own, \
             remove the data directory and add the node again"
    )]
    Damaged { path: PathBuf, damage: Damage },
    /// The snapshot exceeds the configured size limit.
    #[error("{0}")]
    TooLarge(String),
    #[error("the disk of {path} is full: {text}; free space, and the snapshot will be retried")]
    Full { path: PathBuf, text: String },
    #[error("{path}: {text}")]
    Io { path: PathBuf, text: String },
}

impl SnapshotError {
    fn io(path: PathBuf, error: &io::Error) -> Self {
        let text = error.to_string();
        match error.kind() {
            io::ErrorKind::FileTooLarge => SnapshotError::TooLarge(text),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => SnapshotError::Full { path, text },
            _ => SnapshotError::Io { path, text },
        }
    }

    pub fn blame(&self) -> Blame {
        Blame::Us
    }

    pub fn retry(&self) -> Retry {
        match self {
            SnapshotError::Full { .. } | SnapshotError::Io { .. } => Retry::Unknown,
            _ => Retry::Never,
        }
    }
}

/// A complete, stored snapshot.
#[derive(Debug, Clone)]
pub(crate) struct StoredSnapshot {
    pub meta: Meta,
    pub log_ms: u64,
    name: String,
}

/// A cloneable handle to a member's snapshots.
#[derive(Debug, Clone)]
pub struct SnapshotStore {
    files: Arc<dyn Files>,
    bytes_max: u64,
    newest: Arc<Mutex<Option<StoredSnapshot>>>,
    /// Serializes publishing, since a local and a received snapshot may finish together.
    publishing: Arc<Mutex<()>>,
    /// Whether installing a received snapshot failed. Also signals each new snapshot.
    failed: watch::Sender<bool>,
    /// Numbers the drafts, so that dropping an old one cannot remove a newer one.
    drafts: Arc<AtomicU64>,
}

impl SnapshotStore {
    /// Finds and verifies the newest snapshot, and removes all others. `bytes_max` limits each snapshot.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::Damaged`], with file and offset. There is no fallback to an older snapshot, since the
    /// log continues from the newest.
    pub fn open(files: Arc<dyn Files>, bytes_max: u64) -> Result<Self, SnapshotError> {
        let listed = files.list().map_err(|error| SnapshotError::io(files.path(""), &error))?;
        let mut newest: Option<StoredSnapshot> = None;
        for name in listed.iter().filter(|name| name.ends_with(SNAPSHOT)) {
            let mut file = SnapshotFile::open(files.clone(), name)
                .map_err(|error| SnapshotError::io(files.path(name), &error))?;
            let Header { meta, log_ms, .. } = verify(&mut file)?;
            if newest.as_ref().is_none_or(|newest| newest.meta.last_log_id < meta.last_log_id) {
                newest = Some(StoredSnapshot { meta, log_ms, name: name.clone() });
            }
        }
        let (newest, drafts) = (Arc::new(Mutex::new(newest)), Arc::default());
        let (publishing, failed) = (Arc::default(), watch::Sender::new(false));
        let snapshots = Self { files, bytes_max, newest, publishing, failed, drafts };
        snapshots.tidy(true);
        Ok(snapshots)
    }

    pub(crate) fn newest(&self) -> Option<StoredSnapshot> {
        self.newest.lock().clone()
    }

    /// Waits until a stored snapshot covers `index`. Returns false if none will.
    pub(crate) async fn covers(&self, index: u64) -> bool {
        let covers =
            || self.newest().and_then(|kept| kept.meta.last_log_id).is_some_and(|last| last.index >= index);
        // Ends only with the sender, which lives in self.
        drop(self.failed.subscribe().wait_for(|failed| *failed || covers()).await);
        covers()
    }

    /// Records that installing a received snapshot failed, which stops the member.
    pub(super) fn fail(&self) {
        self.failed.send_replace(true);
    }

    /// Path of the newest snapshot.
    pub(crate) fn path(&self) -> Option<PathBuf> {
        self.newest().map(|kept| self.files.path(&kept.name))
    }

    /// Opens the newest snapshot.
    pub(crate) fn current(&self) -> Result<Option<Snapshot>, SnapshotError> {
        let Some(kept) = self.newest() else { return Ok(None) };
        let file = SnapshotFile::open(self.files.clone(), &kept.name);
        let file = file.map_err(|error| SnapshotError::io(self.files.path(&kept.name), &error))?;
        Ok(Some(Snapshot { meta: kept.meta, snapshot: file }))
    }

    /// Creates an empty draft.
    pub fn draft(&self) -> Result<SnapshotFile, SnapshotError> {
        let name = format!("draft-{}", self.drafts.fetch_add(1, Ordering::Relaxed));
        SnapshotFile::create(self.files.clone(), &name, self.bytes_max)
            .map_err(|error| SnapshotError::io(self.files.path(&name), &error))
    }

    /// Writes `view` as the newest snapshot.
    pub(crate) fn write(&self, header: Header, view: View) -> Result<(), SnapshotError> {
        let mut draft = self.draft()?;
        let path = draft.path();
        let written = Writer::begin(BufWriter::new(&mut draft), &write_header(&header));
        let written = written.and_then(|mut writer| {
            view(&mut writer)?;
            writer.end()?.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
        });
        written.map_err(|error| SnapshotError::io(path, &error))?;
        self.publish(draft, header)
    }

    /// Publishes a complete draft, unless a newer snapshot exists.
    pub(super) fn publish(&self, draft: SnapshotFile, header: Header) -> Result<(), SnapshotError> {
        let Header { id, meta, log_ms } = header;
        let _alone = self.publishing.lock();
        if self.newest().is_some_and(|newest| newest.meta.last_log_id > meta.last_log_id) {
            return Ok(());
        }
        let index = meta.last_log_id.map_or(0, |id| id.index);
        let name = format!("{index:020}-{}{SNAPSHOT}", base::hash::bytes(id.as_bytes()));
        let path = draft.path();
        draft.publish(&name).map_err(|error| SnapshotError::io(path, &error))?;
        *self.newest.lock() = Some(StoredSnapshot { meta, log_ms, name });
        self.failed.send_modify(|_| {});
        self.tidy(false);
        Ok(())
    }

    /// Returns `file` as a draft of this store, copying it if it is not one.
    pub(super) fn take(&self, mut file: SnapshotFile) -> Result<SnapshotFile, SnapshotError> {
        if file.is_draft_of(&self.files) {
            return Ok(file);
        }
        let mut draft = self.draft()?;
        let path = draft.path();
        let copied = file.medium().and_then(|from| io::copy(from, &mut draft));
        copied.map_err(|error| SnapshotError::io(path, &error))?;
        Ok(draft)
    }

    /// Removes superseded snapshots, and drafts if `drafts` is set. An open file can still be sent to its
    /// end.
    fn tidy(&self, drafts: bool) {
        let keep = self.newest();
        let over = |name: &&String| {
            let superseded = name.ends_with(SNAPSHOT) && keep.as_ref().is_none_or(|keep| **name != keep.name);
            superseded || drafts && name.ends_with(DRAFT)
        };
        let Ok(listed) = self.files.list() else { return };
        for name in listed.iter().filter(over) {
            if let Err(error) = self.files.remove(name) {
                tracing::warn!(%error, name, "failed to remove an old snapshot");
            }
        }
    }
}

/// Verifies a snapshot, rewinds it and returns its metadata.
pub(crate) fn verify(file: &mut SnapshotFile) -> Result<Header, SnapshotError> {
    let path = file.path();
    let damaged = |damage| SnapshotError::Damaged { path: path.clone(), damage };
    let medium = file.medium().map_err(|error| SnapshotError::io(path.clone(), &error))?;
    let (mut reader, meta) = Reader::begin(BufReader::new(medium)).map_err(damaged)?;
    reader.check().map_err(damaged)?;
    let header =
        read_header(&meta).map_err(|error| damaged(Damage { offset: 0, what: error.to_string() }))?;
    file.medium().map_err(|error| SnapshotError::io(path.clone(), &error))?;
    Ok(header)
}

/// Restores a state machine from a snapshot.
pub(super) fn restore<M: Machine>(file: &mut SnapshotFile, like: &M) -> Result<M, SnapshotError> {
    let path = file.path();
    let damaged = |damage| SnapshotError::Damaged { path: path.clone(), damage };
    let medium = file.medium().map_err(|error| SnapshotError::io(path.clone(), &error))?;
    let (mut reader, _) = Reader::begin(BufReader::new(medium)).map_err(damaged)?;
    let machine = like.restored(&mut reader).map_err(|error| {
        let unread = || Damage { offset: 0, what: format!("the state machine failed to read it: {error}") };
        damaged(reader.found().cloned().unwrap_or_else(unread))
    })?;
    reader.check().map_err(damaged)?;
    Ok(machine)
}
