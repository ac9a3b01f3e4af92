//! Runs the game's code behind one message interface, so that it can be in the provider or in a child process.

pub(crate) mod audit;
mod commit_mode;
pub(crate) mod engine;
mod local;
pub(crate) mod loss;
pub(crate) mod process;
mod remote;
pub(crate) mod timing;
mod zone;

use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use crate::abort::{Abort, AbortCause};
use crate::config::{CommitMode, Config, Launcher};
use crate::data::{LoadedData, MatchData};
use crate::game::Match;
use crate::game::remote::{RemoteKind, RemotePush, RemoteRules};
use crate::game::zone::{Layout, Zone, ZoneEvent};
use crate::storage::records::{Entry, Spec};
use crate::view::Frame;
use audit::Audit;
use engine::Engine;
use local::Local;
use process::ChildProcess;
use remote::RemoteEngine;
use timing::{Source, Timing, TimingOf};

/// The constants of a [`Match`] implementation, and a way to run it.
#[derive(Debug, Clone, Copy)]
pub struct MatchType {
    /// [`Match::MODULE`].
    pub module: i32,
    /// [`Match::NAME`].
    pub name: &'static str,
    /// [`Match::BUILD`].
    pub build: &'static str,
    pub(crate) continues: &'static [&'static str],
    pub(crate) timing: Timing,
    pub(crate) commit: Option<CommitMode>,
    pub(crate) commit_every: Option<u32>,
    pub(crate) is_event_driven: bool,
    pub(crate) stops_clock: bool,
    pub(crate) reads_data: bool,
    pub(crate) has_packets: bool,
    /// It is [described at run time](Self::declared_as).
    #[doc(hidden)]
    pub is_raw: bool,
    pub(crate) abandon_after: Option<Duration>,
    pub(crate) matches_per_player: u32,
    pub(crate) seats_max: u32,
    /// [`Match::DURATION_MAX`].
    pub duration_max: Duration,
    pub(crate) content_hash: fn() -> u64,
    pub(crate) winners: fn(&[u8]) -> Vec<u32>,
    pub(crate) engine: fn(Timing) -> Box<dyn Simulate>,
    pub(crate) zone: Option<ZoneType>,
    pub(crate) remote: Option<RemoteKind>,
}

/// The constants of a [`Zone`] implementation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ZoneType {
    pub grace: Duration,
    pub layout: fn(&str) -> Option<Layout>,
}

impl MatchType {
    /// Describes `Z` as a type of zones.
    pub fn of_zone<Z: Zone>() -> Self {
        const { assert!(!Z::EVENT_DRIVEN, "a zone needs a fixed tick rate") };
        const { assert!(!Z::PACKETS, "a zone has no packets") };
        const {
            assert!(!matches!(Z::COMMIT, Some(CommitMode::ResultsOnly)), "a zone has no result; use `EveryN`")
        };
        const {
            assert!(Z::GRACE.as_secs() >= 1, "`Zone::GRACE` must be at least 1 s, in which a player can join")
        };
        // The panic hook logs a panic, which must not hold back the events of the sender.
        let layout = |name: &str| std::panic::catch_unwind(|| Z::layout(name)).unwrap_or_default();
        Self {
            zone: Some(ZoneType { grace: Z::GRACE, layout }),
            engine: |_| Box::new(Engine::<Z>::of_zone(None)),
            ..Self::of::<Z>()
        }
    }

    /// Replaces the constants of a type that serves as several, which are described at run time.
    #[doc(hidden)]
    pub fn declared_as(
        self,
        module: i32,
        name: &'static str,
        duration_max: Duration,
        matches_per_player: u32,
    ) -> Self {
        Self {
            module,
            name,
            duration_max,
            timing: Timing { duration_max, ..self.timing },
            matches_per_player: matches_per_player.clamp(1, 100),
            is_raw: true,
            ..self
        }
    }

