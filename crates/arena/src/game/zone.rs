//! The trait that makes a match type a world of zones, and the messages that leave a zone with a tick.

use std::time::{Duration, SystemTime};

use base::id::{Account, IdError};
use prost::Message;
use tables::{Record, Shape};

use super::context::DELAY_MIN_MS;
use super::{Context, Match, MatchMessage};
use crate::config::unix_millis;

pub(crate) const NAME_BYTES_MAX: usize = 256;
pub(crate) const PAYLOAD_BYTES_MAX: usize = 2 * 1024;
const REASON_BYTES_MAX: usize = 512;
const COPIES_MAX: u32 = 256;
/// The first byte of a [`ZoneEvent`] among the stored events. No protobuf message starts with it.
const EVENT_MARK: u8 = 1;

/// The rules of matches that have names and never end. Add the type with `Builder::zones`.
///
/// [`Match::init`] receives the zone's name without a copy's number, and no seats. Every method must be deterministic.
pub trait Zone: Match<Setup = String, Summary = ()> {
    /// How long a disconnected player keeps its seat.
    const GRACE: Duration = Duration::from_secs(30);

    /// The data that a player carries between zones and keeps while it is logged out; at most 2 KiB.
    type Payload: MatchMessage;

    /// Describes the zone with this name, or returns `None` if there is none. Clients may send any name.
    fn layout(name: &str) -> Option<Layout>;

    /// Adds a player, before it connects.
    ///
    /// # Errors
    ///
    /// The player returns to its previous zone, and its client gets the text. Changes made before the error stay.
    fn entered(&mut self, cx: &mut Context<Self>, seat: u32, player: Crossing<Self>) -> Result<(), String>;

    /// Removes a player for any cause, and returns its payload. Another player may get the seat in the next tick.
    fn left(&mut self, cx: &mut Context<Self>, seat: u32) -> Self::Payload;

    /// Called in the first tick after the zone was unloaded, with that time by the game clock.
    fn woke(&mut self, _cx: &mut Context<Self>, _slept: Duration) {}

    /// Called in the first tick with a new version of the data tables.
    fn data_changed(&mut self, _cx: &mut Context<Self>) {}
}

/// The size of a zone and its copies. A change applies to later entries.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Layout {
    pub(crate) seats: u32,
    pub(crate) spare_seats: u32,
    pub(crate) copies: u32,
    pub(crate) is_entrance: bool,
    pub(crate) ticks_per_commit: Option<u32>,
}

impl Layout {
    /// Describes a zone that refuses players beyond `seats`, or beyond [`Match::SEATS_MAX`].
    pub fn new(seats: u32) -> Self {
        Self { seats, spare_seats: 0, copies: 1, is_entrance: false, ticks_per_commit: None }
    }

    /// Lets a client log in here by name.
    pub fn entrance(self) -> Self {
        Self { is_entrance: true, ..self }
    }

    /// Opens numbered copies of a full zone, until there are `count` in all, at most 256.
    pub fn copies(self, count: u32) -> Self {
        Self { copies: count.clamp(1, COPIES_MAX), ..self }
    }

    /// Keeps some seats of each copy for players that follow another, return, or name the copy.
    pub fn spare_seats(self, count: u32) -> Self {
        Self { spare_seats: count, ..self }
    }

    /// Commits ordinary ticks only this often, 1 to 1,000. It replaces `provider.matches.commit`.
    pub fn commit_every(self, ticks: u32) -> Self {
        Self { ticks_per_commit: Some(ticks.clamp(1, 1_000)), ..self }
    }
}

/// A player that enters or leaves a zone.
#[non_exhaustive]
pub struct Crossing<Z: Zone> {
    /// The player.
    pub account: String,
    /// The zone that it leaves, or that has refused it, without a copy's number; empty for a login.
    pub from: String,
    /// The zone that it goes to, without a copy's number; empty for a logout.
    pub to: String,
    /// Why it moves.
    pub cause: CrossingCause,
    /// Its data; the default for a new player. Only this field of a hook's changes counts.
    pub payload: Z::Payload,
}

