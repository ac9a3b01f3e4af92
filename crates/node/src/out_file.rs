//! Writes the files that commands make. A failure leaves the old file as it was. Stores do not use this, since it does not
//! sync the directory.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Separates the drafts of one process.
static DRAFTS: AtomicU64 = AtomicU64::new(0);

/// Creates or replaces a file, and its directories. Returns false if it had this content already; it is then untouched,
/// so that no watcher or bundler starts a build.
///
/// # Errors
///
/// Fails if the path is no regular file, or cannot be written.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<bool> {
    if crate::files::read(path, bytes.len()).is_ok_and(|old| old == bytes) {
        return Ok(false);
    }

    let mut draft = Draft::create(path, File::options())?;
    draft.write_all(bytes)?;
    if let Ok(old) = fs::metadata(&draft.target) {
        draft.file.set_permissions(old.permissions())?;
    }
    draft.commit().map(|()| true)
}

/// A hidden file that replaces its target on [`commit`](Self::commit). Otherwise it is removed on drop.
pub struct Draft {
    /// Declared before `path`, so that it is closed before its removal.
    file: File,
    path: Temporary,
    target: PathBuf,
}

impl Draft {
    /// Begins a file that only its owner may read, for secrets and personal data.
    ///
    /// # Errors
    ///
    /// As [`write()`].
    pub fn private(target: &Path) -> io::Result<Self> {
        target
            .parent()
            .map_or(Ok(()), |parent| platform::files::private_dirs().recursive(true).create(parent))?;
        Self::create(target, platform::files::private_options())
    }

    /// Replaces the target.
    ///
    /// # Errors
    ///
    /// Fails if the disk is full, or if another program keeps the target open on Windows.
    pub fn commit(self) -> io::Result<()> {
        let Self { file, path, target } = self;
        file.sync_all()?;
        drop(file);

        platform::files::rename(&path.0, &target)
    }

    fn create(target: &Path, mut options: OpenOptions) -> io::Result<Self> {
        // A rename would replace a device or a symbolic link itself.
        let target = match fs::metadata(target) {
            Ok(found) if found.is_file() => platform::files::canonical(target)?,
            Ok(_) => return Err(io::Error::other("it is not a regular file")),
            Err(_) if target.is_symlink() => return Err(io::Error::other("it is a link to no file")),
            Err(error) if error.kind() == ErrorKind::NotFound => target.to_owned(),
            Err(error) => return Err(error),
        };
        target.parent().map_or(Ok(()), fs::create_dir_all)?;

        let number = DRAFTS.fetch_add(1, Ordering::Relaxed);
        let path = target.with_file_name(format!(".linkstead-{}-{number}.tmp", std::process::id()));
        // A killed process with the same id may have left it.
        let _ = fs::remove_file(&path);
        let file = options.write(true).create_new(true).open(&path)?;
        Ok(Self { file, path: Temporary(path), target })
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// The path of a file that is removed on drop, unless it has been renamed.
struct Temporary(PathBuf);

impl Drop for Temporary {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_content_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("my games/游戏/game.js");

        for (content, is_changed) in [("ab", true), ("ab", false), ("a", true), ("b", true)] {
            assert_eq!(write(&path, content.as_bytes()).unwrap(), is_changed, "{content}");
            assert_eq!(fs::read_to_string(&path).unwrap(), content);
        }
        assert_eq!(write(dir.path(), b"a").unwrap_err().to_string(), "it is not a regular file");
    }

    #[test]
    fn abandoned_draft_keeps_the_old_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.json");
        fs::write(&path, "old").unwrap();

        Draft::private(&path).unwrap().write_all(b"half").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        assert_eq!(dir.path().read_dir().unwrap().count(), 1);
    }

    #[cfg(unix)]
    #[test]
    fn links_and_private_modes_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let link = dir.path().join("link");
        std::os::unix::fs::symlink(&path, &link).unwrap();
        assert_eq!(write(&link, b"a").unwrap_err().to_string(), "it is a link to no file");
        fs::write(&path, "public").unwrap();

        Draft::private(&link).unwrap().commit().unwrap();
        write(&link, b"new").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new");
        assert_eq!(platform::files::mode(&path.metadata().unwrap()).map(|mode| mode & 0o777), Some(0o600));
    }
}
