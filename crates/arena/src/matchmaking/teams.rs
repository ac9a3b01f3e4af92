//! Divides the parties of a match into teams: first by size, and then by swaps that even out the ratings.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use super::QueueRules;
use crate::allocation::records::PartyRecord;
use crate::storage::records::SeatSpec;

/// Passes over all pairs of parties. It bounds the work for a large match.
const SWAP_PASSES_MAX: usize = 8;
/// The placements that a division by size may undo, in each of its two orders.
const UNDONE_MAX: usize = 128;

/// Returns whether parties of these sizes fit into the teams.
pub(super) fn fits(rules: &QueueRules, sizes: impl Iterator<Item = u32>) -> bool {
    pack(rules, &sizes.collect::<Vec<_>>(), 0..=rules.team_size()).is_some()
}

/// Returns whether parties of these sizes form teams whose sizes differ by at most one.
pub(super) fn divides_evenly(rules: &QueueRules, sizes: &[u32]) -> bool {
    pack_evenly(rules, sizes).is_some()
}

/// Returns the seats in the order of the parties, or `None` if there are too few players or the teams are uneven.
pub(super) fn seats(
    rules: &QueueRules,
    parties: &[&PartyRecord],
    may_add_bots: bool,
) -> Option<Vec<SeatSpec>> {
    let sizes: Vec<u32> = parties.iter().map(|party| party.size()).collect();
    let mut teams = pack_evenly(rules, &sizes).or_else(|| pack(rules, &sizes, 0..=rules.team_size()))?;
    balance(rules, parties, &mut teams);

    let numbered = (0..).zip(parties).zip(teams);
    let mut seats: Vec<_> =
        numbered.flat_map(|((number, party), team)| seats_of(party, number, team as u32)).collect();
    loop {
        let sizes = team_sizes(rules, &seats);
        if rules.players.contains(&(seats.len() as u32)) && sizes.iter().max()? - sizes.iter().min()? <= 1 {
            return Some(seats);
        }
        seats.push(may_add_bots.then(|| SeatSpec { is_bot: true, ..next_seat(rules, &seats) })?);
    }
}

pub(super) fn add_open_seats(rules: &QueueRules, seats: &mut Vec<SeatSpec>) {
    while seats.len() < *rules.players.end() as usize {
        seats.push(next_seat(rules, seats));
    }
}

pub(super) fn seats_of(party: &PartyRecord, number: u32, team: u32) -> impl Iterator<Item = SeatSpec> {
    party.accounts.iter().map(move |account| {
        let choice = party.payloads.get(account).cloned().unwrap_or_default();
        SeatSpec { account: account.clone(), party: number, team, choice, ..SeatSpec::default() }
    })
}

pub(super) fn strength(party: &PartyRecord) -> i64 {
    i64::from(party.rating) * i64::from(party.size())
}

fn pack_evenly(rules: &QueueRules, sizes: &[u32]) -> Option<Vec<usize>> {
    let players: u32 = sizes.iter().sum();
    pack(rules, sizes, players / rules.teams..=players.div_ceil(rules.teams).min(rules.team_size()))
}

/// Returns each party's team, such that all teams have one of `team_sizes`. It prefers the emptiest team, and then
/// tries again with the fullest, which suits a match of many teams.
fn pack(rules: &QueueRules, sizes: &[u32], team_sizes: RangeInclusive<u32>) -> Option<Vec<usize>> {
    let mut order: Vec<usize> = (0..sizes.len()).collect();
    order.sort_by_key(|at| Reverse(sizes[*at]));

    let mut packing = Packing {
        sizes,
        team_sizes,
        used: vec![0; rules.teams as usize],
        teams: vec![0; sizes.len()],
        undone: 0,
    };
    let is_packed = [false, true].into_iter().any(|prefers_full| {
        packing.undone = 0;
        packing.place(&order, prefers_full)
    });
    is_packed.then_some(packing.teams)
}

struct Packing<'a> {
    sizes: &'a [u32],
    team_sizes: RangeInclusive<u32>,
    /// The players of each team.
    used: Vec<u32>,
    /// The team of each party.
    teams: Vec<usize>,
    undone: usize,
}

