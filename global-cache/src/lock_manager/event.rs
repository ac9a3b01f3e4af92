//! Core: the events and actions of the global cache.

use std::collections::BTreeSet;
use std::fmt;

use base::{Epoch, Fence, Generation, Mono, NodeId, RequestId, Span};
use wire::cache::mode;
use wire::code::{self, Code};

use super::save::Save;
use super::slots::SlotTransfer;

/// A record's identity: a 128-bit hash of its table and key. Colliding records share one lock, which only
/// costs time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u128);

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// A grant's 48-bit sequence number. It increases with each grant of an incarnation, which identifies stale
/// messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Seq(pub u64);

impl fmt::Display for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// A provider's access to a record: Zeze's Invalid, Share and Modify states.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Mode {
    /// No access.
    #[default]
    Invalid,
    /// Shared read access.
    Share,
    /// Exclusive write access.
    Modify,
}

impl Mode {
    /// The wire encoding.
    pub const fn byte(self) -> u8 {
        match self {
            Self::Invalid => mode::INVALID,
            Self::Share => mode::SHARE,
            Self::Modify => mode::MODIFY,
        }
    }

    /// Decodes the wire encoding.
    pub const fn of_byte(byte: u8) -> Option<Self> {
        match byte {
            mode::INVALID => Some(Self::Invalid),
            mode::SHARE => Some(Self::Share),
            mode::MODIFY => Some(Self::Modify),
            _ => None,
        }
    }
}

/// A provider's session: its table slot, and its number, which is part of its fencing token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId {
    pub slot: u16,
    pub number: u64,
}

/// A provider's request for one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AcquireRequest {
    pub request: RequestId,
    pub key: Key,
    /// [`Mode::Share`] or [`Mode::Modify`]. Any other mode is denied.
    pub want: Mode,
    /// The grant under which the provider has the record cached.
    pub have: Option<Seq>,
}

/// A storage that only one process can open: its backend name and stored ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Storage {
    pub backend: String,
    pub id: u128,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// An authenticated node starts its session, or resumes it on a new connection.
    Login {
        conn: Generation,
        node: NodeId,
        epoch: Epoch,
        storages: Vec<Storage>,
    },
    /// Renews the session's lease.
    Renew {
        session: SessionId,
    },
    Acquire {
        session: SessionId,
        ask: AcquireRequest,
    },
    /// A batch of acquires, each with its own response.
    AcquireMany {
        session: SessionId,
        asks: Vec<AcquireRequest>,
    },
    /// The provider gives up the record. `flushed` is the version in storage.
    Release {
        session: SessionId,
        key: Key,
        seq: Seq,
        flushed: u64,
    },
    /// The provider has reduced, after an [`Action::Reduce`] or voluntarily.
    Reduced {
        session: SessionId,
        key: Key,
        seq: Seq,
        to: Mode,
        flushed: u64,
    },
    /// The provider cannot reduce yet; retry after `until`.
    Refused {
        session: SessionId,
        key: Key,
        seq: Seq,
        until: Span,
    },
    /// The provider reclaims a grant of an earlier incarnation, whose lease has not expired.
    Reassert {
        session: SessionId,
        key: Key,
        mode: Mode,
    },
    /// The provider has reasserted all its grants.
    Settled {
        session: SessionId,
    },
    /// The provider has flushed everything and ends its session.
    Bye {
        session: SessionId,
    },
    /// Additional shards only: a node attaches with its session from the first shard.
    Join {
        conn: Generation,
        node: NodeId,
        epoch: Epoch,
        fence: Fence,
    },
    /// Additional shards only: of the sessions up to `last`, these are live.
    Living {
        last: u64,
        living: BTreeSet<u64>,
    },
    /// An additional shard requests the live sessions.
    AskLiving {
        conn: Generation,
    },
    /// Starts moving a slot to the named shard.
    Give {
        slot: u8,
        to: String,
    },
    /// The target shard has acknowledged this move of the slot.
    Given {
        slot: u8,
        moves: u32,
    },
    /// Takes over a slot from another shard.
    Adopt(Box<SlotTransfer>),
    /// The periodic timer.
    Tick,
}

/// An eviction: storages must reject this node's late writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Evicted {
    /// `None` means all nodes.
    pub node: Option<NodeId>,
    /// The minimum fencing token.
    pub below: Fence,
}

