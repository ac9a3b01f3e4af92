//! The trait that a game implements for one type of match.

mod context;
pub(crate) mod remote;
pub(crate) mod zone;

use std::time::Duration;

use prost::Message;
use wire::arena::Refusal;
use wire::game_code::{ErrorCode, GameCode};

use crate::config::CommitMode;
use crate::view::View;
pub use context::Context;
pub(crate) use context::{Counters, Timeline, decode_turn, encode_turn};

/// The most seats of a match, unless its type raises [`Match::SEATS_MAX`].
pub const SEATS_MAX: u32 = 100;
pub(crate) const DEFAULT_DURATION_MAX: Duration = Duration::from_hours(2);

/// A protobuf message. `()` stands for none.
pub trait MatchMessage: Message + Default + 'static {}

impl<T: Message + Default + 'static> MatchMessage for T {}

/// The rules and the state of a match.
///
/// Every method must be deterministic, because a recovery replays the logged inputs: take time, random numbers and
/// ids only from the [`Context`], do no I/O, and iterate no `HashMap`. A panic aborts this match only.
pub trait Match: Sized + Send + 'static {
    /// The id of the module that serves this match type's clients.
    const MODULE: i32;
    /// The module's name.
    const NAME: &'static str;
    /// The version of the rules. Change it whenever an input would replay differently or the snapshot format changes.
    /// A match moves only to a host of the same build and [content](Self::content_hash), or to one that
    /// [continues](Self::CONTINUES) its build.
    const BUILD: &'static str;
    /// The earlier builds whose matches this one takes over, through [`migrate`](Self::migrate).
    const CONTINUES: &'static [&'static str] = &[];
    /// A tick runs only when an input, another entry or a [deadline](Context::set_deadline) arrives, and always
    /// commits. A match without viewers is unloaded. Do not change it while matches are open.
    const EVENT_DRIVEN: bool = false;
    /// The [clock](Context::elapsed) of an event-driven match stops while the match cannot be played: during a
    /// takeover, while all gateways are drained, and while all hosts are stopped, drained, or cut off from the
    /// gateways or the storage. Switch it off if deadlines must keep their dates, as in an auction. It may be changed
    /// while matches are open. With a fixed rate, the clock counts ticks and so always stops.
    const CLOCK_STOPS_IN_DOWNTIME: bool = true;
    /// Whether the rules read data tables. A match that reads none depends on no version of them.
    const READS_DATA: bool = true;
    /// Ticks per second, 1 to 240.
    const TICK_RATE: u32 = 20;
    /// Replaces `provider.matches.commit`. With [`EveryN`](CommitMode::EveryN), the commits overlap the ticks, so no state
    /// waits for the disk. It needs a fixed tick rate.
    const COMMIT: Option<CommitMode> = None;
    /// Replaces `provider.matches.commit_every`; 2 to 1,000. A crash undoes fewer ticks than this.
    const COMMIT_EVERY: Option<u32> = None;
    /// A match that has run this long is aborted. With the default of 2 hours, a longer
    /// [deadline](Context::set_deadline) aborts the match with a panic under `dev`, in tests and in a simulation.
    const DURATION_MAX: Duration = DEFAULT_DURATION_MAX;
    /// A match without a connected player for this long is aborted. `None` stands for
    /// `provider.matches.abandon_after`, or for no limit in an event-driven match.
    const ABANDON_AFTER: Option<Duration> = None;
    /// The open matches of this type that one account may have, 1 to 100.
    const MATCHES_PER_PLAYER: u32 = 1;
    /// The most seats of a match, up to 500. Above 100, a reply has at most 128 bytes.
    const SEATS_MAX: u32 = SEATS_MAX;
    /// How far [lag compensation](Context::seen_tick) looks back, at most 64 ticks.
    const REWIND_MAX: Duration = Duration::ZERO;
    /// Players may send each other packets, such as for voice or cursors. The host forwards them at once, and the rules
    /// never see them. Zones have none.
    const PACKETS: bool = false;
    /// The codes with which [`apply`](Self::apply) rejects inputs, such as `Foul::CODES`. Generated client types
    /// list them by name.
    const REJECTIONS: &'static [GameCode] = &[];
    /// An external event that follows the finish in its tick is not applied, and its sender gets `ENDED`.
    #[doc(hidden)]
    const SKIPS_LATE_EXTERNALS: bool = false;

    /// The parameters of one match, such as its map; at most 64 KiB.
    type Setup: MatchMessage;
    /// A player's input; at most 1 KiB.
    type Input: MatchMessage;
    /// The reply to an input; at most 1 KiB.
    type Reply: MatchMessage;
    /// One object of a [`View`].
    type Entity: MatchMessage;
    /// An event from the rest of the game, sent with [`Arena::send`](crate::Arena::send); at most 1 KiB.
    type External: MatchMessage;
    /// An event for the rest of the game, such as a reward; see [`Context::emit`].
    type Event: MatchMessage;
    /// The game's part of the result; at most 64 KiB.
    type Summary: MatchMessage;

    /// Returns a hash of the maps and tables that the rules load. It is called once per process.
    fn content_hash() -> u64 {
        0
    }

    /// Creates the state before the first tick.
    ///
    /// # Errors
    ///
    /// An error fails the allocation with this text.
    fn init(cx: &mut Context<Self>, setup: Self::Setup, seats: &[Seat]) -> Result<Self, String>;

    /// Applies an input. All inputs of a tick precede [`tick`](Self::tick).
    ///
    /// # Errors
    ///
    /// The player receives the rejection's code. Changes made before the error would stay, so validate first.
    /// Under `dev`, in tests and in a simulation, such a change aborts the match with a panic.
    fn apply(
        &mut self,
        cx: &mut Context<Self>,
        seat: u32,
        input: Self::Input,
    ) -> Result<Self::Reply, Rejection>;

    /// Advances the state by one tick.
    fn tick(&mut self, cx: &mut Context<Self>);

    /// Adds the entities that players and spectators see.
    fn view(&self, view: &mut View<Self::Entity>);

    /// Encodes everything that affects later ticks, in at most 8 MiB.
    fn snapshot(&self) -> Vec<u8>;

    /// Decodes a [`snapshot`](Self::snapshot).
    ///
    /// # Errors
    ///
    /// An error aborts a match that is being recovered.
    fn restore(snapshot: &[u8]) -> Result<Self, String>;

    /// Converts the snapshot of a build in [`CONTINUES`](Self::CONTINUES).
    ///
    /// # Errors
    ///
    /// After an error or a panic, the match is unchanged and still needs its old build.
    fn migrate(_build: &str, snapshot: &[u8]) -> Result<Self, String> {
        Self::restore(snapshot)
    }

    /// Returns the winning seats of a summary, which operators see. A winner that leaves in the last tick still gets
    /// the result.
    fn winners(_summary: &Self::Summary) -> Vec<u32> {
        Vec::new()
    }

    /// Returns a hash of the state, which every commit stores and a recovery verifies. Override it if a snapshot per
    /// commit is too slow, or if equal states can have different snapshots.
    fn hash(&self) -> u64 {
        base::hash::wide(&self.snapshot()) as u64
    }

    /// Returns the seat that receives the [packets](Self::PACKETS) for the leader.
    fn leader(&self) -> Option<u32> {
        None
    }

    /// Called before the first connection if a lobby has started a match with [packets](Self::PACKETS). `seat` is
    /// that of the lobby's leader.
    fn lobby_started(&mut self, _cx: &mut Context<Self>, _seat: u32) {}

    /// Called when a player joins, disconnects, resumes or leaves.
    fn seat_changed(&mut self, _cx: &mut Context<Self>, _seat: u32, _change: SeatChange<'_>) {}

    /// Called before the first connection of a player that got its seat after the start.
    fn seat_filled(&mut self, _cx: &mut Context<Self>, _number: u32, _seat: &Seat) {}

    /// Called once when a [deadline](Context::set_deadline) has passed, before the other entries of its tick. If it
    /// finishes the match, the inputs of that tick are rejected with `ENDED`.
    fn deadline_passed(&mut self, _cx: &mut Context<Self>, _key: u32) {}

    /// Applies an external event.
    fn external(&mut self, _cx: &mut Context<Self>, _event: Self::External) {}

    /// Returns whether [`Arena::send`](crate::Arena::send) gets `INPUT_INVALID` for every event.
    #[doc(hidden)]
    fn refuses_externals(&self, _cx: &Context<Self>) -> bool {
        false
    }

    /// Called once if the allocation is cancelled after the start. By default the match plays on to its end.
    fn cancelled(&mut self, _cx: &mut Context<Self>) {}
}

