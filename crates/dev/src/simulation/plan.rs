//! The faults of a run, which its seed decides. It applies none of them.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use base::hash;

use super::dice::Dice;
use super::{PLAYERS, StorageFault};

/// A run has about one fault in this many milliseconds.
const INTERVAL_MS: u64 = 3_000;
/// The time between two nodes of a rolling restart.
const ROLLING_INTERVAL: Duration = Duration::from_secs(3);

/// The machines of a cluster, by kind.
#[derive(Debug, Clone)]
pub struct Nodes {
    pub providers: Vec<String>,
    pub linkds: Vec<String>,
    pub global_caches: Vec<String>,
    pub service_managers: Vec<String>,
}

impl Nodes {
    pub fn all(&self) -> impl Iterator<Item = &String> {
        [&self.providers, &self.linkds, &self.global_caches, &self.service_managers].into_iter().flatten()
    }
}

/// A fault, with the names of its machines.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fault {
    /// The process dies, and starts again when the fault ends.
    Crash(String),
    /// Like a crash, but no peer sees a connection close until the fault ends.
    PowerLoss(String),
    /// The nodes stop gracefully and start again, one after another.
    RollingRestart(Vec<String>),
    Freeze(String),
    Partition(String, String),
    /// A partition from all other machines.
    Isolation(String),
    /// The machine's connections close at the start, and then at this interval.
    Resets(String, Duration),
    /// The longest delay of a packet.
    Delay(String, String, Duration),
    Storage(Vec<String>, StorageFault),
    /// Seconds.
    ClockSkew(String, i32),
    /// The providers acquire the same records at once, as operators' and other players' requests make them do.
    Contention,
    /// The provider dies at its first write of the game's records, and is restarted.
    CrashAtWrite(String, Moment),
    /// Other providers take half of the records that a provider has just written, so its next transactions run again.
    Reruns,
    /// The gateways close a player's connection now and then, in place of a packet to it.
    LostReplies,
    /// These providers lose their gateways in turn, so players move to another provider and back.
    Moves(Vec<String>),
    /// A script's actions wait between their steps on these providers, and their outside services fail now and then.
    SlowSteps(Vec<String>),
    /// The provider dies between two steps of its next such action, and is restarted.
    CrashBetweenSteps(String),
}

/// A side of a write to the storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Moment {
    /// The write never arrives.
    Before,
    /// It is durable, but the provider does not learn that.
    After,
}

/// A fault and its time, counted from the start of the bots.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Planned {
    /// Its place in the seed's whole plan, from 1.
    pub number: u32,
    pub from: Duration,
    pub until: Duration,
    pub fault: Fault,
}

impl Planned {
    /// For a plan that a test writes itself.
    pub fn new(number: u32, time: Range<Duration>, fault: Fault) -> Self {
        Self { number, from: time.start, until: time.end, fault }
    }
}

/// A time in which a node does not run.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Outage {
    pub from: Duration,
    pub until: Duration,
    pub is_graceful: bool,
}