impl Packing<'_> {
    fn place(&mut self, parties: &[usize], prefers_full: bool) -> bool {
        let Some((&party, rest)) = parties.split_first() else {
            return self.used.iter().all(|used| self.team_sizes.contains(used));
        };

        let size = self.sizes[party];
        let mut options: Vec<usize> = (0..self.used.len()).collect();
        options.retain(|team| self.used[*team] + size <= *self.team_sizes.end());
        options.sort_by_key(|team| if prefers_full { u32::MAX - self.used[*team] } else { self.used[*team] });
        // Teams of the same size are interchangeable.
        options.dedup_by_key(|team| self.used[*team]);

        for team in options {
            self.teams[party] = team;
            self.used[team] += size;
            if self.place(rest, prefers_full) {
                return true;
            }

            self.used[team] -= size;
            self.undone += 1;
            if self.undone > UNDONE_MAX {
                break;
            }
        }
        false
    }
}

fn balance(rules: &QueueRules, parties: &[&PartyRecord], teams: &mut [usize]) {
    let mut sums = vec![0; rules.teams as usize];
    parties.iter().zip(&*teams).for_each(|(party, team)| sums[*team] += strength(party));
    for _ in 0..SWAP_PASSES_MAX {
        let before = sums.clone();
        for (one, other) in (0..parties.len()).flat_map(|one| (0..one).map(move |other| (one, other))) {
            let gap: i64 = sums[teams[one]] - sums[teams[other]];
            let moved = strength(parties[one]) - strength(parties[other]);
            if parties[one].size() == parties[other].size() && (gap - 2 * moved).abs() < gap.abs() {
                sums[teams[one]] -= moved;
                sums[teams[other]] += moved;
                teams.swap(one, other);
            }
        }
        if sums == before {
            return;
        }
    }
}

fn team_sizes(rules: &QueueRules, seats: &[SeatSpec]) -> Vec<u32> {
    let mut sizes = vec![0; rules.teams as usize];
    seats.iter().for_each(|seat| sizes[seat.team as usize] += 1);
    sizes
}

/// Returns an open seat in the smallest team.
fn next_seat(rules: &QueueRules, seats: &[SeatSpec]) -> SeatSpec {
    let team = (0..).zip(team_sizes(rules, seats)).min_by_key(|(_, size)| *size).map_or(0, |(team, _)| team);
    SeatSpec { team, party: seats.last().map_or(0, |seat| seat.party + 1), ..SeatSpec::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each party is its size and its rating. Returns a letter for each seat's team, in lower case for a bot.
    fn seated(max: u32, parties: &[(usize, i32)], may_add_bots: bool) -> Option<String> {
        let rules = QueueRules { teams: 2, ..QueueRules::new("q".to_owned(), 4..=max) };
        let party = |&(size, rating)| PartyRecord {
            accounts: vec!["x".to_owned(); size],
            rating,
            ..PartyRecord::default()
        };
        let parties: Vec<_> = parties.iter().map(party).collect();
        let seats = seats(&rules, &parties.iter().collect::<Vec<_>>(), may_add_bots)?;
        Some(seats.iter().map(|it| char::from(it.team as u8 + if it.is_bot { b'a' } else { b'A' })).collect())
    }

    #[test]
    fn teams_have_close_ratings_and_whole_parties() {
        assert_eq!(seated(4, &[(1, 100), (1, 200), (1, 300), (1, 400)], false).unwrap(), "BAAB");
        assert_eq!(seated(12, &[(3, 0), (2, 0), (3, 0), (2, 0), (2, 0)], false).unwrap(), "AAABBAAABBBB");
        assert_eq!(seated(14, &[(3, 0), (2, 0), (3, 0), (2, 0), (2, 0)], false).unwrap(), "AAABBAAABBBB");
        assert_eq!(seated(6, &[(2, 0), (2, 0), (2, 0)], true), None);
    }

    #[test]
    fn bots_reach_the_minimum_and_even_out_teams() {
        assert_eq!(seated(8, &[(4, 0)], false), None);
        assert_eq!(seated(8, &[(4, 0)], true).unwrap(), "AAAAbbb");
        assert_eq!(seated(8, &[(1, 0)], true).unwrap(), "Abab");
    }
}
