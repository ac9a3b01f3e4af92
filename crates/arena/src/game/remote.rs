//! The interface of rules that run in another process, a whole tick at a time. Such rules keep their own deadlines, random
//! numbers and past views. Their replay may differ, so every commit that pays has a snapshot.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use node::task::Boxed;

use super::Seat;
use crate::data::LoadedData;

/// The constants of one implementation of [`RemoteRules`].
#[derive(Debug, Clone, Copy)]
pub struct RemoteKind {
    /// As [`Match::BUILD`](crate::Match::BUILD).
    pub build: &'static str,
    /// The builds of a [`Match`](crate::Match) whose snapshots and logs it continues.
    pub continues: &'static [&'static str],
    /// Returns whether this process has all that the rules need. Otherwise its host takes no match.
    pub can_run: fn() -> bool,
    /// Returns the rules of a match that has not started.
    pub create: fn(RemoteStart) -> Result<Box<dyn RemoteRules>, RemoteError>,
}

/// The rules and the state of one match.
pub trait RemoteRules: Send {
    /// Runs one call. The first one also starts the match. The future must not need a runtime.
    fn call(&mut self, call: RemoteCall) -> Boxed<'_, Result<RemoteOutput, RemoteError>>;

    /// Records a CPU profile while the calls go on; `None` before the first call. The future must run to its end.
    fn profile(&self, duration: Duration) -> Option<Boxed<'static, Result<String, String>>>;
}

/// The parameters of a match.
pub struct RemoteStart {
    /// The version with the rules.
    pub data: Option<LoadedData>,
    /// It is the same at each recovery, and differs between matches.
    pub key: u64,
    /// The encoded setup.
    pub setup: Vec<u8>,
    /// The seats as they were allocated.
    pub seats: Vec<Seat>,
    /// The date of the start; 0 for a match of an earlier build.
    pub date_ms: u64,
    /// Ticks per second.
    pub tick_rate: u32,
    /// The number of past views that lag compensation needs.
    pub rewind_ticks: u32,
    /// The first state.
    pub origin: RemoteOrigin,
}

/// Where a match's first state comes from.
pub enum RemoteOrigin {
    /// The rules create it, with this random number.
    Seed(u64),
    /// A [`RemoteOutput::snapshot`].
    Snapshot(Bytes),
    /// The snapshot of a build in [`RemoteKind::continues`].
    Earlier {
        /// Its [`Match::snapshot`](crate::Match::snapshot).
        game: Vec<u8>,
        /// Its last tick.
        tick: u64,
        /// The time of each key, in milliseconds.
        deadlines: BTreeMap<u32, u64>,
        /// The past views in the form of [`RemoteOutput::view`], the oldest first.
        views: Vec<Vec<u8>>,
    },
}

/// A request, whose parts run in the order of the fields.
#[derive(Default)]
pub struct RemoteCall {
    /// Runs a tick with these entries.
    pub tick: Option<Vec<RemoteEntry>>,
    /// The tick is in the log.
    pub is_replay: bool,
    /// A build in [`RemoteKind::continues`] has logged it.
    pub is_earlier: bool,
    /// Requests the view.
    pub view: bool,
    /// Requests a snapshot.
    pub snapshot: bool,
    /// Requests the state for the hook of an aborted match.
    pub export: bool,
}

/// Anything from outside that affects a tick.
#[expect(missing_docs, reason = "they are the arguments of the methods of `Match`")]
pub enum RemoteEntry {
    Input { seat: u32, body: Bytes, seen_tick: u64, logged_code: i32 },
    Connected { seat: u32, filled: Option<Seat> },
    Disconnected { seat: u32 },
    Left { seat: u32 },
    External { body: Bytes },
}

/// The response to a [`RemoteCall`].
pub struct RemoteOutput {
    /// The reply or the code of each input.
    pub results: Vec<Result<Bytes, i32>>,
    /// The texts about rejected inputs, by seat.
    pub explanations: BTreeMap<u32, String>,
    /// The encoded events.
    pub events: Vec<Vec<u8>>,
    /// The encoded summary, if the match has finished.
    pub summary: Option<Vec<u8>>,
    /// The seats whose turn has started.
    pub turn: Option<Vec<u32>>,
    /// The seats whose players the rules have removed.
    pub removed: Vec<u32>,
    /// The one-off messages to the viewers.
    pub pushes: Vec<RemotePush>,
    /// The rules have no function for [`RemoteEntry::External`], so the match refuses those.
    pub refuses_externals: bool,
    /// The number of the tick's last external events that the rules have skipped, since they had finished the match.
    pub late_externals: u32,
    /// The records that `docs/design/rooms.md` describes. Equal states have equal bytes.
    pub view: Bytes,
    /// The snapshot, or why the state has none.
    pub snapshot: Result<Bytes, String>,
    /// The exported state.
    pub state: Vec<u8>,
    /// The time of the rules, without the wait for their process.
    pub took: Duration,
}

/// A message that the connected viewers get before the state of its tick.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RemotePush {
    /// The [`base::TypeId`] of a module's push.
    #[prost(int64, tag = "1")]
    pub type_id: i64,
    /// The encoded message.
    #[prost(bytes = "bytes", tag = "2")]
    pub body: Bytes,
    /// Empty for all. [`u32::MAX`] stands for the spectators.
    #[prost(uint32, repeated, tag = "3")]
    pub seats: Vec<u32>,
}

/// Why a call has failed.
#[derive(Debug)]
pub enum RemoteError {
    /// The rules have failed, so the match cannot go on.
    Rules(String),
    /// They have looped or filled the memory.
    Limit(String),
    /// Their process is gone, and the match can be recovered.
    Process(String),
}
