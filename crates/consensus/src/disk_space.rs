//! Free disk space check. A full disk is fatal to the log, so new entries are rejected early, which leaves
//! space for votes and the commit index.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Returns the free bytes, if known.
type Free = dyn Fn() -> Option<u64> + Send + Sync;

/// A cloneable check of a disk's free space against a reserve.
#[derive(Clone)]
pub struct DiskSpace {
    path: PathBuf,
    free: Arc<Free>,
    reserve_bytes: u64,
}

impl fmt::Debug for DiskSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Room").field("path", &self.path).field("reserve_bytes", &self.reserve_bytes).finish()
    }
}

impl DiskSpace {
    /// Checks the disk that holds `path`, keeping `reserve_bytes` free.
    pub fn of(path: &Path, reserve_bytes: u64) -> Self {
        let asked = path.to_owned();
        // If the query fails, a full disk shows up as a write error.
        let free = move || fs2::available_space(&asked).ok();
        Self { path: path.to_owned(), free: Arc::new(free), reserve_bytes }
    }

    /// Uses `free` to query the free bytes.
    pub fn told(free: impl Fn() -> Option<u64> + Send + Sync + 'static, reserve_bytes: u64) -> Self {
        Self { path: PathBuf::new(), free: Arc::new(free), reserve_bytes }
    }

    /// Unlimited space, for in-memory storage.
    pub fn endless() -> Self {
        Self { path: PathBuf::new(), free: Arc::new(|| None), reserve_bytes: 0 }
    }

    pub(crate) fn is_short(&self) -> bool {
        (self.free)().is_some_and(|free| free < self.reserve_bytes)
    }

    pub(crate) fn text(&self) -> String {
        let (path, reserve) = (self.path.display(), self.reserve_bytes);
        format!("the disk of {path} has less than the reserved {reserve} bytes free; free space there")
    }
}
