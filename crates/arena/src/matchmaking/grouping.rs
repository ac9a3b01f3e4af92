//! Groups the waiting parties of one queue and region into matches. The oldest party chooses first.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::QueueRules;
use crate::config::millis;

/// Parties on each side of a rating that are considered. It bounds the work for a long queue.
const NEIGHBOURS_MAX: usize = 128;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Waiting {
    pub id: u64,
    pub size: u32,
    pub rating: i32,
    pub waited_ms: u64,
}

/// Returns the party ids of each match.
pub(crate) fn group(rules: &QueueRules, mut parties: Vec<Waiting>) -> Vec<Vec<u64>> {
    parties.sort_by_key(|party| (Reverse(party.waited_ms), party.id));
    let mut free: BTreeSet<(i32, usize)> = parties.iter().map(|party| party.rating).zip(0..).collect();
    let mut groups = Vec::new();
    for (at, first) in parties.iter().enumerate() {
        if !free.remove(&(first.rating, at)) {
            continue;
        }
        let below = free.range(..(first.rating, 0)).rev().take(NEIGHBOURS_MAX);
        let above = free.range((first.rating, 0)..).take(NEIGHBOURS_MAX);
        let mut candidates: Vec<usize> = below.chain(above).map(|(_, at)| *at).collect();
        // Large parties are the hardest to fit.
        candidates
            .sort_by_key(|at| (Reverse(parties[*at].size), parties[*at].rating.abs_diff(first.rating), *at));
        match fill(rules, &parties, at, &candidates) {
            Some(members) => {
                members.iter().for_each(|at| _ = free.remove(&(parties[*at].rating, *at)));
                groups.push(members.iter().map(|at| parties[*at].id).collect());
            }
            None => _ = free.insert((first.rating, at)),
        }
    }
    groups
}

fn fill(rules: &QueueRules, parties: &[Waiting], first: usize, candidates: &[usize]) -> Option<Vec<usize>> {
    let Waiting { mut size, rating, waited_ms, .. } = parties[first];
    let (mut low, mut high, mut allowed) = (rating, rating, window(rules, waited_ms));
    let mut members = vec![first];
    for &at in candidates {
        let party = parties[at];
        let next =
            (low.min(party.rating), high.max(party.rating), allowed.min(window(rules, party.waited_ms)));
        if size + party.size <= *rules.players.end() && next.0.abs_diff(next.1) <= next.2 {
            (low, high, allowed) = next;
            size += party.size;
            members.push(at);
        }
    }
    let is_enough = rules.players.contains(&size) && waited_ms >= millis(rules.fill_wait);
    (size == *rules.players.end() || is_enough).then_some(members)
}

fn window(rules: &QueueRules, waited_ms: u64) -> u32 {
    let widened = waited_ms.saturating_mul(rules.widen_per_second.into()) / 1_000;
    rules.window.start().saturating_add(u32::try_from(widened).unwrap_or(u32::MAX)).min(*rules.window.end())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use client::bots::Random;

    use super::*;

    fn rules(min: u32, max: u32) -> QueueRules {
        QueueRules {
            name: "ranked".to_owned(),
            players: min..=max,
            fill_wait: Duration::from_secs(10),
            wait_max: Duration::from_secs(600),
            window: 50..=400,
            widen_per_second: 10,
            spec: Default::default(),
        }
    }

    /// Each party is its size, its rating and the seconds that it has waited. Ids count from 0.
    fn grouped(rules: &QueueRules, parties: &[(u32, i32, u64)]) -> Vec<Vec<u64>> {
        let waiting = |(id, &(size, rating, waited)): (u64, &(u32, i32, u64))| Waiting {
            id,
            size,
            rating,
            waited_ms: waited * 1_000,
        };
        group(rules, (0..).zip(parties).map(waiting).collect())
    }

    #[test]
    fn window_widens_for_both_parties_up_to_its_limit() {
        let duel = rules(2, 2);
        assert!(grouped(&duel, &[(1, 1_000, 14), (1, 1_200, 14)]).is_empty());
        assert!(grouped(&duel, &[(1, 1_000, 60), (1, 1_200, 0)]).is_empty());
        assert_eq!(grouped(&duel, &[(1, 1_000, 15), (1, 1_200, 15)]), [[0, 1]]);
        assert!(grouped(&duel, &[(1, 1_000, 500), (1, 1_401, 500)]).is_empty());
    }

    #[test]
    fn small_match_forms_only_after_the_fill_wait() {
        assert!(grouped(&rules(2, 4), &[(1, 0, 9), (2, 0, 0)]).is_empty());
        assert_eq!(grouped(&rules(2, 4), &[(1, 0, 10), (2, 0, 0)]), [[0, 1]]);
        assert_eq!(grouped(&rules(4, 4), &[(2, 0, 1), (1, 0, 0), (2, 0, 0)]), [[0, 2]]);
    }

    #[test]
    fn random_queues_give_disjoint_matches_within_the_rules() {
        let (rules, mut formed) = (rules(4, 6), 0);
        for seed in 0..300 {
            let mut random = Random::new(seed, 0);
            let party = |_| (1 + random.below(3) as u32, random.below(900) as i32, random.below(40));
            let parties: Vec<_> = (0..seed % 40).map(party).collect();
            let mut seen = BTreeSet::new();
            for group in grouped(&rules, &parties) {
                let members: Vec<_> = group.iter().map(|id| parties[*id as usize]).collect();
                assert!(group.iter().all(|id| seen.insert(*id)), "seed {seed}");
                assert!(rules.players.contains(&members.iter().map(|it| it.0).sum()), "seed {seed}");
                let fits = |a: &(u32, i32, u64)| {
                    members.iter().all(|b| u64::from(a.1.abs_diff(b.1)) <= 50 + 10 * a.2)
                };
                assert!(members.iter().all(fits), "seed {seed}");
                formed += 1;
            }
        }
        assert!(formed > 500, "{formed}");
    }
}
