//! The events that a poll delivers. Their C form borrows from the owned one, and exists only during the callback.

use std::ptr::null;
use std::time::Duration;

use client::arena::message::{MatchResult, Participant};
use client::arena::{InputReply, MatchClient, MatchState, ReceivedPacket};

use super::error::{self, Error};
use super::{Bytes, Text, terminated};
use crate::queue::{Delivery, Notice};
use crate::raw::Raw;

/// The kind of an event, with the fields of linkstead_event that it sets.
#[repr(i32)]
#[derive(Clone, Copy)]
pub enum EventKind {
    /// A login or a resume has succeeded: `login`.
    Connected = 1,
    /// The client waits in the login queue: `queued`.
    Queued = 2,
    /// A login waits for linkstead_provide_token.
    TokenNeeded = 3,
    /// The game should store `body`, a secret ASCII text, for the option `saved_login`.
    SaveLogin = 4,
    /// A push has arrived: `module_id`, `protocol_id`, `body`.
    Push = 5,
    /// The server has reported an error outside any request: `error`.
    Report = 6,
    /// The connection is lost, and the client is reconnecting: `error`.
    Lost = 7,
    /// Reliable pushes were dropped, so the game must reload its state.
    Resync = 8,
    /// The client has ended, and this is its last event: `error`.
    Closed = 9,
    /// An operation has succeeded: `body`.
    Reply = 10,
    /// An operation has failed: `error`.
    Failed = 11,
    /// A request has its number: `number`.
    Numbered = 12,
    /// A subscription has its first value or a different one: `body`.
    Value = 13,
    /// A ticket is ready: `body`, and the id of its match in `number`.
    Ticket = 14,
    /// A match is joined: `seat`. In a zone, a visit begins: also `visit`.
    Joined = 15,
    /// A match has a new state: `state`.
    State = 16,
    /// A match has accepted or rejected an input: `applied`, and the game's reply in `body`.
    Applied = 17,
    /// A match has ended: `outcome`, and the game's summary in `body`.
    Ended = 18,
    /// A packet has arrived: `packet`, and its bytes in `body`.
    Packet = 19,
    /// Reliable packets may be missing at this point, so the game should resynchronise: `gap`.
    Gap = 20,
    /// `number` packets of this client exceeded a limit, and were dropped.
    Throttled = 21,
}

/// An event. The fields that its kind does not set are 0 or null.
#[repr(C)]
pub struct Event {
    kind: EventKind,
    /// The operation has no further event, and its id is no longer valid.
    is_last: bool,
    /// The operation, or 0 for an event of the client itself.
    id: u64,
    module_id: i32,
    protocol_id: i32,
    number: u64,
    body: Bytes,
    error: *const Error,
    login: *const Login,
    queued: *const Queued,
    seat: *const Seat,
    state: *const State,
    applied: *const Applied,
    outcome: *const Outcome,
    visit: *const Visit,
    packet: *const Packet,
    gap: *const Gap,
}

/// A successful login or resume.
#[repr(C)]
pub struct Login {
    /// The account that the authenticator assigned.
    account: Text,
    /// The gateway as "host:port".
    address: Text,
    /// A login of this client created the account.
    is_new_account: bool,
    /// This is the client's first connection.
    is_first: bool,
    /// The session continues. Otherwise providers see a new one, and the game repeats its own login.
    is_resumed: bool,
    /// The connection uses QUIC, and not its fallback.
    is_quic: bool,
}

/// A position in the login queue.
#[repr(C)]
pub struct Queued {
    /// 1 is next.
    position: u32,
    estimated_wait_ms: u64,
}

/// The client's place in a match.
#[repr(C)]
pub struct Seat {
    match_id: u64,
    /// The seat, unless the client is a spectator.
    index: u32,
    is_spectator: bool,
    /// The ticks per second, or 0 for an event-driven match.
    tick_rate: u32,
}

/// One stay in a zone.
#[repr(C)]
pub struct Visit {
    /// A name such as "town", or "town#2" for a copy.
    zone: Text,
    /// Why the player is not where it was sent; otherwise empty.
    reason: Text,
}

/// An encoded entity. This struct never grows.
#[repr(C)]
pub struct Entity {
    id: u32,
    body: Bytes,
}

