//! The snapshots of one member: one that counts, and drafts.

use std::io::{self, BufReader, BufWriter};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Blame, Retry};
use openraft::{AnyError, ErrorSubject, ErrorVerb, StorageError, StorageIOError};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::file::{DRAFT, SnapshotFile};
use super::files::Files;
use super::format::{Damage, Reader, Writer};
use super::{Machine, View};
use crate::types::{Meta, read_meta, write_meta};

/// The end of the names of snapshots.
const SNAPSHOT: &str = ".snapshot";

/// Why there is no snapshot, or none that is believed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// On the disk: the operator's. On its way here: the peer's, or the line's.
    #[error(
        "the snapshot {path} is damaged {damage}; nothing of it is used. Of the member's own, take its directory away \
             and let the node be added anew"
    )]
    Damaged { path: PathBuf, damage: Damage },
    /// The peer's, or the operator's, who set the bound.
    #[error("{0}")]
    TooLarge(String),
    #[error("the disk of {path} is full: {text}; make room, then it is tried again")]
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

    pub(super) fn of(self, verb: ErrorVerb) -> StorageError<u64> {
        StorageIOError::new(ErrorSubject::Snapshot(None), verb, AnyError::new(&self)).into()
    }
}

/// A snapshot that is there whole.
#[derive(Debug, Clone)]
pub(crate) struct Kept {
    pub meta: Meta,
    pub log_ms: u64,
    name: String,
}

/// See the module. A clone is the same shelf.
#[derive(Debug, Clone)]
pub struct Shelf {
    files: Arc<dyn Files>,
    bytes_max: u64,
    newest: Arc<Mutex<Option<Kept>>>,
    /// Held while one is published: one that is made here and one that was sent may end at once.
    publishing: Arc<Mutex<()>>,
    /// Whether one that was sent could not be taken; it also tells of each new one.
    failed: watch::Sender<bool>,
    /// Counts drafts: the late end of one removes no other.
    drafts: Arc<AtomicU64>,
}

impl Shelf {
    /// Finds the newest snapshot, reads it whole, and removes what is left of others. `bytes_max`: of each.
    ///
    /// Errors: [`SnapshotError::Damaged`] names file and offset; an older one is never taken instead, since the log goes on
    /// where the newest ends.
    pub fn open(files: Arc<dyn Files>, bytes_max: u64) -> Result<Self, SnapshotError> {
        let listed = files.list().map_err(|error| SnapshotError::io(files.path(""), &error))?;
        let mut newest: Option<Kept> = None;
        for name in listed.iter().filter(|name| name.ends_with(SNAPSHOT)) {
            let mut file = SnapshotFile::open(files.clone(), name)
                .map_err(|error| SnapshotError::io(files.path(name), &error))?;
            let (meta, log_ms) = verify(&mut file)?;
            if newest.as_ref().is_none_or(|newest| newest.meta.last_log_id < meta.last_log_id) {
                newest = Some(Kept { meta, log_ms, name: name.clone() });
            }
        }
        let (newest, drafts) = (Arc::new(Mutex::new(newest)), Arc::default());
        let (publishing, failed) = (Arc::default(), watch::Sender::new(false));
        let shelf = Self { files, bytes_max, newest, publishing, failed, drafts };
        shelf.tidy(true);
        Ok(shelf)
    }

    pub(crate) fn newest(&self) -> Option<Kept> {
        self.newest.lock().clone()
    }

    /// Waits until a snapshot on the disk contains the entry at `index`; false: none will.
    pub(crate) async fn covers(&self, index: u64) -> bool {
        let covers =
            || self.newest().and_then(|kept| kept.meta.last_log_id).is_some_and(|last| last.index >= index);
        // Ends only with the sender, which lives in self.
        drop(self.failed.subscribe().wait_for(|failed| *failed || covers()).await);
        covers()
    }

    /// A snapshot that was sent could not be taken, which ends the member.
    pub(super) fn fail(&self) {
        self.failed.send_replace(true);
    }

    /// Where the newest snapshot is.
    pub(crate) fn path(&self) -> Option<PathBuf> {
        self.newest().map(|kept| self.files.path(&kept.name))
    }

