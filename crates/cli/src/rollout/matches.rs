//! The matches in a rollout: whether they fit on the remaining providers, and why some have not left a provider.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::builds::Builds;
use super::capacity::Strategy;
use super::survey::Node;
use crate::matches::{count_matches, items, types};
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

/// Describes the first type of which `node` still has matches. It omits the zones of `new_builds` that no other host
/// takes: they never finish, and the provider takes them back after its restart.
pub fn remaining(node: &Node, nodes: &[Node], new_builds: &Builds) -> Option<String> {
    let can_move = |own: &Value| other_hosts(node, own, nodes).any(|other| takes(other, own, &own["build"]));
    let stays =
        |own: &Value| own["zones"] == true && new_builds.contains(own, &own["build"]) && !can_move(own);
    let own = types(&node.status).iter().find(|entry| entry["matches"] != 0 && !stays(entry))?;

    let state = if can_move(own) {
        "they are moving to other providers of their region that have free capacity and can restore or migrate them"
            .to_owned()
    } else {
        let build = text(own, "build");
        format!("no other provider runs their build {build:?} or can migrate them, so they must finish there")
    };
    Some(format!(
        "{} has {} of {}; {state}",
        node.name,
        count_matches(own["matches"].as_u64().unwrap_or(0)),
        text(own, "type")
    ))
}

/// Returns the entries of the other available hosts of the type of `own`.
fn other_hosts<'a>(node: &'a Node, own: &'a Value, nodes: &'a [Node]) -> impl Iterator<Item = &'a Value> {
    let others =
        nodes.iter().filter(move |other| other.name != node.name).flat_map(|other| types(&other.status));
    others.filter(move |other| other["available"] == true && other["module"] == own["module"])
}

/// Returns whether `other` takes the matches of a build that `own` runs or continues.
fn takes(other: &Value, own: &Value, build: &Value) -> bool {
    // A provider from before migrations reports no such list, and hands matches only to its own build.
    own["continues"].is_array() && items(&other["continues"]).contains(build)
        || other["build"] == *build
            && (own["build"] != *build || own["zones"] == true || other["content"] == own["content"])
}

/// Returns the builds of which `node` is the last host. Their unloaded matches belong to no provider, so a drain does
/// not wait for them. It ignores a type without another host, because nothing shows which builds the new release takes.
pub fn last_builds(node: &Node, nodes: &[Node]) -> Builds {
    Builds::matching(node, |own, build| {
        let mut others = other_hosts(node, own, nodes).peekable();
        others.peek().is_some() && !others.any(|other| takes(other, own, build))
    })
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
    fn build_that_continues_the_old_one_is_a_successor() {
        let mut nodes = [host("a", "1", 2, 9), host("b", "2", 1, 9)];
        nodes[1].status["matches"][0]["continues"] = json!(["1"]);
        nodes[1].status["matches"][0]["content"] = json!("other");
        assert!(remaining(&nodes[0], &nodes, &Builds::default()).unwrap().contains("must finish"));
        nodes[0].status["matches"][0]["continues"] = json!([]);
        let [forth, back] = nodes.each_ref().map(|node| remaining(node, &nodes, &Builds::default()).unwrap());
        assert!(forth.contains("they are moving") && back.contains("must finish"), "{forth} / {back}");
        assert_eq!(last_builds(&nodes[0], &nodes), Builds::default());
    }

    #[test]
    fn only_zones_move_to_other_content() {
        let mut nodes = [host("a", "1", 2, 9), host("b", "1", 1, 9)];
        nodes[1].status["matches"][0]["content"] = json!("other");
        assert_eq!(last_builds(&nodes[0], &nodes), Builds::of(&nodes[0]));
        nodes[0].status["matches"][0]["zones"] = json!(true);
        assert_eq!(last_builds(&nodes[0], &nodes), Builds::default());
    }

    /// Build 3 has dropped build 1 from its list.
    #[test]
    fn continued_build_has_a_last_host() {
        let mut nodes = [host("a", "2", 0, 9), host("b", "3", 0, 9)];
        nodes[0].status["matches"][0]["continues"] = json!(["1"]);
        nodes[1].status["matches"][0]["continues"] = json!(["2"]);
        assert_eq!(last_builds(&nodes[0], &nodes), Builds::of(&host("a", "1", 0, 9)));
        assert_eq!(last_builds(&nodes[0], &nodes[..1]), Builds::default());
    }

    #[test]
    fn only_zones_of_a_new_build_without_another_host_stay() {
        for (is_zone, other_build, stays) in [(true, "1", true), (true, "2", false), (false, "1", false)] {
            let mut nodes = [host("a", "2", 1, 9), host("b", other_build, 0, 9)];
            nodes[0].status["matches"][0]["zones"] = json!(is_zone);

            let remains = |new_builds| remaining(&nodes[0], &nodes, &new_builds).is_some();
            assert_eq!(remains(Builds::of(&nodes[0])), !stays, "{is_zone} {other_build}");
            assert!(remains(Builds::default()));
        }
    }

    #[test]
    fn matches_of_the_last_old_provider_must_finish() {
        let nodes = [host("a", "1", 2, 9), host("b", "2", 1, 9), host("c", "2", 0, 9)];
        let [a, b, c] =
            nodes.each_ref().map(|node| remaining(node, &nodes, &Builds::default()).unwrap_or_default());
        assert_eq!(
            a,
            "a has 2 matches of Duel; no other provider runs their build \"1\" or can migrate them, so they must finish there"
        );
        assert!(b.contains("they are moving") && c.is_empty(), "{b} / {c}");
    }
}
