//! Divides the nodes into pools of interchangeable nodes, and each pool into batches.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::anyhow;
use net::hello::Role;
use node::output::print_line;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Scope;
use super::capacity::{Estimate, Strategy};
use super::matches;
use super::survey::Node;
use crate::Failed;
use crate::operate::text;

/// A node restarts after those that it depends on, so that it never meets an older release of them.
pub const ORDER: [Role; 4] = [Role::Directory, Role::Arbiter, Role::Linkd, Role::Provider];

/// The linkds, the providers of one group, or the members of one Raft group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    /// The role's service name.
    pub role: String,
    pub group: String,
    pub nodes: BTreeSet<String>,
}

impl fmt::Display for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.group.as_str() {
            "" | "module/" | "directory" | "arbiter" => write!(f, "{}s", self.role),
            group => write!(f, "{}s of group {group}", self.role),
        }
    }
}

impl Pool {
    /// Returns whether its nodes carry players, so that their capacity counts and they can surge.
    pub fn has_players(&self) -> bool {
        [Role::Linkd, Role::Provider].iter().any(|role| role.service_name() == self.role)
    }

    pub fn is_raft_group(&self) -> bool {
        !self.has_players() && !self.group.is_empty()
    }

    /// Returns whether a node has its role and group, even if it joined after the plan.
    pub fn admits(&self, node: &Node) -> bool {
        node.role.service_name() == self.role && node.group == self.group
    }

    /// Returns the estimate at the present load, including that of added nodes.
    pub fn estimate(&self, strategy: &Strategy, nodes: &[Node]) -> Option<Estimate> {
        let players: u64 = nodes.iter().filter(|node| self.admits(node)).map(|node| node.players).sum();
        let own = || nodes.iter().filter(|node| self.nodes.contains(&node.name));
        // A provider's capacity is 0 until its first load report. It then counts like the smallest.
        let smallest = own().filter_map(|node| node.capacity).filter(|it| *it > 0).min().unwrap_or(0);
        let capacity: Option<u64> = own().map(|node| Some(node.capacity?.max(smallest))).sum();
        let load = capacity.filter(|sum| *sum > 0).map(|capacity| 100.0 * players as f64 / capacity as f64);

        let admitted = nodes.iter().filter(|node| self.admits(node));
        let matches = matches::loads(strategy, admitted, |node| self.nodes.contains(&node.name));
        self.has_players().then(|| Estimate::new(strategy, own().count() as u32, load).with_matches(matches))
    }

    /// Returns the batches of the nodes that are not `done`. Raft members restart singly, the leader last.
    pub fn batches<'a>(
        &self,
        strategy: &Strategy,
        nodes: &'a [Node],
        done: &BTreeSet<String>,
    ) -> Vec<Vec<&'a Node>> {
        let is_pending = |node: &&Node| self.nodes.contains(&node.name) && !done.contains(&node.name);
        let mut pending: Vec<&Node> = nodes.iter().filter(is_pending).collect();
        pending.sort_by_key(|node| node.is_leader());
        let size = if self.has_players() { strategy.batch_size() as usize } else { 1 };
        pending.chunks(size).map(<[_]>::to_vec).collect()
    }
}

/// Returns the pools in the order of their restart.
pub fn pools(scope: &Scope, nodes: &[Node]) -> Result<Vec<Pool>, Failed> {
    if let Some((node, problem)) = nodes.iter().find_map(|node| Some((&node.name, node.problem.as_ref()?))) {
        return Err(anyhow!("failed to plan the rollout: {node} {problem}").into());
    }
    let mut pools = Vec::new();
    for role in ORDER.into_iter().filter(|role| scope.role.is_empty() || scope.role.contains(role)) {
        let mut groups = BTreeMap::<&str, BTreeSet<String>>::new();
        for node in nodes.iter().filter(|node| node.role == role) {
            check_members(node, nodes)?;
            groups.entry(&node.group).or_default().insert(node.name.clone());
        }
        let role_name = role.service_name();
        if groups.is_empty() && role == Role::Directory {
            let why =
                "--ops names no service manager; add their ops addresses, or choose other roles with --role";
            return Err(Failed::Usage(why.to_owned()));
        }
        if groups.is_empty() && scope.role.contains(&role) {
            return Err(Failed::Usage(format!("--role {role_name}: the cluster has no such node")));
        }
        let pool =
            |(group, nodes): (&str, _)| Pool { role: role_name.to_owned(), group: group.to_owned(), nodes };
        pools.extend(groups.into_iter().map(pool));
    }
    Ok(pools)
}

/// A Raft member may restart only if the state of all others is known.
fn check_members(node: &Node, nodes: &[Node]) -> Result<(), Failed> {
    let members = node.status["raft"]["members"].as_array().into_iter().flatten();
    let is_missing = |member: &&str| !nodes.iter().any(|node| node.name == *member);
    let missing: Vec<&str> = members.map(|member| text(member, "node")).filter(is_missing).collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(Failed::Usage(format!(
        "failed to plan the rollout: the Raft group of {} also has {}; add the ops address of every service manager \
         to --ops, start a member that is down, or choose other roles with --role",
        node.name,
        missing.join(", ")
    )))
}

