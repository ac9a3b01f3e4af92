//! Backend errors.

use base::{Blame, Fence, NodeId, Retry};
use store::StoreError;

use super::{Csn, Granted, TableId};

/// The kind of a database failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum FailureKind {
    /// Unreachable or disconnected: the server is down, restarting or failing over.
    Away,
    /// A request timed out.
    Slow,
    /// Its disk is full.
    Full,
    /// It takes no writes: it is a replica, or is being failed over.
    ReadOnly,
    /// The user may not log in or lacks a privilege.
    Denied,
    /// The configuration is invalid.
    Setting,
    /// Any other server error.
    Other,
}

impl std::fmt::Display for FailureKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Away => "is unreachable",
            Self::Slow => "is too slow",
            Self::Full => "is out of disk space; free some space",
            Self::ReadOnly => "is read-only; configure the writable server",
            Self::Denied => "denied access",
            Self::Setting => "is misconfigured",
            Self::Other => "failed",
        })
    }
}

/// A backend error. See [`blame`](Self::blame) and [`retry`](Self::retry) for how to handle it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BackendError {
    /// The writer was evicted, and others may hold its records. It must drop them all and log in again.
    #[error("write rejected: node {node} was evicted (its fencing token is {fence}, the minimum is {below})")]
    Fenced { node: NodeId, fence: Fence, below: Fence },
    /// A record has a newer grant. The writer handles this like an eviction.
    #[error("write rejected: a record of table {} has a newer grant ({}/{}, the writer has {}/{})",
        table.0, stored.epoch, stored.seq, granted.epoch, granted.seq)]
    Superseded { table: TableId, granted: Granted, stored: Granted },
    /// The batch does not directly follow the previous one.
    #[error("batch out of order: commits {} to {} do not follow commit {}", first.0, last.0, durable.0)]
    Order { first: Csn, last: Csn, durable: Csn },
    /// The batch exceeds a limit. Nothing was changed.
    #[error("invalid batch: {what}")]
    Bounds { what: String },
    /// The backend's queue is full.
    #[error("storage queue is full: {waiting} batches are waiting")]
    Busy { waiting: usize },
    /// The local store failed. The operation may or may not have been applied.
    #[error("the storage failed: {0}")]
    Storage(StoreError),
    /// The database failed. The operation may or may not have been applied.
    #[error("the database {trouble}: {text}")]
    Database { trouble: FailureKind, text: String },
    /// The storage returned corrupt data.
    #[error("failed to read a stored record: {what}; run `linkstead store verify`")]
    Damaged { what: String },
}

impl From<StoreError> for BackendError {
    #[inline]
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Busy { waiting } => Self::Busy { waiting },
            error => Self::Storage(error),
        }
    }
}

impl BackendError {
    #[inline]
    pub fn blame(&self) -> Blame {
        match self {
            Self::Fenced { .. } | Self::Superseded { .. } | Self::Order { .. } | Self::Bounds { .. } => {
                Blame::Peer
            }
            Self::Busy { .. } | Self::Storage(_) | Self::Database { .. } | Self::Damaged { .. } => Blame::Us,
        }
    }

    #[inline]
    pub fn retry(&self) -> Retry {
        match self {
            Self::Busy { .. } => Retry::Now,
            Self::Storage(error) => error.retry(),
            Self::Database { trouble: FailureKind::Denied | FailureKind::Setting, .. } => Retry::Never,
            Self::Database { .. } => Retry::Unknown,
            _ => Retry::Never,
        }
    }
}
