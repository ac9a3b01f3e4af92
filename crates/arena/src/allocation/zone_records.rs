//! The transactional records of zones. Keys start with the module id.

use std::collections::BTreeMap;

use prost::Message;
use tables::{Db, OpenError, Record, Shape, Table};

use crate::game::zone::RawCrossing;

/// The tables that all zone types share.
#[derive(Clone)]
pub struct ZoneTables {
    pub(crate) zones: Table<(i32, String), ZoneRecord>,
    pub(crate) locations: Table<(i32, String), Location>,
    pub(crate) due: Table<(i32, String), DueZone>,
    pub(crate) refused: Table<RefusedKey, RefusedEvent>,
}

/// A zone, by its name with the copy's number.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_zones", id = 0xF000_00B0, key = (i32, String), durability = "sync")]
pub(crate) struct ZoneRecord {
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The key of its join tickets.
    #[prost(bytes = "vec", tag = "2")]
    pub secret: Vec<u8>,
    /// The account of each visit, from its entry hook until its departure is delivered.
    #[prost(btree_map = "uint64, string", tag = "3")]
    pub visits: BTreeMap<u64, String>,
    /// By ascending number. The first few may have been applied.
    #[prost(message, repeated, tag = "4")]
    pub mailbox: Vec<Mail>,
    /// The number of the last mail.
    #[prost(uint64, tag = "5")]
    pub sent: u64,
    /// The number of the last delivered event.
    #[prost(uint64, tag = "6")]
    pub delivered: u64,
    /// An owner reads the mailbox. Otherwise none of its mail has been applied.
    #[prost(bool, tag = "7")]
    pub is_awake: bool,
    /// The epoch of the latest owner that has changed `is_awake`. It fences the earlier ones.
    #[prost(uint64, tag = "8")]
    pub epoch: u64,
    /// Since when it has a [`DueZone`], by the game clock; otherwise 0.
    #[prost(uint64, tag = "9")]
    pub due_ms: u64,
    /// Until when it refuses players, by the game clock.
    #[prost(uint64, tag = "10")]
    pub closed_until_ms: u64,
    #[prost(string, tag = "11")]
    pub closed_reason: String,
    /// It is removed once it sleeps.
    #[prost(bool, tag = "12")]
    pub is_resetting: bool,
    /// The latest messages that its rules could not apply.
    #[prost(bytes = "vec", repeated, tag = "13")]
    pub set_aside: Vec<Vec<u8>>,
    /// The payments that are neither kept nor refunded yet, by visit.
    #[prost(btree_map = "uint64, message", tag = "14")]
    pub payments: BTreeMap<u64, OpenPayment>,
    /// The number of its [`RefusedEvent`]s.
    #[prost(uint32, tag = "15")]
    pub refused_events: u32,
}

/// The payment for one input.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct OpenPayment {
    #[prost(uint64, tag = "1")]
    pub session: u64,
    #[prost(uint64, tag = "2")]
    pub sequence: u64,
    #[prost(bytes = "vec", tag = "3")]
    pub input: Vec<u8>,
    /// The result of the game's payment, which its refund receives.
    #[prost(bytes = "vec", tag = "4")]
    pub receipt: Vec<u8>,
}

/// The module, the zone, its match and the event's number.
pub(crate) type RefusedKey = (i32, String, u64, u64);

/// An event that `on_event` has refused, and that waits for an operator. It outlasts a reset of its zone.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_zone_refused_events", id = 0xF000_00B3, key = (i32, String, u64, u64))]
#[record(durability = "sync")]
pub(crate) struct RefusedEvent {
    #[prost(bytes = "vec", tag = "1")]
    pub body: Vec<u8>,
    /// The player whose action has emitted it, or empty.
    #[prost(string, tag = "2")]
    pub account: String,
    #[prost(string, tag = "3")]
    pub reason: String,
}

/// An arrival, a message, or else the order to send a player away.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Mail {
    /// An arrival's is also that of its visit.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(message, optional, tag = "2")]
    pub arrival: Option<RawCrossing>,
    #[prost(bytes = "vec", optional, tag = "3")]
    pub message: Option<Vec<u8>>,
    #[prost(uint64, tag = "4")]
    pub evicted_visit: u64,
}

/// Lists a sleeping zone that has work to do, so that hosts scan no others.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_zones_due", id = 0xF000_00B1, key = (i32, String), durability = "sync")]
pub(crate) struct DueZone {
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
}