    /// The newest snapshot, to be read.
    pub(crate) fn current(&self) -> Result<Option<(Meta, SnapshotFile)>, SnapshotError> {
        let Some(kept) = self.newest() else { return Ok(None) };
        let file = SnapshotFile::open(self.files.clone(), &kept.name);
        let file = file.map_err(|error| SnapshotError::io(self.files.path(&kept.name), &error))?;
        Ok(Some((kept.meta, file)))
    }

    /// A place for a snapshot that is to come.
    pub(crate) fn draft(&self) -> Result<SnapshotFile, SnapshotError> {
        let name = format!("draft-{}", self.drafts.fetch_add(1, Ordering::Relaxed));
        SnapshotFile::create(self.files.clone(), &name, self.bytes_max)
            .map_err(|error| SnapshotError::io(self.files.path(&name), &error))
    }

    /// Writes what `view` writes, and makes it the newest.
    pub(crate) fn write(&self, meta: &Meta, log_ms: u64, view: View) -> Result<(), SnapshotError> {
        let mut draft = self.draft()?;
        let path = draft.path();
        let written = Writer::begin(BufWriter::new(&mut draft), &write_meta(meta, log_ms));
        let written = written.and_then(|mut writer| {
            view(&mut writer)?;
            writer.end()?.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
        });
        written.map_err(|error| SnapshotError::io(path, &error))?;
        self.publish(draft, meta, log_ms)
    }

    /// Makes a whole draft the newest, unless there is a newer one.
    pub(super) fn publish(&self, draft: SnapshotFile, meta: &Meta, log_ms: u64) -> Result<(), SnapshotError> {
        let _alone = self.publishing.lock();
        if self.newest().is_some_and(|newest| newest.meta.last_log_id > meta.last_log_id) {
            return Ok(());
        }
        let index = meta.last_log_id.map_or(0, |id| id.index);
        let name = format!("{index:020}-{}{SNAPSHOT}", base::hash::bytes(meta.snapshot_id.as_bytes()));
        let path = draft.path();
        draft.publish(&name).map_err(|error| SnapshotError::io(path, &error))?;
        *self.newest.lock() = Some(Kept { meta: meta.clone(), log_ms, name });
        self.failed.send_modify(|_| {});
        self.tidy(false);
        Ok(())
    }

    /// Takes a snapshot from wherever it is: a draft of ours becomes durable as it is, another one is copied first.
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

    /// Removes all but the newest; at a start, drafts too. One that is being sent is read to its end by who has it open.
    fn tidy(&self, drafts: bool) {
        let keep = self.newest();
        let over = |name: &&String| {
            let superseded = name.ends_with(SNAPSHOT) && keep.as_ref().is_none_or(|keep| **name != keep.name);
            superseded || drafts && name.ends_with(DRAFT)
        };
        let Ok(listed) = self.files.list() else { return };
        for name in listed.iter().filter(over) {
            if let Err(error) = self.files.remove(name) {
                tracing::warn!(%error, name, "an old snapshot can't be removed");
            }
        }
    }
}

/// Reads a snapshot whole and says what it is. It is at its beginning afterwards.
pub(crate) fn verify(file: &mut SnapshotFile) -> Result<(Meta, u64), SnapshotError> {
    let path = file.path();
    let damaged = |damage| SnapshotError::Damaged { path: path.clone(), damage };
    let medium = file.medium().map_err(|error| SnapshotError::io(path.clone(), &error))?;
    let (mut reader, meta) = Reader::begin(BufReader::new(medium)).map_err(damaged)?;
    reader.check().map_err(damaged)?;
    let read = read_meta(&meta).map_err(|error| damaged(Damage { offset: 0, what: error.to_string() }))?;
    file.medium().map_err(|error| SnapshotError::io(path.clone(), &error))?;
    Ok((read, meta.log_ms))
}

/// The machine that a snapshot describes.
pub(super) fn restore<M: Machine>(file: &mut SnapshotFile, like: &M) -> Result<M, SnapshotError> {
    let path = file.path();
    let damaged = |damage| SnapshotError::Damaged { path: path.clone(), damage };
    let medium = file.medium().map_err(|error| SnapshotError::io(path.clone(), &error))?;
    let (mut reader, _) = Reader::begin(BufReader::new(medium)).map_err(damaged)?;
    let machine = like.restored(&mut reader).map_err(|error| {
        let unread = || Damage { offset: 0, what: format!("its machine can't read it: {error}") };
        damaged(reader.found().cloned().unwrap_or_else(unread))
    })?;
    reader.check().map_err(damaged)?;
    Ok(machine)
}
