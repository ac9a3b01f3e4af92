//! Core: which members a leaderboard group retains, and its bound on the others.
//!
//! Invariant: no dropped member is better than `floor`. The retained members above `floor` are therefore
//! exactly the group's best, and are called certain. A member whose score falls below the floor could rank
//! too high, since dropped members may now be better. It is dropped too, unless there are fewer certain
//! members than the list shows; then it is retained after them with an unknown rank.

use std::cmp::Ordering;

use redirect_macros::Shape;

use super::{Entry, Group};

/// How a group keeps its members.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message, Shape)]
#[record(crate = "crate")]
pub struct Rules {
    /// Members that a list shows at most.
    #[prost(uint32, tag = "1")]
    pub size: u32,
    /// Members that a group keeps.
    #[prost(uint32, tag = "2")]
    pub kept_max: u32,
    /// The smallest score is the best.
    #[prost(bool, tag = "3")]
    pub ascending: bool,
}

impl Rules {
    /// Returns `Less` if the first entry is better. Of equal scores, the earlier one is better.
    pub fn compare(self, one: &Entry, other: &Entry) -> Ordering {
        let scores = (one.points, one.tie).cmp(&(other.points, other.tie));
        let scores = if self.ascending { scores } else { scores.reverse() };
        scores.then(one.reached.cmp(&other.reached)).then_with(|| one.member.cmp(&other.member))
    }

    fn is_better(self, one: &Entry, other: &Entry) -> bool {
        self.compare(one, other) == Ordering::Less
    }
}

