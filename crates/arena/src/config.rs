//! The `[provider.matches]` section.

use std::collections::BTreeMap;
use std::time::Duration;

use node::config::{BadSetting, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Authoritative matches, for a game that has them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Config {
    /// Matches of each type that this provider hosts, at most 10,000. With 0 it only allocates and routes.
    pub capacity: u32,
    /// When a match commits: `every_tick`, `every_n` (at least every `commit_every` ticks) or `results_only`.
    pub commit: CommitMode,
    /// The most ticks between two commits in mode `every_n`, 2 to 1,000. A crash undoes fewer than this.
    pub commit_every: u32,
    /// The commits of single match types, by their names.
    pub types: BTreeMap<String, TypeConfig>,
    /// The seats of the matches that tick and commit together, 1 to 100,000. Fewer lower the latency and cost more commits.
    pub slot_seats: u32,
    /// Ticks between two snapshots, 1 to 100,000. A recovery replays about this many.
    pub snapshot_every: u32,
    /// How long this host's heartbeat may be missing before others take its matches, 500 ms to 5 min.
    pub lease: Time,
    /// Where the game's code runs: `provider` (in this process) or `process` (one child process per match).
    pub launcher: Launcher,
    /// The program and first arguments of a child process. Empty: this program.
    pub command: Vec<String>,
    /// How long a start may take, and how long a child process may take for one tick.
    pub start_timeout: Time,
    /// How long a join ticket is valid.
    pub ticket_life: Time,
    /// A match without a connected player for this long is aborted.
    pub abandon_after: Time,
    /// A match that no host of its region and build takes over for this long is aborted. Zones ignore it.
    pub orphan_timeout: Time,
    /// A host takes no new matches while a quarter of its replies are later than this, from when their tick is due.
    pub tick_delay_max: Time,
    /// The longest time between two states while a host with late replies skips some, at most 500 ms. With 0 it skips none.
    pub state_gap_max: Time,
    /// Spectators of one match, at most 1,000.
    pub spectators_max: u32,
    /// Do not truncate the log at snapshots, so that `match replay` starts at the first tick. Zones ignore it.
    pub keep_log: bool,
    /// How long the log and the snapshot of an ended match are stored. Results are stored indefinitely.
    pub replay_retention: Time,
    /// How long a request id still returns its allocation after that has ended.
    pub allocation_retention: Time,
    /// A zone sets an event aside for an operator if `on_event` refuses it, instead of retrying it for ever.
    pub set_aside_refused_events: bool,
}

/// The settings of one match type. They override its code.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct TypeConfig {
    /// Replaces `provider.matches.commit`. With `every_n`, the commits overlap the ticks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<CommitMode>,
    /// Replaces `provider.matches.commit_every`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_every: Option<u32>,
}

/// The frequency of a match's commits, which decides the cost of a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum CommitMode {
    /// Players see only durable ticks. A crash undoes nothing that they have seen.
    EveryTick,
    /// States between commits are predicted, and replies wait for the commit. A crash undoes the predicted ticks,
    /// and clients resend their inputs.
    EveryN,
    /// States and replies are predicted, and events commit with the result. A crash aborts the match.
    ResultsOnly,
}

/// Where the game's code runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Launcher {
    /// In the provider.
    Provider,
    /// In one child process per match.
    Process,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            capacity: 256,
            commit: CommitMode::EveryTick,
            commit_every: 5,
            types: BTreeMap::new(),
            slot_seats: 640,
            snapshot_every: 200,
            lease: Time::secs(5),
            launcher: Launcher::Provider,
            command: Vec::new(),
            start_timeout: Time::secs(10),
            ticket_life: Time::secs(30),
            abandon_after: Time::secs(60),
            orphan_timeout: Time::secs(300),
            tick_delay_max: Time::millis(250),
            state_gap_max: Time::millis(200),
            spectators_max: 64,
            keep_log: false,
            replay_retention: Time::secs(3_600),
            allocation_retention: Time::secs(7 * 24 * 3_600),
            set_aside_refused_events: true,
        }
    }
}

