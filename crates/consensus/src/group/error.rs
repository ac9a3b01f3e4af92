//! Errors of a Raft member.

use std::net::SocketAddr;

use base::{Blame, Retry, Span};
use openraft::error::{
    ChangeMembershipError, CheckIsLeaderError, ClientWriteError, Fatal, ForwardToLeader, RaftError,
};
use store::StoreError;

use crate::log::LogError;
use crate::machine::SnapshotError;
use crate::types::Member;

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

impl From<ForwardToLeader<u64, Member>> for Error {
    fn from(forward: ForwardToLeader<u64, Member>) -> Self {
        Error::NotLeader { leader: forward.leader_node }
    }
}

impl From<Fatal<u64>> for Error {
    fn from(fatal: Fatal<u64>) -> Self {
        Error::Stopped(fatal.to_string())
    }
}

impl From<RaftError<u64, ClientWriteError<u64, Member>>> for Error {
    fn from(error: RaftError<u64, ClientWriteError<u64, Member>>) -> Self {
        match error {
            // openraft also returns this for an entry truncated here, which another member may still commit.
            RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => Error::Unknown,
            RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => match error {
                ChangeMembershipError::InProgress(_) => Error::Busy,
                other => Error::Refused(other.to_string()),
            },
            RaftError::Fatal(fatal) => fatal.into(),
        }
    }
}

impl From<RaftError<u64, CheckIsLeaderError<u64, Member>>> for Error {
    fn from(error: RaftError<u64, CheckIsLeaderError<u64, Member>>) -> Self {
        match error {
            RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward)) => forward.into(),
            RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_)) => Error::NoQuorum,
            RaftError::Fatal(fatal) => fatal.into(),
        }
    }
}