/// The part of a match that the client may see after one tick.
#[repr(C)]
pub struct State {
    /// The number of the match's owner. A newer epoch may repeat ticks.
    epoch: u64,
    tick: u64,
    /// The sequence number of this player's last input that the state includes.
    processed: u64,
    /// The clock of an event-driven match.
    elapsed_ms: u64,
    /// The tick is not durable yet, so a crash may undo it.
    is_predicted: bool,
    /// All entities, by ascending id.
    entities: *const Entity,
    entity_count: usize,
}

/// The reply to an input.
#[repr(C)]
pub struct Applied {
    sequence: u64,
    /// The tick that applied it.
    tick: u64,
    /// The code with which the rules rejected it, or 0.
    rejection: i32,
    /// The input is not durable, because the match commits only its result.
    is_predicted: bool,
}

/// A player of an ended match. This struct never grows.
#[repr(C)]
pub struct Player {
    seat: u32,
    account: Text,
}

/// The result of a match.
#[repr(C)]
pub struct Outcome {
    match_id: u64,
    tick: u64,
    /// Why the match was aborted; empty if it ended normally.
    aborted: Text,
    players: *const Player,
    player_count: usize,
}

/// A packet from a player.
#[repr(C)]
pub struct Packet {
    /// The sender's seat.
    seat: u32,
    channel: u32,
    /// The sender addressed it to seats or to the leader.
    is_private: bool,
    is_reliable: bool,
}

/// A gap in the reliable packets.
#[repr(C)]
pub struct Gap {
    /// Only the packets of `seat` are affected. Otherwise those of any sender may be missing.
    has_seat: bool,
    seat: u32,
}

/// Calls `receive` with the C form of `delivery`.
pub(super) fn lend(delivery: &Delivery, receive: impl FnOnce(&Event)) {
    let event = Event::new(delivery);
    match &delivery.notice {
        Notice::Connected { client, address, is_first, is_resumed } => {
            let account = terminated(&client.latest_account());
            let address = terminated(address);
            let login = Login {
                account: Text::of(&account),
                address: Text::of(&address),
                is_new_account: client.is_new_account(),
                is_first: *is_first,
                is_resumed: *is_resumed,
                #[cfg(feature = "quic")]
                is_quic: client.uses_quic(),
                #[cfg(not(feature = "quic"))]
                is_quic: false,
            };
            receive(&Event { login: &login, ..event });
        }
        Notice::Queued(queued) => {
            let queued =
                Queued { position: queued.position, estimated_wait_ms: millis(queued.estimated_wait) };
            receive(&Event { queued: &queued, ..event });
        }
        Notice::TokenNeeded(_) | Notice::Resync => receive(&event),
        Notice::SaveLogin(text) => receive(&event.with_body(text.as_bytes())),
        Notice::Push(push) => {
            let module_id = push.type_id.module().0;
            let protocol_id = push.type_id.protocol().0;
            receive(&Event { module_id, protocol_id, ..event.with_body(&push.body) });
        }
        Notice::Report(failure)
        | Notice::Lost(failure)
        | Notice::Closed(failure)
        | Notice::Failed(failure) => {
            error::lend(failure, |error| receive(&Event { error, ..event }));
        }
        Notice::Reply(body) | Notice::Value(body) => receive(&event.with_body(body)),
        Notice::Numbered(request) => receive(&Event { number: request.number(), ..event }),
        Notice::Ticket(ticket) => {
            receive(&Event { number: ticket.match_id, ..event.with_body(&ticket.token) })
        }
        Notice::Joined(game) => receive(&Event { seat: &Seat::of(game), ..event }),
        Notice::Visit { visit, .. } => {
            let zone = terminated(visit.zone());
            let reason = terminated(visit.reason());
            let texts = Visit { zone: Text::of(&zone), reason: Text::of(&reason) };
            receive(&Event { seat: &Seat::of(visit), visit: &texts, ..event });
        }
        Notice::State(state) => lend_state(state, |state| receive(&Event { state, ..event })),
        Notice::Applied(reply) => {
            let body = reply.outcome.as_ref().map_or(&[][..], |Raw(body)| body);
            receive(&Event { applied: &Applied::of(reply), ..event.with_body(body) });
        }
        Notice::Ended(result) => {
            lend_outcome(result, |outcome| receive(&Event { outcome, ..event.with_body(&result.summary) }));
        }
        Notice::Packet(ReceivedPacket { seat, channel, data, is_private, is_reliable, .. }) => {
            let packet =
                Packet { seat: *seat, channel: *channel, is_private: *is_private, is_reliable: *is_reliable };
            receive(&Event { packet: &packet, ..event.with_body(data) });
        }
        Notice::Gap(seat) => {
            receive(&Event { gap: &Gap { has_seat: seat.is_some(), seat: seat.unwrap_or(0) }, ..event });
        }
        Notice::Throttled(count) => receive(&Event { number: *count, ..event }),
    }
}

