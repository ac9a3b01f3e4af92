//! The transactional records of allocation and matchmaking. Keys start with the module id.

use std::collections::BTreeMap;

use prost::Message;
use tables::{Record, Shape};

use crate::storage::records::{Admission, SeatSpec, Spec};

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
    /// The queue that has formed it, or empty.
    #[prost(string, tag = "16")]
    pub queue: String,
    /// The entry hook has charged fees that the refund hook has not returned.
    #[prost(bool, tag = "17")]
    pub is_refundable: bool,
    /// The seats of the last delivered turn.
    #[prost(uint32, repeated, tag = "18")]
    pub turn: Vec<u32>,
    /// Set while its queue fills its open seats.
    #[prost(message, optional, tag = "19")]
    pub backfill: Option<Backfill>,
    /// The seated players who are banned or erased. The match removes them once it is loaded.
    #[prost(string, repeated, tag = "20")]
    pub expelled: Vec<String>,
    /// Set if its lobby's code fills its open seats. In `backfill`, an earlier release would give them to strangers.
    #[prost(message, optional, tag = "21")]
    pub late_joins: Option<Backfill>,
    /// Its players have paid under a build whose refund hook also runs after an abort.
    #[prost(bool, tag = "22")]
    pub refunds_abort: bool,
    /// The erased accounts among `expelled`. They never get their seats back, nor a refund.
    #[prost(string, repeated, tag = "23")]
    pub erased: Vec<String>,
    /// The code of the lobby that has started it, or empty.
    #[prost(string, tag = "24")]
    pub lobby: String,
}

/// The conditions under which a party joins a running match.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Backfill {
    /// Stands for the match in comparisons: its oldest party, with the mean rating and the time of the allocation.
    #[prost(message, required, tag = "1")]
    pub profile: PartyRecord,
    /// The accounts that have left, and do not return.
    #[prost(string, repeated, tag = "2")]
    pub former: Vec<String>,
}

/// A running match with open seats, by match id. It follows the allocation, so that matchmaking scans only these.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_vacancies", id = 0xF000_005D, key = (i32, u64), durability = "sync")]
pub(crate) struct Vacancy {
    /// Its `former` also lists the present players.
    #[prost(message, required, tag = "1")]
    pub backfill: Backfill,
    /// The number of open seats, by team.
    #[prost(btree_map = "uint32, uint32", tag = "2")]
    pub open: BTreeMap<u32, u32>,
}

/// The parties of a private lobby, by its code. The first one leads it.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_lobbies", id = 0xF000_005E, key = (i32, String), durability = "sync")]
pub(crate) struct LobbyRecord {
    #[prost(uint64, repeated, tag = "1")]
    pub parties: Vec<u64>,
    /// The accounts that its leader has removed, the oldest first.
    #[prost(string, repeated, tag = "2")]
    pub removed: Vec<String>,
    /// Set only under the key of a started lobby, whose match takes further players.
    #[prost(uint64, tag = "3")]
    pub match_id: u64,
    #[prost(string, tag = "4")]
    pub name: String,
    #[prost(btree_map = "string, string", tag = "5")]
    pub settings: BTreeMap<String, String>,
    #[prost(bool, tag = "6")]
    pub is_listed: bool,
    /// The members beyond one per party, so that a list need not read the parties. 1859de7 does not update it.
    #[prost(uint32, tag = "7")]
    pub further_members: u32,
    #[prost(message, optional, tag = "8")]
    pub last_start: Option<LobbyStart>,
    /// Set only under the key of a queue's list: the codes of its lobbies, the oldest first. Some may be empty or gone.
    #[prost(string, repeated, tag = "9")]
    pub listed: Vec<String>,
    /// The account that has set `name`.
    #[prost(string, tag = "10")]
    pub author: String,
}

impl LobbyRecord {
    /// Removes the name if this account has set it.
    pub fn remove_name_by(&mut self, account: &str) {
        if self.author == account {
            self.name.clear();
            self.author.clear();
        }
    }
}

