//! The messages between a provider and a worker, which `docs/design/rooms.md` explains. Both are of one build, so only
//! [`Reply::snapshot`] is a stored format.

use bytes::Bytes;
use prost::Message;

/// Each request gets one [`Reply`], in order. Its parts run in the order of the fields.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Request {
    #[prost(uint32, tag = "1")]
    pub room: u32,
    #[prost(message, optional, boxed, tag = "2")]
    pub load: Option<Box<Load>>,
    #[prost(message, optional, boxed, tag = "3")]
    pub start: Option<Box<Start>>,
    #[prost(message, optional, tag = "4")]
    pub tick: Option<Tick>,
    #[prost(bool, tag = "5")]
    pub view: bool,
    #[prost(bool, tag = "6")]
    pub snapshot: bool,
    /// Requests [`Reply::state`].
    #[prost(bool, tag = "7")]
    pub export: bool,
    #[prost(bool, tag = "8")]
    pub close: bool,
    /// A version that no room uses any more.
    #[prost(uint32, tag = "9")]
    pub unload: u32,
    #[prost(enumeration = "Profile", tag = "10")]
    pub profile: i32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub(super) enum Profile {
    Unchanged = 0,
    Start = 1,
    Stop = 2,
}

/// One version of the code and the data tables.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Load {
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(string, tag = "2")]
    pub code: String,
    /// Only for a debugger.
    #[prost(string, tag = "3")]
    pub source_map: String,
    /// With the next field, JSON.
    #[prost(string, tag = "4")]
    pub schema: String,
    #[prost(string, tag = "5")]
    pub tables: String,
    /// The bundle has the current edition.
    #[prost(bool, tag = "6")]
    pub is_current: bool,
}

