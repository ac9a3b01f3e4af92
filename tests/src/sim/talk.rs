//! Messages on a simulated connection. Client frames are real bytes; nodes exchange decoded `wire` messages.

use std::fmt;

use base::{AppVersion, Epoch, LinkSid, NodeId, TypeId};
use bytes::Bytes;
use linkd::router::{Answer, Request};
use wire::directory::{from_directory, to_directory};
use wire::link::{LinkBroken, UserState, message};

/// The kind of peer that opens a connection.
#[derive(Debug, Clone)]
pub enum Syn {
    Client,
    Provider {
        node: NodeId,
        epoch: Epoch,
        worker: u8,
    },
    /// A node that connects to the service manager.
    Member,
}

/// A provider's call to a linkd. Unlike the router's own type, it can still be inspected after the step.
#[derive(Debug, Clone)]
pub enum Ask {
    Announce(message::Announce),
    Bind(message::Bind),
    Subscribe(message::Subscribe),
    UnBind(message::UnBind),
    Disable(message::Disable),
    Kick(message::Kick),
}

impl Ask {
    pub fn request(&self) -> Request {
        match self.clone() {
            Ask::Announce(message) => Request::Announce(message),
            Ask::Bind(message) => Request::Bind(message),
            Ask::Subscribe(message) => Request::Subscribe(message),
            Ask::UnBind(message) => Request::UnBind(message),
            Ask::Disable(message) => Request::Disable(message),
            Ask::Kick(message) => Request::Kick(message),
        }
    }
}

/// One message.
#[derive(Debug)]
pub enum Packet {
    Syn(Syn),
    /// One whole frame of the client wire.
    Frame(Bytes),
    /// A linkd's answer to a provider's hello.
    Hello {
        node: NodeId,
        epoch: Epoch,
    },
    Call {
        call: u64,
        ask: Ask,
    },
    Reply {
        call: u64,
        answer: Answer,
    },
    Load(message::Load),
    Send {
        sids: Vec<u8>,
        frame: Bytes,
    },
    Broadcast {
        version: AppVersion,
        frame: Bytes,
    },
    UserState(UserState),
    Opened(Box<message::Opened>),
    Dispatch {
        sid: LinkSid,
        type_id: TypeId,
        payload: Bytes,
    },
    LinkBroken(LinkBroken),
    Release(LinkSid),
    Released(LinkSid),
    Goodbye,
    Ping,
    Pong,
    To(to_directory::Kind),
    From(from_directory::Kind),
}

impl Packet {
    /// Returns whether this is an unsolicited notification from the service manager.
    pub fn is_notice(&self) -> bool {
        use from_directory::Kind::{Delta, Offline};
        matches!(self, Packet::From(Delta(_) | Offline(_)))
    }

    /// The same notice once more.
    pub fn again(&self) -> Option<Self> {
        match self {
            Packet::From(kind) if self.is_notice() => Some(Packet::From(kind.clone())),
            _ => None,
        }
    }
}

/// Short, for the trace.
impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Packet::Frame(bytes) => f.write_str(&super::frames::show(bytes)),
            Packet::Send { sids, frame } => {
                write!(f, "send to {}: {}", sids.len() / 8, super::frames::show(frame))
            }
            Packet::Broadcast { frame, .. } => write!(f, "broadcast: {}", super::frames::show(frame)),
            Packet::Dispatch { sid, type_id, payload } => {
                write!(f, "dispatch {sid} {type_id}, {} bytes", payload.len())
            }
            other => write!(f, "{other:?}"),
        }
    }
}