impl<Z: Zone> Crossing<Z> {
    /// Returns the player as the type that records and the kit take.
    ///
    /// # Errors
    ///
    /// Fails if the game has named the player by a text that is no valid account.
    pub fn account(&self) -> Result<Account, IdError> {
        Account::new(&self.account)
    }
}

/// Why a player enters or leaves a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
#[non_exhaustive]
pub enum CrossingCause {
    /// The rules have sent it.
    Rules = 0,
    /// Its client has entered while it was logged out.
    Login = 1,
    /// A handler or an operator has sent it.
    Moved = 2,
    /// It enters its previous zone again, because another has refused it or has closed.
    Returned = 3,
    /// It leaves a zone whose rules never had it, although the entry hook has run.
    Refused = 4,
    /// Its client, a handler or an operator has logged it out.
    Logout = 5,
    /// It was disconnected for [`Zone::GRACE`].
    Timeout = 6,
    /// Its zone has closed.
    Closed = 7,
}

impl<Z: Zone> Context<Z> {
    /// Sends a player to a zone, or logs it out if the name is empty. [`Zone::left`] runs when the current method
    /// has returned. Nothing happens if the seat is empty.
    pub fn send_player(&mut self, seat: u32, zone: &str) {
        self.send_party([seat], zone);
    }

    /// Like [`send_player`](Self::send_player), into one copy if any has room for all.
    pub fn send_party(&mut self, seats: impl IntoIterator<Item = u32>, zone: &str) {
        let seats: Vec<_> =
            seats.into_iter().filter(|seat| self.timeline.visitors.contains_key(seat)).collect();
        self.zone_events.extend(seats.iter().map(|seat| ZoneEvent {
            to: shorten(zone),
            party_size: seats.len() as u32,
            leader_seat: Some(seats[0]).filter(|leader| leader != seat),
            ..ZoneEvent::departure(*seat, CrossingCause::Rules)
        }));
    }

    /// Commits a message with this tick. The zone's [`Match::external`] receives it once, after this zone's earlier
    /// ones. A tick may send 256 messages of 1 KiB each.
    pub fn send_message(&mut self, zone: &str, message: &Z::External) {
        let event = ZoneEvent::new(ZoneEventKind::Message, 0);
        self.zone_events.push_back(ZoneEvent { to: shorten(zone), body: message.encode_to_vec(), ..event });
    }

    /// Like [`emit`](Self::emit), for an event of a player whose input, entry or exit has not caused it, such as at a
    /// deadline. If it is set aside, the alert names that player, and the player's erasure drops it.
    pub fn emit_for(&mut self, account: &str, event: Z::Event) {
        self.event_players.insert(self.events.len() as u32, shorten(account));
        self.emit(event);
    }

    /// Returns the date of this tick by the game clock, in whole milliseconds. A replay gets the same. It decreases
    /// only after a clock that was more than a day ahead.
    pub fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.use_date())
    }

    /// Like [`set_deadline`](Self::set_deadline), for a [date](Self::now). The zone wakes for it.
    pub fn set_deadline_at(&mut self, key: u32, date: SystemTime) {
        // Rounded up, so that it never passes early.
        let due_ms = unix_millis(date.checked_add(Duration::from_nanos(999_999)).unwrap_or(date));
        let due_ms = due_ms.max(self.use_date() + DELAY_MIN_MS);

        self.timeline.deadlines.remove(&key);
        self.timeline.dated_deadlines.insert(key, due_ms);
    }

    /// Stores a record of up to 16 KiB under the zone's name, in the table of
    /// [`Hooks::summaries`](crate::Hooks::summaries), after the tick's events. The last call of a tick counts, and only
    /// a change is written, so [`Match::tick`] may call it every time.
    pub fn set_summary<R: Record<Key = String>>(&mut self, summary: &R) {
        self.zone_summary = Some(Summary { table: R::ID.0, record: summary.encode_to_vec() });
    }
}

/// Bounds a reason. A name that is too long stays invalid.
pub(crate) fn shorten(text: &str) -> String {
    text.char_indices().take_while(|(at, _)| *at < REASON_BYTES_MAX).map(|(_, char)| char).collect()
}