impl Event {
    fn new(delivery: &Delivery) -> Self {
        Self {
            kind: kind(&delivery.notice),
            is_last: delivery.notice.is_last(),
            id: delivery.id,
            module_id: 0,
            protocol_id: 0,
            number: 0,
            body: Bytes { data: null(), size: 0 },
            error: null(),
            login: null(),
            queued: null(),
            seat: null(),
            state: null(),
            applied: null(),
            outcome: null(),
            visit: null(),
            packet: null(),
            gap: null(),
        }
    }

    fn with_body(self, body: &[u8]) -> Self {
        Self { body: Bytes::of(body), ..self }
    }
}

fn kind(notice: &Notice) -> EventKind {
    match notice {
        Notice::Connected { .. } => EventKind::Connected,
        Notice::Queued(_) => EventKind::Queued,
        Notice::TokenNeeded(_) => EventKind::TokenNeeded,
        Notice::SaveLogin(_) => EventKind::SaveLogin,
        Notice::Push(_) => EventKind::Push,
        Notice::Report(_) => EventKind::Report,
        Notice::Lost(_) => EventKind::Lost,
        Notice::Resync => EventKind::Resync,
        Notice::Closed(_) => EventKind::Closed,
        Notice::Reply(_) => EventKind::Reply,
        Notice::Failed(_) => EventKind::Failed,
        Notice::Numbered(_) => EventKind::Numbered,
        Notice::Value(_) => EventKind::Value,
        Notice::Ticket(_) => EventKind::Ticket,
        Notice::Joined(_) | Notice::Visit { .. } => EventKind::Joined,
        Notice::State(_) => EventKind::State,
        Notice::Applied(_) => EventKind::Applied,
        Notice::Ended(_) => EventKind::Ended,
        Notice::Packet(_) => EventKind::Packet,
        Notice::Gap(_) => EventKind::Gap,
        Notice::Throttled(_) => EventKind::Throttled,
    }
}

impl Seat {
    fn of(game: &MatchClient) -> Self {
        Self {
            match_id: game.match_id(),
            index: game.seat().unwrap_or(0),
            is_spectator: game.seat().is_none(),
            tick_rate: game.tick_rate(),
        }
    }
}

impl Applied {
    fn of(reply: &InputReply<Raw>) -> Self {
        Self {
            sequence: reply.sequence,
            tick: reply.tick,
            rejection: reply.outcome.as_ref().err().copied().unwrap_or(0),
            is_predicted: reply.predicted,
        }
    }
}

fn lend_state(state: &MatchState, receive: impl FnOnce(&State)) {
    let entities: Vec<_> =
        state.entities.iter().map(|(id, body)| Entity { id, body: Bytes::of(body) }).collect();
    receive(&State {
        epoch: state.epoch,
        tick: state.tick,
        processed: state.processed,
        elapsed_ms: millis(state.elapsed),
        is_predicted: state.predicted,
        entities: entities.as_ptr(),
        entity_count: entities.len(),
    });
}

fn lend_outcome(result: &MatchResult, receive: impl FnOnce(&Outcome)) {
    let aborted = terminated(&result.aborted);
    let account = |player: &Participant| (player.seat, terminated(&player.account));
    let accounts: Vec<_> = result.players.iter().map(account).collect();
    let players: Vec<_> =
        accounts.iter().map(|(seat, it)| Player { seat: *seat, account: Text::of(it) }).collect();
    receive(&Outcome {
        match_id: result.match_id,
        tick: result.tick,
        aborted: Text::of(&aborted),
        players: players.as_ptr(),
        player_count: players.len(),
    });
}

pub(super) fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}
