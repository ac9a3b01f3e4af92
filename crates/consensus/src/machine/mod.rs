//! The state that a group holds, and its snapshots. The state is in memory; a snapshot and the log after it are what a
//! start makes it from again.
//!
//! | module | is |
//! |---|---|
//! | [`Machine`] | what a user of this crate brings |
//! | [`Replica`] | one member's machine, how far it is, and its newest snapshot |
//! | [`files`] | where snapshots are kept |

mod file;
pub mod files;
pub mod format;
mod replica;
mod shelf;

use std::io::{self, Read, Write};

use base::Mono;
use bytes::Bytes;

pub use file::SnapshotFile;
pub use replica::Replica;
pub(crate) use shelf::verify;
pub use shelf::{Shelf, SnapshotError};

/// A state that changes by commands alone: the same commands in the same order make the same state on every member. So it
/// asks nothing of the outside, throws no dice and reads no clock but the `now` that it is given.
pub trait Machine: Sized + Send + 'static {
    /// What is told to whoever proposed a command.
    type Output: Send + Sync + 'static;

    /// Does what a command says. `now` is the time of the log, the same on every member: it stands still while nothing is
    /// proposed and never goes back. A command that it can't read changes nothing, on every member alike; it never panics.
    fn apply(&mut self, now: Mono, command: Bytes) -> Self::Output;

    /// The state as it is now, to be written on another thread while this one goes on.
    fn snapshot(&self) -> View;

    /// The state that a [`View`] has written; this one is kept until the new one is whole. Errors: the bytes are not such a
    /// state.
    fn restored(&self, from: &mut dyn Read) -> io::Result<Self>;
}

/// Writes a state.
pub type View = Box<dyn FnOnce(&mut dyn Write) -> io::Result<()> + Send>;
