//! Core: which members a group of a leaderboard keeps, and what it knows of those that it does not.
//!
//! What is promised: of the members that are not kept none is better than `floor`. So those that are kept and better than
//! `floor` are the group's best, without a gap: they are certain. A member whose score falls below the floor would stand too
//! high among them, since others that are not kept may be better by now: it is left out, unless fewer are certain than are
//! shown at all. Then it is kept behind them, as somebody whose place is not known.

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
    /// `Less`: the first one is better. Between equal scores whoever reached it first is.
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

    /// How many of those that are kept are better than anybody who is not.
    pub fn certain(&self, rules: Rules) -> usize {
        match &self.floor {
            Some(floor) => self.entries.partition_point(|entry| rules.is_better(entry, floor)),
            _ => self.entries.len(),
        }
    }

    /// A member has this score from now on. `before`: its score until now, if it is remembered elsewhere. Gives the entry as it
    /// counts, whether it is kept or not: who has the same score as before has reached it before.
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

    /// Whether it was kept. Whoever was not may have been there or not: nothing is known then that was not known before.
    pub fn remove(&mut self, member: &[u8]) -> bool {
        self.take(member).is_some()
    }

    /// A moment later than each before, also when a clock went back: in a group the order of the commits counts.
    fn next(&mut self, now_us: u64) -> u64 {
        self.latest = now_us.max(self.latest + 1);
        self.latest
    }

    fn take(&mut self, member: &[u8]) -> Option<Entry> {
        let at = self.entries.iter().position(|entry| entry.member == member)?;
        Some(self.entries.remove(at))
    }

    /// Puts somebody into his place, if there is one, and lets those go for whom there is none any more.
    pub(super) fn put(&mut self, rules: Rules, entry: Entry) {
        let size = usize::try_from(rules.size).unwrap_or(usize::MAX);
        let kept_max = usize::try_from(rules.kept_max).unwrap_or(usize::MAX);
        let at = self.entries.partition_point(|other| rules.is_better(other, &entry));
        self.entries.insert(at, entry);
        while self.entries.len() > kept_max {
            let Some(last) = self.entries.pop() else { break };
            self.raise_floor(rules, &last);
        }
        // Whose place is not known is shown only where somebody would be missing otherwise. The floor says of them already
        // that they may be there.
        let certain = self.certain(rules);
        self.entries.truncate(certain.max(size));
    }

    /// Somebody as good as this is not kept.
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
    fn who_reached_a_score_first_stands_first_and_keeps_the_place() {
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
    fn the_tie_goes_the_way_of_the_score() {
        let tied = |member, tie| Entry { tie, ..entry(member, 10) };
        for (ascending, first) in [(false, 2), (true, 1)] {
            let (mut group, rules) = (Group::default(), Rules { ascending, ..RULES });
            group.set(rules, tied(1, 5), None, 0);
            group.set(rules, tied(2, 6), None, 0);
            assert_eq!(group.entries[0].member, [first]);
        }
    }

    #[test]
    fn the_worst_of_a_full_group_goes() {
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
    fn who_falls_behind_those_that_went_is_left_out_while_enough_are_certain() {
        let mut group = Group::default();
        for (member, points) in [(1, 50), (2, 40), (3, 30), (4, 20), (5, 15)] {
            set(&mut group, member, points);
        }
        // 5 is not kept. 1 with less than it may not stand where 5 belongs.
        set(&mut group, 1, 12);
        assert_eq!((shown(&group), group.certain(RULES)), (vec![(2, 40), (3, 30), (4, 20)], 3));
        // With room, a complete group keeps everybody.
        let mut small = Group::default();
        for (member, points) in [(1, 50), (2, 40), (3, 30), (1, 5)] {
            set(&mut small, member, points);
        }
        assert_eq!((shown(&small), small.certain(RULES)), (vec![(2, 40), (3, 30), (1, 5)], 3));
    }

    #[test]
    fn when_few_are_certain_others_are_shown_behind_them_as_not_certain() {
        let mut group = Group::default();
        for (member, points) in [(1, 50), (2, 40), (3, 30), (4, 20), (5, 15)] {
            set(&mut group, member, points);
        }
        for member in 1..=3 {
            set(&mut group, member, i64::from(member));
        }
        assert_eq!((shown(&group), group.certain(RULES)), (vec![(4, 20), (3, 3)], 1));
        // They make room for who is certain.
        set(&mut group, 6, 60);
        assert_eq!((shown(&group), group.certain(RULES)), (vec![(6, 60), (4, 20)], 2));
        assert!(!group.remove(&[3]) && group.remove(&[6]) && group.floor.is_some());
    }

    #[test]
    fn what_is_remembered_of_who_was_not_kept_counts() {
        let mut group = Group::default();
        let before = Entry { reached: 7, ..entry(9, 10) };
        let now = group.set(RULES, entry(9, 10), Some(&before), 100);
        assert_eq!((now.reached, group.entries[0].reached), (7, 7));
        assert_eq!(group.set(RULES, entry(9, 11), Some(&before), 100).reached, 100);
    }
}
