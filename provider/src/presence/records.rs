//! The records of cluster-wide sessions. Times are milliseconds of the game clock.

use base::{Account, Epoch, LinkSid, NodeId};
use tables::{Record, Shape};

use crate::gateway::link_ref::LinkRef;

/// The sessions of an account, oldest first. An account without sessions has no record.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_sessions", id = 0xF000_0030, key = Account, durability = "grouped")]
pub(crate) struct AccountSessions {
    #[prost(message, repeated, tag = "1")]
    pub sessions: Vec<Session>,
}

/// One login, across all its connections.
#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Session {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(string, tag = "2")]
    pub device: String,
    /// With the next two fields, the current or last connection.
    #[prost(string, tag = "3")]
    pub linkd: String,
    #[prost(uint64, tag = "4")]
    pub linkd_epoch: u64,
    #[prost(uint64, tag = "5")]
    pub sid: u64,
    /// With the next field, the provider that watches the connection.
    #[prost(string, tag = "6")]
    pub home: String,
    #[prost(uint64, tag = "7")]
    pub home_epoch: u64,
    #[prost(uint64, optional, tag = "8")]
    pub role: Option<u64>,
    #[prost(string, repeated, tag = "9")]
    pub channels: Vec<String>,
    #[prost(message, repeated, tag = "10")]
    pub binds: Vec<Bind>,
    /// The SHA-256 of the resume secret; empty if the client does not resume.
    #[prost(bytes = "vec", tag = "11")]
    pub digest: Vec<u8>,
    #[prost(uint64, tag = "12")]
    pub secret_expires: u64,
    /// The end of the protection period; `None` while the session is connected.
    #[prost(uint64, optional, tag = "13")]
    pub protected_until: Option<u64>,
    /// When it last connected or disconnected.
    #[prost(uint64, tag = "14")]
    pub since: u64,
    /// The part of the protection period that earlier disconnects have used.
    #[prost(uint64, tag = "15")]
    pub absent_ms: u64,
    /// The session that its client had failed to resume, or 0.
    #[prost(uint64, tag = "16")]
    pub follows: u64,
}

/// The provider that a dynamic module is bound to.
#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Bind {
    #[prost(sint32, tag = "1")]
    pub module: i32,
    #[prost(string, tag = "2")]
    pub node: String,
}

/// The account that has a session on which this role is logged in.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_session_roles", id = 0xF000_0031, key = u64, durability = "grouped")]
pub(crate) struct RoleOwner {
    #[prost(string, tag = "1")]
    pub account: String,
}

/// A member of a channel, by channel and session id.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_session_channels", id = 0xF000_0032, key = (String, u64), durability = "grouped")]
pub(crate) struct Membership {
    #[prost(string, tag = "1")]
    pub account: String,
}

/// The unacknowledged reliable pushes of a session. The table is `sync`, so that a client never sees a number
/// that a crash could assign again.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_session_pushes", id = 0xF000_0033, key = u64, durability = "sync")]
pub(crate) struct Queue {
    /// The number before that of the first entry of `pushes`.
    #[prost(uint64, tag = "1")]
    pub base: u64,
    /// Pushes up to `base` were dropped, and the client has not acknowledged that.
    #[prost(bool, tag = "2")]
    pub overflowed: bool,
    #[prost(message, repeated, tag = "3")]
    pub pushes: Vec<StoredPush>,
    /// The providers that have a [`Sent`] record for this session, oldest first.
    #[prost(message, repeated, tag = "4")]
    pub senders: Vec<Sender>,
    /// The session's provider keeps an acknowledgement up to this number only in memory.
    #[prost(uint64, tag = "5")]
    pub unwritten_until: u64,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Sender {
    #[prost(string, tag = "1")]
    pub node: String,
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
}

/// A provider's or a linkd's node and epoch.
pub(crate) type Incarnation = (String, u64);

/// Lists a session under its home. The rest of the key is the account, and the linkd and number of the connection.
/// A row without a linkd marks a home that has sessions without a listing.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_session_homes", id = 0xF000_0034, key = (Incarnation, (Account, Incarnation, u64)), durability = "grouped")]
pub(crate) struct Homed {}

/// Lists a session under a provider other than its home that has sent it reliable pushes. The rest of the key is the
/// session's id and its account.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_session_senders", id = 0xF000_0035, key = (Incarnation, (u64, Account)), durability = "grouped")]
pub(crate) struct Sent {}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct StoredPush {
    #[prost(fixed64, tag = "1")]
    pub type_id: u64,
    #[prost(bytes = "vec", tag = "2")]
    pub body: Vec<u8>,
}

impl Session {
    pub fn is_connected(&self) -> bool {
        self.protected_until.is_none()
    }

    pub fn is_resumable(&self) -> bool {
        !self.digest.is_empty()
    }

    /// Returns whether `link` is the current or last connection.
    pub fn is_on(&self, link: &LinkRef) -> bool {
        self.sid == link.sid.0 && self.linkd_epoch == link.epoch.0 && self.linkd == link.linkd.as_str()
    }

    /// Returns the current or last connection; `None` only if the record was edited.
    pub fn link(&self) -> Option<LinkRef> {
        let linkd = NodeId::new(&self.linkd).ok()?;
        Some(LinkRef { linkd, epoch: Epoch(self.linkd_epoch), sid: LinkSid(self.sid) })
    }

    /// Returns the current connection.
    pub fn connection(&self) -> Option<LinkRef> {
        self.link().filter(|_| self.is_connected())
    }
}
