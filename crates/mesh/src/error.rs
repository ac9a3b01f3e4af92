//! Errors of starting a mesh, reaching a node, and calling it.

use std::fmt;
use std::net::SocketAddr;

use base::NodeId;
use node::config::BadSetting;
use wire::code::{self, Code};
use wire::hello::Refusal;

use crate::peers::State;

/// The reason a mesh failed to start.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Setting(#[from] BadSetting),
    #[error("mesh.listen: not set, so this node has no mesh")]
    Off,
    #[error("mesh.listen: {0}")]
    Listen(String),
    #[error("mesh.listen: {0} is not loopback, and node.insecure is true; give this node certificates")]
    NotLoopback(SocketAddr),
    #[error("the node has no epoch yet")]
    NoEpoch,
    #[error("failed to start the mesh thread: {0}")]
    Thread(String),
}

/// The reason a node is unreachable. Nothing was sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unreachable {
    #[error("no node {0} is known")]
    NotFound(String),
    #[error("node {0} has missed heartbeats")]
    Suspect(NodeId),
    #[error("node {0} is unreachable")]
    Offline(NodeId),
    #[error("node {0} is no longer registered")]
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

/// A method's error: a code, from the registry or the game's own, and a text. The caller receives both
/// unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {text}", Code::find(*code).map_or_else(|| format!("code {code}"), |known| known.name.to_owned()))]
pub struct Failure {
    /// A number of the registry, or one of the game's own from 10,000 on.
    pub code: i32,
    /// A human-readable description.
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

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::of(&code::EXCEPTION, error)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self { code: refusal.code, text: refusal.text }
    }
}

/// The reason a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing was sent.
    #[error(transparent)]
    Unreachable(#[from] Unreachable),
    /// The node can be reached and offers no such service. Nothing was sent.
    #[error("node {node} offers no service {service:?}")]
    NoService { node: NodeId, service: String },
    /// The callee's error, unchanged.
    #[error("{0}")]
    Failed(Failure),
    /// The outcome is unknown: retry only idempotent calls.
    #[error("the call timed out; the outcome is unknown")]
    Timeout,
    /// The node was lost before it replied. The outcome is unknown: retry only idempotent calls.
    #[error("node {0} was lost before it replied; the outcome is unknown")]
    Lost(NodeId),
    /// The node's send queue is full. Nothing was sent.
    #[error("too many calls are queued for node {0}; nothing was sent")]
    Busy(NodeId),
    /// This node is stopping. A call that was already sent may have run.
    #[error("the mesh of this node has stopped")]
    Stopped,
    /// The arguments cannot be encoded, or a name is too long.
    #[error("invalid call: {0}")]
    Arguments(String),
    /// The result does not have the type that the caller expects.
    #[error("failed to decode the result: {0}")]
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

    /// Returns whether the call may have run despite the error.
    pub fn outcome_unknown(&self) -> bool {
        matches!(self, Error::Timeout | Error::Lost(_) | Error::Stopped | Error::Result(_))
    }
}
