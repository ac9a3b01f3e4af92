//! The providers of a module and the groups they own. Providers with the same service list compute the same
//! owners.

use std::collections::{BTreeMap, BTreeSet};

use base::ring::Ring;
use base::{NodeId, ServerId, hash};

use super::owners::GroupId;

/// One provider that offers a module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// The provider's node id.
    pub node: NodeId,
    /// Its server id.
    pub server: ServerId,
}

/// The providers of one module.
#[derive(Debug, Default)]
pub struct Members {
    ring: Ring<NodeId>,
    servers: BTreeMap<ServerId, NodeId>,
    avoided: BTreeSet<NodeId>,
}

impl Members {
    /// Builds the hash ring of these providers.
    pub fn new(offers: Vec<Offer>) -> Self {
        let named = offers.iter().map(|offer| (offer.node.to_string(), offer.node.clone()));
        let servers = offers.iter().map(|offer| (offer.server, offer.node.clone())).collect();
        Self { ring: Ring::new(named), servers, avoided: BTreeSet::new() }
    }

    /// Gives the groups of these providers to others, unless there are no others.
    #[must_use]
    pub fn avoiding(self, avoided: BTreeSet<NodeId>) -> Self {
        Self { avoided, ..self }
    }

    /// Returns the owner of a group, or `None` if no provider offers the module.
    pub fn owner(&self, GroupId { module, groups, group }: GroupId) -> Option<&NodeId> {
        let key = hash::parts([&module.to_le_bytes()[..], &groups.to_le_bytes(), &group.to_le_bytes()]);
        self.ring.owner(key, |node| !self.avoided.contains(node)).or_else(|| self.ring.owner(key, |_| true))
    }

    /// Returns the provider with this server id.
    pub fn server(&self, server: ServerId) -> Option<&NodeId> {
        self.servers.get(&server)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(number: u32) -> Offer {
        let node = NodeId::new(&format!("game-{number}")).unwrap();
        Offer { node, server: ServerId(number) }
    }

    fn partition(group: u32) -> GroupId {
        GroupId { module: 7, groups: 1_024, group }
    }

    #[test]
    fn avoided_providers_own_groups_only_as_a_last_resort() {
        let members = |count| Members::new((1..=count).map(offer).collect());
        let avoiding =
            |numbers: &[u32]| members(3).avoiding(numbers.iter().map(|n| offer(*n).node).collect());
        let (two, three, without_third, without_any) =
            (members(2), members(3), avoiding(&[3]), avoiding(&[1, 2, 3]));
        for group in (0..1_024).map(partition) {
            assert_eq!(without_third.owner(group), two.owner(group));
            assert_eq!(without_any.owner(group), three.owner(group));
        }
        assert_eq!(without_third.server(ServerId(3)), Some(&offer(3).node));
    }

    /// Holds: Z-36.
    #[test]
    fn owners_agree_and_only_a_leavers_groups_move() {
        let four = Members::new((1..=4).map(offer).collect());
        let reversed = Members::new((1..=4).rev().map(offer).collect());
        let three = Members::new((1..=3).map(offer).collect());
        let mut owned = BTreeMap::new();
        for group in 0..1_024 {
            let owner = four.owner(partition(group)).unwrap();
            assert_eq!(Some(owner), reversed.owner(partition(group)));
            if owner.as_str() != "game-4" {
                assert_eq!(
                    Some(owner),
                    three.owner(partition(group)),
                    "a group moved whose owner has stayed"
                );
            }
            *owned.entry(owner.clone()).or_insert(0) += 1;
        }
        assert!(owned.values().all(|count| (128..=512).contains(count)), "{owned:?}");
        assert_eq!(four.server(ServerId(2)).unwrap().as_str(), "game-2");
        assert_eq!((four.server(ServerId(9)), Members::default().owner(partition(1))), (None, None));
    }
}
