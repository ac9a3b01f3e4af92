//! Core: all groups of a leaderboard as one list.

use std::cmp::Ordering;
use std::sync::Arc;

use super::group::Rules;
use super::{Entry, Group};

/// The best of all groups.
#[derive(Debug, Clone, PartialEq)]
pub struct Merged {
    /// The best first.
    pub entries: Vec<Entry>,
    /// Number of leading entries whose rank is exact.
    pub certain: usize,
}

/// Merges the lists of the groups, as far as `count`.
pub fn merge(groups: &[Arc<Group>], rules: Rules, count: usize) -> Merged {
    let floor = floor(groups, rules);
    let mut merged = Merged { entries: Vec::new(), certain: 0 };
    // The first of each group that is not taken yet, the best one last.
    let mut heads: Vec<(usize, usize)> = (0..groups.len())
        .filter(|group| !groups[*group].entries.is_empty())
        .map(|group| (group, 0))
        .collect();
    let at = |(group, position): (usize, usize)| &groups[group].entries[position];
    heads.sort_by(|one, other| rules.compare(at(*other), at(*one)));
    while merged.entries.len() < count {
        let Some((group, position)) = heads.pop() else { break };
        let entry = at((group, position));
        if is_certain(entry, floor, rules) {
            merged.certain += 1;
        }
        merged.entries.push(entry.clone());
        if position + 1 < groups[group].entries.len() {
            let next = (group, position + 1);
            let to = heads.partition_point(|head| rules.compare(at(*head), at(next)) == Ordering::Greater);
            heads.insert(to, next);
        }
    }
    merged
}

/// Returns an entry's one-based rank, or `None` if a dropped member may be better.
pub fn rank(groups: &[Arc<Group>], rules: Rules, entry: &Entry) -> Option<u64> {
    if !is_certain(entry, floor(groups, rules), rules) {
        return None;
    }
    let better = |other: &Entry| rules.compare(other, entry) == Ordering::Less;
    let before = groups.iter().map(|group| group.entries.partition_point(better)).sum::<usize>();
    u64::try_from(before + 1).ok()
}

/// The best score that a dropped member may have.
fn floor(groups: &[Arc<Group>], rules: Rules) -> Option<&Entry> {
    groups.iter().filter_map(|group| group.floor.as_ref()).min_by(|one, other| rules.compare(one, other))
}

fn is_certain(entry: &Entry, floor: Option<&Entry>, rules: Rules) -> bool {
    floor.is_none_or(|floor| rules.compare(entry, floor) == Ordering::Less)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use crate::groups;

    /// An operation on a leaderboard.
    #[derive(Debug, Clone)]
    enum Step {
        Set { member: u8, points: i64, tie: i64 },
        Remove { member: u8 },
    }

    fn step() -> impl Strategy<Value = Step> {
        let set =
            (0..40u8, -6..6i64, 0..2i64).prop_map(|(member, points, tie)| Step::Set { member, points, tie });
        prop_oneof![6 => set, 1 => (0..40u8).prop_map(|member| Step::Remove { member })]
    }

    fn group_of(member: u8, count: u32) -> usize {
        groups::of(base::hash::bytes(&[member]), count) as usize
    }

    /// The reference ranking of all members.
    fn ranking(all: &BTreeMap<u8, Entry>, rules: Rules) -> Vec<Entry> {
        let mut ranking: Vec<_> = all.values().cloned().collect();
        ranking.sort_by(|one, other| rules.compare(one, other));
        ranking
    }

    proptest! {
        /// After any updates and removals, the certain entries match the reference ranking. The whole list is
        /// certain unless a group has lost too many retained members.
        /// Holds: Z-44.
        #[test]
        fn merged_groups_match_the_full_ranking(
            steps in prop::collection::vec(step(), 1..120),
            count in 1..5u32,
            ascending: bool,
        ) {
            let rules = Rules { size: 3, kept_max: 6, ascending };
            let mut groups = vec![Group::default(); count as usize];
            let mut all: BTreeMap<u8, Entry> = BTreeMap::new();
            for (now, step) in (1_000..).zip(steps) {
                match step {
                    Step::Set { member, points, tie } => {
                        let entry = Entry { member: vec![member], points, tie, ..Entry::default() };
                        let group = &mut groups[group_of(member, count)];
                        let set = group.set(rules, entry, all.get(&member), now);
                        all.insert(member, set);
                    }
                    Step::Remove { member } => {
                        groups[group_of(member, count)].remove(&[member]);
                        all.remove(&member);
                    }
                }
                let (kept, ranking) = (groups.iter().cloned().map(Arc::new).collect::<Vec<_>>(), ranking(&all, rules));
                let merged = merge(&kept, rules, 3);
                prop_assert_eq!(&merged.entries[..merged.certain], &ranking[..merged.certain]);
                let enough = |group: &Group| group.floor.is_none() || group.certain(rules) >= 3;
                if groups.iter().all(enough) {
                    prop_assert_eq!(merged.certain, ranking.len().min(3));
                }
                for group in &groups {
                    prop_assert!(group.entries.len() <= 6);
                    for entry in &group.entries {
                        let position = ranking.iter().position(|one| one == entry).map(|at| at as u64 + 1);
                        let said = rank(&kept, rules, entry);
                        prop_assert!(position.is_some() && (said.is_none() || said == position), "{said:?} for {position:?}");
                    }
                }
                // Each member appears once, in one group.
                let mut seen: Vec<_> = kept.iter().flat_map(|group| &group.entries).map(|entry| &entry.member).collect();
                seen.sort();
                prop_assert!(seen.windows(2).all(|pair| pair[0] != pair[1]));
            }
        }

        /// As long as scores only get better, a group has exactly its best.
        /// Holds: Z-44.
        #[test]
        fn rising_scores_retain_exactly_the_best(scores in prop::collection::vec((0..30u8, 0..1_000i64), 1..100)) {
            let rules = Rules { size: 3, kept_max: 6, ascending: false };
            let (mut group, mut all) = (Group::default(), BTreeMap::<u8, Entry>::new());
            for (now, (member, points)) in (1..).zip(scores) {
                if all.get(&member).is_some_and(|before| before.points > points) {
                    continue;
                }
                let entry = Entry { member: vec![member], points, ..Entry::default() };
                let set = group.set(rules, entry, all.get(&member), now);
                all.insert(member, set);
                let mut best = ranking(&all, rules);
                best.truncate(6);
                prop_assert_eq!(&group.entries, &best);
                prop_assert_eq!(group.certain(rules), best.len());
            }
        }
    }
}
