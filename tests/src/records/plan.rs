//! Derives a cluster shape and a fault schedule from a seed. A setting selects the kinds of fault; most are
//! named after their scenario.

mod fault;

use std::fmt;

use base::{Mono, Span};
use global_cache::lock_manager::Saves;
use servers::Rng;

pub use self::fault::Fault;
use super::storage::StorageFault;
use super::views::VIEWS;

/// The latest start of a fault, in milliseconds.
const FAULTS_UNTIL: u64 = 26_000;
/// When all faults end.
pub const HEAL: Mono = Mono(30_000_000);

/// The kinds of fault in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Setting {
    /// No faults, but high contention.
    Transfers,
    /// The network is slow.
    Delays,
    /// Providers pause for longer than their leases.
    Pauses,
    /// Providers crash and start again.
    Crashes,
    /// Providers shut down under load.
    Stops,
    /// The global cache crashes and restarts without state.
    Restarts,
    /// The leader of a replicated global cache crashes, and its successor continues from the committed state.
    Leads,
    /// Like `Leads`, but the new leader has the holders reassert their records.
    Reclaims,
    /// One direction of a connection drops messages.
    OneWay,
    /// Clocks run at different rates, and leases end.
    Clocks,
    /// Connections break, and logins are duplicated and delayed.
    Doubles,
    /// Sessions end at arbitrary points.
    Kills,
    /// The storage fails, is slow, and loses its responses.
    Disk,
    /// Memory is short.
    Memory,
    /// One provider cannot write, so it cannot release its changed records.
    Stuck,
    /// Any of these.
    All,
    /// Providers call each other, and their membership views disagree.
    Calls,
    /// Like `Calls`, with connections that break, stall in one direction and duplicate frames.
    CallsApart,
    /// Like `Calls`, with providers that pause, crash, restart and shut down.
    CallsKilled,
    /// Like `Calls`, with all faults.
    CallsAll,
    /// Slots migrate continuously between two global cache shards, during leader changes and all other
    /// faults.
    Moves,
    /// One of the other settings, by seed, where each process defers a random set of tables.
    WriteBack,
    /// One of the other settings, by seed, where each provider has subscriptions to live views.
    Views,
    /// One of the other settings, by seed, where each write also changes an indexed table.
    Indexes,
    /// One of the other settings, by seed, with dependent records.
    Dependents,
    /// Connections to the global cache break often while the network and the storage are slow, so that repeated
    /// acquires cross their grants.
    Reconnects,
    /// One of the other settings, by seed, where retries reserve their records.
    Reservations,
    /// Providers lose the storage and drop their unseen commits. By seed there are commit logs, views or dependent
    /// records.
    Unseen,
}

impl Setting {
    pub const EACH: [Self; 28] = [
        Self::Transfers,
        Self::Delays,
        Self::Pauses,
        Self::Crashes,
        Self::Stops,
        Self::Restarts,
        Self::Leads,
        Self::Reclaims,
        Self::OneWay,
        Self::Clocks,
        Self::Doubles,
        Self::Kills,
        Self::Disk,
        Self::Memory,
        Self::Stuck,
        Self::All,
        Self::Calls,
        Self::CallsApart,
        Self::CallsKilled,
        Self::CallsAll,
        Self::Moves,
        Self::WriteBack,
        Self::Views,
        Self::Indexes,
        Self::Dependents,
        Self::Reconnects,
        Self::Reservations,
        Self::Unseen,
    ];
    /// The settings that `WriteBack`, `Views`, `Indexes`, `Dependents` and `Reservations` take turns with.
    const DEFERRED: [Self; 8] = [
        Self::Crashes,
        Self::Disk,
        Self::Pauses,
        Self::Restarts,
        Self::All,
        Self::Moves,
        Self::Reclaims,
        Self::Memory,
    ];
    /// The fault settings without calls.
    const WRONG: [Self; 12] = [
        Self::Delays,
        Self::Pauses,
        Self::Crashes,
        Self::Stops,
        Self::Restarts,
        Self::OneWay,
        Self::Clocks,
        Self::Doubles,
        Self::Kills,
        Self::Disk,
        Self::Memory,
        Self::Stuck,
    ];

    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    pub fn find(name: &str) -> Option<Self> {
        Self::EACH.into_iter().find(|setting| setting.name() == name)
    }

    /// Returns whether providers call each other in this setting.
    pub fn has_calls(self) -> bool {
        matches!(self, Self::Calls | Self::CallsApart | Self::CallsKilled | Self::CallsAll)
    }

