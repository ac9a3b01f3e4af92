//! Core: the settings, events and actions of the service manager.

use base::{Epoch, Generation, NodeId};
use wire::directory::{from_directory::Kind as From, to_directory::Kind as To};

use super::limits::{Limits, Terms};
use super::save::Save;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    pub cluster: String,
    pub terms: Terms,
    pub limits: Limits,
    /// Epochs begin above this. Without a durable store: the wall clock's microseconds.
    pub epoch_start: u64,
    /// Whether state is persisted before responses are sent, and restored after a restart.
    pub remembers: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A connection was opened. Its first message must be a hello.
    Opened {
        session: Generation,
        /// It comes from this machine.
        loopback: bool,
    },
    /// A session sent a message.
    Said { session: Generation, message: To },
    /// A session was closed by either side.
    Closed { session: Generation },
    /// The result of an [`Action::Dial`]; `failed` is the error, if any.
    Dialled { node: NodeId, name: String, address: String, failed: Option<String> },
    /// The periodic timer.
    Tick,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    Send {
        session: Generation,
        message: From,
    },
    /// Sends one message to several sessions.
    SendAll {
        sessions: Vec<Generation>,
        message: From,
    },
    /// Closes a session after its queued messages.
    Close {
        session: Generation,
    },
    /// Checks that an address is reachable. The result is an [`Event::Dialled`].
    Dial {
        node: NodeId,
        name: String,
        address: String,
    },
    /// Increments a metric.
    Count(Cause),
    /// Must be durable before any later message is sent. Not emitted without a store.
    Save(Save),
}

impl Action {
    pub(super) fn send(session: Generation, message: From) -> Self {
        Self::Send { session, message }
    }

    /// The messages of this action, with their recipients.
    pub fn said(&self) -> impl Iterator<Item = (Generation, &From)> {
        let (one, all, message) = match self {
            Self::Send { session, message } => (Some(*session), [].as_slice(), Some(message)),
            Self::SendAll { sessions, message } => (None, sessions.as_slice(), Some(message)),
            _ => (None, [].as_slice(), None),
        };
        one.into_iter().chain(all.iter().copied()).zip(message.into_iter().cycle())
    }
}

/// The events that metrics count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// A new incarnation of a node was admitted.
    Admitted,
    /// An incarnation reconnected.
    Resumed,
    /// A second instance was refused because the first responded.
    Duplicate,
    /// A session was closed because a newer one took its node ID.
    Superseded,
    /// A lease expired, or the report of a crash ended it.
    Expired,
    /// A node left by itself.
    Left,
    /// A message or a session was refused for another reason.
    Refused,
    /// A claim found its key held for another value.
    Taken,
    /// An address became unreachable, or reachable again.
    Unreachable,
    /// Another node took over an offline node's work.
    TakenOver,
    /// An offline node's work was dropped because the backlog is full.
    LeftLost,
}

impl Cause {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Admitted => "admitted",
            Self::Resumed => "resumed",
            Self::Duplicate => "duplicate",
            Self::Superseded => "superseded",
            Self::Expired => "expired",
            Self::Left => "left",
            Self::Refused => "refused",
            Self::Taken => "taken",
            Self::Unreachable => "unreachable",
            Self::TakenOver => "taken_over",
            Self::LeftLost => "left_lost",
        }
    }
}

/// Numbers for probes and operators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Status {
    pub revision: u64,
    pub warming: bool,
    pub nodes: usize,
    pub sessions: usize,
    pub services: usize,
    pub claims: usize,
    /// Services whose address can't be dialled.
    pub unreachable: usize,
    /// Orphaned work that no node has taken over yet.
    pub left: usize,
    pub epoch_max: Epoch,
}
