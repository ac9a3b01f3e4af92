//! Backups of stores that are being written. It does not transport them.
//!
//! sled has no snapshots, and a long read would block the writes of redb's journal. So the [`Source`] reads the store
//! page by page, and also sends every batch that is written meanwhile. The [`Receiver`] applies those batches to the
//! pages, which yields the store as it was after the last page.
//!
//! A backup file has the layout of an [export](crate::dump), with the magic `LSBACK01`. The first byte of each key
//! is its [`Part`].

mod chunk;
mod receiver;
mod restore;
mod source;

use std::path::PathBuf;

pub use receiver::Receiver;
pub use restore::{Contents, inspect, restore};
pub use source::{Source, Tracked};

use crate::StoreError;

/// Size limit of the writes that wait for the receiver, in bytes.
pub const BACKLOG_BYTES_MAX: usize = 64 << 20;

/// A section of a backup file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[repr(u8)]
pub enum Part {
    /// The game's records, or the only store of the backup.
    Main = b'm',
    /// The control plane's store, if it accompanies the game's records.
    Control = b'c',
    /// Facts about the backup itself.
    Metadata = b'i',
}

impl Part {
    pub(crate) fn from_byte(byte: u8) -> Option<Self> {
        [Self::Main, Self::Control, Self::Metadata].into_iter().find(|part| *part as u8 == byte)
    }
}

/// The key in [`Part::Metadata`] whose value names the engine of the main store.
const KIND: &[u8] = b"kind";

/// The reason that a backup failed. The store and any earlier backup file are unchanged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    #[error("another backup of this store is running; wait until it ends")]
    Running,
    #[error("another backup is writing {0}; wait until it ends, or use another file")]
    FileInUse(PathBuf),
    #[error(
        "more than {} MiB of writes were waiting for the backup; use a faster disk or network, or a quieter time",
        BACKLOG_BYTES_MAX >> 20
    )]
    TooSlow,
    #[error("the store was closed or failed during the backup; check the node, and back up again")]
    Closed,
    #[error("the node sent an incomplete or invalid backup; check that it runs the same version")]
    Malformed,
    #[error("{0}")]
    Store(#[from] StoreError),
}
