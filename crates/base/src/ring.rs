//! A consistent-hash ring: the same members give the same owners on every node.

use crate::hash;

/// Points a member has on the ring. More balance better and cost more memory: 160 keep 10 members within
/// about 25 % of each other.
pub(crate) const POINTS_PER_MEMBER: u32 = 160;

/// Members placed by the hash of their name. `T` is the value that a lookup returns.
#[derive(Debug, Clone)]
pub struct Ring<T> {
    /// Sorted by (point, name), so that colliding points are ordered the same everywhere.
    points: Vec<(u64, u32)>,
    members: Vec<(String, T)>,
}

impl<T> Default for Ring<T> {
    fn default() -> Self {
        Self { points: Vec::new(), members: Vec::new() }
    }
}

impl<T> Ring<T> {
    /// A ring of these members. Their order doesn't matter; of two with one name the later wins.
    pub fn new(members: impl IntoIterator<Item = (String, T)>) -> Self {
        let mut members: Vec<_> = members.into_iter().collect();
        members.sort_by(|a, b| a.0.cmp(&b.0));
        members.reverse();
        members.dedup_by(|later, kept| later.0 == kept.0);
        members.reverse();
        let mut points = Vec::with_capacity(members.len() * POINTS_PER_MEMBER as usize);
        for (index, (name, _)) in members.iter().enumerate() {
            for n in 0..POINTS_PER_MEMBER {
                points.push((hash::parts([name.as_bytes(), &n.to_le_bytes()]), index as u32));
            }
        }
        points.sort_unstable();
        Self { points, members }
    }

    /// Returns the first eligible member at or after `key` on the ring, or `None` if no member is eligible.
    /// Nodes that agree on members and eligibility get the same result.
    pub fn owner(&self, key: u64, mut eligible: impl FnMut(&T) -> bool) -> Option<&T> {
        let start = self.points.partition_point(|&(point, _)| point < key);
        let mut refused = 0u128;
        let (head, tail) = self.points.split_at(start);
        for &(_, index) in tail.iter().chain(head) {
            // The mask covers 128 members; beyond that, an ineligible member is simply checked again.
            let bit = if index < 128 { 1u128 << index } else { 0 };
            if refused & bit != 0 {
                continue;
            }
            let member = &self.members[index as usize].1;
            if eligible(member) {
                return Some(member);
            }
            refused |= bit;
            if self.members.len() <= 128 && refused.count_ones() as usize == self.members.len() {
                return None;
            }
        }
        None
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(n: u32) -> Ring<u32> {
        Ring::new((0..n).map(|i| (format!("game-{i}"), i)))
    }

    fn owner(ring: &Ring<u32>, account: u32) -> u32 {
        *ring.owner(hash::bytes(format!("player-{account}").as_bytes()), |_| true).expect("not empty")
    }

    /// Computed by an independent program.
    ///
    /// Holds: Z-18.
    #[test]
    fn owners_are_frozen() {
        let r = ring(5);
        let owners: Vec<_> = (0..16).map(|a| owner(&r, a)).collect();
        assert_eq!(owners, [1, 3, 2, 4, 4, 1, 2, 1, 4, 0, 4, 1, 0, 2, 3, 1]);
    }

    #[test]
    fn the_order_of_joining_does_not_matter() {
        let forward = ring(7);
        let backward = Ring::new((0..7).rev().map(|i| (format!("game-{i}"), i)));
        assert!((0..500).all(|a| owner(&forward, a) == owner(&backward, a)));
    }

    /// Adding one of N moves at most 1/N + 10 % of the accounts, and only to the new one.
    ///
    /// Holds: Z-12.
    #[test]
    fn joining_moves_few_and_only_to_the_new_member() {
        for n in [2u32, 5, 9] {
            let (before, after) = (ring(n), ring(n + 1));
            let moved: Vec<_> = (0..20_000).filter(|&a| owner(&before, a) != owner(&after, a)).collect();
            assert!(moved.iter().all(|&a| owner(&after, a) == n));
            let share = moved.len() as f64 / 20_000.0;
            assert!(share <= 1.0 / f64::from(n + 1) + 0.10, "{n}: {share}");
        }
    }

    #[test]
    fn ineligible_owner_fails_over_to_the_next_member() {
        let r = ring(4);
        for a in 0..200 {
            let key = hash::bytes(format!("player-{a}").as_bytes());
            let own = *r.owner(key, |_| true).unwrap();
            let next = *r.owner(key, |&m| m != own).unwrap();
            assert_ne!(own, next);
            assert_eq!(*r.owner(key, |&m| m == next || m == own).unwrap(), own);
        }
        assert_eq!(r.owner(7, |_| false), None);
        assert_eq!(Ring::<u32>::default().owner(7, |_| true), None);
    }
}
