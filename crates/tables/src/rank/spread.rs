//! Core: repartitions a leaderboard's members into another number of groups.

use std::collections::BTreeMap;

use super::group::Rules;
use super::{Entry, Group};
use crate::groups;

/// All groups of a period, by their numbers.
pub type Period = BTreeMap<u32, Group>;

/// Returns the members in `count` groups, and the number dropped. Group capacity is unchanged, so fewer
/// groups retain fewer members.
pub fn spread(before: &Period, from: u32, count: u32) -> (Period, u64) {
    let Some(rules) = rules(before) else { return (Period::new(), 0) };
    let mut after = Period::new();
    let latest = before.values().map(|group| group.latest).max().unwrap_or_default();
    let fresh = || Group { latest, rules: Some(rules), ..Group::default() };
    // An old group's dropped members may belong to any new group that overlaps it.
    let step = divisor(from, count);
    for (number, group) in before {
        let Some(floor) = &group.floor else { continue };
        for to in (number % step..count).step_by(usize::try_from(step).unwrap_or(usize::MAX)) {
            after.entry(to).or_insert_with(fresh).raise_floor(rules, floor);
        }
    }
    // Set the floors first, so that an entry below one cannot displace another.
    for entry in before.values().flat_map(|group| &group.entries) {
        after.entry(group_of(entry, count)).or_insert_with(fresh).put(rules, entry.clone());
    }
    let held = |period: &Period| period.values().map(|group| group.entries.len() as u64).sum::<u64>();
    let let_go = held(before) - held(&after);
    (after, let_go)
}

/// Verifies that each member of `before` is in `after` once and in the right group, or is covered by a floor.
///
/// # Errors
///
/// Describes the first mismatch.
pub fn check(before: &Period, after: &Period, count: u32) -> Result<(), String> {
    let Some(rules) = rules(before) else {
        return if after.is_empty() {
            Ok(())
        } else {
            Err("there are groups that were not there before".to_owned())
        };
    };
    let mut known: BTreeMap<&[u8], &Entry> = BTreeMap::new();
    for (number, entry) in
        after.iter().flat_map(|(number, group)| group.entries.iter().map(move |one| (number, one)))
    {
        if *number != group_of(entry, count) {
            return Err(format!("a member is in group {number} instead of {}", group_of(entry, count)));
        }
        if known.insert(&entry.member, entry).is_some() {
            return Err(format!("a member is in group {number} twice"));
        }
    }
    let (mut sum, mut gone) = (0_i128, 0_i128);
    for entry in before.values().flat_map(|group| &group.entries) {
        sum += i128::from(entry.points);
        let there = known.get(entry.member.as_slice());
        match there {
            Some(there) if *there == entry => {}
            Some(_) => return Err("a member has another score than before".to_owned()),
            None => {
                gone += i128::from(entry.points);
                let floor = after.get(&group_of(entry, count)).and_then(|group| group.floor.as_ref());
                if floor.is_none_or(|floor| rules.compare(entry, floor).is_lt()) {
                    return Err("a member is missing although it is above the floor".to_owned());
                }
            }
        }
    }
    let now: i128 = known.values().map(|entry| i128::from(entry.points)).sum();
    if now + gone != sum { Err("the total of all points has changed".to_owned()) } else { Ok(()) }
}

/// The group of a member.
fn group_of(entry: &Entry, count: u32) -> u32 {
    groups::of(base::hash::bytes(&entry.member), count)
}

/// The rules of the most recently written group.
fn rules(period: &Period) -> Option<Rules> {
    period.values().max_by_key(|group| group.latest).and_then(|group| group.rules)
}

/// The greatest common divisor.
fn divisor(one: u32, other: u32) -> u32 {
    if other == 0 { one } else { divisor(other, one % other) }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;
    use crate::rank::merge::merge;

    const RULES: Rules = Rules { size: 3, kept_max: 5, ascending: false };

    fn period(scores: &[(u8, i64)], count: u32) -> (Period, Vec<Entry>) {
        let (mut period, mut all) = (Period::new(), BTreeMap::<u8, Entry>::new());
        for (now, (member, points)) in (1..).zip(scores) {
            let entry = Entry { member: vec![*member], points: *points, ..Entry::default() };
            let group = period.entry(group_of(&entry, count)).or_default();
            let entry = group.set(RULES, entry, all.get(member), now);
            all.insert(*member, entry);
        }
        let mut all: Vec<_> = all.into_values().collect();
        all.sort_by(|one, other| RULES.compare(one, other));
        (period, all)
    }

    proptest! {
        /// For any counts, each member is present once or covered by a floor, and certain ranks are correct.
        /// Holds: Z-44, Z-45.
        #[test]
        fn spread_preserves_members_and_ranks(
            scores in prop::collection::vec((any::<u8>(), 0..50i64), 0..150),
            from in 1..20u32,
            to in 1..20u32,
        ) {
            let (before, all) = period(&scores, from);
            let (after, let_go) = spread(&before, from, to);
            prop_assert_eq!(check(&before, &after, to), Ok(()));
            let held = |period: &Period| period.values().map(|group| group.entries.len() as u64).sum::<u64>();
            prop_assert_eq!(held(&before), held(&after) + let_go);
            let groups: Vec<_> = after.into_values().map(Arc::new).collect();
            let merged = merge(&groups, RULES, 10);
            prop_assert_eq!(&merged.entries[..merged.certain], &all[..merged.certain]);
        }
    }

    #[test]
    fn check_detects_each_mismatch() {
        let (before, _) = period(&(0..30).map(|member| (member, i64::from(member))).collect::<Vec<_>>(), 4);
        let (after, _) = spread(&before, 4, 8);
        type Break = fn(&mut Period);
        let breaks: [(Break, &str); 4] = [
            (|after| drop(after.values_mut().next().unwrap().entries.remove(0)), "is missing"),
            (|after| after.values_mut().next().unwrap().entries[0].points += 1, "another score"),
            (
                |after| {
                    let entry = after.values().next().unwrap().entries[0].clone();
                    after.values_mut().next().unwrap().entries.push(entry);
                },
                "twice",
            ),
            (
                |after| {
                    let entry = after.values_mut().next().unwrap().entries.remove(0);
                    after.values_mut().last().unwrap().entries.push(entry);
                },
                "is in group",
            ),
        ];
        for (broken, words) in breaks {
            let mut after = after.clone();
            broken(&mut after);
            let said = check(&before, &after, 8).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
    }
}
