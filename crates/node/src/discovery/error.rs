//! Errors of joining the cluster.

use base::{Blame, NodeId, Retry};
use wire::Code;

/// The reason a node could not join. Each message tells the operator how to fix it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// A node with this id is alive. An expired lease or a closed connection would have admitted this one.
    #[error(
        "node {node} is already running on {theirs}, so its second start on {ours} is refused; give \
             each node its own node.id, or stop the other one"
    )]
    DuplicateNode { node: NodeId, ours: String, theirs: String },
    /// The service manager rejected this node.
    #[error("the service manager rejected node {node} with {name} ({number}): {text}; {remedy}")]
    Refused { node: NodeId, number: i32, name: &'static str, text: String, remedy: &'static str },
    /// No service manager is configured.
    #[error("node {node} has no service manager to join; list its addresses in node.service_manager")]
    NoDirectory { node: NodeId },
    /// The session task was cancelled or left before it was ever admitted.
    #[error("the node stopped before a service manager admitted it")]
    Ended,
}

impl JoinError {
    pub(super) fn refused(node: NodeId, number: i32, text: String) -> Self {
        let code = Code::find(number);
        let name = code.map_or("UNKNOWN", |code| code.name);
        let remedy = code.map_or("update this node: it does not know the code", |code| code.remedy);
        Self::Refused { node, number, name, text, remedy }
    }

    /// Returns whether waiting cannot help this process.
    pub(super) fn is_final(&self) -> bool {
        matches!(self, Self::DuplicateNode { .. }) || self.retry() == Retry::Never
    }

    /// Returns whether this node's settings or certificate are the cause, so that a restart cannot help.
    pub fn is_misconfiguration(&self) -> bool {
        use wire::code::{BAD_HELLO, IDENTITY_MISMATCH, NOT_LOOPBACK, ROLE_VIOLATION};
        match self {
            Self::Refused { number, .. } => [BAD_HELLO, IDENTITY_MISMATCH, NOT_LOOPBACK, ROLE_VIOLATION]
                .iter()
                .any(|code| code.number == *number),
            Self::NoDirectory { .. } => true,
            Self::DuplicateNode { .. } | Self::Ended => false,
        }
    }

    pub fn blame(&self) -> Blame {
        match self {
            Self::Refused { number, .. } => Code::find(*number).map_or(Blame::Peer, |code| code.blame),
            Self::DuplicateNode { .. } | Self::NoDirectory { .. } | Self::Ended => Blame::Us,
        }
    }

    /// Whether starting the process again can help.
    pub fn retry(&self) -> Retry {
        match self {
            Self::DuplicateNode { .. } => wire::code::DUPLICATE_NODE.retry,
            Self::Refused { number, .. } => Code::find(*number).map_or(Retry::Never, |code| code.retry),
            Self::NoDirectory { .. } => Retry::Never,
            Self::Ended => Retry::Now,
        }
    }
}