/// Returns the faults of a seed: those that come by the clock, and then those that are aimed at the game's transactions.
/// Each kind is in the order of their starts, and all end within `duration`.
pub fn draw(seed: u64, nodes: &Nodes, duration: Duration) -> Vec<Planned> {
    let mut dice = Dice::new(seed ^ hash::bytes(b"faults"));
    let end_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);

    let mut windows: Vec<(u64, u64, Fault)> = Vec::new();
    for _ in 0..=dice.below(2 * end_ms / INTERVAL_MS) {
        // The rare cases are faults during another one, or during the recovery from it.
        let from = match (windows.last(), dice.below(4)) {
            (Some((from, until, _)), 0) => from + dice.below(until - from),
            (Some((_, until, _)), 1) => until + dice.below(300),
            _ => dice.below(end_ms),
        };
        // Shorter than a ping, than a lease, and longer than every lease.
        let lasts_max = dice.pick(&[300, 300, 3_000, 3_000, 8_000, 20_000]);
        let until = (from + 1 + dice.below(lasts_max)).min(end_ms);
        if from < until {
            windows.push((from, until, dice.fault(nodes)));
        }
    }

    let from = dice.below(end_ms);
    let until = (from + 2_000 + dice.below(6_000)).min(end_ms);
    match dice.below(4) {
        0 => windows.extend(dice.storm(nodes).into_iter().map(|fault| (from, until, fault))),
        1 => windows.extend(dice.crash_with_unsaved_commits(nodes, from..until)),
        _ => {}
    }

    windows.sort_by_key(|(from, ..)| *from);
    windows.extend(Dice::new(seed ^ hash::bytes(b"aimed faults")).aimed(nodes, end_ms));
    let planned = windows.into_iter().zip(1..).map(|((from, until, fault), number)| {
        let from = Duration::from_millis(from);
        let until = match &fault {
            Fault::RollingRestart(nodes) => (from + ROLLING_INTERVAL * nodes.len() as u32).min(duration),
            _ => Duration::from_millis(until),
        };
        Planned { number, from, until, fault }
    });
    planned.collect()
}

/// Appends the faults that are aimed between the steps of a script's actions. The others keep their numbers.
#[doc(hidden)]
pub fn add_step_faults(plan: &mut Vec<Planned>, seed: u64, nodes: &Nodes, duration: Duration) {
    let mut dice = Dice::new(seed ^ hash::bytes(b"step faults"));
    let end_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let crashes = nodes.providers.iter().cloned().map(Fault::CrashBetweenSteps);
    let kinds = [vec![Fault::SlowSteps(nodes.providers.clone())], crashes.collect()];

    for (from, until, fault) in dice.half_of(kinds, end_ms) {
        let time = Duration::from_millis(from)..Duration::from_millis(until);
        plan.push(Planned::new(plan.len() as u32 + 1, time, fault));
    }
}

/// Returns the outages of one node, in the order of their starts. They may overlap.
pub fn outages(plan: &[Planned], node: &str) -> Vec<Outage> {
    let outage = |Planned { from, until, fault, .. }: &Planned| match fault {
        Fault::Crash(name) | Fault::PowerLoss(name) if name == node => {
            Some(Outage { from: *from, until: *until, is_graceful: false })
        }
        Fault::RollingRestart(names) => {
            let turn = names.iter().position(|name| name == node)? as u32;
            let from = *from + (*until - *from) * turn / names.len() as u32;
            Some(Outage { from, until: from, is_graceful: true })
        }
        _ => None,
    };

    let mut outages: Vec<_> = plan.iter().filter_map(outage).collect();
    outages.sort_by_key(|outage| outage.from);
    outages
}

impl Dice {
    /// Providers have most of the state, so they get half of the faults.
    fn node(&mut self, nodes: &Nodes) -> String {
        let Nodes { providers, linkds, global_caches, service_managers } = nodes;
        let kind = self.pick(&[providers, providers, providers, linkds, global_caches, service_managers]);
        self.pick(kind)
    }

    /// Returns two machines that have connections.
    fn link(&mut self, nodes: &Nodes) -> (String, String) {
        if self.below(6) == 0 {
            return (self.pick(&nodes.linkds), PLAYERS.to_owned());
        }

        let provider = self.pick(&nodes.providers);
        loop {
            let other = self.node(nodes);
            if other != provider {
                return (provider, other);
            }
        }
    }

