//! The exit watcher's interface on Windows, which lacks its sockets and its shell. There, the leases of a provider
//! that has crashed expire.

use std::io;
use std::path::{Path, PathBuf};

use tokio::sync::mpsc;

/// Whether this system has an exit watcher.
pub const IS_SUPPORTED: bool = false;

/// The provider's end of a watcher that cannot be reached.
pub struct Lifeline(());

impl Lifeline {
    pub fn to_own_executable() -> Self {
        Self(())
    }

    pub fn to_socket(_path: PathBuf) -> Self {
        Self(())
    }

    /// # Errors
    ///
    /// Always fails.
    pub async fn set(&mut self, _line: &str) -> io::Result<()> {
        Err(platform::needs_unix("the exit watcher"))
    }

    pub fn clear(&mut self) {}
}

/// # Errors
///
/// Always fails.
pub fn listen(_path: &Path) -> io::Result<mpsc::Receiver<String>> {
    Err(platform::needs_unix("the exit watcher"))
}
