//! Whether a group could bear another loss. One that has lost a minority works as before, so nothing else shows that.

use std::sync::Weak;
use std::time::Duration;

use metrics::{Gauge, gauge};

use super::{Group, Inner, Part};
use crate::machine::Machine;

/// How often monitoring is told.
const REPORT: Duration = Duration::from_secs(1);

/// What one member can tell of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    pub leads: bool,
    /// It hears of no leader.
    pub leaderless: bool,
    /// The names of members that have done nothing for a second of what they were asked; only whoever leads knows.
    pub silent: Vec<String>,
    /// How many entries the member lacks that has the fewest; only whoever leads knows.
    pub entries_behind: u64,
    /// Its own disk has too little room to take entries.
    pub disk_full: bool,
}

impl<M: Machine> Group<M> {
    /// How the group is, as far as this member knows.
    pub fn health(&self) -> Health {
        let (inner, status) = (&*self.0, self.status());
        let mut health = Health {
            leads: status.part == Part::Leader,
            leaderless: status.leader.is_none(),
            disk_full: inner.room.is_short(),
            ..Health::default()
        };
        if health.leads {
            let count = |last: Option<u64>| last.map_or(0, |index| index + 1);
            for (id, member) in inner.view.membership().nodes().filter(|(id, _)| **id != inner.view.member) {
                if inner.dialler.is_silent(*id) {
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

/// Keeps the gauges of a member up to date, while anybody has it.
pub(super) async fn report<M: Machine>(member: Weak<Inner<M>>) {
    let Some(mut gauges) = member.upgrade().map(|member| Gauges::of(&member.view.group)) else { return };
    while let Some(health) = member.upgrade().map(|member| Group(member).health()) {
        gauges.show(&health);
        tokio::time::sleep(REPORT).await;
    }
}

/// Each with what this member has added to it: several members in one process share each series.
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