    fn fault(&mut self, nodes: &Nodes) -> Fault {
        match self.below(17) {
            0 | 1 => Fault::Crash(self.node(nodes)),
            2 => Fault::PowerLoss(self.node(nodes)),
            3 => Fault::RollingRestart(self.pick(&[&nodes.providers, &nodes.linkds]).clone()),
            4 => Fault::Freeze(self.node(nodes)),
            5 | 6 => {
                let (one, other) = self.link(nodes);
                Fault::Partition(one, other)
            }
            7 => Fault::Isolation(self.node(nodes)),
            8..=10 => {
                let machine = if self.below(6) == 0 { PLAYERS.to_owned() } else { self.node(nodes) };
                Fault::Resets(machine, Duration::from_millis(50 + self.below(1_000)))
            }
            11 => {
                let (one, other) = self.link(nodes);
                Fault::Delay(one, other, Duration::from_millis(50 + self.below(3_000)))
            }
            12..=14 => self.storage_fault(nodes),
            15 => Fault::Contention,
            _ => Fault::ClockSkew(self.node(nodes), self.pick(&[-3_600, -60, -2, 2, 60, 3_600])),
        }
    }

    /// Returns faults that together make the messages and the loads of one record overtake each other.
    fn storm(&mut self, nodes: &Nodes) -> Vec<Fault> {
        let cache = self.pick(&nodes.global_caches);
        let mut millis = |min: u64| Duration::from_millis(min + self.below(3 * min));

        let mut faults =
            vec![Fault::Contention, Fault::Storage(nodes.providers.clone(), StorageFault::Slow(millis(100)))];
        for provider in nodes.providers.iter().take(2) {
            faults.push(Fault::Delay(provider.clone(), cache.clone(), millis(100)));
        }
        faults.push(Fault::Resets(cache, millis(250)));
        faults
    }

    /// Returns a short crash of the global cache or of a provider, while the storage holds commits back.
    fn crash_with_unsaved_commits(&mut self, nodes: &Nodes, time: Range<u64>) -> [(u64, u64, Fault); 3] {
        let kind = self.pick(&[&nodes.global_caches, &nodes.global_caches, &nodes.providers]);
        let crash = Fault::Crash(self.pick(kind));
        let from = time.start + self.below((time.end - time.start) / 2);
        let until = (from + 1 + self.below(300)).min(time.end);

        let slow = StorageFault::Slow(Duration::from_millis(500 + self.below(2_000)));
        let storage = Fault::Storage(nodes.providers.clone(), self.pick(&[slow, StorageFault::Stalled]));
        [(time.start, time.end, Fault::Contention), (time.start, time.end, storage), (from, until, crash)]
    }

    fn aimed(&mut self, nodes: &Nodes, end_ms: u64) -> Vec<(u64, u64, Fault)> {
        let crash = |provider: &String| {
            Fault::CrashAtWrite(provider.clone(), self.pick(&[Moment::Before, Moment::After]))
        };
        let kinds = [
            nodes.providers.iter().map(crash).collect(),
            vec![Fault::Reruns],
            vec![Fault::Storage(nodes.providers.clone(), StorageFault::FailingReads)],
            vec![Fault::LostReplies],
            vec![Fault::Moves(nodes.providers.clone())],
        ];
        self.half_of(kinds, end_ms)
    }

    /// Each kind is in half of the seeds, so that some seeds have one without the disturbance of the others.
    fn half_of(
        &mut self,
        kinds: impl IntoIterator<Item = Vec<Fault>>,
        end_ms: u64,
    ) -> Vec<(u64, u64, Fault)> {
        let chosen: Vec<Fault> = kinds.into_iter().filter(|_| self.below(2) == 0).flatten().collect();
        let window = |fault| {
            let from = self.below(end_ms * 2 / 3);
            (from, (from + end_ms / 4 + self.below(end_ms / 4)).min(end_ms), fault)
        };
        let mut windows: Vec<_> = chosen.into_iter().map(window).collect();
        windows.sort_by_key(|(from, ..)| *from);
        windows
    }