    /// Draws one fault.
    fn fault(self, rng: &mut Rng, providers: usize) -> Fault {
        let who = rng.below(providers as u64) as usize;
        let span = |rng: &mut Rng, most| rng.millis(50, most);
        match self {
            Self::Transfers | Self::Memory => Fault::Disconnect { who },
            Self::Delays => Fault::Slow { who, span: span(rng, 6_000), most: span(rng, 800) },
            Self::Pauses if rng.one_in(3) => {
                Fault::Storage { trouble: StorageFault::Refuses(Some(who)), span: span(rng, 14_000) }
            }
            Self::Pauses => Fault::Pause { who, span: span(rng, 20_000) },
            Self::Crashes if rng.one_in(3) => {
                Fault::Storage { trouble: StorageFault::Slow(span(rng, 6_000)), span: span(rng, 9_000) }
            }
            Self::Crashes => Fault::Crash { who, span: span(rng, 1_500) },
            Self::Stops => Fault::Stop { who },
            Self::Restarts => match rng.below(4) {
                0 => Fault::Disconnect { who },
                1 => Fault::Pause { who, span: span(rng, 9_000) },
                _ => Fault::CacheCrash { span: span(rng, 3_000) },
            },
            // Provider faults continue during leader changes.
            Self::Leads | Self::Reclaims | Self::Moves if rng.one_in(2) => {
                Fault::CacheCrash { span: span(rng, 2_000) }
            }
            Self::Leads | Self::Reclaims => {
                let kinds = [Self::Pauses, Self::Crashes, Self::Stops, Self::Doubles, Self::Kills];
                let kind = rng.pick(&kinds).unwrap_or(Self::Kills);
                kind.fault(rng, providers)
            }
            Self::OneWay => {
                let up = rng.one_in(2);
                Fault::Silence { who, up, down: !up, span: span(rng, 14_000) }
            }
            Self::Clocks => Self::fault_of_clocks(rng, who),
            Self::Doubles => match rng.below(4) {
                0 => Fault::Disconnect { who },
                1 => Fault::Slow { who, span: span(rng, 3_000), most: span(rng, 500) },
                _ => Fault::Ghost { who },
            },
            Self::Reconnects => Self::fault_of_reconnects(rng, who),
            Self::Kills => match rng.below(4) {
                0 => Fault::Crash { who, span: span(rng, 500) },
                1 => Fault::CachePause { span: span(rng, 3_000) },
                _ => Fault::Disconnect { who },
            },
            Self::Disk => Self::fault_of_disk(rng, who),
            Self::Stuck => {
                Fault::Storage { trouble: StorageFault::Refuses(Some(who)), span: span(rng, 9_000) }
            }
            Self::Unseen if !rng.one_in(5) => {
                Fault::Sick { who: who * usize::from(rng.one_in(4)), span: span(rng, 3_000) }
            }
            Self::All
            | Self::Unseen
            | Self::Moves
            | Self::WriteBack
            | Self::Views
            | Self::Indexes
            | Self::Dependents
            | Self::Reservations => {
                let kind = rng.pick(&Self::WRONG).unwrap_or(Self::Pauses);
                kind.fault(rng, providers)
            }
            Self::Calls | Self::CallsApart | Self::CallsKilled | Self::CallsAll => {
                self.fault_of_calls(rng, providers)
            }
        }
    }

    /// Draws one fault for a setting with calls.
    fn fault_of_calls(self, rng: &mut Rng, providers: usize) -> Fault {
        let who = rng.below(providers as u64) as usize;
        let span = |rng: &mut Rng, most| rng.millis(50, most);
        match self {
            Self::Calls => Fault::Unlist { who, span: span(rng, 4_000) },
            Self::CallsApart => {
                let other = (who + 1 + rng.below(providers as u64 - 1) as usize) % providers;
                match rng.below(6) {
                    0 => Fault::Unlist { who, span: span(rng, 4_000) },
                    1 | 2 => Fault::Break { who, other },
                    3 => Fault::Double { who, other, span: span(rng, 9_000) },
                    4 => Fault::Shut { who, other, both: true, span: span(rng, 9_000) },
                    _ => Fault::Shut { who, other, both: false, span: span(rng, 9_000) },
                }
            }
            Self::CallsKilled => match rng.below(6) {
                0 => Fault::Unlist { who, span: span(rng, 4_000) },
                1 | 2 => Fault::Crash { who, span: span(rng, 3_000) },
                3 => Fault::Stop { who },
                _ => Fault::Pause { who, span: span(rng, 14_000) },
            },
            Self::CallsAll => {
                let kinds =
                    [Self::CallsApart, Self::CallsKilled, Self::CallsApart, Self::CallsKilled, Self::All];
                let kind = rng.pick(&kinds).unwrap_or(Self::CallsApart);
                kind.fault(rng, providers)
            }
            other => other.fault(rng, providers),
        }
    }

    fn faults(self, rng: &mut Rng) -> u64 {
        match self {
            Self::Transfers => 0,
            Self::Reconnects => rng.between(80, 160),
            Self::Memory | Self::Restarts => rng.between(1, 4),
            Self::Kills | Self::Doubles | Self::CallsApart | Self::Unseen => rng.between(8, 30),
            Self::Leads | Self::Reclaims | Self::Moves => rng.between(4, 16),
            _ => rng.between(2, 8),
        }
    }
}