    /// Replaces the rules by remote ones, which have a fixed rate. Call it first.
    #[doc(hidden)]
    pub fn run_by(self, remote: Option<RemoteKind>) -> Self {
        let Some(RemoteKind { build, continues, .. }) = remote else { return self };
        Self { build, continues, is_event_driven: false, stops_clock: false, remote, ..self }
    }

    /// Returns whether remote rules replay the log of this earlier build.
    pub(crate) fn continues_log_of(&self, build: &str) -> bool {
        self.remote.is_some() && self.continues.contains(&build)
    }

    /// Like [`declared_as`](Self::declared_as), for the constants of a fixed rate. Each is clamped to its range.
    #[doc(hidden)]
    pub fn ticking_as(
        self,
        tick_rate: u32,
        rewind_max: Duration,
        commit: Option<CommitMode>,
        commit_every: Option<u32>,
    ) -> Self {
        if self.is_event_driven {
            return self;
        }

        let timing = self.timing.ticking_as(tick_rate, rewind_max);
        Self { timing, commit, commit_every: commit_every.map(|ticks| ticks.clamp(2, 1_000)), ..self }
    }

    /// Gives each match the timing of the version of the data with which it has started. Call it last.
    #[doc(hidden)]
    pub fn timed_by(mut self, timing_of: Option<TimingOf>) -> Self {
        let Self { name, is_event_driven, .. } = self;
        self.timing.source = timing_of.map(|timing_of| Source { timing_of, name, is_event_driven });
        self
    }

    /// Returns whether its matches are zones.
    pub fn is_zone(&self) -> bool {
        self.zone.is_some()
    }

    pub(crate) fn unloads(&self) -> bool {
        self.is_event_driven || self.is_zone()
    }

    /// Returns [`Match::EVENT_DRIVEN`].
    pub fn is_event_driven(&self) -> bool {
        self.is_event_driven
    }

    /// Describes `M`.
    pub fn of<M: Match>() -> Self {
        const { assert!(M::TICK_RATE >= 1 && M::TICK_RATE <= 240, "`Match::TICK_RATE` must be 1 to 240") };
        const { assert!(matches!(M::SEATS_MAX, 1..=500), "`Match::SEATS_MAX` must be 1 to 500") };
        const { assert!(matches!(M::MATCHES_PER_PLAYER, 1..=100), "`Match::MATCHES_PER_PLAYER` must be 1 to 100") };
        const { assert!(Engine::<M>::TIMING.rewind_ticks <= 64, "`Match::REWIND_MAX` must be at most 64 ticks") };
        const {
            assert!(
                M::REWIND_MAX.is_zero() || !M::EVENT_DRIVEN,
                "`Match::REWIND_MAX` needs a fixed tick rate"
            )
        };
        const {
            assert!(
                matches!(M::COMMIT_EVERY, None | Some(2..=1_000)),
                "`Match::COMMIT_EVERY` must be 2 to 1,000"
            )
        };
        const { assert!(M::COMMIT.is_none() || !M::EVENT_DRIVEN, "`Match::COMMIT` needs a fixed tick rate") };
        Self {
            module: M::MODULE,
            name: M::NAME,
            build: M::BUILD,
            continues: M::CONTINUES,
            timing: Engine::<M>::TIMING,
            commit: M::COMMIT,
            commit_every: M::COMMIT_EVERY,
            is_event_driven: M::EVENT_DRIVEN,
            stops_clock: M::EVENT_DRIVEN && M::CLOCK_STOPS_IN_DOWNTIME,
            reads_data: M::READS_DATA,
            has_packets: M::PACKETS,
            is_raw: false,
            abandon_after: M::ABANDON_AFTER,
            matches_per_player: M::MATCHES_PER_PLAYER,
            seats_max: M::SEATS_MAX,
            // The panic hook logs a panic, which must not keep a finished match from its settlement.
            winners: |summary| {
                let winners = || M::Summary::decode(summary).map_or(Vec::new(), |it| M::winners(&it));
                std::panic::catch_unwind(winners).unwrap_or_default()
            },
            duration_max: M::DURATION_MAX,
            content_hash: M::content_hash,
            engine: |timing| Box::new(Engine::<M>::with_timing(None, timing)),
            zone: None,
            remote: None,
        }
    }

