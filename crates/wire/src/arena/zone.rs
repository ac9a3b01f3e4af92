//! The further requests of a match type whose matches are zones. Each stay in a zone is an ordinary input session,
//! which ends with a [`MatchResult`](super::message::MatchResult) for that player alone.

use bytes::Bytes;

use crate::Rpc;

/// The `aborted` of a result when the player has left the zone.
pub const DEPARTED: &str = "departed";
/// The same when the zone has restarted from its last committed tick, and the player is still in it.
pub const RESTARTED: &str = "restarted";

/// The requests of one zone type, by the id of its module.
#[derive(Debug)]
#[non_exhaustive]
pub struct Protocols {
    /// Enters a zone, or follows the player to its next one. The client repeats it after `RECOVERING`.
    pub enter: Rpc<Enter, ZoneTicket>,
    /// Logs the player out, and replies once its payload is saved. The client repeats it after `RECOVERING`.
    pub exit: Rpc<Exit, ()>,
}

impl Protocols {
    /// Returns the requests of the zone type with this module id.
    pub const fn of(module: i32) -> Self {
        Self { enter: Rpc::new(module, 7, "Zone.enter"), exit: Rpc::new(module, 8, "Zone.exit") }
    }
}

/// Requests a ticket for the player's zone. A repeated request enters nothing again.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Enter {
    /// The zone to enter, unless the player is in one.
    #[prost(string, tag = "1")]
    pub zone: String,
    /// The zone in which the player logged out is tried first.
    #[prost(bool, tag = "2")]
    pub resume: bool,
    /// A random number other than 0, which the client keeps across crossings. A new one closes the earlier client.
    #[prost(fixed64, tag = "3")]
    pub client: u64,
    /// The `session` of the ticket whose stay has ended; 0 at first. The reply waits for a later one.
    #[prost(uint64, tag = "4")]
    pub after: u64,
    /// A random number that the entries of one connection share, or 0.
    #[prost(fixed64, tag = "5")]
    pub series: u64,
    /// Increases with each entry of the series. A late request of an earlier entry does not close this client.
    #[prost(uint64, tag = "6")]
    pub order: u64,
}

/// The reply to an [`Enter`]. Its first two fields are those of a [`Ticket`](super::message::Ticket).
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct ZoneTicket {
    /// The zone's match; 0 if the player is in no zone.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The token for the join.
    #[prost(bytes = "bytes", tag = "2")]
    pub token: Bytes,
    /// The zone's name, such as `town`, or `town#2` for a copy.
    #[prost(string, tag = "3")]
    pub zone: String,
    /// The input session that the ticket opens.
    #[prost(uint64, tag = "4")]
    pub session: u64,
    /// Why the player is not where it was sent; otherwise empty.
    #[prost(string, tag = "5")]
    pub reason: String,
}

/// Logs a player out of its zone.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Exit {
    /// The number of its [`Enter`].
    #[prost(fixed64, tag = "1")]
    pub client: u64,
}