impl Config {
    /// Validates the settings.
    ///
    /// # Errors
    ///
    /// Names the first invalid key.
    pub fn check(&self) -> Result<(), BadSetting> {
        let require = |holds: bool, key, why| match holds {
            true => Ok(()),
            false => Err(BadSetting::new("provider.matches", key, why)),
        };
        require(self.capacity <= 10_000, "capacity", "it must be at most 10,000")?;
        require((2..=1_000).contains(&self.commit_every), "commit_every", "it must be 2 to 1,000")?;
        self.check_types()?;
        require((1..=100_000).contains(&self.slot_seats), "slot_seats", "it must be 1 to 100,000")?;
        require((1..=100_000).contains(&self.snapshot_every), "snapshot_every", "it must be 1 to 100,000")?;
        let lease = Duration::from_millis(500)..=Duration::from_secs(300);
        require(lease.contains(&duration(self.lease)), "lease", "it must be 500 ms to 5 min")?;
        require(self.spectators_max <= 1_000, "spectators_max", "it must be at most 1,000")?;
        // A client joins again after a second without a state.
        let is_short = duration(self.state_gap_max) <= Duration::from_millis(500);
        require(is_short, "state_gap_max", "it must be at most 500 ms")?;
        let has_launcher = cfg!(unix) || self.launcher != Launcher::Process;
        require(
            has_launcher,
            "launcher",
            "`process` needs Linux or macOS; on Windows, set it to `provider`",
        )?;
        let program = self.command.first();
        require(program.is_none_or(|it| !it.is_empty()), "command", "its first item must name a program")?;
        let periods = [
            ("start_timeout", self.start_timeout),
            ("ticket_life", self.ticket_life),
            ("abandon_after", self.abandon_after),
            ("orphan_timeout", self.orphan_timeout),
            ("tick_delay_max", self.tick_delay_max),
            ("replay_retention", self.replay_retention),
            ("allocation_retention", self.allocation_retention),
        ];
        let allowed = Duration::from_millis(10)..=Duration::from_secs(366 * 24 * 3_600);
        periods.into_iter().try_for_each(|(key, period)| {
            require(allowed.contains(&duration(period)), key, "it must be 10 ms to 366 days")
        })
    }

    fn check_types(&self) -> Result<(), BadSetting> {
        for (name, own) in &self.types {
            if own.commit_every.is_some_and(|ticks| !(2..=1_000).contains(&ticks)) {
                let key = format!("types.{name}.commit_every");
                return Err(BadSetting::new("provider.matches", &key, "it must be 2 to 1,000"));
            }

            if let Some(other) = self.types.keys().find(|it| *it < name && it.eq_ignore_ascii_case(name)) {
                let why = format!(
                    "the type also has settings as `{other}`; use one spelling, in lower case if one is an environment variable"
                );
                return Err(BadSetting::new("provider.matches", &format!("types.{name}"), why));
            }
        }
        Ok(())
    }

    /// Returns the settings of a type by its name. An environment variable gives that in lower case.
    pub(crate) fn of_type(&self, name: &str) -> Option<&TypeConfig> {
        self.types.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, own)| own)
    }

    /// Returns the ticks per commit of a mode; 0 if only the result commits.
    pub(crate) fn ticks_per_commit(&self, mode: CommitMode) -> u32 {
        match mode {
            CommitMode::EveryTick => 1,
            CommitMode::EveryN => self.commit_every,
            CommitMode::ResultsOnly => 0,
        }
    }
}

pub(crate) fn duration(time: Time) -> Duration {
    time.span().into()
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(crate) fn unix_millis(time: std::time::SystemTime) -> u64 {
    millis(time.duration_since(std::time::UNIX_EPOCH).unwrap_or_default())
}
