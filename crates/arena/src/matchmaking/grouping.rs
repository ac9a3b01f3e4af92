//! Groups the waiting parties of one queue and region into matches. The oldest party chooses first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::search::{self, affinity};
use super::{Candidate, QueueRules};

/// Parties on each side of a rating that are considered, shared among the sizes, unless a match needs more. It bounds
/// the work for a long queue.
const NEIGHBOURS_MAX: usize = 128;
/// The dead ends that the search for one party's match may leave, and that those of one queue share.
const RETRIES_MIN: usize = 8;
const RETRIES_MAX: usize = 1_024;
const RETRIES_PER_QUEUE: usize = 16_384;

/// Returns the parties of each match. `parties` has the oldest first.
pub(crate) fn group<'a>(rules: &QueueRules, parties: &[Candidate<'a>]) -> Vec<Vec<Candidate<'a>>> {
    let mut free = Free::default();
    parties.iter().enumerate().for_each(|(at, party)| free.insert(party, at));
    let retries = (RETRIES_PER_QUEUE / parties.len().max(1)).clamp(RETRIES_MIN, RETRIES_MAX);

    let mut groups = Vec::new();
    for (at, first) in parties.iter().enumerate() {
        if !free.remove(first, at) {
            continue;
        }

        // Large parties are the hardest to fit.
        let rank = |at: usize| {
            let other = &parties[at];
            let merit = (affinity(rules, first, other)?, other.party.size());
            Some((Reverse(merit), other.rating().abs_diff(first.rating()), at))
        };
        let mut ranked: Vec<_> = free.near(first.rating(), *rules.players.end()).filter_map(rank).collect();
        ranked.sort_unstable();

        let candidates: Vec<usize> = ranked.iter().map(|(.., at)| *at).collect();
        match search::fill(rules, parties, at, &candidates, retries) {
            Some(members) => {
                members.iter().for_each(|at| _ = free.remove(&parties[*at], *at));
                groups.push(members.iter().map(|at| parties[*at]).collect());
            }
            None => free.insert(first, at),
        }
    }
    groups
}

/// The ratings and positions of the parties without a match, by size. Each size has its own neighbours, so that
/// many parties of a size that fits no match do not hide the others.
#[derive(Default)]
struct Free(BTreeMap<u32, BTreeSet<(i32, usize)>>);

impl Free {
    fn insert(&mut self, party: &Candidate<'_>, at: usize) {
        self.0.entry(party.party.size()).or_default().insert((party.rating(), at));
    }

    fn remove(&mut self, party: &Candidate<'_>, at: usize) -> bool {
        self.0.get_mut(&party.party.size()).is_some_and(|parties| parties.remove(&(party.rating(), at)))
    }

