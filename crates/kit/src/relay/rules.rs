//! The match type `Relay`. Clients receive only states, so each message is an entity until its recipients confirm it.
//!
//! Every limit is per seat, so that no player can use up what the others need. Together they keep the view of a full
//! match below the framework's 256 KiB, beyond which it would be aborted.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::ErrorCode;
use linkstead::arena::{Context, Match, Rejection, Seat, SeatChange, View, Viewer, match_defaults};
use linkstead::requests::GameCode;
use prost::Message;

use crate::common::millis;
use crate::messages::{
    RelayEnd, RelayEntity, RelayInput, RelayMessage, RelayPlayer, RelayRoster, RelaySend, RelaySet,
    RelayValue,
};

const ROSTER_ID: u32 = 0;
const DROPPED_ID: u32 = 1;

/// The unconfirmed messages of one sender. They include its 8 inputs of a tick, so each is in at least one state.
const MESSAGES_MAX: usize = 128;
const MESSAGE_BYTES_MAX: usize = 10 * 1024;
/// The keys that one seat has set last.
const VALUES_MAX: usize = 32;
const VALUE_BYTES_MAX: usize = 4 * 1024;
const KEY_BYTES_MAX: usize = 64;

/// An input costs time in proportion to its size, which allows a seat 62 inputs or 16,000 bytes a second.
const BYTES_PER_MS: u64 = 16;
const COST_MIN_MS: u64 = 16;
/// The cost that a seat may run ahead. It covers the 64 small inputs that a client resends after an outage.
const BURST_MS: u64 = 2_000;

/// How long a lobby's match has no leader while the lobby's leader has not connected.
const HOST_WAIT: Duration = Duration::from_secs(20);

/// The rejections of the match type `Relay`. A rejected input changes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum RelayError {
    /// The player sends too many inputs or bytes; send fewer.
    TooFast = 1_124_201,
    /// The match has no such seat.
    NoSuchSeat = 1_124_202,
    /// Only the leader can end the match, hand over or remove a player.
    NotLeader = 1_124_203,
    /// A key must have 1 to 64 bytes.
    InvalidKey = 1_124_204,
    /// Another player has locked the key.
    KeyLocked = 1_124_205,
    /// The player has set too many keys or bytes of the shared state; remove some.
    TooManyValues = 1_124_206,
    /// Only a connected player can lead.
    NotConnected = 1_124_207,
}

/// The match type that relays messages. Its input is a [`RelayInput`], and its entities are [`RelayEntity`].
///
/// ```no_run
/// use linkstead::arena::Match;
/// use linkstead::client::Client;
/// use linkstead::client::arena::{MatchClient, MatchError};
/// use linkstead_kit::messages::{RelayInput, RelaySend};
/// use linkstead_kit::relay::Relay;
///
/// async fn greet(client: &Client) -> Result<(), MatchError> {
///     let game = MatchClient::join_current(client, Relay::MODULE).await?;
///     let input = RelayInput::default().with_send(RelaySend::default().with_data("hello"));
///     game.input::<()>(&input).await.map(drop)
/// }
/// ```
// This is a stored format, with the messages of `relay.proto` in it.
#[derive(Clone, PartialEq, Message)]
pub struct Relay {
    #[prost(message, repeated, tag = "1")]
    seats: Vec<SeatState>,
    #[prost(uint32, optional, tag = "2")]
    leader: Option<u32>,
    #[prost(uint32, tag = "3")]
    seed: u32,
    /// The ID of the newest message or value. The rates allow fewer than 2³¹ in the longest match.
    #[prost(uint32, tag = "4")]
    last_id: u32,
    /// By entity ID.
    #[prost(btree_map = "uint32, message", tag = "5")]
    values: BTreeMap<u32, RelayValue>,
    /// The oldest first.
    #[prost(message, repeated, tag = "6")]
    messages: Vec<Pending>,
    /// The IDs of the values whose player has left, in the order of leaving. They use the shares of the free seats.
    #[prost(uint32, repeated, tag = "7")]
    inherited: Vec<u32>,
    /// The seat of the lobby's leader, until it connects. No other player leads meanwhile.
    #[prost(uint32, optional, tag = "8")]
    awaited: Option<u32>,
}

#[derive(Clone, PartialEq, Message)]
struct SeatState {
    #[prost(message, required, tag = "1")]
    player: RelayPlayer,
    /// The match time up to which its inputs have used their rate.
    #[prost(uint64, tag = "2")]
    spent_ms: u64,
    /// The number of the last message that was dropped before it confirmed it, or 0.
    #[prost(uint32, tag = "3")]
    dropped: u32,
}

#[derive(Clone, PartialEq, Message)]
struct Pending {
    #[prost(message, required, tag = "1")]
    message: RelayMessage,
    /// One bit for each seat that has yet to confirm it.
    #[prost(uint32, tag = "2")]
    recipients: u32,
}

