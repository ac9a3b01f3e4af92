//! Applies a plan's faults of the network, the storage and the clocks. The caller stops and starts the nodes, and causes
//! the contention and the reruns.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::plan::{Fault, Nodes, Planned};
use super::{PLAYERS, Simulation, StorageFault};
use crate::Error;

/// The time for which each provider in turn has no gateway, while players move.
const MOVE_TURN: Duration = Duration::from_millis(1_200);
/// The time in which the gateways see its connections close, before it is cut off from them.
const MOVE_NOTICE: Duration = Duration::from_millis(40);

/// The combined effect of the faults at one time. A partition or a stall wins, failing reads lose, and otherwise the
/// later fault wins.
#[derive(Default)]
struct Conditions<'a> {
    /// By the sorted names of two machines. `None` is a partition.
    links: BTreeMap<[&'a str; 2], Option<Duration>>,
    storage: BTreeMap<&'a str, StorageFault>,
    skews: BTreeMap<&'a str, i32>,
    lossy_gateways: &'a [String],
}

impl Simulation {
    /// Returns when the last fault has ended. The plan's times count from `start`.
    #[doc(hidden)]
    pub async fn inject(&self, plan: &[Planned], nodes: &Nodes, start: Instant) -> Result<(), Error> {
        let mut times: Vec<_> = plan.iter().flat_map(|planned| [planned.from, planned.until]).collect();
        times.extend(plan.iter().flat_map(resets).map(|(at, _)| at));
        times.extend(plan.iter().flat_map(move_turns).map(|(at, _)| at + MOVE_NOTICE));
        times.sort_unstable();
        times.dedup();

        let mut before = Conditions::default();
        for now in times {
            sleep_until(start + now).await;
            plan.iter().for_each(|planned| self.strike(planned, now));

            let conditions = Conditions::at(now, plan, nodes);
            self.change(&before, &conditions)?;
            before = conditions;
        }
        Ok(())
    }

    /// Logs the start and the end of a fault, and performs those that are events and not conditions.
    fn strike(&self, planned: &Planned, now: Duration) {
        let Planned { number, from, until, fault } = planned;
        if now == *from {
            tracing::warn!("fault {number} begins: {fault}");
        }
        if now == *until {
            tracing::warn!("fault {number} ends");
        }

        // A machine that is off has nothing to freeze or to reset.
        let _ = match fault {
            Fault::Freeze(node) if now == *from => self.freeze(node, *until - *from),
            Fault::CrashAtWrite(node, moment) if now == *from || now == *until => {
                self.change_host(node, |host| host.crash_at_write = (now == *from).then_some(*moment))
            }
            Fault::SlowSteps(nodes) if now == *from || now == *until => nodes
                .iter()
                .try_for_each(|node| self.change_host(node, |host| host.step_faults.delays = now < *until)),
            Fault::CrashBetweenSteps(node) if now == *from || now == *until => {
                self.change_host(node, |host| host.step_faults.crashes = now < *until)
            }
            _ => resets(planned)
                .filter(|(at, _)| *at == now)
                .try_for_each(|(_, it)| self.reset_connections(it)),
        };
    }

    fn change(&self, before: &Conditions<'_>, after: &Conditions<'_>) -> Result<(), Error> {
        for link @ [one, other] in before.links.keys().chain(after.links.keys()) {
            let condition = after.links.get(link);
            self.delay(one, other, condition.copied().flatten())?;
            match condition {
                Some(None) => self.partition(one, other)?,
                _ => self.heal(one, other)?,
            }
        }
        for node in before.storage.keys().chain(after.storage.keys()) {
            self.set_storage_fault(node, after.storage.get(node).copied())?;
        }
        for node in before.skews.keys().chain(after.skews.keys()) {
            self.skew_clock(node, after.skews.get(node).copied().unwrap_or(0))?;
        }
        for node in before.lossy_gateways.iter().chain(after.lossy_gateways) {
            self.change_host(node, |host| host.loses_replies = !after.lossy_gateways.is_empty())?;
        }
        Ok(())
    }
}

/// Returns when a fault closes the connections of which machine.
fn resets(planned: &Planned) -> impl Iterator<Item = (Duration, &String)> {
    let repeated = match &planned.fault {
        Fault::Resets(node, interval) => Some(turns(planned, *interval, std::slice::from_ref(node))),
        _ => None,
    };
    repeated.into_iter().flatten().chain(move_turns(planned))
}

/// Returns when which provider loses its gateways.
fn move_turns(planned: &Planned) -> impl Iterator<Item = (Duration, &String)> {
    let providers = if let Fault::Moves(providers) = &planned.fault { &providers[..] } else { &[] };
    turns(planned, MOVE_TURN, providers)
}

fn turns<'a>(
    planned: &Planned,
    interval: Duration,
    nodes: &'a [String],
) -> impl Iterator<Item = (Duration, &'a String)> {
    let times = std::iter::successors(Some(planned.from), move |at| Some(*at + interval));
    times.take_while(|at| *at < planned.until).zip(nodes.iter().cycle())
}

impl<'a> Conditions<'a> {
    fn at(now: Duration, plan: &'a [Planned], nodes: &'a Nodes) -> Self {
        let mut conditions = Self::default();
        for planned in plan.iter().filter(|planned| (planned.from..planned.until).contains(&now)) {
            match &planned.fault {
                Fault::Partition(one, other) => conditions.set_link(one, other, None),
                Fault::Delay(one, other, max) => conditions.set_link(one, other, Some(*max)),
                Fault::Isolation(node) | Fault::PowerLoss(node) => {
                    let others = nodes.all().map(String::as_str).chain([PLAYERS]);
                    others
                        .filter(|other| other != node)
                        .for_each(|other| conditions.set_link(node, other, None));
                }
                Fault::Freeze(node) => conditions.set_storage(node, StorageFault::Stalled),
                Fault::Storage(nodes, fault) => {
                    nodes.iter().for_each(|node| conditions.set_storage(node, *fault));
                }
                Fault::ClockSkew(node, seconds) => drop(conditions.skews.insert(node, *seconds)),
                Fault::LostReplies => conditions.lossy_gateways = &nodes.linkds,
                Fault::Moves(_) => {
                    let is_cut =
                        |(at, _): &(Duration, _)| (*at + MOVE_NOTICE..*at + MOVE_TURN).contains(&now);
                    for (_, provider) in move_turns(planned).filter(is_cut) {
                        nodes.linkds.iter().for_each(|linkd| conditions.set_link(provider, linkd, None));
                    }
                }
                Fault::Crash(_) | Fault::RollingRestart(_) | Fault::Resets(..) | Fault::CrashAtWrite(..) => {}
                Fault::Contention | Fault::Reruns | Fault::SlowSteps(_) | Fault::CrashBetweenSteps(_) => {}
            }
        }
        conditions
    }

    fn set_link(&mut self, one: &'a str, other: &'a str, delay_max: Option<Duration>) {
        let link = self.links.entry([one.min(other), one.max(other)]).or_insert(delay_max);
        *link = link.and(delay_max);
    }

    fn set_storage(&mut self, node: &'a str, fault: StorageFault) {
        let before = self.storage.get(node);
        if before != Some(&StorageFault::Stalled) && (before.is_none() || fault != StorageFault::FailingReads)
        {
            self.storage.insert(node, fault);
        }
    }
}
