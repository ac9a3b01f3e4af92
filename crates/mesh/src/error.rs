//! Why a mesh did not start, a node can't be reached, or a call came to nothing.

use std::fmt;
use std::net::SocketAddr;

use base::NodeId;
use node::config::BadSetting;
use wire::code::{self, Code};
use wire::hello::Refusal;

use crate::peers::State;

/// Why there is no mesh. The operator's to mend.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Setting(#[from] BadSetting),
    #[error("mesh.listen: not set, so that this node has no mesh")]
    Off,
    #[error("mesh.listen: {0}")]
    Listen(String),
    #[error("mesh.listen: {0} is not loopback, and node.insecure is true; give this node certificates")]
    NotLoopback(SocketAddr),
    #[error("the node has no epoch yet")]
    NoEpoch,
    #[error("the system gives no thread: {0}")]
    Thread(String),
}

/// Why nothing can be sent to a node now. Nothing was sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unreachable {
    #[error("no node {0} is known")]
    NotFound(String),
    #[error("node {0} has not answered for a while")]
    Suspect(NodeId),
    #[error("node {0} can't be reached")]
    Offline(NodeId),
    #[error("node {0} is not listed any more")]
    Removed(NodeId),
}

impl Unreachable {
    /// Its entry of the registry.
    pub fn code(&self) -> &'static Code {
        match self {
            Unreachable::NotFound(_) => &code::NODE_NOT_FOUND,
            Unreachable::Suspect(_) => &code::NODE_SUSPECT,
            Unreachable::Offline(_) => &code::NODE_OFFLINE,
            Unreachable::Removed(_) => &code::NODE_REMOVED,
        }
    }

    /// `None`: a node in this state can be reached.
    pub(crate) fn of(node: &NodeId, state: State) -> Option<Self> {
        match state {
            State::Online => None,
            State::Suspect => Some(Unreachable::Suspect(node.clone())),
            State::Connecting | State::Offline => Some(Unreachable::Offline(node.clone())),
            State::Removed => Some(Unreachable::Removed(node.clone())),
        }
    }
}

/// What a method answers instead of a result: a code, of the registry or of the game's own, and a text. The caller gets
/// both as they are.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("code {code}: {text}")]
pub struct Failure {
    /// A number of the registry, or one of the game's own from 10,000 on.
    pub code: i32,
    /// For people.
    pub text: String,
}

impl Failure {
    /// A failure with a code of the game's own.
    pub fn new(code: i32, text: impl fmt::Display) -> Self {
        Self { code, text: text.to_string() }
    }

    /// A failure with a code of the registry.
    pub fn of(code: &Code, text: impl fmt::Display) -> Self {
        Self::new(code.number, text)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self { code: refusal.code, text: refusal.text }
    }
}

/// Why a call came to nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing was sent.
    #[error(transparent)]
    Unreachable(#[from] Unreachable),
    /// The node can be reached and offers no such service. Nothing was sent.
    #[error("node {node} offers no service {service:?}")]
    NoService { node: NodeId, service: String },
    /// What the callee answered, unchanged.
    #[error("{0}")]
    Failed(Failure),
    /// The outcome is unknown: repeat only what may happen twice.
    #[error("no answer within the time given; the outcome is unknown")]
    Timeout,
    /// The node was lost while its answer was waited for. The outcome is unknown: repeat only what may happen twice.
    #[error("node {0} was lost while its answer was waited for; the outcome is unknown")]
    Lost(NodeId),
    /// Too much waits for the node. Nothing was sent.
    #[error("too much waits for node {0}; nothing was sent")]
    Busy(NodeId),
    /// This node is stopping; what was sent may have happened.
    #[error("the mesh of this node has stopped")]
    Stopped,
    /// The caller's: the arguments can't be written, or a name is too long.
    #[error("the call can't be made: {0}")]
    Arguments(String),
    /// The result is not what the caller takes it for.
    #[error("the result can't be read: {0}")]
    Result(String),
}

impl Error {
    /// The number of its code: of the registry, or the callee's own.
    pub fn code(&self) -> i32 {
        match self {
            Error::Unreachable(error) => error.code().number,
            Error::NoService { .. } => code::SERVICE_NOT_FOUND.number,
            Error::Failed(failure) => failure.code,
            Error::Timeout => code::TIMEOUT.number,
            Error::Lost(_) => code::NODE_OFFLINE.number,
            Error::Busy(_) => code::BUSY.number,
            Error::Stopped => code::SHUTTING_DOWN.number,
            Error::Arguments(_) => code::DECODE_ERROR.number,
            Error::Result(_) => code::BAD_MESSAGE.number,
        }
    }

    /// Whether it may have happened all the same.
    pub fn outcome_unknown(&self) -> bool {
        matches!(self, Error::Timeout | Error::Lost(_) | Error::Stopped | Error::Result(_))
    }
}