/// The stored form of a [`Crossing`].
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct RawCrossing {
    #[prost(string, tag = "1")]
    pub account: String,
    #[prost(string, tag = "2")]
    pub from: String,
    #[prost(string, tag = "3")]
    pub to: String,
    #[prost(int32, tag = "4")]
    pub cause: i32,
    #[prost(bytes = "vec", tag = "5")]
    pub payload: Vec<u8>,
}

impl RawCrossing {
    pub fn typed<Z: Zone>(&self) -> Result<Crossing<Z>, String> {
        let Self { account, from, to, cause, payload } = self.clone();
        let payload = Z::Payload::decode(&payload[..])
            .map_err(|error| format!("failed to decode the player's payload: {error}"))?;
        Ok(Crossing { account, from, to, cause: cause.try_into().unwrap_or_default(), payload })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub(crate) enum ZoneEventKind {
    Departure = 0,
    /// A restart has closed the input session of a player that stays.
    Restart = 1,
    Message = 2,
    /// A message that this zone cannot apply. Summaries and settlements also have this kind, because a host of an earlier
    /// release would take an unknown kind for a departure.
    SetAside = 3,
}

/// An encoded record, and the id of its table.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Summary {
    #[prost(uint32, tag = "1")]
    pub table: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub record: Vec<u8>,
}

/// An event that the framework delivers itself. The ledger adds the fields from `account` to `leader`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ZoneEvent {
    #[prost(enumeration = "ZoneEventKind", tag = "1")]
    pub kind: i32,
    #[prost(uint32, tag = "2")]
    pub seat: u32,
    #[prost(enumeration = "CrossingCause", tag = "3")]
    pub cause: i32,
    #[prost(string, tag = "4")]
    pub to: String,
    /// The payload or the message.
    #[prost(bytes = "vec", tag = "5")]
    pub body: Vec<u8>,
    #[prost(string, tag = "6")]
    pub reason: String,
    #[prost(uint32, tag = "7")]
    pub party_size: u32,
    #[prost(uint32, optional, tag = "8")]
    pub leader_seat: Option<u32>,
    #[prost(string, tag = "9")]
    pub account: String,
    #[prost(uint64, tag = "10")]
    pub visit: u64,
    /// With the next field, the progress of the player's inputs.
    #[prost(uint64, tag = "11")]
    pub session: u64,
    #[prost(uint64, tag = "12")]
    pub processed: u64,
    /// The account whose copy the player follows, or empty.
    #[prost(string, tag = "13")]
    pub leader: String,
    /// The size of a payload that is left out because it exceeds the limit; otherwise 0.
    #[prost(uint64, tag = "14")]
    pub oversize: u64,
    #[prost(message, optional, tag = "15")]
    pub summary: Option<Summary>,
    /// Settles the player's payment up to `processed`: whether the rules have accepted its input.
    #[prost(bool, optional, tag = "16")]
    pub keeps_payment: Option<bool>,
}

impl ZoneEvent {
    pub fn new(kind: ZoneEventKind, seat: u32) -> Self {
        Self { kind: kind.into(), seat, ..Self::default() }
    }

    pub fn departure(seat: u32, cause: CrossingCause) -> Self {
        Self { cause: cause.into(), ..Self::new(ZoneEventKind::Departure, seat) }
    }

    pub fn settlement(seat: u32, keeps_payment: bool) -> Self {
        Self { keeps_payment: Some(keeps_payment), ..Self::new(ZoneEventKind::SetAside, seat) }
    }

    pub fn of_summary(summary: Summary) -> Self {
        Self { summary: Some(summary), ..Self::new(ZoneEventKind::SetAside, 0) }
    }

    /// Returns whether it is about the player in its seat.
    pub fn has_player(&self) -> bool {
        self.keeps_payment.is_some()
            || matches!(self.kind(), ZoneEventKind::Departure | ZoneEventKind::Restart)
    }

    pub fn to_event(&self) -> Vec<u8> {
        [&[EVENT_MARK][..], &self.encode_to_vec()].concat()
    }

    /// Returns `None` for an event of the game.
    pub fn from_event(event: &[u8]) -> Option<Self> {
        Self::decode(event.strip_prefix(&[EVENT_MARK])?).ok()
    }
}