/// Prints the plan, and fails if a pool's load does not fit.
pub fn show(scope: &Scope, pools: &[Pool], nodes: &[Node]) -> Result<(), Failed> {
    let mut refusals = Vec::new();
    for pool in pools {
        let batches = pool.batches(&scope.strategy, nodes, &BTreeSet::new());
        let batches: Vec<Vec<&str>> =
            batches.iter().map(|batch| batch.iter().map(|node| node.name.as_str()).collect()).collect();
        let estimate = pool.estimate(&scope.strategy, nodes);
        let warning = redundancy_warning(pool);
        if scope.json {
            let row = json!({
                "role": pool.role, "group": pool.group, "batches": batches, "capacity": estimate, "warning": warning,
            });
            print_line(&row.to_string());
        } else {
            let batches: Vec<String> = batches.iter().map(|batch| batch.join(" + ")).collect();
            print_line(&format!("{pool}: {}", batches.join(", then ")));
            estimate.iter().for_each(|estimate| print_line(&estimate.to_string()));
            warning.iter().for_each(|warning| print_line(&format!("  {warning}")));
        }
        refusals.extend(
            estimate.and_then(|estimate| estimate.verdict().err()).map(|why| format!("{pool}: {why}")),
        );
    }
    match refusals.is_empty() {
        true => Ok(()),
        false => Err(anyhow!("the plan does not fit\n{}", refusals.join("\n")).into()),
    }
}

fn redundancy_warning(pool: &Pool) -> Option<&'static str> {
    match pool.nodes.len() {
        _ if pool.has_players() => None,
        ..3 => Some("the service is unavailable during each restart"),
        3..5 => Some("a failure during a restart would cost the majority"),
        _ => None,
    }
}

/// Returns the major version whose players would have no provider after `batch`, once a newer release has started.
pub fn stranded_version<'a>(
    pool: &Pool,
    batch: &[&'a Node],
    nodes: &[Node],
    done: &BTreeSet<String>,
) -> Option<&'a str> {
    let others =
        || nodes.iter().filter(|node| pool.admits(node) && !batch.iter().any(|one| one.name == node.name));
    let is_served =
        |major: &str| others().any(|node| [Some(major), Some("0")].contains(&node.major_version()));
    let has_new_release = others().any(|node| done.contains(&node.name) || !pool.nodes.contains(&node.name));
    let in_use = batch.iter().filter(|node| node.players > 0).filter_map(|node| node.major_version());
    in_use.filter(|_| has_new_release).find(|major| *major != "0" && !is_served(major))
}

#[cfg(test)]
mod tests {
    use super::super::survey::tests::node;
    use super::*;

    const STRATEGY: Strategy =
        Strategy { max_unavailable: 2, surge: 0, failures: 1, reconnect_factor: 3.0, load: None };

    fn pool(nodes: &[Node]) -> Pool {
        let names = nodes.iter().map(|node| node.name.clone()).collect();
        Pool { role: nodes[0].role.service_name().to_owned(), group: String::new(), nodes: names }
    }

    fn names(batches: &[Vec<&Node>]) -> Vec<String> {
        batches.iter().map(|batch| batch.iter().map(|node| node.name.as_str()).collect()).collect()
    }

    #[test]
    fn raft_members_restart_singly_and_the_leader_last() {
        let parts = [("a", "leader"), ("b", "follower"), ("c", "follower")];
        let nodes = parts.map(|(name, part)| node(name, Role::Arbiter, json!({ "raft": { "part": part } })));
        assert_eq!(names(&pool(&nodes).batches(&STRATEGY, &nodes, &BTreeSet::new())), ["b", "c", "a"]);
    }

    #[test]
    fn batches_omit_finished_and_added_nodes() {
        let nodes = ["a", "b", "c", "d", "added"].map(|name| node(name, Role::Linkd, json!({})));
        let done = BTreeSet::from(["a".to_owned()]);
        assert_eq!(names(&pool(&nodes[..4]).batches(&STRATEGY, &nodes, &done)), ["bc", "d"]);
    }

    #[test]
    fn provider_without_a_load_report_adds_capacity() {
        let estimate = |capacity| {
            let nodes = [("a", 100), ("b", 200), ("c", capacity)].map(|(name, capacity)| Node {
                capacity: Some(capacity),
                ..node(name, Role::Provider, json!({ "online": 10 }))
            });
            pool(&nodes).estimate(&STRATEGY, &nodes)
        };
        assert_eq!(estimate(0), estimate(100));
        assert_ne!(estimate(0), estimate(200));
    }

    #[test]
    fn last_provider_of_a_version_in_use_is_detected() {
        for (new, players, stranded) in
            [("2.0", 5, Some("1")), ("2.0", 0, None), ("1.1", 5, None), ("0", 5, None)]
        {
            let nodes = [("a", new), ("b", "1.0")].map(|(name, version)| {
                node(name, Role::Provider, json!({ "app_version": version, "online": players }))
            });
            let done = BTreeSet::from(["a".to_owned()]);
            assert_eq!(
                stranded_version(&pool(&nodes), &[&nodes[1]], &nodes, &done),
                stranded,
                "{new} {players}"
            );
        }
    }
}
