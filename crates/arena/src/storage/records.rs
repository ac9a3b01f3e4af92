//! The stored messages of running and ended matches. Their tags are part of the storage format.

use bytes::Bytes;
use prost::Message;
use tables::Shape;
use wire::arena::message::MatchResult;

pub(crate) use super::host_record::HostRecord;
use super::zone::ZoneHead;
use crate::game::Seat;

/// The immutable parameters of a match.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Spec {
    #[prost(message, repeated, tag = "1")]
    pub seats: Vec<SeatSpec>,
    #[prost(bytes = "vec", tag = "2")]
    pub setup: Vec<u8>,
    #[prost(fixed64, tag = "3")]
    pub seed: u64,
    /// The key of its join tickets.
    #[prost(bytes = "vec", tag = "4")]
    pub secret: Vec<u8>,
    /// 0 if only the result commits.
    #[prost(uint32, tag = "5")]
    pub ticks_per_commit: u32,
    /// Empty for any region.
    #[prost(string, tag = "6")]
    pub region: String,
    /// Any account may watch it and read its result.
    #[prost(bool, tag = "7")]
    pub public: bool,
    /// The date of a zone's `init`, or of the start of remote rules, by the game clock.
    #[prost(uint64, tag = "8")]
    pub date_ms: u64,
    /// With the next two fields, a setting of the host. A replay must not depend on them, since an earlier release
    /// may have run the match without them. 0 is no limit.
    #[prost(uint64, tag = "9")]
    pub absence_max_ms: u64,
    /// 0 is the default.
    #[prost(uint32, tag = "10")]
    pub packet_bytes_per_second: u32,
    /// The first tick has the entry [`Lobby`](EntryKind::Lobby).
    #[prost(bool, tag = "11")]
    pub is_led_by_lobby: bool,
    /// Its random numbers are hashes. Those of a match that 1859de7 has started, or may take over, are SplitMix64.
    #[prost(bool, tag = "12")]
    pub hashes_random: bool,
}

/// A seat; its account is empty while it is open.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct SeatSpec {
    #[prost(string, tag = "1")]
    pub account: String,
    #[prost(uint32, tag = "2")]
    pub party: u32,
    #[prost(uint32, tag = "3")]
    pub team: u32,
    #[prost(bool, tag = "4")]
    pub is_bot: bool,
    /// The payload of the request or party.
    #[prost(bytes = "vec", tag = "5")]
    pub choice: Vec<u8>,
    /// The payload by which the entry hook has replaced it.
    #[prost(bytes = "vec", optional, tag = "6")]
    pub payload: Option<Vec<u8>>,
    #[prost(uint64, tag = "7")]
    pub fee: u64,
    /// For a seat that was filled after the allocation, a serial number below those of its player's tickets, and above
    /// all earlier ones; otherwise 0.
    #[prost(uint64, tag = "8")]
    pub first_ticket: u64,
    /// For such a seat, the time by the game clock at which it was filled; 0 if an earlier release did that.
    #[prost(uint64, tag = "9")]
    pub seated_ms: u64,
}

