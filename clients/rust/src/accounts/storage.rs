//! The places where a client keeps its secrets between runs. None of them encrypts.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

/// Keeps one short, secret text for a client. Implement it for the platform's key store. The methods run on the
/// client's task during a login, and an error fails that login with [`Error::NoToken`](crate::Error::NoToken).
pub trait LoginStorage: Send + Sync + 'static {
    /// Returns the text that was saved last, or `None` if there is none.
    fn load(&self) -> io::Result<Option<String>>;

    /// Replaces the text.
    fn save(&self, text: &str) -> io::Result<()>;
}

/// A file that is replaced atomically. On Unix, only its owner can read it.
#[derive(Debug, Clone)]
pub struct FileStorage(PathBuf);

impl FileStorage {
    /// Uses the file at `path`, whose directory must exist.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    fn replace(&self, text: &str) -> io::Result<()> {
        let mut temporary = self.0.clone().into_os_string();
        temporary.push(".new");
        let mut options = OpenOptions::new();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut file = options.write(true).create(true).truncate(true).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(temporary, &self.0)
    }

    fn with_path(&self, error: &io::Error) -> io::Error {
        io::Error::new(error.kind(), format!("{}: {error}", self.0.display()))
    }
}

impl LoginStorage for FileStorage {
    fn load(&self) -> io::Result<Option<String>> {
        match fs::read_to_string(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(|error| self.with_path(&error)),
        }
    }

    fn save(&self, text: &str) -> io::Result<()> {
        self.replace(text).map_err(|error| self.with_path(&error))
    }
}

/// A text in memory that clones share, for tests and bots.
#[derive(Clone, Default)]
pub struct MemoryStorage(Arc<Mutex<Option<String>>>);

impl LoginStorage for MemoryStorage {
    fn load(&self) -> io::Result<Option<String>> {
        Ok(self.0.lock().clone())
    }

    fn save(&self, text: &str) -> io::Result<()> {
        *self.0.lock() = Some(text.to_owned());
        Ok(())
    }
}
