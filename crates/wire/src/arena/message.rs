//! The messages between a client and the module of a match type. Later releases may add fields, so build a message
//! with `..Default::default()`.

use bytes::Bytes;

use crate::{Notify, Rpc};

/// The largest input, reply to an input, or external event, in bytes.
pub const INPUT_BYTES_MAX: usize = 1_024;
/// The distance between a session's oldest and newest unanswered inputs that a client must stay below. The match
/// remembers the results of this many inputs per seat.
pub const INPUT_WINDOW: u64 = 64;
/// The greatest age of a delta's baseline, in ticks.
pub const BASELINE_AGE_MAX: u64 = 64;

/// The protocol id of the push [`State`].
pub const STATE: i32 = 101;
/// The protocol id of the push [`Moved`].
pub const MOVED: i32 = 102;
/// The protocol id of the push [`MatchResult`].
pub const ENDED: i32 = 103;

/// The requests of one match type, by the id of its module.
#[derive(Debug)]
#[non_exhaustive]
pub struct Protocols {
    /// Issues a ticket for the account's current match, or for watching a public one.
    pub ticket: Rpc<TicketRequest, Ticket>,
    /// Routes the connection to the match's owner and admits the ticket. A client repeats it to resume.
    pub join: Rpc<Join, Joined>,
    /// Submits an input.
    pub input: Rpc<Input, Applied>,
    /// Acknowledges a state.
    pub ack: Notify<Ack>,
    /// Gives up the seat for good, or stops watching.
    pub leave: Rpc<Leave, ()>,
    /// Returns the result of a match that has ended.
    pub result: Rpc<ResultRequest, MatchResult>,
}

impl Protocols {
    /// Returns the requests of the match type with this module id.
    pub const fn of(module: i32) -> Self {
        Self {
            ticket: Rpc::new(module, 1, "Match.ticket"),
            join: Rpc::new(module, 2, "Match.join"),
            input: Rpc::new(module, 3, "Match.input"),
            ack: Rpc::new(module, 4, "Match.ack"),
            leave: Rpc::new(module, 5, "Match.leave"),
            result: Rpc::new(module, 6, "Match.result"),
        }
    }
}

/// Requests a join ticket.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct TicketRequest {
    /// The match; 0 for the one in which the account has a seat.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
}

/// A join ticket.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Ticket {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The signed account, match, seat, generation and expiry.
    #[prost(bytes = "bytes", tag = "2")]
    pub token: Bytes,
}

/// Joins a match, or resumes after a lost connection or owner.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Join {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The token of the ticket.
    #[prost(bytes = "bytes", tag = "2")]
    pub token: Bytes,
    /// A random number other than 0 that the client repeats when it resumes. Only the first client may use a ticket.
    #[prost(fixed64, tag = "3")]
    pub client: u64,
}

/// The reply to a [`Join`]. A full [`State`] precedes or follows it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Joined {
    /// The number of its owner, which grows with every takeover and handover.
    #[prost(uint64, tag = "1")]
    pub epoch: u64,
    /// The seat, from 0; unused for a spectator.
    #[prost(uint32, tag = "2")]
    pub seat: u32,
    /// The connection only watches.
    #[prost(bool, tag = "3")]
    pub spectator: bool,
    /// The input session. A join with a newer ticket opens a new one and closes this one.
    #[prost(uint64, tag = "4")]
    pub session: u64,
    /// The sequence number of the session's last applied input.
    #[prost(uint64, tag = "5")]
    pub processed: u64,
    /// The tick that admitted the join.
    #[prost(uint64, tag = "6")]
    pub tick: u64,
    /// Ticks per second; 0 for an event-driven match, which sends a state only after a step or a join.
    #[prost(uint32, tag = "7")]
    pub tick_rate: u32,
}

/// One input of a player. A resent input gets its original reply.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Input {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The input session, from [`Joined`].
    #[prost(uint64, tag = "2")]
    pub session: u64,
    /// Its number in the session, from 1 and without gaps.
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    /// The game's input message.
    #[prost(bytes = "bytes", tag = "4")]
    pub body: Bytes,
    /// With the next field, an [`Ack`].
    #[prost(uint64, tag = "5")]
    pub epoch: u64,
    /// The tick of the newest state that the client has decoded, or 0.
    #[prost(uint64, tag = "6")]
    pub acknowledged: u64,
}

/// The reply to an [`Input`] that has used up its sequence number.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Applied {
    /// The tick that applied it.
    #[prost(uint64, tag = "1")]
    pub tick: u64,
    /// 0, or the game's error code if its rules rejected the input, or `INPUT_INVALID`.
    #[prost(sint32, tag = "2")]
    pub code: i32,
    /// The game's reply message. For a rejected input it is empty, or in development the text of a script's mistake.
    #[prost(bytes = "bytes", tag = "3")]
    pub reply: Bytes,
    /// The input is not durable, because the match commits only its result.
    #[prost(bool, tag = "4")]
    pub predicted: bool,
}

/// Makes a state the baseline of later deltas. A client that sends none for 10 s counts as disconnected.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Ack {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The epoch of the state.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    /// The tick of the state.
    #[prost(uint64, tag = "3")]
    pub tick: u64,
}

/// Leaves a match.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Leave {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The input session, from [`Joined`].
    #[prost(uint64, tag = "2")]
    pub session: u64,
}

/// Requests a result.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ResultRequest {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
}

/// A viewer's part of the state after one tick.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct State {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The number of its owner, which grows with every takeover and handover.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    /// The tick, from 1.
    #[prost(uint64, tag = "3")]
    pub tick: u64,
    /// The baseline is the state of `tick - age` in the same epoch. 0 marks a full state.
    #[prost(uint64, tag = "4")]
    pub age: u64,
    /// The tick is not durable yet, so a crash may undo it.
    #[prost(bool, tag = "5")]
    pub predicted: bool,
    /// The [delta](super::delta) from the baseline.
    #[prost(bytes = "bytes", tag = "6")]
    pub changes: Bytes,
}

/// The match has a new owner. The client repeats its [`Join`] and its unanswered inputs.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Moved {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The number of its owner, which grows with every takeover and handover.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
}

/// The durable result of a match. A match has at most one, and the match's id is also the result's.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct MatchResult {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The generation of the allocation.
    #[prost(uint64, tag = "2")]
    pub generation: u64,
    /// The epoch that committed it.
    #[prost(uint64, tag = "3")]
    pub epoch: u64,
    /// The final tick.
    #[prost(uint64, tag = "4")]
    pub tick: u64,
    /// Empty if the game finished the match; otherwise the cause, such as `panic`.
    #[prost(string, tag = "5")]
    pub aborted: String,
    /// The game's summary message; empty for an aborted match.
    #[prost(bytes = "bytes", tag = "6")]
    pub summary: Bytes,
    /// The occupied seats.
    #[prost(message, repeated, tag = "7")]
    pub players: Vec<Participant>,
}

/// A seat in a [`MatchResult`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Participant {
    /// The seat.
    #[prost(uint32, tag = "1")]
    pub seat: u32,
    /// Its account.
    #[prost(string, tag = "2")]
    pub account: String,
    /// Its last input session; 0 if it never joined.
    #[prost(uint64, tag = "3")]
    pub session: u64,
    /// The sequence number of that session's last applied input.
    #[prost(uint64, tag = "4")]
    pub processed: u64,
}