/// The ownership and the progress of a match. Every write of the match is conditional on the version of this record.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Head {
    /// With the next two fields, the owner.
    #[prost(string, tag = "1")]
    pub node: String,
    #[prost(uint64, tag = "2")]
    pub incarnation: u64,
    #[prost(uint64, tag = "3")]
    pub epoch: u64,
    #[prost(uint64, tag = "4")]
    pub generation: u64,
    #[prost(string, tag = "5")]
    pub build: String,
    #[prost(fixed64, tag = "6")]
    pub content: u64,
    #[prost(string, tag = "7")]
    pub region: String,
    /// The last durable tick.
    #[prost(uint64, tag = "8")]
    pub tick: u64,
    /// The state hash after that tick.
    #[prost(fixed64, tag = "9")]
    pub hash: u64,
    /// The number of committed events.
    #[prost(uint64, tag = "10")]
    pub events: u64,
    /// The published snapshot. Without one, a recovery starts from the spec.
    #[prost(message, optional, tag = "11")]
    pub snapshot: Option<SnapshotRef>,
    /// The allocation is known to be Ready.
    #[prost(bool, tag = "12")]
    pub ready: bool,
    /// Ticks are logged, so a successor can recover the match.
    #[prost(bool, tag = "13")]
    pub logged: bool,
    /// The owner has stopped, and no successor has claimed the match yet.
    #[prost(bool, tag = "14")]
    pub released: bool,
    /// The host that should take a released match; empty for any.
    #[prost(string, tag = "15")]
    pub successor: String,
    /// The result is stored, and only the settlement remains.
    #[prost(bool, tag = "16")]
    pub ended: bool,
    /// Crashes of its child process since the last snapshot.
    #[prost(uint32, tag = "17")]
    pub crashes: u32,
    /// Log segments before the snapshot have been removed.
    #[prost(bool, tag = "18")]
    pub truncated: bool,
    /// No tick has run since the release, so the match can be resumed even without a log.
    #[prost(bool, tag = "19")]
    pub frozen: bool,
    /// Each seat's session and its last processed input, in pairs. A result needs them even if the state is lost.
    #[prost(uint64, repeated, tag = "20")]
    pub progress: Vec<u64>,
    /// The hash of the data tables that it started with; empty for none.
    #[prost(string, tag = "21")]
    pub data: String,
    /// When an event-driven match started, by the game clock, plus the time for which its clock has stopped;
    /// otherwise 0.
    #[prost(uint64, tag = "22")]
    pub started_ms: u64,
    /// When an event-driven match last had a connected player, from its start.
    #[prost(uint64, tag = "23")]
    pub attended_ms: u64,
    /// When an unloaded match must be loaded, by the game clock; otherwise 0.
    #[prost(uint64, tag = "24")]
    pub wake_ms: u64,
    /// The latest change of its build.
    #[prost(message, optional, boxed, tag = "25")]
    pub migration: Option<Box<Migration>>,
    /// Set if its clock stops in downtime.
    #[prost(message, optional, tag = "26")]
    pub clock: Option<ClockReading>,
    #[prost(message, optional, boxed, tag = "27")]
    pub zone: Option<Box<ZoneHead>>,
    /// The usual time of its rules and its view in one tick, for operators; 0 if it is unknown.
    #[prost(uint32, tag = "28")]
    pub tick_micros: u32,
    /// The IDs of the latest external events that it has committed, for the result of a match that cannot be restored.
    #[prost(fixed64, repeated, tag = "29")]
    pub latest_externals: Vec<u64>,
}

/// The clock of a match, and the uptime of its region at the same moment.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct ClockReading {
    #[prost(uint64, tag = "1")]
    pub elapsed_ms: u64,
    #[prost(message, required, tag = "2")]
    pub uptime: Uptime,
}

/// For how long a region has had hosts. Only differences have a meaning.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Uptime {
    /// The time with an available host, in which a loaded match can be played.
    #[prost(uint64, tag = "1")]
    pub available_us: u64,
    /// The time in which such a host also had capacity to load a match.
    #[prost(uint64, tag = "2")]
    pub loadable_us: u64,
}

/// A change of the build between two ticks. A replay from `snapshot` repeats it.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Migration {
    /// The build that wrote the snapshot.
    #[prost(string, tag = "1")]
    pub from: String,
    #[prost(message, required, tag = "2")]
    pub snapshot: SnapshotRef,
    /// The state hash afterwards.
    #[prost(fixed64, tag = "3")]
    pub hash: u64,
}

/// The key and the checksum of a snapshot.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct SnapshotRef {
    #[prost(uint64, tag = "1")]
    pub epoch: u64,
    #[prost(uint64, tag = "2")]
    pub tick: u64,
    #[prost(uint32, tag = "3")]
    pub parts: u32,
    #[prost(fixed64, tag = "4")]
    pub checksum: u64,
}

/// The ticks of one commit that have entries. A commit without any has no segment.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct LogSegment {
    #[prost(message, repeated, tag = "1")]
    pub ticks: Vec<LoggedTick>,
    /// The commit's last tick.
    #[prost(uint64, tag = "2")]
    pub last: u64,
    /// The state hash after that tick.
    #[prost(fixed64, tag = "3")]
    pub hash: u64,
}

/// The entries of a tick, in the order in which they were applied.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct LoggedTick {
    #[prost(uint64, tag = "1")]
    pub tick: u64,
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<Entry>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub(crate) enum EntryKind {
    Input = 0,
    Connect = 1,
    Disconnect = 2,
    Leave = 3,
    External = 4,
    Cancel = 5,
    /// The last entry of each event-driven tick. Its seat is the [edition](LOG_EDITION) of the host that logged it.
    Time = 6,
    /// With the next two, a zone's mail under its number. The rules do not get an arrival or message with a code.
    Arrive = 7,
    Message = 8,
    /// Its code is the cause. Without a number, it is no mail.
    Evict = 9,
    /// Closes a seat's input session.
    Restart = 10,
    /// The time for which a zone has slept.
    Wake = 11,
    /// The hash of new data tables.
    Data = 12,
    /// Marks a tick that only evicts players.
    Close = 13,
    /// The last entry of a zone's tick that has used the date.
    Date = 14,
    /// Refunds a seat's payment for an input that can no longer arrive.
    Refund = 15,
    /// Names the seat of the lobby's leader.
    Lobby = 16,
}

/// Earlier releases have logged 0. The relay needs it to replay an input with fields that those have ignored.
pub(crate) const LOG_EDITION: u32 = 1;

