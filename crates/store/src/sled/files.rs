//! Makes sled's own files durable. On Linux its flush is a `sync_file_range`, which neither persists the file
//! size nor flushes the disk cache (spacejam/sled#1452), and large values go into files that it never
//! flushes.
//!
//! sled also reuses space as soon as it considers the newer copy safe, which a later `fsync` cannot repair.
//! The files are therefore marked for synchronous writes.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// sled's log, and the directory of its write-once large values.
const LOG: &str = "db";
const BLOBS: &str = "blobs";

/// Tracks which of sled's files have been synced.
#[derive(Debug)]
pub(super) struct Files {
    dir: PathBuf,
    synced_blobs: BTreeSet<PathBuf>,
}

impl Files {
    /// Marks and syncs the files of a sled just opened in `dir`.
    pub fn open(dir: &Path) -> io::Result<Self> {
        let mut paths = list(dir)?;
        paths.insert(dir.to_owned());
        // Outside Linux, sled calls `fsync` on its log.
        let marked = paths.iter().try_for_each(|path| platform::files::make_synchronous(path));
        if let Err(error) = marked {
            let dir = dir.display();
            tracing::warn!(%dir, %error, "failed to enable synchronous writes; power loss may corrupt sled; use ext4 or XFS");
        }
        paths.iter().try_for_each(|path| sync(path))?;
        Ok(Self { dir: dir.to_owned(), synced_blobs: BTreeSet::new() })
    }

    /// Syncs everything that sled has written, on any file system.
    pub fn sync(&mut self) -> io::Result<()> {
        self.sync_blobs()?;
        sync(&self.dir.join(LOG))
    }

    /// Syncs only the large values.
    pub fn sync_blobs(&mut self) -> io::Result<()> {
        let folder = self.dir.join(BLOBS);
        let blobs = list(&folder)?;
        if blobs != self.synced_blobs {
            blobs.difference(&self.synced_blobs).chain([&folder]).try_for_each(|path| sync(path))?;
            self.synced_blobs = blobs;
        }
        Ok(())
    }
}

/// Removes partial snapshots left by an interrupted open. sled would treat one as its newest snapshot and
/// report corruption.
pub(super) fn remove_drafts(dir: &Path) -> io::Result<()> {
    platform::files::private_dirs().recursive(true).create(dir)?;
    let is_draft = |path: &PathBuf| path.extension().is_some_and(|end| end == "generating");
    list(dir)?.into_iter().filter(is_draft).try_for_each(fs::remove_file)
}

fn list(dir: &Path) -> io::Result<BTreeSet<PathBuf>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
}

fn sync(path: &Path) -> io::Result<()> {
    match platform::files::sync(path) {
        // sled has deleted the file in the meantime.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        synced => synced,
    }
}