/// A permission to hold a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub key: Key,
    pub mode: Mode,
    pub seq: Seq,
    /// The provider's cached value may be stale.
    pub must_reload: bool,
    /// The minimum version to load; anything lower comes from a stale copy of the storage. 0 if unknown: the
    /// record had no holder, or its last Modify holder (possibly the requester) reported no version.
    pub version_min: u64,
    /// Evictions to apply to the provider's storages before the first load under this grant.
    pub evicted: Vec<Evicted>,
}

/// Why an acquire was denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Denied {
    /// The global cache has just started, and earlier grants may still be in use. Retry later.
    Warming,
    /// A holder did not reduce in time. Retry.
    Timeout,
    /// Too many requests are waiting, for this record or in total. Retry later.
    Busy,
    /// The provider holds its maximum number of records and must release some.
    Quota,
    /// The request ID is in use for a different request. Do not retry.
    Conflict,
    /// Only Share and Modify can be acquired. Do not retry.
    Mode,
    /// Another shard owns the record, or is about to. Retry there.
    Moved,
}

impl Denied {
    /// The error code sent to the provider.
    pub const fn code(self) -> &'static Code {
        match self {
            Self::Warming => &code::WARMING,
            Self::Timeout => &code::TIMEOUT,
            Self::Busy => &code::BUSY,
            Self::Quota => &code::QUOTA,
            Self::Conflict => &code::ID_CONFLICT,
            Self::Mode => &code::BAD_STATE,
            Self::Moved => &code::MOVED,
        }
    }
}

/// Why a node was refused a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refused {
    /// A newer incarnation of the node has a session.
    Stale { newest: Epoch },
    /// Other providers use a different storage with this name, so they would not see each other's records.
    Storage { backend: String },
    /// The session limit is reached.
    Sessions,
    /// This is an additional shard: log in at the first shard, then join this one.
    Follows,
    /// This is the first shard: log in instead of joining.
    Keeps,
    /// This shard's sessions cannot be followed: it is an additional shard, or its grants are not replicated.
    NotFirst,
}

impl Refused {
    /// The error code sent to the node.
    pub const fn code(&self) -> &'static Code {
        match self {
            Self::Stale { .. } => &code::STALE_EPOCH,
            Self::Storage { .. } => &code::OTHER_STORAGE,
            Self::Sessions => &code::LIMIT,
            Self::Follows | Self::Keeps | Self::NotFirst => &code::PROTOCOL_ORDER,
        }
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stale { newest } => {
                write!(f, "a newer incarnation of this node (epoch {newest}) has a session")
            }
            Self::Storage { backend } => {
                write!(f, "other providers use a different storage named {backend}")
            }
            Self::Sessions => f.write_str("the session limit is reached (global_cache.sessions_max)"),
            Self::Follows => {
                f.write_str("this is an additional global cache shard; log in at the first shard")
            }
            Self::Keeps => f.write_str("this is the first global cache shard; log in instead of joining"),
            Self::NotFirst => f.write_str("additional shards need a first shard with replicated grants"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// State to persist before any later action is sent.
    Save(Save),
    /// The login succeeded. A `fresh` session holds nothing, but may reassert earlier grants until `opens`.
    Welcome {
        conn: Generation,
        session: SessionId,
        fence: Fence,
        fresh: bool,
        opens: Mono,
    },
    /// The login failed, and the connection closes.
    Refuse {
        conn: Generation,
        why: Refused,
    },
    Renewed {
        session: SessionId,
    },
    /// The session has ended or is unknown. The provider drops its cache and logs in again.
    Lost {
        session: SessionId,
    },
    /// Closes a connection that no longer has its session.
    Close {
        conn: Generation,
    },
    Grant {
        session: SessionId,
        request: RequestId,
        grant: Grant,
    },
    Deny {
        session: SessionId,
        request: RequestId,
        why: Denied,
        retry_after: Span,
    },
    /// The provider must reduce to `to` and respond with [`Event::Reduced`] within `within`.
    Reduce {
        session: SessionId,
        key: Key,
        seq: Seq,
        to: Mode,
        within: Span,
    },
    /// The response to a reassert: the new grant number, or `None` if it was rejected.
    Reasserted {
        session: SessionId,
        key: Key,
        seq: Option<Seq>,
    },
    /// The response to [`Event::AskLiving`].
    Living {
        conn: Generation,
        last: u64,
        living: Vec<u64>,
    },
    /// A slot's state for its next shard. [`Event::Given`] follows once it has arrived.
    Parcel(Box<SlotTransfer>),
    /// The response to [`Event::Adopt`], also for a duplicate.
    Adopted {
        slot: u8,
    },
}
