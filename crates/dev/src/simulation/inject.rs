//! Applies a plan's faults of the network, the storage and the clocks. The caller stops and starts the nodes, and causes
//! the contention.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::plan::{Fault, Nodes, Planned};
use super::{PLAYERS, Simulation, StorageFault};
use crate::Error;

/// The combined effect of the faults at one time. A partition or a stall wins, and otherwise the later fault.
#[derive(Default)]
struct Conditions<'a> {
    /// By the sorted names of two machines. `None` is a partition.
    links: BTreeMap<[&'a str; 2], Option<Duration>>,
    storage: BTreeMap<&'a str, StorageFault>,
    skews: BTreeMap<&'a str, i32>,
}

impl Simulation {
    /// Returns when the last fault has ended. The plan's times count from `start`.
    #[doc(hidden)]
    pub async fn inject(&self, plan: &[Planned], nodes: &Nodes, start: Instant) -> Result<(), Error> {
        let mut times: Vec<_> = plan.iter().flat_map(|planned| [planned.from, planned.until]).collect();
        times.extend(plan.iter().flat_map(reset_times));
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
            Fault::Resets(node, _) if reset_times(planned).any(|at| at == now) => {
                self.reset_connections(node)
            }
            _ => Ok(()),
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
        Ok(())
    }
}

fn reset_times(planned: &Planned) -> impl Iterator<Item = Duration> {
    let interval = if let Fault::Resets(_, interval) = planned.fault { Some(interval) } else { None };
    let times = std::iter::successors(interval.map(|_| planned.from), move |at| Some(*at + interval?));
    times.take_while(|at| *at < planned.until)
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
                Fault::Crash(_) | Fault::RollingRestart(_) | Fault::Resets(..) | Fault::Contention => {}
            }
        }
        conditions
    }

    fn set_link(&mut self, one: &'a str, other: &'a str, delay_max: Option<Duration>) {
        let link = self.links.entry([one.min(other), one.max(other)]).or_insert(delay_max);
        *link = link.and(delay_max);
    }

    fn set_storage(&mut self, node: &'a str, fault: StorageFault) {
        if self.storage.get(node) != Some(&StorageFault::Stalled) {
            self.storage.insert(node, fault);
        }
    }
}