/// Creates a room from one of `init`, `snapshot` and `legacy`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Start {
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub tick_rate: u32,
    #[prost(uint32, tag = "4")]
    pub rewind_ticks: u32,
    #[prost(uint32, tag = "5")]
    pub seat_count: u32,
    /// The date of tick 0.
    #[prost(double, tag = "6")]
    pub start_ms: f64,
    /// Enables the costly checks of development.
    #[prost(bool, tag = "7")]
    pub checks: bool,
    #[prost(message, optional, tag = "8")]
    pub init: Option<Init>,
    #[prost(bytes = "bytes", tag = "9")]
    pub snapshot: Bytes,
    #[prost(message, optional, tag = "10")]
    pub legacy: Option<Legacy>,
    /// Other code has written `snapshot`, so it may lack fields.
    #[prost(bool, tag = "11")]
    pub is_reloaded: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Init {
    #[prost(fixed64, tag = "1")]
    pub seed: u64,
    #[prost(bytes = "vec", tag = "2")]
    pub setup: Vec<u8>,
    #[prost(message, repeated, tag = "3")]
    pub seats: Vec<Seat>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Seat {
    #[prost(string, optional, tag = "1")]
    pub account: Option<String>,
    #[prost(uint32, tag = "2")]
    pub team: u32,
    #[prost(bool, tag = "3")]
    pub is_bot: bool,
    #[prost(bytes = "vec", tag = "4")]
    pub payload: Vec<u8>,
}

/// A snapshot of 1859de7.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Legacy {
    /// The state message.
    #[prost(bytes = "vec", tag = "1")]
    pub state: Vec<u8>,
    #[prost(fixed64, tag = "2")]
    pub seed: u64,
    #[prost(uint64, tag = "3")]
    pub rolls: u64,
    #[prost(uint64, tag = "4")]
    pub crypto_draws: u64,
    #[prost(uint64, tag = "5")]
    pub tick: u64,
    #[prost(message, repeated, tag = "6")]
    pub deadlines: Vec<Deadline>,
    /// The oldest is the first, and the last is that of `tick`.
    #[prost(bytes = "vec", repeated, tag = "7")]
    pub views: Vec<Vec<u8>>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Deadline {
    #[prost(uint32, tag = "1")]
    pub key: u32,
    #[prost(uint64, tag = "2")]
    pub due_ms: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Tick {
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
    #[prost(bool, tag = "2")]
    pub is_replay: bool,
    /// 1859de7 has logged the tick, so the state first passes through its message.
    #[prost(bool, tag = "3")]
    pub rounds: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Entry {
    #[prost(enumeration = "EntryKind", tag = "1")]
    pub kind: i32,
    #[prost(uint32, tag = "2")]
    pub seat: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub body: Bytes,
    /// 0 is the previous tick.
    #[prost(uint64, tag = "4")]
    pub seen_tick: u64,
    /// In a replay, an input with a code must change nothing.
    #[prost(sint32, tag = "5")]
    pub logged_code: i32,
    /// The player is new to the room.
    #[prost(message, optional, tag = "6")]
    pub filled: Option<Seat>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub(super) enum EntryKind {
    Input = 0,
    Connected = 1,
    Disconnected = 2,
    Left = 3,
    Message = 4,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Reply {
    /// The room cannot go on.
    #[prost(message, optional, tag = "1")]
    pub failure: Option<Failure>,
    /// One for each input.
    #[prost(message, repeated, tag = "2")]
    pub results: Vec<InputResult>,
    #[prost(bytes = "vec", repeated, tag = "3")]
    pub events: Vec<Vec<u8>>,
    /// With the winners as a further field.
    #[prost(bytes = "vec", optional, tag = "4")]
    pub summary: Option<Vec<u8>>,
    #[prost(message, optional, tag = "5")]
    pub turn: Option<Turn>,
    #[prost(uint32, repeated, tag = "6")]
    pub removed: Vec<u32>,
    #[prost(bytes = "bytes", tag = "7")]
    pub view: Bytes,
    #[prost(bytes = "bytes", tag = "8")]
    pub snapshot: Bytes,
    #[prost(message, optional, tag = "9")]
    pub snapshot_error: Option<Failure>,
    /// The parts of the state that fit its message.
    #[prost(bytes = "vec", tag = "10")]
    pub state: Vec<u8>,
    #[prost(message, repeated, tag = "11")]
    pub lines: Vec<Line>,
    /// The room goes on, except in a test.
    #[prost(message, repeated, tag = "12")]
    pub mistakes: Vec<Failure>,
    /// The time that the request has taken.
    #[prost(uint32, tag = "13")]
    pub micros: u32,
    /// The worker's resident bytes, or 0 if it has just reported them.
    #[prost(uint64, tag = "14")]
    pub rss: u64,
    /// The JSON of a `.cpuprofile`.
    #[prost(string, tag = "15")]
    pub profile: String,
    /// The errors that `onError` has handled.
    #[prost(message, repeated, tag = "16")]
    pub handled: Vec<Failure>,
    #[prost(message, repeated, tag = "17")]
    pub pushes: Vec<Push>,
    /// The number of the tick's last messages that came after the room had finished.
    #[prost(uint32, tag = "18")]
    pub late_messages: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Push {
    /// The full name of its message.
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bytes = "bytes", tag = "2")]
    pub body: Bytes,
    /// Empty for all.
    #[prost(uint32, repeated, tag = "3")]
    pub viewers: Vec<u32>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct InputResult {
    /// The number of a game's error.
    #[prost(sint32, tag = "1")]
    pub code: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub reply: Bytes,
    #[prost(enumeration = "Refused", tag = "3")]
    pub refusal: i32,
    #[prost(message, optional, tag = "4")]
    pub error: Option<Failure>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub(super) enum Refused {
    No = 0,
    /// The input does not decode, or has a number that is not finite.
    Malformed = 1,
    /// `apply` has thrown something other than a game's error.
    Failed = 2,
    /// A deadline of this tick has finished the room.
    Ended = 3,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Failure {
    #[prost(string, tag = "1")]
    pub rule: String,
    #[prost(string, tag = "2")]
    pub text: String,
    /// V8's stack trace, with the positions in the bundle.
    #[prost(string, tag = "3")]
    pub stack: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Turn {
    #[prost(uint32, repeated, tag = "1")]
    pub seats: Vec<u32>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Line {
    #[prost(string, tag = "1")]
    pub level: String,
    #[prost(string, tag = "2")]
    pub text: String,
    #[prost(string, tag = "3")]
    pub rule: String,
}