/// Whether an input has a price.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub(crate) enum Price {
    Free = 0,
    Paid = 1,
    /// The entry has the code of the refusal, and the rules do not get it.
    Unpaid = 2,
}

/// A committed event. Without an account, it has the encoding of its bytes alone.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct StoredEvent {
    #[prost(bytes = "vec", tag = "1")]
    pub body: Vec<u8>,
    /// In a zone, the player whose input, entry or exit has emitted it, or that the rules have named; otherwise empty.
    #[prost(string, tag = "2")]
    pub account: String,
    /// The rules have named the player, which may never have been in a zone.
    #[prost(bool, tag = "3")]
    pub is_named: bool,
}

/// Anything from outside that affects a tick.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Entry {
    #[prost(enumeration = "EntryKind", tag = "1")]
    pub kind: i32,
    #[prost(uint32, tag = "2")]
    pub seat: u32,
    /// The number of an input, the id of an external event, or the time in milliseconds.
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    /// An input, an external event, or the [`SeatSpec`] of a player that is new to the match.
    #[prost(bytes = "bytes", tag = "4")]
    pub body: Bytes,
    /// With the next field, the result of an input.
    #[prost(sint32, tag = "5")]
    pub code: i32,
    #[prost(bytes = "bytes", tag = "6")]
    pub reply: Bytes,
    #[prost(message, optional, boxed, tag = "7")]
    pub admission: Option<Box<Admission>>,
    /// The tick that an input's player saw. The simulation clamps it before it is logged.
    #[prost(uint64, tag = "8")]
    pub seen_tick: u64,
    #[prost(enumeration = "Price", tag = "9")]
    pub price: i32,
    /// The input has its code, and the rules do not get it, because its player sends too many.
    #[prost(bool, tag = "10")]
    pub is_dropped: bool,
}

/// An admitted join.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Admission {
    #[prost(string, tag = "1")]
    pub account: String,
    /// The ticket's serial number.
    #[prost(uint64, tag = "2")]
    pub session: u64,
    #[prost(fixed64, tag = "3")]
    pub client: u64,
    /// With the next two fields, the connection. A successor routes it to itself.
    #[prost(string, tag = "4")]
    pub linkd: String,
    #[prost(uint64, tag = "5")]
    pub linkd_epoch: u64,
    #[prost(uint64, tag = "6")]
    pub sid: u64,
}

/// A result, with the data for access control and replay.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct StoredResult {
    #[prost(message, required, tag = "1")]
    pub result: MatchResult,
    #[prost(bool, tag = "2")]
    pub public: bool,
    /// The final head.
    #[prost(message, required, tag = "3")]
    pub head: Head,
    /// Why it was aborted. Unlike the result, it never reaches a client.
    #[prost(string, tag = "4")]
    pub details: String,
    /// The last committed state of remote rules that were aborted.
    #[prost(bytes = "bytes", optional, tag = "5")]
    pub state: Option<Bytes>,
    /// The IDs of the external events that it has applied.
    #[prost(fixed64, repeated, tag = "6")]
    pub externals: Vec<u64>,
}

impl SeatSpec {
    pub fn is_open(&self) -> bool {
        self.account.is_empty() && !self.is_bot
    }

    pub fn payload_bytes(&self) -> &[u8] {
        self.payload.as_ref().unwrap_or(&self.choice)
    }

    pub fn describe(&self) -> Seat {
        let Self { party, team, is_bot, fee, .. } = *self;
        let account = Some(self.account.clone()).filter(|account| !account.is_empty());
        Seat { account, party, team, is_bot, fee, payload: self.payload_bytes().to_vec() }
    }
}

impl Head {
    /// Returns the migration that a replay from `snapshot` begins with.
    pub fn migration_of(&self, snapshot: Option<SnapshotRef>) -> Option<&Migration> {
        self.migration.as_deref().filter(|migration| Some(migration.snapshot) == snapshot)
    }

    /// Returns the snapshot if this build wrote it at the last tick. Another build cannot replay the log.
    pub fn final_snapshot(&self) -> Option<SnapshotRef> {
        self.snapshot.filter(|it| it.tick == self.tick && self.migration_of(self.snapshot).is_none())
    }

    /// Returns the earliest snapshot from which this build can replay the log; `None` for the start.
    pub fn replay_start(&self) -> Option<SnapshotRef> {
        if self.truncated { self.snapshot } else { self.migration.as_ref().map(|it| it.snapshot) }
    }
}

impl Entry {
    pub fn new(kind: EntryKind, seat: u32) -> Self {
        Self { kind: kind.into(), seat, ..Self::default() }
    }

    pub fn time(clock_ms: u64) -> Self {
        Self { sequence: clock_ms, ..Self::new(EntryKind::Time, LOG_EDITION) }
    }
}
