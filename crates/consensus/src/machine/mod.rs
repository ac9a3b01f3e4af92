//! The replicated state machine and its snapshots. The state lives in memory, and is rebuilt at startup from
//! a snapshot and the log after it.
//!
//! | item | purpose |
//! |---|---|
//! | [`Machine`] | the trait that users of this crate implement |
//! | [`Replica`] | one member's state machine, applied index and newest snapshot |
//! | [`Adapter`] | a replica as openraft's state machine |
//! | [`files`] | snapshot storage backends |

mod adapter;
mod file;
pub mod files;
pub mod format;
mod replica;
mod snapshots;

use std::io::{self, Read, Write};

use base::Mono;
use bytes::Bytes;

pub use adapter::Adapter;
pub use file::SnapshotFile;
pub use replica::Replica;
pub(crate) use snapshots::verify;
pub use snapshots::{SnapshotError, SnapshotStore};

/// A deterministic state machine: the same commands in the same order give the same state on every member. It
/// must use no I/O, no randomness and no clock other than `now`.
pub trait Machine: Sized + Send + 'static {
    /// The result returned to a command's proposer.
    type Output: Send + Sync + 'static;

    /// Applies a command. `now` is the log's time, equal on all members: it advances only with proposals and
    /// never goes back. An unreadable command must change nothing. Must not panic.
    fn apply(&mut self, now: Mono, command: Bytes) -> Self::Output;

    /// Captures the current state, to be written on another thread.
    fn snapshot(&self) -> View;

    /// Reads a state that a [`View`] wrote, leaving `self` unchanged.
    ///
    /// # Errors
    ///
    /// The bytes are not a valid state.
    fn restored(&self, from: &mut dyn Read) -> io::Result<Self>;
}

/// Writes a state.
pub type View = Box<dyn FnOnce(&mut dyn Write) -> io::Result<()> + Send>;