/// The shape and fault schedule of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub seed: u64,
    pub setting: Setting,
    pub providers: usize,
    pub workers: usize,
    /// How many of the workers are subscriptions.
    pub views: usize,
    pub keys: usize,
    /// Maximum think time between a worker's transactions.
    pub think: Span,
    pub cache_bytes: usize,
    /// Clock rate of each provider, in millionths of true time. `arbiter_rate` is the global cache's.
    pub rates: Vec<u64>,
    pub cache_rate: u64,
    /// Providers call each other.
    pub calls: bool,
    /// The state that the global cache replicates.
    pub saves: Saves,
    /// Number of global cache shards.
    pub groups: usize,
    pub faults: Vec<(Mono, Fault)>,
}

impl Plan {
    pub fn draw(setting: Setting, seed: u64) -> Self {
        let borrowed = || Self::draw_own(Setting::DEFERRED[seed as usize % Setting::DEFERRED.len()], seed);
        match setting {
            Setting::WriteBack => {
                let plan = borrowed();
                // With more records, they stay in a log for longer before they move.
                Self { setting, keys: 2 * plan.keys, ..plan }
            }
            Setting::Views => {
                let plan = borrowed();
                Self { setting, workers: plan.workers + VIEWS, views: VIEWS, ..plan }
            }
            Setting::Reservations => Self { setting, workers: 3, ..borrowed() },
            Setting::Indexes | Setting::Dependents => Self { setting, ..borrowed() },
            Setting::Unseen => {
                let plan = Self::draw_own(setting, seed);
                let views = if seed % 4 == 2 { VIEWS } else { 0 };
                // A worker with an unseen commit waits, so only many of them build chains of such commits.
                Self { workers: 12 + views, views, keys: 4 + 2 * plan.keys, think: Span::millis(400), ..plan }
            }
            _ => Self::draw_own(setting, seed),
        }
    }

    /// Returns the number of workers that a provider starts. In [`Setting::Unseen`] the first has most records, and so can
    /// go on without the storage.
    pub fn workers_of(&self, who: usize) -> usize {
        if self.setting == Setting::Unseen && who > 0 { self.views + 1 } else { self.workers }
    }

    /// Returns whether a run of [`Setting::Unseen`] has dependent records.
    pub fn has_unseen_counters(&self) -> bool {
        self.setting == Setting::Unseen && self.seed % 4 == 3
    }

    fn draw_own(setting: Setting, seed: u64) -> Self {
        let mut rng = Rng::new(base::hash::mix(seed ^ 0x7265_636f_7264) ^ setting as u64);
        let rng = &mut rng;
        let providers = rng.between(2, 3) as usize + usize::from(setting.has_calls());
        let crowded = setting == Setting::Transfers;
        let calls = setting.has_calls();
        let keys = match setting {
            Setting::Transfers => rng.between(2, 3),
            // One called record for each hash.
            _ if calls => 2 * u64::from(super::calls::HASHES),
            _ => rng.between(2, 8),
        } as usize;
        let workers = rng.between(1, 3) as usize;
        let think = if crowded { Span::millis(20) } else { rng.millis(30, 250) };
        let short =
            setting == Setting::Memory || (matches!(setting, Setting::All | Setting::Moves) && rng.one_in(4));
        let cache_bytes = match short {
            true => rng.between(400, 1_600) as usize,
            // Call results are numerous and rarely reread.
            false if calls => rng.between(3_000, 9_000) as usize,
            false => 1 << 20,
        };
        let skewed = matches!(
            setting,
            Setting::Clocks | Setting::All | Setting::Leads | Setting::Reclaims | Setting::Moves
        );
        let mut rate = || if skewed { rng.between(900_000, 1_100_000) } else { 1_000_000 };
        let rates = (0..providers).map(|_| rate()).collect();
        let cache_rate = rate();
        let mut faults: Vec<(Mono, Fault)> = Vec::new();
        for _ in 0..setting.faults(rng) {
            let at = Mono(rng.between(500, FAULTS_UNTIL) * 1_000);
            faults.push((at, setting.fault(rng, providers)));
        }
        faults.sort_by_key(|(at, _)| *at);
        let saves = match setting {
            Setting::Leads | Setting::Moves => Saves::Grants,
            Setting::Reclaims => Saves::Sessions,
            _ => Saves::Nothing,
        };
        Self {
            seed,
            setting,
            providers,
            workers,
            views: 0,
            keys,
            think,
            cache_bytes,
            rates,
            cache_rate,
            calls,
            saves,
            groups: 1 + usize::from(setting == Setting::Moves),
            faults,
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, setting, providers, workers, keys, cache_bytes, .. } = self;
        writeln!(
            f,
            "seed {seed} of {}: {providers} providers with {workers} workers, {keys} records, {cache_bytes} bytes of memory",
            setting.name()
        )?;
        if self.rates.iter().any(|rate| *rate != 1_000_000) {
            writeln!(f, "  clock rates {:?}, global cache {}", self.rates, self.cache_rate)?;
        }
        for (at, fault) in &self.faults {
            writeln!(f, "  {at} {fault:?}")?;
        }
        Ok(())
    }
}
