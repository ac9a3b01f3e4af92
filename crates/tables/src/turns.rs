//! Takes turns with a provider's peers at scans of the whole cluster's data, so that the cost of each peer does not grow
//! with their number. A wrong list or clock only delays a scan or repeats it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The peers that have their turn at a time, and the consecutive rounds of each.
const TAKERS: u64 = 4;

/// This provider's position among its peers. Until it is set, the provider always has its turn.
#[derive(Debug, Default)]
pub struct Turns {
    /// The rank in the upper half, and the number of peers in the lower one.
    position: AtomicU64,
}

impl Turns {
    /// `rank` counts from 0, and `peers` includes this provider.
    pub fn set(&self, rank: u32, peers: u32) {
        self.position.store(u64::from(rank) << 32 | u64::from(peers), Ordering::Relaxed);
    }

    /// Returns whether there are too many peers for all to have their turn at once.
    pub fn are_taken(&self) -> bool {
        self.position.load(Ordering::Relaxed) as u32 > TAKERS as u32
    }

    /// Returns whether this provider is among the few that scan in the current round of this length.
    pub fn is_due(&self, round: Duration) -> bool {
        let number = node::clock::unix_micros() / (round.as_micros() as u64).max(1);
        self.rounds_since_turn(number) < TAKERS
    }

    /// Returns whether this provider is the only one that scans in the round with this number.
    pub fn is_due_alone(&self, number: u64) -> bool {
        self.rounds_since_turn(number) == 0
    }

    fn rounds_since_turn(&self, number: u64) -> u64 {
        let position = self.position.load(Ordering::Relaxed);
        let rank = position >> 32;
        let peers = u64::from(position as u32).max(1);
        (number % peers + peers - rank % peers) % peers
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_round_has_a_few_takers() {
        for (peers, takers) in [(0, 1), (3, 3), (20, 4), (200, 4)] {
            for number in [0, 7, 199, 1_800_000_000] {
                let since = (0..peers.max(1)).map(|rank| {
                    let turns = Turns::default();
                    turns.set(rank, peers);
                    turns.rounds_since_turn(number)
                });
                let since: Vec<_> = since.collect();

                assert_eq!(since.iter().filter(|rounds| **rounds < TAKERS).count(), takers);
                assert_eq!(since.iter().filter(|rounds| **rounds == 0).count(), 1);
            }
        }
    }
}
