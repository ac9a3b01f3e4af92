//! Finds the parties that complete one party's match. It takes the best candidates first, and backtracks if they
//! leave too few players or uneven teams. `grouping` ranks the candidates.

use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::{Candidate, QueueRules, teams};

struct Search<'a> {
    rules: &'a QueueRules,
    parties: &'a [Candidate<'a>],
    size_min: u32,
    may_add_bots: bool,
    /// The chosen parties, as positions in `parties`, and their sizes.
    members: Vec<usize>,
    sizes: Vec<u32>,
    retries_left: usize,
    /// Counts the candidates that ratings or attributes have kept out.
    conflicts: usize,
}

/// The ratings of the chosen parties, and the narrowest of their windows.
struct Spread {
    ratings: RangeInclusive<i32>,
    allowed: u32,
}

/// Returns `first` and the candidates that form a match with it. It gives up after `retries` dead ends.
pub(super) fn fill(
    rules: &QueueRules,
    parties: &[Candidate<'_>],
    first: usize,
    candidates: &[usize],
    retries: usize,
) -> Option<Vec<usize>> {
    let oldest = parties[first];
    let may_add_bots = rules.bots_after.is_some_and(|wait| oldest.waited() >= wait);
    let size_min = match oldest.waited() >= rules.fill_wait {
        _ if may_add_bots => 1,
        true => *rules.players.start(),
        false => *rules.players.end(),
    };

    let mut search = Search {
        rules,
        parties,
        size_min,
        may_add_bots,
        members: vec![first],
        sizes: vec![oldest.party.size()],
        retries_left: retries,
        conflicts: 0,
    };
    let spread =
        Spread { ratings: oldest.rating()..=oldest.rating(), allowed: window(rules, oldest.waited_ms) };
    let players = candidates.iter().map(|at| parties[*at].party.size()).sum();
    search.extend(candidates, players, &spread).then_some(search.members)
}

impl Search<'_> {
    /// Adds some of the candidates, which have `players` in all, and returns whether the members then form a match.
    fn extend(&mut self, candidates: &[usize], mut players: u32, spread: &Spread) -> bool {
        let size: u32 = self.sizes.iter().sum();
        // A later party of such a size would fail in the same way.
        let mut useless_sizes = Vec::new();

        for (position, &at) in candidates.iter().enumerate() {
            if size == *self.rules.players.end() || size + players < self.size_min || self.retries_left == 0 {
                break;
            }
            let next = self.parties[at].party.size();
            players -= next;
            if size + next > *self.rules.players.end() || useless_sizes.contains(&next) {
                continue;
            }
            let Some(wider) = self.admit(at, spread) else {
                self.conflicts += 1;
                continue;
            };

            let conflicts = self.conflicts;
            self.members.push(at);
            self.sizes.push(next);
            if next == 1 || teams::fits(self.rules, self.sizes.iter().copied()) {
                if self.extend(&candidates[position + 1..], players, &wider) {
                    return true;
                }
                self.retries_left = self.retries_left.saturating_sub(1);
            }
            self.members.pop();
            self.sizes.pop();

            if self.conflicts == conflicts {
                useless_sizes.push(next);
            }
        }

        size >= self.size_min && (self.may_add_bots || teams::divides_evenly(self.rules, &self.sizes))
    }

    /// Returns the spread with this party, or `None` if it must not meet the members.
    fn admit(&self, at: usize, spread: &Spread) -> Option<Spread> {
        let next = &self.parties[at];
        let ratings = next.rating().min(*spread.ratings.start())..=next.rating().max(*spread.ratings.end());
        let allowed = spread.allowed.min(window(self.rules, next.waited_ms));
        if ratings.start().abs_diff(*ratings.end()) > allowed {
            return None;
        }

        // The ranking has compared it with the first.
        let mut others = self.members[1..].iter().map(|member| &self.parties[*member]);
        others.all(|other| affinity(self.rules, other, next).is_some()).then_some(Spread { ratings, allowed })
    }
}

/// Returns the game's score and the number of equal preferred attributes, or `None` if the two must not meet yet.
pub(super) fn affinity(
    rules: &QueueRules,
    one: &Candidate<'_>,
    other: &Candidate<'_>,
) -> Option<(i32, usize)> {
    if one.party.avoids(other.accounts()) || other.party.avoids(one.accounts()) {
        return None;
    }

    let mut equal = 0;
    for (name, wait) in &rules.preferred {
        if one.attribute(name) == other.attribute(name) {
            equal += 1;
        } else if one.waited().min(other.waited()) < *wait {
            return None;
        }
    }
    let Some(score) = &rules.score else { return Some((0, equal)) };
    // The panic hook logs it. One party's attributes must not stop the queue.
    Some((catch_unwind(AssertUnwindSafe(|| score(one, other))).ok()??, equal))
}

pub(super) fn window(rules: &QueueRules, waited_ms: u64) -> u32 {
    let widened = waited_ms.saturating_mul(rules.widen_per_second.into()) / 1_000;
    rules.window.start().saturating_add(u32::try_from(widened).unwrap_or(u32::MAX)).min(*rules.window.end())
}