impl Group {
    /// The entry of a member that is kept.
    pub fn get(&self, member: &[u8]) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.member == member)
    }

    /// Number of retained members that are better than every dropped one.
    pub fn certain(&self, rules: Rules) -> usize {
        match &self.floor {
            Some(floor) => self.entries.partition_point(|entry| rules.is_better(entry, floor)),
            _ => self.entries.len(),
        }
    }

    /// Sets a member's score. `before` is its previous entry, if stored separately. Returns the effective
    /// entry, retained or not; an unchanged score keeps its timestamp.
    pub fn set(&mut self, rules: Rules, mut entry: Entry, before: Option<&Entry>, now_us: u64) -> Entry {
        let kept = self.take(&entry.member);
        let same = |one: &&Entry| (one.points, one.tie) == (entry.points, entry.tie);
        entry.reached = match kept.as_ref().or(before).filter(same) {
            Some(before) => before.reached,
            None => self.next(now_us),
        };
        self.rules = Some(rules);
        self.put(rules, entry.clone());
        entry
    }

    /// Removes a member and returns whether it was retained. Removing any other member leaves the floor
    /// unchanged.
    pub fn remove(&mut self, member: &[u8]) -> bool {
        self.take(member).is_some()
    }

    /// A strictly increasing timestamp, even if a clock went back, so that commit order decides within a
    /// group.
    fn next(&mut self, now_us: u64) -> u64 {
        self.latest = now_us.max(self.latest + 1);
        self.latest
    }

    fn take(&mut self, member: &[u8]) -> Option<Entry> {
        let at = self.entries.iter().position(|entry| entry.member == member)?;
        Some(self.entries.remove(at))
    }

    /// Inserts an entry in rank order and drops the entries that no longer fit.
    pub(super) fn put(&mut self, rules: Rules, entry: Entry) {
        let size = usize::try_from(rules.size).unwrap_or(usize::MAX);
        let kept_max = usize::try_from(rules.kept_max).unwrap_or(usize::MAX);
        let at = self.entries.partition_point(|other| rules.is_better(other, &entry));
        self.entries.insert(at, entry);
        while self.entries.len() > kept_max {
            let Some(last) = self.entries.pop() else { break };
            self.raise_floor(rules, &last);
        }
        // Retain uncertain entries only to fill the list. The floor already covers them.
        let certain = self.certain(rules);
        self.entries.truncate(certain.max(size));
    }

    /// Records that a member with this score was dropped.
    pub(super) fn raise_floor(&mut self, rules: Rules, gone: &Entry) {
        if self.floor.as_ref().is_none_or(|floor| rules.is_better(gone, floor)) {
            self.floor = Some(Entry { extra: Vec::new(), ..gone.clone() });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: Rules = Rules { size: 2, kept_max: 4, ascending: false };

    fn entry(member: u8, points: i64) -> Entry {
        Entry { member: vec![member], points, ..Entry::default() }
    }

    fn set(group: &mut Group, member: u8, points: i64) {
        group.set(RULES, entry(member, points), None, 0);
    }

    fn shown(group: &Group) -> Vec<(u8, i64)> {
        group.entries.iter().map(|entry| (entry.member[0], entry.points)).collect()
    }

    #[test]
    fn earlier_equal_score_ranks_first() {
        let mut group = Group::default();
        for member in [3, 1, 2] {
            set(&mut group, member, 10);
        }
        set(&mut group, 3, 10);
        assert_eq!(shown(&group), [(3, 10), (1, 10), (2, 10)]);
        set(&mut group, 3, 9);
        set(&mut group, 3, 10);
        assert_eq!(shown(&group), [(1, 10), (2, 10), (3, 10)]);
        // A clock that went back changes no order.
        group.set(RULES, entry(4, 10), None, 1);
        assert_eq!(shown(&group).last(), Some(&(4, 10)));
    }

    #[test]
    fn tie_follows_the_sort_order() {
        let tied = |member, tie| Entry { tie, ..entry(member, 10) };
        for (ascending, first) in [(false, 2), (true, 1)] {
            let (mut group, rules) = (Group::default(), Rules { ascending, ..RULES });
            group.set(rules, tied(1, 5), None, 0);
            group.set(rules, tied(2, 6), None, 0);
            assert_eq!(group.entries[0].member, [first]);
        }
    }

    #[test]
    fn full_group_drops_its_worst() {
        let mut group = Group::default();
        for (member, points) in [(1, 10), (2, 40), (3, 30), (4, 20), (5, 25), (6, 5)] {
            set(&mut group, member, points);
        }
        assert_eq!(shown(&group), [(2, 40), (3, 30), (5, 25), (4, 20)]);
        assert_eq!(group.floor.as_ref().map(|floor| floor.points), Some(10));
        assert_eq!(group.certain(RULES), 4);
    }

    /// Holds: Z-44.
    #[test]
    fn member_below_floor_is_dropped_if_enough_certain() {
        let mut group = Group::default();
        for (member, points) in [(1, 50), (2, 40), (3, 30), (4, 20), (5, 15)] {
            set(&mut group, member, points);
        }
        // Member 5 was dropped, so member 1 with fewer points must not take its rank.
        set(&mut group, 1, 12);
        assert_eq!((shown(&group), group.certain(RULES)), (vec![(2, 40), (3, 30), (4, 20)], 3));
        // A group below its capacity retains every member.
        let mut small = Group::default();
        for (member, points) in [(1, 50), (2, 40), (3, 30), (1, 5)] {
            set(&mut small, member, points);
        }
        assert_eq!((shown(&small), small.certain(RULES)), (vec![(2, 40), (3, 30), (1, 5)], 3));
    }

    #[test]
    fn uncertain_members_fill_a_short_list() {
        let mut group = Group::default();
        for (member, points) in [(1, 50), (2, 40), (3, 30), (4, 20), (5, 15)] {
            set(&mut group, member, points);
        }
        for member in 1..=3 {
            set(&mut group, member, i64::from(member));
        }
        assert_eq!((shown(&group), group.certain(RULES)), (vec![(4, 20), (3, 3)], 1));
        // A certain member displaces them.
        set(&mut group, 6, 60);
        assert_eq!((shown(&group), group.certain(RULES)), (vec![(6, 60), (4, 20)], 2));
        assert!(!group.remove(&[3]) && group.remove(&[6]) && group.floor.is_some());
    }

    #[test]
    fn remembered_score_keeps_its_timestamp() {
        let mut group = Group::default();
        let before = Entry { reached: 7, ..entry(9, 10) };
        let now = group.set(RULES, entry(9, 10), Some(&before), 100);
        assert_eq!((now.reached, group.entries[0].reached), (7, 7));
        assert_eq!(group.set(RULES, entry(9, 11), Some(&before), 100).reached, 100);
    }
}