    fn near(&self, rating: i32, players_max: u32) -> impl Iterator<Item = usize> {
        self.0.iter().flat_map(move |(size, parties)| {
            let count = (NEIGHBOURS_MAX / self.0.len()).max(players_max.div_ceil((*size).max(1)) as usize);
            let below = parties.range(..(rating, 0)).rev().take(count);
            let above = parties.range((rating, 0)..).take(count);
            below.chain(above).map(|(_, at)| *at)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use client::bots::Random;

    use super::*;
    use crate::allocation::records::PartyRecord;

    fn rules(min: u32, max: u32) -> QueueRules {
        QueueRules {
            window: 50..=400,
            widen_per_second: 10,
            ..QueueRules::new("ranked".to_owned(), min..=max)
        }
    }

    /// Each party is its size, its rating and the seconds that it has waited. Ids count from 0.
    fn grouped(rules: &QueueRules, parties: &[(u32, i32, u64)]) -> Vec<Vec<u64>> {
        let record = |&(size, rating, _): &(u32, i32, u64)| PartyRecord {
            accounts: vec![String::new(); size as usize],
            attributes: [("parity".to_owned(), (rating % 2).to_string())].into(),
            rating,
            ..PartyRecord::default()
        };
        let records: Vec<_> = parties.iter().map(record).collect();
        let candidate = |(id, party)| Candidate { id, party, waited_ms: parties[id as usize].2 * 1_000 };
        let mut waiting: Vec<_> = (0..).zip(&records).map(candidate).collect();
        waiting.sort_by_key(|it| Reverse(it.waited_ms));
        group(rules, &waiting).iter().map(|group| group.iter().map(|it| it.id).collect()).collect()
    }

    #[test]
    fn preferred_attribute_wins_until_both_have_waited() {
        let duel =
            QueueRules { preferred: vec![("parity".to_owned(), Duration::from_secs(5))], ..rules(2, 2) };
        assert!(grouped(&duel, &[(1, 0, 9), (1, 1, 4)]).is_empty());
        assert_eq!(grouped(&duel, &[(1, 0, 9), (1, 1, 5)]), [[0, 1]]);
        assert_eq!(grouped(&duel, &[(1, 0, 9), (1, 1, 5), (1, 40, 0)]), [[0, 2]]);
    }

    #[test]
    fn score_orders_and_separates_parties() {
        let score = |one: &Candidate<'_>, other: &Candidate<'_>| {
            assert_ne!(other.rating(), 9, "a bug in the game");
            Some(other.rating()).filter(|rating| rating + one.rating() != 7)
        };
        let trio = QueueRules { score: Some(std::sync::Arc::new(score)), ..rules(3, 3) };
        assert_eq!(grouped(&trio, &[(1, 0, 1), (1, 2, 0), (1, 3, 0), (1, 4, 0), (1, 9, 0)]), [[0, 3, 1]]);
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
    fn large_party_blocks_no_other_match() {
        let teams = QueueRules { teams: 2, ..rules(4, 10) };
        assert_eq!(grouped(&teams, &[(3, 0, 12), (3, 0, 11), (5, 0, 10)]), [[0, 1]]);

        // Trios fill no team of five, however many wait.
        let mut parties = vec![(3, 0, 9); 200];
        parties.extend([(2, 0, 0), (2, 0, 0)]);
        assert_eq!(grouped(&teams, &parties), [[0, 1, 200, 201]]);
    }

    /// Returns whether the parties may form a match, by trying every division into teams.
    fn is_match(rules: &QueueRules, members: &[(u32, i32, u64)]) -> bool {
        let size: u32 = members.iter().map(|it| it.0).sum();
        let has_waited = members.iter().any(|it| Duration::from_secs(it.2) >= rules.fill_wait);
        let ratings = || members.iter().map(|it| it.1);
        let spread = u64::from(ratings().max().unwrap().abs_diff(ratings().min().unwrap()));
        let is_in_windows = members.iter().all(|it| spread <= 50 + 10 * it.2);
        let is_even = |mut division: u32| {
            let mut teams = vec![0; rules.teams as usize];
            for member in members {
                teams[(division % rules.teams) as usize] += member.0;
                division /= rules.teams;
            }
            teams.iter().max().unwrap() - teams.iter().min().unwrap() <= 1
        };

        (size == *rules.players.end() || has_waited && rules.players.contains(&size))
            && is_in_windows
            && (0..rules.teams.pow(members.len() as u32)).any(is_even)
    }

    /// Every formed match is valid, and no subset of the remaining parties is.
    #[test]
    fn grouping_agrees_with_an_exhaustive_search() {
        let mut formed = 0;
        for seed in 0..2_000 {
            let mut random = Random::new(seed, 0);
            let teams = 1 + random.below(3) as u32;
            let team_size = 2 + random.below(5) as u32;
            let min = teams + random.below(u64::from(teams * (team_size - 1) + 1)) as u32;
            let rules = QueueRules { teams, ..rules(min, teams * team_size) };
            let party =
                |_| (1 + random.below(team_size.into()) as u32, random.below(200) as i32, random.below(20));
            let parties: Vec<_> = (0..2 + seed % 7).map(party).collect();

            let groups = grouped(&rules, &parties);
            for group in &groups {
                let members: Vec<_> = group.iter().map(|id| parties[*id as usize]).collect();
                assert!(is_match(&rules, &members), "seed {seed}: {members:?}");
            }
            formed += groups.len();

            let taken = groups.concat();
            let rest: Vec<_> = (0..).zip(&parties).filter(|(id, _)| !taken.contains(id)).collect();
            for subset in 1..1 << rest.len() {
                let chosen = rest.iter().enumerate().filter(|(at, _)| subset >> at & 1 == 1);
                let members: Vec<_> = chosen.map(|(_, (_, party))| **party).collect();
                assert!(!is_match(&rules, &members), "seed {seed}: {members:?} still wait");
            }
        }
        assert!(formed > 1_000, "{formed}");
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
