//! The transactional records of allocation and matchmaking. Keys start with the module id.

use prost::Message;
use tables::{Record, Shape};

use crate::storage::records::{Admission, Spec};

/// An allocation, by match id.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_allocations", id = 0xF000_0058, key = (i32, u64), durability = "sync")]
pub(crate) struct AllocationRecord {
    #[prost(string, tag = "1")]
    pub request: String,
    #[prost(uint64, tag = "2")]
    pub generation: u64,
    /// An [`AllocationState`](super::request::AllocationState).
    #[prost(uint32, tag = "3")]
    pub state: u32,
    /// With the next two fields, the route. It follows the match's head after a takeover.
    #[prost(string, tag = "4")]
    pub host: String,
    #[prost(uint64, tag = "5")]
    pub incarnation: u64,
    #[prost(uint64, tag = "6")]
    pub epoch: u64,
    /// With the next two fields, the identity that Ready must report.
    #[prost(fixed64, tag = "7")]
    pub instance: u64,
    #[prost(string, tag = "8")]
    pub build: String,
    #[prost(fixed64, tag = "9")]
    pub content: u64,
    #[prost(message, optional, tag = "10")]
    pub spec: Option<Spec>,
    /// The serial number of the last ticket.
    #[prost(uint64, tag = "11")]
    pub tickets: u64,
    /// The number of the last delivered event.
    #[prost(uint64, tag = "12")]
    pub delivered: u64,
    /// The result hook has run.
    #[prost(bool, tag = "13")]
    pub settled: bool,
    #[prost(string, tag = "14")]
    pub failure: String,
    /// No caller would repeat a failed start, so the framework does.
    #[prost(bool, tag = "15")]
    pub matchmade: bool,
}

/// The allocation of a request id.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_requests", id = 0xF000_0059, key = (i32, String), durability = "sync")]
pub(crate) struct RequestRecord {
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
}

/// A host's reserved capacity. It is a set and not a counter, so a repeated release changes nothing.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_reservations", id = 0xF000_005A, key = (i32, String), durability = "sync")]
pub(crate) struct Reservations {
    #[prost(message, repeated, tag = "1")]
    pub matches: Vec<Reservation>,
}

/// A match on a host. The host follows `state` to start and to drain it.
#[derive(Clone, Copy, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Reservation {
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    #[prost(uint32, tag = "2")]
    pub state: u32,
}

/// The one queue entry or match of an account; the other field is 0.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_players", id = 0xF000_005B, key = (i32, String), durability = "sync")]
pub(crate) struct PlayerRecord {
    #[prost(uint64, tag = "1")]
    pub party: u64,
    #[prost(uint64, tag = "2")]
    pub match_id: u64,
}

/// A party in a queue, by party id.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_parties", id = 0xF000_005C, key = (i32, u64), durability = "sync")]
pub(crate) struct PartyRecord {
    #[prost(string, tag = "1")]
    pub queue: String,
    #[prost(string, tag = "2")]
    pub region: String,
    #[prost(sint32, tag = "3")]
    pub rating: i32,
    #[prost(string, repeated, tag = "4")]
    pub accounts: Vec<String>,
    /// When it was queued, by the game clock.
    #[prost(uint64, tag = "5")]
    pub since_ms: u64,
    /// The members that must be connected for the party to be matched.
    #[prost(message, repeated, tag = "6")]
    pub connections: Vec<Admission>,
}

impl AllocationRecord {
    pub fn accounts(&self) -> Vec<String> {
        let seats = self.spec.iter().flat_map(|spec| &spec.seats);
        seats.map(|seat| seat.account.clone()).filter(|account| !account.is_empty()).collect()
    }
}