/// A seat as it was allocated.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Seat {
    /// Its player; `None` for an open seat or a bot.
    pub account: Option<String>,
    /// The number of its party. The seats of one party have the same.
    pub party: u32,
    /// Its team, from 0.
    pub team: u32,
    /// The rules play this seat.
    pub is_bot: bool,
    /// The amount that [`Hooks::on_entry`](crate::Hooks::on_entry) has recorded.
    pub fee: u64,
    pub(crate) payload: Vec<u8>,
}

impl Seat {
    /// Decodes the player's data, such as its deck. Without any, it returns the default.
    ///
    /// # Errors
    ///
    /// Fails if the data is not a `T`.
    pub fn payload<T: MatchMessage>(&self) -> Result<T, String> {
        T::decode(&self.payload[..]).map_err(|error| format!("failed to decode a seat's payload: {error}"))
    }
}

/// A change of a seat's connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SeatChange<'a> {
    /// This account has joined, for the first time or again. It may not have disconnected in between.
    Connected(&'a str),
    /// The player may still return.
    Disconnected,
    /// The player has left for good, or has lost the seat.
    Left,
}

/// The rejection of an input by the game's rules. Create it from an [`ErrorCode`] with `?` or `into`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rejection(i32);

impl Rejection {
    /// Creates a rejection with a game's code. 0 becomes `INPUT_INVALID`.
    pub fn new(code: i32) -> Self {
        Self(if code == 0 { Refusal::InputInvalid as i32 } else { code })
    }

    /// Returns the code that the player receives.
    pub fn code(self) -> i32 {
        self.0
    }
}

impl<E: ErrorCode> From<E> for Rejection {
    fn from(code: E) -> Self {
        Self::new(code.describe().code)
    }
}
