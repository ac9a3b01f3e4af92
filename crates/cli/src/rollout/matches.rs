//! The matches in a rollout: whether they fit on the remaining providers, and why some have not left a provider.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use node::admin::{Call, Client};
use serde::Serialize;
use serde_json::Value;
use wire::code;

use super::capacity::Strategy;
use super::survey::Node;
use crate::matches::{SERVICE, count_matches, items, types};
use crate::operate::text;

const LIST_TIMEOUT: Duration = Duration::from_secs(30);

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
    let state = match other_hosts(node, own, nodes).filter(|other| takes(other, own, &own["build"])).count() {
        0 => {
            format!("no other provider runs their build {:?} or can migrate them, so they must finish there", text(own, "build"))
        }
        _ => {
            "they are moving to other providers of their region that have free capacity and can restore or migrate them"
                .to_owned()
        }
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

/// The builds of which a provider is the last host, each after its module. Their unloaded matches belong to no
/// provider, so a drain does not wait for them.
pub struct LastBuilds<'a>(Vec<(&'a Value, &'a Value)>);

impl<'a> LastBuilds<'a> {
    /// Ignores a type without another host, because nothing shows which builds the new release takes.
    pub fn of(node: &'a Node, nodes: &'a [Node]) -> Option<Self> {
        let mut last = Vec::new();
        for own in types(&node.status).iter().filter(|own| other_hosts(node, own, nodes).next().is_some()) {
            for build in items(&own["continues"]).iter().chain([&own["build"]]) {
                if !other_hosts(node, own, nodes).any(|other| takes(other, own, build)) {
                    last.push((&own["module"], build));
                }
            }
        }
        (!last.is_empty()).then_some(Self(last))
    }

    /// Fails without waiting if these builds have an unloaded match, which may stay open for days. It first reopens
    /// the provider `name`, because a drained one loads no match.
    pub async fn check_unloaded(&self, name: &str, mut provider: Client) -> Result<()> {
        let found = self.find_unloaded(&mut provider).await.context("failed to list the matches")?;
        let Some(lost) = found else { return Ok(()) };
        let cause = format!("{name} is the last host for {lost}");
        let undrained = provider.drain(false).await;
        undrained
            .with_context(|| format!("{cause}, and stays drained; undrain it, so that they can load"))?;
        bail!(
            "{cause}, so it is open again. Resume when they have ended, or abandon the rollout and start one with \
             that build in Match::CONTINUES (zones never end). --retire-old-version restarts it regardless"
        )
    }

    /// Describes an unloaded match of these builds.
    async fn find_unloaded(&self, provider: &mut Client) -> Result<Option<String>> {
        let call = |method: &str| Call {
            service: SERVICE.into(),
            method: method.into(),
            json: "{}".into(),
            timeout: LIST_TIMEOUT,
        };
        let listed = match provider.call(call("unloaded_builds")).await? {
            // A provider of 0.1.2 can list only its first unloaded matches.
            Err(failure) if failure.code == code::METHOD_NOT_FOUND.number => {
                provider.call(call("list")).await?
            }
            listed => listed,
        };
        let listed = listed.map_err(|failure| anyhow!(failure.text))?;
        Ok(self.unloaded_in(&listed.parse()?))
    }

    fn unloaded_in(&self, listed: &Value) -> Option<String> {
        items(listed).iter().find_map(|of_type| {
            let is_lost = |it: &&Value| {
                it["state"] == "unloaded" && self.0.contains(&(&of_type["module"], &it["build"]))
            };
            let build = &items(&of_type["matches"]).iter().find(is_lost)?["build"];
            Some(format!("unloaded matches of {} with build {build}", text(of_type, "type")))
        })
    }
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
        assert!(remaining(&nodes[0], &nodes).unwrap().contains("must finish"));
        nodes[0].status["matches"][0]["continues"] = json!([]);
        let [forth, back] = nodes.each_ref().map(|node| remaining(node, &nodes).unwrap());
        assert!(forth.contains("they are moving") && back.contains("must finish"), "{forth} / {back}");
        assert!(LastBuilds::of(&nodes[0], &nodes).is_none());
    }

    #[test]
    fn only_zones_move_to_other_content() {
        let mut nodes = [host("a", "1", 2, 9), host("b", "1", 1, 9)];
        nodes[1].status["matches"][0]["content"] = json!("other");
        assert!(LastBuilds::of(&nodes[0], &nodes).is_some());
        nodes[0].status["matches"][0]["zones"] = json!(true);
        assert!(LastBuilds::of(&nodes[0], &nodes).is_none());
    }

    /// Build 3 has dropped build 1 from its list.
    #[test]
    fn unloaded_match_holds_its_last_host_back() {
        let mut nodes = [host("a", "2", 0, 9), host("b", "3", 0, 9)];
        nodes[0].status["matches"][0]["continues"] = json!(["1"]);
        nodes[1].status["matches"][0]["continues"] = json!(["2"]);
        let last = LastBuilds::of(&nodes[0], &nodes).unwrap();
        let listed =
            |build: &str| json!([{ "type": "Duel", "matches": [{ "state": "unloaded", "build": build }] }]);
        assert_eq!(last.unloaded_in(&listed("1")).unwrap(), r#"unloaded matches of Duel with build "1""#);
        assert_eq!(last.unloaded_in(&listed("2")), None);
        assert!(LastBuilds::of(&nodes[0], &nodes[..1]).is_none());
    }

    #[test]
    fn matches_of_the_last_old_provider_must_finish() {
        let nodes = [host("a", "1", 2, 9), host("b", "2", 1, 9), host("c", "2", 0, 9)];
        let [a, b, c] = nodes.each_ref().map(|node| remaining(node, &nodes).unwrap_or_default());
        assert_eq!(
            a,
            "a has 2 matches of Duel; no other provider runs their build \"1\" or can migrate them, so they must finish there"
        );
        assert!(b.contains("they are moving") && c.is_empty(), "{b} / {c}");
    }
}
