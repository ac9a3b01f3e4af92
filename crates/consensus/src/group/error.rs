//! Why a group did not do what it was asked.

use std::net::SocketAddr;

use base::{Blame, Retry, Span};
use openraft::error::{
    ChangeMembershipError, CheckIsLeaderError, ClientWriteError, Fatal, ForwardToLeader, RaftError,
};
use store::StoreError;

use crate::log::LogError;
use crate::machine::SnapshotError;
use crate::types::Member;

/// Why a member does not start. The operator's to mend.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "the log in {path} begins behind entry {purged}, and the newest snapshot ends with {snapshot}: what is between them \
             is gone. Take the directory away and let the node be added anew"
    )]
    Hole { path: String, purged: u64, snapshot: String },
    #[error("the group can't listen: {0}")]
    Listen(String),
    #[error("{0} is beyond loopback and node.insecure is true; give this node certificates")]
    NotLoopback(SocketAddr),
    #[error("{0}")]
    Setting(String),
    #[error("the system gives no thread: {0}")]
    Thread(String),
    #[error("the member stopped while it was starting: {0}")]
    Raft(String),
}

/// Why something that only a leader does was not done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing was done.
    #[error("this member does not lead; {}", hint(.leader))]
    NotLeader { leader: Option<Member> },
    /// Nothing was done.
    #[error("a majority of the members has not answered for too long; nothing was done")]
    NoQuorum,
    /// Nothing was done.
    #[error("too much waits to be proposed; try again soon")]
    Busy,
    /// The caller's: nothing was done.
    #[error("a command has {bytes} bytes, and may have {bytes_max}")]
    TooLarge { bytes: usize, bytes_max: usize },
    /// The operator's: nothing was done.
    #[error("{0}")]
    NoRoom(String),
    /// It may be done, or still be done.
    #[error("no majority has agreed in time; the outcome is unknown")]
    Unknown,
    /// The caller's: nothing was done.
    #[error("{0}")]
    Refused(String),
    /// Whether it was done is unknown.
    #[error("this member has stopped: {0}")]
    Stopped(String),
}

fn hint(leader: &Option<Member>) -> String {
    match leader {
        Some(leader) => format!("{} at {} does", leader.node, leader.address),
        None => "nobody does now".to_owned(),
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
            // openraft says this also of an entry that was cut off here, which another member may have and still commit.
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
