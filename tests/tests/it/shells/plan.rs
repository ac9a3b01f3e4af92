//! The machines of a run, and the fault schedule that a seed determines.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use dev::simulation::plan::{Fault, Nodes, Planned};
use servers::Rng;

/// When faults begin, counted from the time at which the cluster is ready.
const CALM: u64 = 4_000;
/// How long players continue after the recovery period.
const AFTER: u64 = 5_000;
/// Maximum recovery time after the last fault: both ends detect a broken node connection within 12 s, and the
/// reconnect backoff is at most 1 s.
const RECOVERY: u64 = 14_000;
/// A client gives up a silent connection after this time.
const CLIENT_SILENCE: u64 = 60_000;

pub const SERVICE_MANAGER: &str = "service-manager-1";
pub const LINKDS: [&str; 2] = ["linkd-1", "linkd-2"];
pub const GAMES: [&str; 2] = ["game-1", "game-2"];
/// Each has a machine of this name.
pub const PLAYERS: [&str; 8] = ["ann", "bob", "dan", "eve", "gus", "ida", "jim", "kim"];

pub fn nodes() -> Nodes {
    Nodes {
        providers: GAMES.map(str::to_owned).into(),
        linkds: LINKDS.map(str::to_owned).into(),
        global_caches: vec!["global-cache-1".to_owned()],
        service_managers: vec![SERVICE_MANAGER.to_owned()],
    }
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
    pub faults: Vec<Planned>,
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
        for number in 1..=count as u32 {
            from += rng.below(500);
            let (together, lasts) = draw(theme, &mut rng);
            let time = millis(from)..millis(from + lasts);
            faults.extend(together.into_iter().map(|fault| Planned::new(number, time.clone(), fault)));
            // In a storm the next one may come before this one has ended.
            from += if theme == Theme::Storm { rng.between(500, lasts) } else { lasts + 2 * RECOVERY };
        }
        Self { seed, theme, faults }
    }

    /// From here on everything must work.
    pub fn recovered(&self) -> Duration {
        self.faults.iter().map(|planned| planned.until).max().unwrap_or(millis(CALM)) + millis(RECOVERY)
    }

    /// Returns the times at which every node must see every other: before the first fault, and after each recovery.
    pub fn inspections(&self) -> BTreeSet<Duration> {
        let is_undisturbed = |end: &Duration| {
            self.faults.iter().all(|other| other.until <= *end || other.from > *end + millis(RECOVERY))
        };
        let ends = self.faults.iter().map(|planned| planned.until).filter(is_undisturbed);
        ends.map(|end| end + millis(RECOVERY)).chain([millis(CALM / 2), self.recovered()]).collect()
    }

    /// Returns whether this player's connection may be silent without notice.
    pub fn isolates(&self, player: &str) -> bool {
        self.faults.iter().any(|planned| matches!(&planned.fault, Fault::Partition(one, _) if one == player))
    }

    /// When players stop sending requests.
    pub fn end(&self) -> Duration {
        self.recovered() + millis(AFTER)
    }
}

/// Returns faults that begin together, and their milliseconds. A partition holds packets back, so it breaks a
/// connection only if it outlasts the idle timeout.
fn draw(theme: Theme, rng: &mut Rng) -> (Vec<Fault>, u64) {
    let theme = match theme {
        Theme::Storm => Theme::ALL[rng.between(1, 6) as usize],
        other => other,
    };
    let linkd = rng.pick(&LINKDS).unwrap_or(LINKDS[0]);
    let game = rng.pick(&GAMES).unwrap_or(GAMES[0]);
    let player = rng.pick(&PLAYERS).unwrap_or(PLAYERS[0]);

    match theme {
        Theme::Calm | Theme::Storm | Theme::LinkPartition => {
            (vec![partition(linkd, game)], rng.between(13_000, 25_000))
        }
        Theme::LostProvider => (death(game, rng), rng.between(200, 20_000)),
        Theme::LostLinkd => (death(linkd, rng), rng.between(200, 20_000)),
        // The lease is 15 s.
        Theme::LostServiceManager => match rng.below(4) {
            0 => (vec![partition(SERVICE_MANAGER, game)], rng.between(2_000, 25_000)),
            1 => (vec![partition(SERVICE_MANAGER, linkd)], rng.between(2_000, 25_000)),
            _ => (death(SERVICE_MANAGER, rng), rng.between(500, 25_000)),
        },
        Theme::PlayerPartition => {
            let lasts = rng.between(1_000, 20_000) + if rng.one_in(2) { CLIENT_SILENCE } else { 0 };
            (LINKDS.map(|linkd| partition(player, linkd)).into(), lasts)
        }
        Theme::Delays if rng.one_in(2) => (vec![partition(linkd, game)], rng.between(100, 5_000)),
        Theme::Delays => {
            // Most packets take a fifth of this.
            let delay_max = millis(rng.between(250, 2_500));
            (vec![Fault::Delay(linkd.to_owned(), game.to_owned(), delay_max)], rng.between(2_000, 10_000))
        }
    }
}

fn partition(one: &str, other: &str) -> Fault {
    Fault::Partition(one.to_owned(), other.to_owned())
}

fn death(node: &str, rng: &mut Rng) -> Vec<Fault> {
    if !rng.one_in(3) {
        return vec![Fault::Crash(node.to_owned())];
    }

    // A power loss cuts only the links to other nodes, and these players have machines of their own.
    let players = PLAYERS.iter().filter(|_| LINKDS.contains(&node)).map(|player| partition(player, node));
    [Fault::PowerLoss(node.to_owned())].into_iter().chain(players).collect()
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}, {:?}", self.seed, self.theme)?;
        self.faults.iter().try_for_each(|planned| write!(f, "\n    {planned}"))
    }
}