#[match_defaults]
impl Match for Relay {
    const MODULE: i32 = 11242;
    const NAME: &'static str = "Relay";
    const BUILD: &'static str = "1";
    const EVENT_DRIVEN: bool = true;
    const READS_DATA: bool = false;
    const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);
    const ABANDON_AFTER: Option<Duration> = Some(Duration::from_secs(300));
    const SEATS_MAX: u32 = 16;
    const PACKETS: bool = true;
    const REJECTIONS: &'static [GameCode] = RelayError::CODES;

    type Input = RelayInput;
    type Entity = RelayEntity;
    type Summary = RelayEnd;

    fn init(cx: &mut Context<Self>, _setup: (), seats: &[Seat]) -> Result<Self, String> {
        let seats = seats.iter().map(|seat| {
            let account = seat.account.clone().unwrap_or_default();
            let player = RelayPlayer { account, team: seat.team, is_connected: false };
            SeatState { player, spent_ms: 0, dropped: 0 }
        });
        Ok(Self { seats: seats.collect(), seed: cx.random() as u32, last_id: DROPPED_ID, ..Self::default() })
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, mut input: RelayInput) -> Result<(), Rejection> {
        // The host that has logged this tick did not know these fields.
        if cx.log_edition() == 0 {
            input.lead = None;
            input.remove = None;
        }
        let spent_ms = self.spent_after(seat, &input, millis(cx.elapsed()))?;
        let RelayInput { received, set, send, end, lead, remove } = input;

        let recipients = send.iter().flat_map(|send| &send.to);
        let winners = end.iter().flat_map(|end| &end.winners);
        if recipients.chain(winners).any(|seat| *seat as usize >= self.seats.len()) {
            return Err(RelayError::NoSuchSeat.into());
        }
        if (end.is_some() || lead.is_some() || remove.is_some()) && self.leader != Some(seat) {
            return Err(RelayError::NotLeader.into());
        }
        if remove.is_some_and(|other| other == seat || self.occupied_seats().all(|it| it != other)) {
            return Err(RelayError::NoSuchSeat.into());
        }
        if lead.is_some_and(|other| !self.is_connected(other)) {
            return Err(RelayError::NotConnected.into());
        }

        // This is the last step that can fail.
        self.set_values(seat, set)?;
        self.seats[seat as usize].spent_ms = spent_ms;
        self.confirm(seat, received);
        if let Some(send) = send {
            self.send(seat, send);
        }
        self.leader = lead.or(self.leader);
        remove.into_iter().for_each(|other| cx.remove_player(other));
        if let Some(mut end) = end {
            end.winners.sort_unstable();
            end.winners.dedup();
            cx.finish(end);
        }
        Ok(())
    }

    fn seat_changed(&mut self, cx: &mut Context<Self>, seat: u32, change: SeatChange<'_>) {
        let player = &mut self.seats[seat as usize].player;
        player.is_connected = matches!(change, SeatChange::Connected(_));
        match change {
            SeatChange::Connected(account) => account.clone_into(&mut player.account),
            SeatChange::Left => {
                player.account.clear();
                // The seat's next player must not see this one's messages.
                self.confirm(seat, u32::MAX);
                self.inherit_values(seat);
            }
            _ => {}
        }
        self.trim_inherited();

        if self.awaited == Some(seat) {
            self.awaited = None;
            self.leader = Some(seat);
            cx.cancel_deadline(0);
        }
        self.choose_leader();
        if self.occupied_seats().next().is_none() {
            cx.finish(RelayEnd::default());
        }
    }

    fn lobby_started(&mut self, cx: &mut Context<Self>, seat: u32) {
        self.awaited = Some(seat);
        cx.set_deadline(0, HOST_WAIT);
    }

    fn deadline_passed(&mut self, _: &mut Context<Self>, _: u32) {
        self.awaited = None;
        self.choose_leader();
    }

    fn leader(&self) -> Option<u32> {
        self.leader
    }

    fn view(&self, view: &mut View<RelayEntity>) {
        let players = self.seats.iter().map(|seat| seat.player.clone()).collect();
        let roster = RelayRoster { players, leader: self.leader, seed: self.seed };
        view.add(ROSTER_ID, &RelayEntity::default().with_roster(roster));

        for (seat, state) in (0..).zip(&self.seats).filter(|(_, state)| state.dropped != 0) {
            view.add_to(
                DROPPED_ID,
                &RelayEntity::default().with_dropped(state.dropped),
                [Viewer::Seat(seat)],
            );
        }
        for (id, value) in &self.values {
            view.add(*id, &RelayEntity::default().with_value(value.clone()));
        }
        for Pending { message, recipients } in &self.messages {
            let entity = RelayEntity::default().with_message(message.clone());
            view.add_to(message.number, &entity, seats_of(*recipients).map(Viewer::Seat));
        }
    }

    fn winners(end: &RelayEnd) -> Vec<u32> {
        end.winners.clone()
    }
}

impl Relay {
    /// Keeps a connected leader, so that the lead does not go back and forth.
    fn choose_leader(&mut self) {
        let mut candidates = self.leader.into_iter().chain(0..self.seats.len() as u32);
        self.leader = candidates.find(|seat| self.awaited.is_none() && self.is_connected(*seat));
    }

