//! The matches in a rollout: whether they fit on the remaining providers, and why some have not left a provider.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::capacity::Strategy;
use super::survey::Node;
use crate::matches::types;
use crate::operate::text;

/// The matches of one type, and the capacity for them while a batch restarts and other providers have failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MatchLoad {
    #[serde(rename = "type")]
    pub name: String,
    pub matches: u64,
    pub remaining_capacity: u64,
}

impl MatchLoad {
    pub fn fits(&self) -> bool {
        self.matches <= self.remaining_capacity
    }
}

/// Returns the load of each match type of a pool. `is_planned` excludes the nodes that a surge has added, which count
/// like the smallest host. In the worst case, the largest hosts are the missing ones.
pub fn loads<'a>(
    strategy: &Strategy,
    pool: impl Iterator<Item = &'a Node>,
    is_planned: impl Fn(&Node) -> bool,
) -> Vec<MatchLoad> {
    let mut by_type = BTreeMap::<&str, (u64, Vec<u64>)>::new();
    for (node, entry) in pool.flat_map(|node| types(&node.status).iter().map(move |entry| (node, entry))) {
        let (matches, capacities) = by_type.entry(text(entry, "type")).or_default();
        *matches += entry["matches"].as_u64().unwrap_or(0);
        capacities.extend(entry["capacity"].as_u64().filter(|capacity| *capacity > 0 && is_planned(node)));
    }
    let load = |(name, (matches, mut capacities)): (&str, (u64, Vec<u64>))| {
        let missing = (strategy.batch_size() as usize).min(capacities.len()) + strategy.failures as usize;
        let smallest = capacities.iter().copied().min().unwrap_or(0);
        capacities.extend(std::iter::repeat_n(smallest, strategy.surge as usize));
        capacities.sort_unstable();
        let remaining_capacity = capacities.iter().rev().skip(missing).sum();
        MatchLoad { name: name.to_owned(), matches, remaining_capacity }
    };
    by_type.into_iter().map(load).collect()
}

/// Describes the first type of which `node` still has matches.
pub fn remaining(node: &Node, nodes: &[Node]) -> Option<String> {
    let own = types(&node.status).iter().find(|entry| entry["matches"] != 0)?;
    let others = nodes.iter().filter(|other| other.name != node.name).flat_map(|other| types(&other.status));
    let is_successor = |other: &&Value| {
        other["available"] == true
            && ["module", "build", "content"].iter().all(|key| other[*key] == own[*key])
    };
    let state = match others.filter(is_successor).count() {
        0 => {
            format!("no other provider runs their build {:?}, so they must finish there", text(own, "build"))
        }
        _ => {
            "they are moving to other providers of their region that have free capacity and can restore them"
                .to_owned()
        }
    };
    Some(format!("{} has {} matches of {}; {state}", node.name, own["matches"], text(own, "type")))
}

#[cfg(test)]
mod tests {
    use net::hello::Role;
    use serde_json::json;

    use super::super::survey::tests::node;
    use super::*;

    fn host(name: &str, build: &str, matches: u64, capacity: u64) -> Node {
        let entry = json!({ "type": "Duel", "build": build, "matches": matches, "capacity": capacity, "available": true });
        node(name, Role::Provider, json!({ "matches": [entry] }))
    }

    #[test]
    fn largest_hosts_count_as_missing() {
        let nodes =
            [host("a", "1", 9, 100), host("b", "1", 9, 10), host("c", "1", 9, 20), host("d", "1", 0, 0)];
        for (max_unavailable, surge, failures, capacity) in
            [(1, 0, 0, 30), (1, 0, 1, 10), (0, 1, 1, 20), (9, 0, 0, 0)]
        {
            let strategy = Strategy { max_unavailable, surge, failures, reconnect_factor: 3.0, load: None };
            let expected = MatchLoad { name: "Duel".to_owned(), matches: 27, remaining_capacity: capacity };
            assert_eq!(loads(&strategy, nodes.iter(), |_| true), [expected], "{strategy:?}");
        }
    }

    #[test]
    fn matches_of_the_last_old_provider_must_finish() {
        let nodes = [host("a", "1", 2, 9), host("b", "2", 1, 9), host("c", "2", 0, 9)];
        let [a, b, c] = nodes.each_ref().map(|node| remaining(node, &nodes).unwrap_or_default());
        assert_eq!(
            a,
            "a has 2 matches of Duel; no other provider runs their build \"1\", so they must finish there"
        );
        assert!(b.contains("they are moving") && c.is_empty(), "{b} / {c}");
    }
}