/// The latest match of a lobby, whose players may return to it.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct LobbyStart {
    /// It is 0 while the parties leave the lobby for the match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    #[prost(string, tag = "2")]
    pub queue: String,
    /// The account that gets the lead back. It is empty once that has returned.
    #[prost(string, tag = "3")]
    pub leader: String,
    /// The lobby stays until this time even if it is empty.
    #[prost(uint64, tag = "4")]
    pub kept_until_ms: u64,
    /// The players at the start. The match forgets those who leave it.
    #[prost(string, repeated, tag = "5")]
    pub accounts: Vec<String>,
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

/// The queue entry and the newest match of an account; 0 for none.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_match_players", id = 0xF000_005B, key = (i32, String), durability = "sync")]
pub(crate) struct PlayerRecord {
    #[prost(uint64, tag = "1")]
    pub party: u64,
    #[prost(uint64, tag = "2")]
    pub match_id: u64,
    /// Its other matches, oldest first.
    #[prost(uint64, repeated, tag = "3")]
    pub older: Vec<u64>,
    /// Equal to `match_id` if a later queue entry or match has ended, so that the newest match is not its outcome.
    #[prost(uint64, tag = "4")]
    pub superseded: u64,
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
    /// By account.
    #[prost(btree_map = "string, bytes", tag = "7")]
    pub payloads: BTreeMap<String, Vec<u8>>,
    #[prost(btree_map = "string, string", tag = "8")]
    pub attributes: BTreeMap<String, String>,
    /// The code of its private lobby, or empty.
    #[prost(string, tag = "9")]
    pub lobby: String,
    #[prost(message, optional, tag = "10")]
    pub proposal: Option<Proposal>,
    /// The members that have accepted the proposal, or that are ready in its lobby.
    #[prost(string, repeated, tag = "11")]
    pub accepted: Vec<String>,
    /// The accounts whose `connections` have ended, as of the last round of matchmaking.
    #[prost(string, repeated, tag = "12")]
    pub absent: Vec<String>,
    /// The sorted hashes of the accounts that its members had blocked when it entered a queue.
    #[prost(fixed64, repeated, tag = "13")]
    pub avoided: Vec<u64>,
}

/// A formed match that waits for its players to accept. Each of its parties has a copy.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Proposal {
    #[prost(uint64, repeated, tag = "1")]
    pub parties: Vec<u64>,
    #[prost(uint64, tag = "2")]
    pub until_ms: u64,
}

impl PlayerRecord {
    /// Returns its matches, oldest first.
    pub fn matches(&self) -> impl Iterator<Item = u64> {
        self.older.iter().copied().chain([self.match_id]).filter(|id| *id != 0)
    }

    pub fn is_in(&self, id: u64) -> bool {
        self.matches().any(|it| it == id)
    }

    pub fn enter(&mut self, id: u64) {
        self.older = self.matches().collect();
        self.match_id = id;
    }

    pub fn leave(&mut self, id: u64) {
        let was_newest = self.match_id == id;
        self.older = self.matches().filter(|it| *it != id).collect();
        self.match_id = self.older.pop().unwrap_or(0);

        if was_newest {
            self.superseded = self.match_id;
        }
    }

    pub fn leave_queue(&mut self) {
        self.party = 0;
        self.superseded = self.match_id;
    }

    /// Returns the match that its latest queue entry or allocation has led to, if that is still open.
    pub fn latest_outcome(&self) -> Option<u64> {
        Some(self.match_id).filter(|id| *id != 0 && *id != self.superseded)
    }
}

impl AllocationRecord {
    pub fn seats(&self) -> &[SeatSpec] {
        self.spec.as_ref().map_or(&[], |spec| &spec.seats)
    }

    pub fn seats_mut(&mut self) -> &mut [SeatSpec] {
        &mut self.spec.get_or_insert_default().seats
    }

    /// Returns the accounts that have left, and do not return.
    pub fn former(&self) -> &[String] {
        self.backfill.as_ref().or(self.late_joins.as_ref()).map_or(&[], |it| &it.former)
    }

    pub fn accounts(&self) -> Vec<String> {
        self.seats().iter().map(|seat| seat.account.clone()).filter(|account| !account.is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lobby_of_format_1_decodes() {
        assert_eq!(LobbyRecord::decode(&b"\x0a\x03\x07\xac\x02"[..]).unwrap().parties, [7, 300]);
    }
}