    pub(crate) fn engine(&self) -> Box<dyn Simulate> {
        match self.remote {
            Some(kind) => Box::new(RemoteEngine::new(kind, self.timing)),
            None => (self.engine)(self.timing),
        }
    }
}

/// The values that Ready compares with the allocation.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Identity {
    #[prost(fixed64, tag = "1")]
    pub instance: u64,
    #[prost(string, tag = "2")]
    pub build: String,
    #[prost(fixed64, tag = "3")]
    pub content: u64,
}

/// A request to the simulation. Its parts run in the order of the fields.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Call {
    /// Starts the match, from `restore` if that is set.
    #[prost(message, optional, boxed, tag = "1")]
    pub start: Option<Box<Spec>>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub restore: Option<Bytes>,
    #[prost(message, repeated, tag = "3")]
    pub entries: Vec<Entry>,
    #[prost(bool, tag = "4")]
    pub tick: bool,
    #[prost(bool, tag = "5")]
    pub view: bool,
    #[prost(bool, tag = "6")]
    pub hash: bool,
    #[prost(bool, tag = "7")]
    pub snapshot: bool,
    /// The data tables for a child process, in a call of their own before the start.
    #[prost(bytes = "bytes", optional, tag = "8")]
    pub bundle: Option<Bytes>,
    /// The build that wrote `restore`, if that must be migrated.
    #[prost(string, optional, tag = "9")]
    pub migrate: Option<String>,
    /// The game clock; 0 in a replay.
    #[prost(uint64, tag = "10")]
    pub date_ms: u64,
    /// The same rules have run this start or tick before, and its inputs have the logged results.
    #[prost(bool, tag = "11")]
    pub is_replay: bool,
    /// A rejected input must not have changed the match. It costs a state hash per input.
    #[prost(bool, tag = "12")]
    pub checks_rejections: bool,
    /// No deadline may be further away than the default duration limit.
    #[prost(bool, tag = "13")]
    pub checks_deadlines: bool,
    /// Requests [`Output::state`].
    #[prost(bool, tag = "14")]
    pub export: bool,
}

/// The response to a [`Call`].
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Output {
    /// The call's entries, with the results of the inputs.
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
    #[prost(bytes = "vec", repeated, tag = "2")]
    pub events: Vec<Vec<u8>>,
    #[prost(bytes = "vec", optional, tag = "3")]
    pub summary: Option<Vec<u8>>,
    #[prost(message, optional, tag = "4")]
    pub frame: Option<Frame>,
    #[prost(fixed64, optional, tag = "5")]
    pub hash: Option<u64>,
    #[prost(bytes = "vec", tag = "6")]
    pub snapshot: Vec<u8>,
    /// Why the snapshot must not be used.
    #[prost(string, optional, tag = "7")]
    pub snapshot_error: Option<String>,
    /// The time spent on the view, the hash and the snapshot.
    #[prost(uint64, tag = "8")]
    pub serialise_nanos: u64,
    /// The earliest deadline, by the match's clock.
    #[prost(uint64, optional, tag = "9")]
    pub deadline_ms: Option<u64>,
    /// The match's clock.
    #[prost(uint64, tag = "10")]
    pub elapsed_ms: u64,
    /// The ledger completes them, and appends them to `events`.
    #[prost(message, repeated, tag = "12")]
    pub zone_events: Vec<ZoneEvent>,
    /// The earliest deadline that has a date.
    #[prost(uint64, optional, tag = "13")]
    pub dated_deadline_ms: Option<u64>,
    /// For each event of a zone's rules, the seat that has caused it, or [`u32::MAX`].
    #[prost(uint32, repeated, tag = "14")]
    pub event_seats: Vec<u32>,
    /// The ledger adds the accounts of those seats.
    #[prost(string, repeated, tag = "15")]
    pub event_accounts: Vec<String>,
    #[prost(uint64, tag = "16")]
    pub tick: u64,
    /// The players that the rules have named, by the index of the event.
    #[prost(btree_map = "uint32, string", tag = "17")]
    pub event_players: std::collections::BTreeMap<u32, String>,
    /// The texts about rejected inputs, by seat.
    #[prost(btree_map = "uint32, string", tag = "18")]
    pub explanations: std::collections::BTreeMap<u32, String>,
    /// The seats whose players the rules have removed. The ledger keeps only those that had one.
    #[prost(uint32, repeated, tag = "19")]
    pub removed: Vec<u32>,
    #[prost(uint32, optional, tag = "20")]
    pub leader: Option<u32>,
    /// With the next field, set by a start if it may differ from the type's.
    #[prost(uint32, optional, tag = "21")]
    pub tick_rate: Option<u32>,
    #[prost(uint64, optional, tag = "22")]
    pub duration_max_ms: Option<u64>,
    /// The state of remote rules, for the hook of an aborted match.
    #[prost(bytes = "vec", tag = "23")]
    pub state: Vec<u8>,
    /// The time of remote rules, without the wait for their process.
    #[prost(uint64, optional, tag = "24")]
    pub rules_nanos: Option<u64>,
    /// With the next two fields, as in [`RemoteOutput`](crate::game::remote::RemoteOutput).
    #[prost(message, repeated, tag = "25")]
    pub pushes: Vec<RemotePush>,
    #[prost(bool, tag = "26")]
    pub refuses_externals: bool,
    #[prost(uint32, tag = "27")]
    pub late_externals: u32,
    /// Set by a start.
    #[prost(uint64, tag = "28")]
    pub players_wait_ms: u64,
}

