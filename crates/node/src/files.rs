//! Size-limited reads of small files: settings, certificates, keys. A secret is read only if no user outside
//! its group can access it. Windows has no such modes, so it is not checked there.

use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use base::Secret;
use base::text::{self, NotText};

/// The widest mode of a secret file: read and write for its owner, and read for its group. Kubernetes and
/// systemd pass secrets to an unprivileged process with mode 0440.
const SECRET_MODE: u32 = 0o640;

/// The reason a file is unusable. The message is meant to follow the file's name.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("can't be read: {0}")]
    Io(#[from] io::Error),
    #[error("is a directory, not a file")]
    Directory,
    /// A pipe could block forever, and a device could be endless.
    #[error("is not a regular file")]
    NotPlain,
    #[error("is larger than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
    #[error("has mode {mode:04o}, so others can use it; make it 0600, or 0440 for a group: chmod 600 {}", path.display())]
    NotSecret { mode: u32, path: PathBuf },
}

/// The reason a text is unusable. The message is meant to follow the name of its source.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TextError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Encoding(#[from] NotText),
}

/// Reads a regular file of at most `bytes_max`.
pub fn read(path: &Path, bytes_max: usize) -> Result<Vec<u8>, FileError> {
    // Checked before opening, because opening a pipe blocks until it has a writer.
    plain(&std::fs::metadata(path)?)?;
    whole(File::open(path)?, bytes_max)
}

/// Like [`read`], but also accepts a pipe.
pub fn read_any(path: &Path, bytes_max: usize) -> Result<Vec<u8>, FileError> {
    if std::fs::metadata(path)?.is_dir() {
        return Err(FileError::Directory);
    }
    whole(File::open(path)?, bytes_max)
}

/// Like [`read_any`], and [decodes](text::decode) the text.
pub fn read_text(path: &Path, bytes_max: usize) -> Result<String, TextError> {
    Ok(text::decode(&read_any(path, bytes_max)?)?.into_owned())
}

/// Like [`read_text`], for standard input or an open file.
pub fn read_text_from(source: &mut dyn Read, bytes_max: usize) -> Result<String, TextError> {
    Ok(text::decode(&whole(source, bytes_max)?)?.into_owned())
}

/// Reads a file that only its owner may write, and only its owner and group may read.
pub fn read_secret(path: &Path, bytes_max: usize) -> Result<Secret, FileError> {
    plain(&std::fs::metadata(path)?)?;
    let file = File::open(path)?;
    // Checked on the open file, so that it cannot be swapped in between.
    if let Some(mode) = platform::files::mode(&file.metadata()?).map(|mode| mode & 0o777)
        && mode & !SECRET_MODE != 0
    {
        return Err(FileError::NotSecret { mode, path: path.to_owned() });
    }
    whole(file, bytes_max).map(Secret::new)
}

fn plain(meta: &Metadata) -> Result<(), FileError> {
    match meta {
        meta if meta.is_dir() => Err(FileError::Directory),
        meta if !meta.is_file() => Err(FileError::NotPlain),
        _ => Ok(()),
    }
}

fn whole(file: impl Read, bytes_max: usize) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    file.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max { Err(FileError::TooLarge { bytes_max }) } else { Ok(bytes) }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    /// Holds: BI-108, BI-115.
    #[test]
    fn reads_are_bounded_and_secrets_are_private() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        fs::write(&path, b"12345").unwrap();
        assert_eq!(read(&path, 5).unwrap(), b"12345");
        assert!(matches!(read(&path, 4), Err(FileError::TooLarge { bytes_max: 4 })));
        assert!(matches!(read(dir.path(), 4), Err(FileError::Directory)));
        assert!(matches!(read(Path::new("/dev/zero"), 4), Err(FileError::NotPlain)));
        assert!(matches!(read_any(Path::new("/dev/zero"), 4), Err(FileError::TooLarge { .. })));
        assert!(matches!(read_any(dir.path(), 4), Err(FileError::Directory)));
        assert!(matches!(read(&dir.path().join("none"), 4), Err(FileError::Io(_))));
        let modes = [0o600, 0o400, 0o440, 0o640].map(|mode| (mode, true)).into_iter();
        let modes = modes.chain([0o660, 0o604, 0o444, 0o700].map(|mode| (mode, false)));
        for (mode, good) in modes {
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            let read = read_secret(&path, 5);
            assert_eq!(read.is_ok(), good, "{mode:o}: {read:?}");
        }
    }
}