    fn is_connected(&self, seat: u32) -> bool {
        self.seats.get(seat as usize).is_some_and(|state| state.player.is_connected)
    }

    /// Returns the seat's `spent_ms` after this input, unless that exceeds its rate.
    fn spent_after(&self, seat: u32, input: &RelayInput, now_ms: u64) -> Result<u64, RelayError> {
        let cost_ms = (input.encoded_len() as u64).div_ceil(BYTES_PER_MS).max(COST_MIN_MS);
        let spent_ms = self.seats[seat as usize].spent_ms.max(now_ms) + cost_ms;
        if spent_ms > now_ms + BURST_MS { Err(RelayError::TooFast) } else { Ok(spent_ms) }
    }

    /// Applies all changes, or none.
    fn set_values(&mut self, seat: u32, changes: Vec<RelaySet>) -> Result<(), RelayError> {
        if changes.is_empty() {
            return Ok(());
        }

        let mut values = self.values.clone();
        let mut inherited = self.inherited.clone();
        let mut last_id = self.last_id;
        for RelaySet { key, data, is_locked } in changes {
            if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
                return Err(RelayError::InvalidKey);
            }

            let old = values.iter().find(|(_, value)| value.key == key);
            if old.is_some_and(|(_, old)| old.is_locked && old.seat != seat) && self.leader != Some(seat) {
                return Err(RelayError::KeyLocked);
            }

            let id = old.map_or(last_id + 1, |(id, _)| *id);
            inherited.retain(|other| *other != id);
            if data.is_empty() {
                values.remove(&id);
            } else {
                values.insert(id, RelayValue { key, data, seat, is_locked });
                last_id = last_id.max(id);
            }
        }

        let own = values.iter().filter(|(id, value)| value.seat == seat && !inherited.contains(id));
        if !fits(own.map(|(_, value)| value), 1) {
            return Err(RelayError::TooManyValues);
        }

        self.values = values;
        self.inherited = inherited;
        self.last_id = last_id;
        Ok(())
    }

    /// Keeps a leaving player's values, without their locks and apart from the share of the seat's next player.
    fn inherit_values(&mut self, seat: u32) {
        for (id, value) in &mut self.values {
            if value.seat == seat && !self.inherited.contains(id) {
                value.is_locked = false;
                self.inherited.push(*id);
            }
        }
    }

    /// They have one more share than there are free seats in the largest match.
    fn trim_inherited(&mut self) {
        let shares = Self::SEATS_MAX as usize + 1 - self.occupied_seats().count();
        while !fits(self.inherited.iter().filter_map(|id| self.values.get(id)), shares) {
            self.values.remove(&self.inherited.remove(0));
        }
    }

    /// Removes a seat from the recipients of the messages up to this number.
    fn confirm(&mut self, seat: u32, number: u32) {
        for pending in self.messages.iter_mut().take_while(|pending| pending.message.number <= number) {
            pending.recipients &= !(1 << seat);
        }
        self.messages.retain(|pending| pending.recipients != 0);

        let state = &mut self.seats[seat as usize];
        if state.dropped <= number {
            state.dropped = 0;
        }
    }

    fn send(&mut self, seat: u32, send: RelaySend) {
        let RelaySend { code, data, to } = send;
        let recipients = self.occupied_seats().filter(|seat| to.is_empty() || to.contains(seat));
        let recipients = recipients.fold(0, |bits, seat| bits | 1 << seat);
        if recipients == 0 {
            return;
        }

        self.last_id += 1;
        let message = RelayMessage { number: self.last_id, seat, code, data, is_private: !to.is_empty() };
        self.messages.push(Pending { message, recipients });

        while let Some(at) = self.excess_message(seat) {
            let Pending { message, recipients } = self.messages.remove(at);
            for recipient in seats_of(recipients) {
                let state = &mut self.seats[recipient as usize];
                state.dropped = state.dropped.max(message.number);
            }
        }
    }

    /// Returns the position of a sender's oldest message, if its messages exceed their limits.
    fn excess_message(&self, seat: u32) -> Option<usize> {
        let is_own = |pending: &Pending| pending.message.seat == seat;
        let sizes = self.messages.iter().filter(|it| is_own(it)).map(|it| it.message.encoded_len());
        let is_over = sizes.clone().count() > MESSAGES_MAX || sizes.sum::<usize>() > MESSAGE_BYTES_MAX;
        self.messages.iter().position(is_own).filter(|_| is_over)
    }

    fn occupied_seats(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.seats).filter(|(_, state)| !state.player.account.is_empty()).map(|(seat, _)| seat)
    }
}

fn seats_of(bits: u32) -> impl Iterator<Item = u32> {
    (0..Relay::SEATS_MAX).filter(move |seat| bits >> seat & 1 == 1)
}

/// Returns whether values stay within the limits of this many seats.
fn fits<'a>(values: impl Iterator<Item = &'a RelayValue> + Clone, seats: usize) -> bool {
    let bytes: usize = values.clone().map(|it| it.key.len() + it.data.len()).sum();
    values.count() <= seats * VALUES_MAX && bytes <= seats * VALUE_BYTES_MAX
}
