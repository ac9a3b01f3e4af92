//! sled's own files, made durable. On Linux its flush is a `sync_file_range`, which neither saves the size of a file nor empties
//! the disk's cache (spacejam/sled#1452), and large values go into files that it never flushes.
//!
//! It also reuses room as soon as it believes the newer copy to be safe, which no later `fsync` of ours can make up for. So the
//! file system is asked to make each write to them synchronous.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// Its log, and the folder of its large values, which are written once.
const LOG: &str = "db";
const BLOBS: &str = "blobs";

/// See the module.
#[derive(Debug)]
pub(super) struct Files {
    dir: PathBuf,
    synced_blobs: BTreeSet<PathBuf>,
}

impl Files {
    /// Of a sled that has just been opened in `dir`.
    pub fn open(dir: &Path) -> io::Result<Self> {
        let mut paths = list(dir)?;
        paths.insert(dir.to_owned());
        let marked = paths.iter().try_for_each(|path| make_synchronous(&File::open(path)?));
        if let Err(error) = marked {
            let dir = dir.display();
            tracing::warn!(%dir, %error, "no synchronous files here: a power cut may damage sled; ext4 and XFS have them");
        }
        paths.iter().try_for_each(|path| sync(path))?;
        Ok(Self { dir: dir.to_owned(), synced_blobs: BTreeSet::new() })
    }

    /// Returns when all that sled has written is on the disk, on whatever file system.
    pub fn sync(&mut self) -> io::Result<()> {
        self.sync_blobs()?;
        sync(&self.dir.join(LOG))
    }

    /// The same of its large values alone.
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

/// Removes what an opening has left that was cut short: sled would take it for its newest snapshot, and call that damaged.
pub(super) fn remove_drafts(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let is_draft = |path: &PathBuf| path.extension().is_some_and(|end| end == "generating");
    list(dir)?.into_iter().filter(is_draft).try_for_each(fs::remove_file)
}

fn list(dir: &Path) -> io::Result<BTreeSet<PathBuf>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
}

fn sync(path: &Path) -> io::Result<()> {
    match File::open(path) {
        // sled has let go of it meanwhile.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        opened => opened?.sync_all(),
    }
}

/// As `chattr +S`; new files have it from their folder.
#[cfg(target_os = "linux")]
fn make_synchronous(file: &File) -> io::Result<()> {
    use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
    Ok(ioctl_setflags(file, ioctl_getflags(file)? | IFlags::SYNC)?)
}

/// Elsewhere sled calls `fsync` on its log.
#[cfg(not(target_os = "linux"))]
fn make_synchronous(_: &File) -> io::Result<()> {
    Ok(())
}
