//! Whether a disk has room for more. A log that meets a full disk has failed; so nothing new is taken while there is little
//! room, and what keeps the group together, votes and what is known to be committed, still has some.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Bytes that are free, as far as that can be told.
type Free = dyn Fn() -> Option<u64> + Send + Sync;

/// See the module. A clone is the same room.
#[derive(Clone)]
pub struct Room {
    path: PathBuf,
    free: Arc<Free>,
    reserve_bytes: u64,
}

impl fmt::Debug for Room {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Room").field("path", &self.path).field("reserve_bytes", &self.reserve_bytes).finish()
    }
}

impl Room {
    /// Of the disk that `path` is on; `reserve_bytes` are kept free.
    pub fn of(path: &Path, reserve_bytes: u64) -> Self {
        let asked = path.to_owned();
        // A disk that does not say is found out by writing.
        let free = move || fs2::available_space(&asked).ok();
        Self { path: path.to_owned(), free: Arc::new(free), reserve_bytes }
    }

    /// Of a disk about which `free` says how many bytes are free, if it can say.
    pub fn told(free: impl Fn() -> Option<u64> + Send + Sync + 'static, reserve_bytes: u64) -> Self {
        Self { path: PathBuf::new(), free: Arc::new(free), reserve_bytes }
    }

    /// Without end, as memory under simulated time has it.
    pub fn endless() -> Self {
        Self { path: PathBuf::new(), free: Arc::new(|| None), reserve_bytes: 0 }
    }

    pub fn is_short(&self) -> bool {
        (self.free)().is_some_and(|free| free < self.reserve_bytes)
    }

    pub(crate) fn text(&self) -> String {
        let (path, reserve) = (self.path.display(), self.reserve_bytes);
        format!("the disk of {path} has less than {reserve} bytes left, which are kept; make room there")
    }
}