/// A type-erased [`Engine`].
pub(crate) trait Simulate: Send {
    fn set_data(&mut self, data: LoadedData);

    fn call(&mut self, call: Call) -> Result<Output, Abort>;
}

/// A running simulation. Dropping it stops a child process.
pub(crate) enum Instance {
    Local(Local),
    Remote(Box<RemoteEngine>),
    Child(ChildProcess),
}

impl Instance {
    pub fn local(game: &MatchType) -> Self {
        match game.remote.filter(|_| net::machine::simulator().is_none()) {
            Some(kind) => Self::Remote(Box::new(RemoteEngine::new(kind, game.timing))),
            None => Self::Local(Local::new(game.engine())),
        }
    }

    /// Launches a simulation, and returns the identity that it reports.
    pub async fn launch(
        game: &MatchType,
        config: &Config,
        own: Identity,
        audit: Option<Audit>,
    ) -> Result<(Self, Identity), Abort> {
        match config.launcher {
            Launcher::Provider => Ok((audit.map_or_else(|| Self::local(game), |it| it.launch(game)), own)),
            Launcher::Process => {
                let launched = ChildProcess::launch(config, game, own.instance).await;
                let failed =
                    |error| AbortCause::Crash.because(format!("failed to start a match process: {error}"));
                launched.map(|(child, identity)| (Self::Child(child), identity)).map_err(failed)
            }
        }
    }

    /// Returns `None` for other rules, and in a child process.
    pub fn remote_rules(&self) -> Option<&dyn RemoteRules> {
        if let Self::Remote(engine) = self { engine.rules() } else { None }
    }

    pub async fn set_data(&mut self, data: MatchData) -> Result<(), Abort> {
        match self {
            Self::Local(engine) => engine.set_data(data.loaded),
            Self::Remote(engine) => engine.set_data(data.loaded),
            Self::Child(child) => {
                drop(child.call(&Call { bundle: Some(data.bundle), ..Call::default() }).await?)
            }
        }
        Ok(())
    }

    pub async fn call(&mut self, call: Call) -> Result<Output, Abort> {
        match self {
            Self::Local(engine) => engine.call(call).await,
            Self::Remote(engine) => engine.run(call).await,
            Self::Child(child) => child.call(&call).await,
        }
    }
}