    fn storage_fault(&mut self, nodes: &Nodes) -> Fault {
        let providers =
            if self.below(2) == 0 { nodes.providers.clone() } else { vec![self.pick(&nodes.providers)] };
        let slow = StorageFault::Slow(Duration::from_millis(20 + self.below(1_000)));
        let fault =
            self.pick(&[slow, StorageFault::Stalled, StorageFault::Failing, StorageFault::LosingReplies]);
        Fault::Storage(providers, fault)
    }
}

impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, from, until, fault } = self;
        write!(f, "{number}. from {:.3} s to {:.3} s: {fault}", from.as_secs_f64(), until.as_secs_f64())
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Crash(node) => write!(f, "{node} has crashed"),
            Self::PowerLoss(node) => write!(f, "{node} has no power"),
            Self::RollingRestart(nodes) => write!(f, "rolling restart of {}", nodes.join(", ")),
            Self::Freeze(node) => write!(f, "{node} is frozen"),
            Self::Partition(one, other) => write!(f, "partition between {one} and {other}"),
            Self::Isolation(node) => write!(f, "{node} has no network"),
            Self::Resets(node, interval) => {
                write!(f, "the connections of {node} are reset every {interval:?}")
            }
            Self::Delay(one, other, max) => write!(f, "packets between {one} and {other} take up to {max:?}"),
            Self::ClockSkew(node, seconds) => write!(f, "the clock of {node} is off by {seconds:+} s"),
            Self::Contention => f.write_str("the providers take records from each other"),
            Self::CrashAtWrite(node, Moment::Before) => {
                write!(f, "{node} crashes just before a commit is durable")
            }
            Self::CrashAtWrite(node, Moment::After) => {
                write!(f, "{node} crashes just after a commit is durable")
            }
            Self::Reruns => {
                f.write_str("records leave a provider after its commits, so transactions run again")
            }
            Self::LostReplies => f.write_str("players lose replies, with their connections"),
            Self::Moves(_) => f.write_str("players move to other providers and back"),
            Self::SlowSteps(_) => f.write_str("actions wait between their steps, and outside services fail"),
            Self::CrashBetweenSteps(node) => write!(f, "{node} crashes between two steps of an action"),
            Self::Storage(nodes, fault) => {
                write!(f, "for {} the storage ", nodes.join(", "))?;
                match fault {
                    StorageFault::Slow(max) => write!(f, "takes up to {max:?} each way"),
                    StorageFault::Stalled => f.write_str("stalls"),
                    StorageFault::Failing => f.write_str("fails"),
                    StorageFault::LosingReplies => f.write_str("loses replies"),
                    StorageFault::FailingReads => f.write_str("fails some reads"),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn nodes() -> Nodes {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        Nodes {
            providers: names(&["game-1", "game-2"]),
            linkds: names(&["linkd-1"]),
            global_caches: names(&["global-cache-1"]),
            service_managers: names(&["service-manager-1"]),
        }
    }

    #[test]
    fn seeds_draw_every_fault_within_the_run() {
        let duration = Duration::from_secs(20);
        let all: Vec<_> = (0..200).flat_map(|seed| draw(seed, &nodes(), duration)).collect();
        assert!(all.iter().all(|planned| planned.from < planned.until && planned.until <= duration));

        let kinds: HashSet<_> = all.iter().map(|planned| std::mem::discriminant(&planned.fault)).collect();
        assert_eq!(kinds.len(), 15);
        assert!(nodes().all().all(|node| outages(&all, node).iter().any(|outage| !outage.is_graceful)));
    }

    #[test]
    fn rolling_restart_takes_the_nodes_in_turn() {
        let fault = Fault::RollingRestart(nodes().providers);
        let plan =
            [Planned { number: 1, from: Duration::from_secs(2), until: Duration::from_secs(8), fault }];
        let starts =
            |node| outages(&plan, node).iter().map(|outage| outage.from.as_secs()).collect::<Vec<_>>();
        assert_eq!([starts("game-1"), starts("game-2"), starts("linkd-1")], [vec![2], vec![5], vec![]]);
    }
}
