//! Health of a Raft group. A group that has lost a minority works as before, so nothing else shows the risk.

use std::sync::Weak;
use std::time::Duration;

use metrics::{Gauge, gauge};

use super::{Group, Inner, RaftRole};
use crate::machine::Machine;

/// Update interval of the gauges.
const REPORT: Duration = Duration::from_secs(1);

/// The group's health as one member sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    pub leads: bool,
    /// No leader is known.
    pub leaderless: bool,
    /// Leader only: members that have completed no request, or accepted no entry, for a second.
    pub silent: Vec<String>,
    /// Leader only: the largest replication lag, in entries.
    pub entries_behind: u64,
    /// This member's disk is too full for new entries.
    pub disk_full: bool,
}

impl<M: Machine> Group<M> {
    /// Returns the group's health as this member sees it.
    pub fn health(&self) -> Health {
        let (inner, status) = (&*self.0, self.status());
        let mut health = Health {
            leads: status.part == RaftRole::Leader,
            leaderless: status.leader.is_none(),
            disk_full: inner.room.is_short(),
            ..Health::default()
        };
        if health.leads {
            let count = |last: Option<u64>| last.map_or(0, |index| index + 1);
            for (id, member) in inner.view.membership().nodes().filter(|(id, _)| **id != inner.view.member) {
                if inner.peer_conns.is_silent(*id) {
                    health.silent.push(member.node.clone());
                }
                let has = count(inner.view.matched(*id).map(|last| last.index));
                health.entries_behind =
                    health.entries_behind.max(count(status.last_entry).saturating_sub(has));
            }
        }
        health
    }
}

/// Updates a member's gauges until it is dropped.
pub(super) async fn report<M: Machine>(member: Weak<Inner<M>>) {
    let Some(mut gauges) = member.upgrade().map(|member| Gauges::of(&member.view.group)) else { return };
    while let Some(health) = member.upgrade().map(|member| Group(member).health()) {
        gauges.show(&health);
        tokio::time::sleep(REPORT).await;
    }
}

/// Each gauge with this member's contribution, since members in one process share the series.
struct Gauges([(Gauge, f64); 5]);

impl Gauges {
    fn of(group: &str) -> Self {
        let gauges = [
            gauge!("linkstead_raft_leading", "group" => group.to_owned()),
            gauge!("linkstead_raft_leaderless", "group" => group.to_owned()),
            gauge!("linkstead_raft_members_silent", "group" => group.to_owned()),
            gauge!("linkstead_raft_entries_behind", "group" => group.to_owned()),
            gauge!("linkstead_raft_disk_full", "group" => group.to_owned()),
        ];
        Self(gauges.map(|gauge| (gauge, 0.0)))
    }

    fn show(&mut self, Health { leads, leaderless, silent, entries_behind, disk_full }: &Health) {
        let [leads, leaderless, disk_full] = [*leads, *leaderless, *disk_full].map(f64::from);
        let values = [leads, leaderless, silent.len() as f64, *entries_behind as f64, disk_full];
        for ((gauge, added), value) in self.0.iter_mut().zip(values) {
            gauge.increment(value - std::mem::replace(added, value));
        }
    }
}

impl Drop for Gauges {
    fn drop(&mut self) {
        self.show(&Health::default());
    }
}