/// The one place of a player, by account.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_zone_players", id = 0xF000_00B2, key = (i32, String), durability = "sync")]
pub(crate) struct Location {
    /// Its zone, or the one in which it has logged out.
    #[prost(string, tag = "1")]
    pub zone: String,
    /// 0 while it is logged out.
    #[prost(uint64, tag = "2")]
    pub match_id: u64,
    #[prost(uint64, tag = "3")]
    pub visit: u64,
    /// As of its last entry or exit.
    #[prost(bytes = "vec", tag = "4")]
    pub payload: Vec<u8>,
    /// The zones that it would return to, the latest last.
    #[prost(string, repeated, tag = "5")]
    pub previous: Vec<String>,
    /// With the fields 14 and 17, the stored form of its [`moves`](Self::moves). An empty name is a logout.
    #[prost(string, optional, tag = "6")]
    destination: Option<String>,
    /// Why it is not where it was sent, or empty.
    #[prost(string, tag = "7")]
    pub reason: String,
    /// With the next field, the client that gets tickets, and their input session.
    #[prost(fixed64, tag = "8")]
    pub client: u64,
    #[prost(uint64, tag = "9")]
    pub session: u64,
    /// The encoded result of its last input session that has ended.
    #[prost(bytes = "vec", tag = "10")]
    pub result: Vec<u8>,
    /// Its grace period has passed, and its client may still come back.
    #[prost(bool, tag = "11")]
    pub has_timed_out: bool,
    /// With the next field, copies that spare a ticket the zone's busy record.
    #[prost(bytes = "vec", tag = "12")]
    pub secret: Vec<u8>,
    #[prost(bool, tag = "13")]
    pub was_awake: bool,
    #[prost(bool, tag = "14")]
    accepts_any_copy: bool,
    /// The clients that later logins have replaced, the latest last.
    #[prost(fixed64, repeated, tag = "15")]
    pub replaced_clients: Vec<u64>,
    /// The zone that its client has named, if this visit was resumed in another one; otherwise empty.
    #[prost(string, tag = "16")]
    pub entrance: String,
    #[prost(message, optional, tag = "17")]
    later_moves: Option<LaterMoves>,
    /// Its next move was committed before this visit began.
    #[prost(bool, tag = "18")]
    pub is_passing_through: bool,
    /// With the next field, the place of `client` among the entries of its connection.
    #[prost(fixed64, tag = "19")]
    pub series: u64,
    #[prost(uint64, tag = "20")]
    pub order: u64,
}

/// A committed order that takes a player out of its zone.
#[derive(Clone, PartialEq)]
pub(crate) enum Move {
    Logout,
    To {
        zone: String,
        /// The copy is chosen again at the departure.
        accepts_any_copy: bool,
    },
}

/// A provider of an earlier release ends or replaces the first move and keeps these, so they name the one that they follow.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
struct LaterMoves {
    #[prost(uint64, tag = "1")]
    match_id: u64,
    #[prost(uint64, tag = "2")]
    visit: u64,
    #[prost(string, tag = "3")]
    after: String,
    #[prost(message, repeated, tag = "4")]
    list: Vec<StoredMove>,
}

#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
struct StoredMove {
    #[prost(string, tag = "1")]
    zone: String,
    #[prost(bool, tag = "2")]
    accepts_any_copy: bool,
}

impl ZoneTables {
    /// Opens the tables.
    ///
    /// # Errors
    ///
    /// Fails if they are already open.
    pub fn open(db: &Db) -> Result<Self, OpenError> {
        Ok(Self { zones: db.table()?, locations: db.table()?, due: db.table()?, refused: db.table()? })
    }
}

impl ZoneRecord {
    pub fn post(&mut self, mail: Mail) -> u64 {
        self.sent += 1;
        self.mailbox.push(Mail { number: self.sent, ..mail });
        self.sent
    }

    pub fn is_closed(&self, now_ms: u64) -> bool {
        now_ms < self.closed_until_ms
    }
}

impl OpenPayment {
    /// Orders the payments of a visit.
    pub fn position(&self) -> (u64, u64) {
        (self.session, self.sequence)
    }

    pub fn is_for(&self, other: &Self) -> bool {
        self.position() == other.position() && self.input == other.input
    }
}

impl Location {
    pub fn is_inside(&self) -> bool {
        self.match_id != 0
    }

    /// Returns the moves that have not begun, in the order of their commits.
    pub fn moves(&self) -> Vec<Move> {
        let Some(zone) = self.destination.clone() else { return Vec::new() };
        let follows =
            |it: &&LaterMoves| it.match_id == self.match_id && it.visit == self.visit && it.after == zone;
        let later = self.later_moves.as_ref().filter(follows).map(|it| it.list.clone()).unwrap_or_default();
        let first = StoredMove { zone, accepts_any_copy: self.accepts_any_copy };

        let typed = |StoredMove { zone, accepts_any_copy }| match zone.is_empty() {
            true => Move::Logout,
            false => Move::To { zone, accepts_any_copy },
        };
        [first].into_iter().chain(later).map(typed).collect()
    }

    pub fn set_moves(&mut self, moves: Vec<Move>) {
        let mut stored = moves.into_iter().map(|it| match it {
            Move::Logout => StoredMove::default(),
            Move::To { zone, accepts_any_copy } => StoredMove { zone, accepts_any_copy },
        });
        let first = stored.next();
        self.accepts_any_copy = first.as_ref().is_some_and(|first| first.accepts_any_copy);
        self.destination = first.map(|first| first.zone);

        let after = self.destination.clone().unwrap_or_default();
        let later = LaterMoves { match_id: self.match_id, visit: self.visit, after, list: stored.collect() };
        self.later_moves = Some(later).filter(|later| !later.list.is_empty());
    }

    /// Returns it without its visit, its moves and its earlier zones.
    pub fn outside(self, zone: String, payload: Vec<u8>) -> Self {
        let Self { client, series, order, replaced_clients, session, result, .. } = self;
        Self { zone, payload, client, series, order, replaced_clients, session, result, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_moves_end_with_a_change_by_an_earlier_release() {
        let to = |zone: &str| Move::To { zone: zone.to_owned(), accepts_any_copy: false };
        let mut queued = Location { match_id: 1, visit: 1, ..Location::default() };
        queued.set_moves(vec![to("a"), to("b")]);
        assert!(queued.moves() == [to("a"), to("b")]);

        let logged_out = Location { destination: Some(String::new()), ..queued.clone() };
        assert!(logged_out.moves() == [Move::Logout]);
        assert!(Location { visit: 2, ..queued }.moves() == [to("a")]);
    }
}
