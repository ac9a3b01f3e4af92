//! The hosts of a run, and the fault schedule that a seed determines.

use std::fmt;
use std::time::Duration;

use servers::Rng;

/// When players connect. All linkds are up by then.
pub const OPEN: Duration = Duration::from_secs(1);
/// When faults begin. Service discovery has finished by then.
const CALM: u64 = 4_000;
/// How long players continue after the recovery period.
const AFTER: u64 = 5_000;
/// Maximum recovery time after the last fault: both ends detect a broken node connection within 12 s, and the
/// reconnect backoff is at most 1 s.
const RECOVERY: u64 = 14_000;
/// The same if a player's connection was cut silently, which the client detects only after 60 s.
const RECOVERY_OF_PLAYERS: u64 = 66_000;

pub const SERVICE_MANAGER: &str = "directory";
pub const LINKDS: [&str; 2] = ["linkd-1", "linkd-2"];
pub const GAMES: [&str; 2] = ["game-1", "game-2"];
/// Chosen so that two players hash to each pair of linkd and provider.
pub const PLAYERS: [&str; 8] = ["ann", "bob", "dan", "eve", "gus", "ida", "jim", "kim"];

/// An injected fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// Partitions two hosts in both directions, dropping packets in flight.
    Partition(&'static str, &'static str),
    /// The same, but the packets arrive when the fault ends, as with TCP retransmission.
    Held(&'static str, &'static str),
    /// Sets the latency, in milliseconds.
    Slow(&'static str, &'static str, u64),
    /// The process dies: its connections are closed. When the fault ends it starts again.
    Crash(&'static str),
    /// The machine dies without closing its connections, and restarts when the fault ends.
    Vanish(&'static str),
}

/// A fault and its time, in milliseconds from the beginning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultWindow {
    pub from: u64,
    pub to: u64,
    pub fault: Fault,
}

/// The kind of faults in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Theme {
    Calm,
    LinkPartition,
    LostProvider,
    LostLinkd,
    LostServiceManager,
    PlayerPartition,
    Delays,
    Storm,
}

impl Theme {
    pub const ALL: [Theme; 8] = [
        Theme::Calm,
        Theme::LinkPartition,
        Theme::LostProvider,
        Theme::LostLinkd,
        Theme::LostServiceManager,
        Theme::PlayerPartition,
        Theme::Delays,
        Theme::Storm,
    ];

    /// The `nth` seed of this theme.
    pub fn seed(self, nth: u64) -> u64 {
        nth * Self::ALL.len() as u64 + self as u64
    }
}

/// Everything that a seed determines except the network's randomness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub seed: u64,
    pub theme: Theme,
    pub faults: Vec<FaultWindow>,
}

impl Plan {
    pub fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let theme = Theme::ALL[(seed % Theme::ALL.len() as u64) as usize];
        let mut faults = Vec::new();
        let count = match theme {
            Theme::Calm => 0,
            Theme::Storm => rng.between(3, 5),
            _ => rng.between(1, 2),
        };
        let mut from = CALM;
        for _ in 0..count {
            from += rng.below(500);
            let (fault, lasts) = draw(theme, &mut rng);
            faults.push(FaultWindow { from, to: from + lasts, fault });
            // In a storm the next one may come before this one has ended.
            from += if theme == Theme::Storm { rng.between(500, lasts) } else { lasts + 2 * RECOVERY };
        }
        Self { seed, theme, faults }
    }

    /// When the last fault has ended.
    pub fn healed(&self) -> Duration {
        millis(self.faults.iter().map(|window| window.to).max().unwrap_or(CALM))
    }

    /// From here on everything must work.
    pub fn recovered(&self) -> Duration {
        let is_isolated = PLAYERS.iter().any(|player| self.isolates(player));
        self.healed() + millis(if is_isolated { RECOVERY_OF_PLAYERS } else { RECOVERY })
    }

    /// Returns whether this player's connection may break without notice.
    pub fn isolates(&self, player: &str) -> bool {
        self.faults.iter().any(|window| match window.fault {
            Fault::Partition(one, _) => one == player,
            Fault::Vanish(host) => LINKDS.contains(&host),
            _ => false,
        })
    }

    /// When players stop sending requests.
    pub fn end(&self) -> Duration {
        self.recovered() + millis(AFTER)
    }
}

fn draw(theme: Theme, rng: &mut Rng) -> (Fault, u64) {
    let theme = match theme {
        Theme::Storm => Theme::ALL[rng.between(1, 6) as usize],
        other => other,
    };
    let (linkd, game) = (rng.pick(&LINKDS).unwrap_or(LINKDS[0]), rng.pick(&GAMES).unwrap_or(GAMES[0]));
    let player = rng.pick(&PLAYERS).unwrap_or(PLAYERS[0]);
    let dies = |host, rng: &mut Rng| if rng.one_in(3) { Fault::Vanish(host) } else { Fault::Crash(host) };
    match theme {
        Theme::Calm | Theme::Storm | Theme::LinkPartition => {
            (Fault::Partition(linkd, game), rng.between(1_000, 20_000))
        }
        Theme::LostProvider => (dies(game, rng), rng.between(200, 20_000)),
        Theme::LostLinkd => (dies(linkd, rng), rng.between(200, 20_000)),
        // The lease is 15 s.
        Theme::LostServiceManager => match rng.below(4) {
            0 => (Fault::Partition(SERVICE_MANAGER, game), rng.between(2_000, 25_000)),
            1 => (Fault::Partition(SERVICE_MANAGER, linkd), rng.between(2_000, 25_000)),
            _ => (dies(SERVICE_MANAGER, rng), rng.between(500, 25_000)),
        },
        Theme::PlayerPartition => match rng.one_in(2) {
            true => (Fault::Partition(player, linkd), rng.between(1_000, 20_000)),
            false => (Fault::Held(player, linkd), rng.between(1_000, 20_000)),
        },
        Theme::Delays => match rng.one_in(2) {
            true => (Fault::Held(linkd, game), rng.between(100, 5_000)),
            false => (Fault::Slow(linkd, game, rng.between(50, 900)), rng.between(2_000, 10_000)),
        },
    }
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}, {:?}", self.seed, self.theme)?;
        for FaultWindow { from, to, fault } in &self.faults {
            write!(f, "\n    {from} ms to {to} ms: {fault:?}")?;
        }
        Ok(())
    }
}
