//! Errors of a Raft member.

use std::net::SocketAddr;

use base::{Blame, Retry, Span};
use openraft::errors::{
    ChangeMembershipError, ClientWriteError, Fatal, ForwardReason, ForwardToLeader, LinearizableReadError,
    RaftError,
};
use store::StoreError;

use crate::log::LogError;
use crate::machine::SnapshotError;
use crate::types::{Member, Types};

/// Why a member failed to start. Needs an operator.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "the Raft log in {path} starts after entry {purged}, but the newest snapshot ends at \
             {snapshot}: entries are missing. Remove the data directory and add the node again"
    )]
    Hole { path: String, purged: u64, snapshot: String },
    #[error("failed to listen for Raft peers: {0}")]
    Listen(String),
    #[error("{0} is not a loopback address and node.insecure is true; give this node certificates")]
    NotLoopback(SocketAddr),
    #[error("{0}")]
    Setting(String),
    #[error("failed to start the Raft thread: {0}")]
    Thread(String),
    #[error("the Raft member stopped during startup: {0}")]
    Raft(String),
}

impl StartError {
    /// Returns whether a restart with the same settings may succeed.
    pub fn is_transient(&self) -> bool {
        use StoreError::{Full, Io, Slow};
        matches!(self, Self::Thread(_) | Self::Raft(_) | Self::Store(Full { .. } | Slow { .. } | Io { .. }))
    }
}

/// Why a leader-only operation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing was done.
    #[error("this member is not the leader; {}", hint(.leader))]
    NotLeader { leader: Option<Member> },
    /// Nothing was done.
    #[error("the leader cannot reach a quorum; nothing was done")]
    NoQuorum,
    /// Nothing was done.
    #[error("too many pending proposals; try again soon")]
    Busy,
    /// Caller error. Nothing was done.
    #[error("command of {bytes} bytes exceeds the limit of {bytes_max}")]
    TooLarge { bytes: usize, bytes_max: usize },
    /// The disk is full. Nothing was done.
    #[error("{0}")]
    NoRoom(String),
    /// The operation may have been committed, or may still be.
    #[error("timed out waiting for a quorum; the outcome is unknown")]
    Unknown,
    /// Caller error. Nothing was done.
    #[error("{0}")]
    Refused(String),
    /// The outcome is unknown.
    #[error("this member has stopped: {0}")]
    Stopped(String),
}

fn hint(leader: &Option<Member>) -> String {
    match leader {
        Some(leader) => format!("the leader is {} at {}", leader.node, leader.address),
        None => "no leader is known".to_owned(),
    }
}

impl Error {
    pub fn blame(&self) -> Blame {
        match self {
            Error::NotLeader { .. } | Error::NoQuorum | Error::Unknown => Blame::Peer,
            _ => Blame::Us,
        }
    }

    pub fn retry(&self) -> Retry {
        match self {
            Error::NotLeader { leader: Some(_) } => Retry::Now,
            Error::NotLeader { leader: None } | Error::NoQuorum | Error::Busy => {
                Retry::After(Span::millis(200))
            }
            Error::NoRoom(_) => Retry::After(Span::secs(1)),
            Error::TooLarge { .. } | Error::Refused(_) => Retry::Never,
            Error::Unknown | Error::Stopped(_) => Retry::Unknown,
        }
    }
}

impl From<ForwardToLeader<Types>> for Error {
    fn from(forward: ForwardToLeader<Types>) -> Self {
        match forward.reason {
            ForwardReason::LeaseExpired => Error::NoQuorum,
            _ => Error::NotLeader { leader: forward.leader_node },
        }
    }
}

impl From<Fatal<Types>> for Error {
    fn from(fatal: Fatal<Types>) -> Self {
        Error::Stopped(fatal.to_string())
    }
}

impl From<RaftError<Types, ClientWriteError<Types>>> for Error {
    fn from(error: RaftError<Types, ClientWriteError<Types>>) -> Self {
        let error = match error {
            RaftError::APIError(error) => error,
            RaftError::Fatal(fatal) => return fatal.into(),
        };
        match error {
            ClientWriteError::ForwardToLeader(forward) => forward.into(),
            // Another member may still commit the entry.
            ClientWriteError::LogEntryDiscarded(_) => Error::Unknown,
            // Only the second entry of a joint change has a precondition, so the first is committed.
            ClientWriteError::PreconditionFailed(_) => Error::Unknown,
            ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
            ) => Error::Busy,
            ClientWriteError::ChangeMembershipError(other) => Error::Refused(other.to_string()),
        }
    }
}

impl From<RaftError<Types, LinearizableReadError<Types>>> for Error {
    fn from(error: RaftError<Types, LinearizableReadError<Types>>) -> Self {
        match error {
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => forward.into(),
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => Error::NoQuorum,
            RaftError::Fatal(fatal) => fatal.into(),
        }
    }
}
