//! Queries every node for its readiness, its load and its place in a Raft group.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::launch::Credentials;
use net::hello::Role;
use node::admin::AdminError;
use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::Scope;
use crate::Failed;
use crate::operate::text;

pub const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time after which a node's problem is no longer taken for a late or lost report.
pub const SETTLE_MAX: Duration = Duration::from_secs(3);
/// A plan's longest wait for a service manager's warm-up.
const WARMING_MAX: Duration = Duration::from_secs(60);
/// Log entries by which a follower may lag, since under load it is never exactly level.
const LAG_MAX: u64 = 1_000;
const DRAINED: &str = "is drained or stopping; run `linkstead undrain`, or --skip it";
const UNREGISTERED: &str =
    "has not registered its client address; check its connection to the service manager";

/// One node, as it reported itself.
#[derive(Debug, Clone)]
pub struct Node {
    pub name: String,
    pub role: Role,
    pub host: String,
    pub ops: String,
    /// A provider's group or a member's Raft group; otherwise empty.
    pub group: String,
    /// Why it cannot be counted on; `None` if it is ready.
    pub problem: Option<String>,
    /// A linkd's sessions or a provider's players, and its limit if that is known.
    pub players: u64,
    pub capacity: Option<u64>,
    /// A linkd's address for clients.
    pub client_addr: String,
    /// Its `/status`; null if it did not respond.
    pub status: Value,
}

impl Node {
    /// Returns a value that changes with each start.
    pub fn instance(&self) -> &str {
        text(&self.status, "started_at")
    }

    pub fn is_raft_member(&self) -> bool {
        self.status["raft"].is_object()
    }

    pub fn is_leader(&self) -> bool {
        self.status["raft"]["part"] == "leader"
    }

    /// Returns a provider's major version. Version 0 serves every client.
    pub fn major_version(&self) -> Option<&str> {
        text(&self.status, "app_version").split('.').next().filter(|major| !major.is_empty())
    }

    fn new(ops: &str, listed: &Value, reply: Result<(Value, bool), AdminError>) -> Option<Self> {
        let (status, problem) = match reply {
            Ok((status, true)) => (status, None),
            Ok((status, false)) if !status["drain"].is_null() => (status, Some(DRAINED.to_owned())),
            Ok((status, false)) => (status, Some("is not ready; see its /readyz".to_owned())),
            Err(error) => (Value::Null, Some(format!("does not respond ({error}); start it, or --skip it"))),
        };
        let identity = if listed.is_null() { &status } else { listed };
        let services = listed["services"].as_array().map_or(&[][..], Vec::as_slice);
        let client = services.iter().find_map(|service| service["extra"]["client"].as_str());
        let ops_host = ops.rsplit_once(':').map_or(ops, |(host, _)| host).trim_matches(['[', ']']);
        Some(Self {
            name: text(identity, "node").to_owned(),
            role: Role::parse(text(identity, "role"))?,
            host: listed["host"].as_str().unwrap_or(ops_host).to_owned(),
            ops: ops.to_owned(),
            group: text(&status["raft"], "group").to_owned(),
            problem,
            players: status["online"].as_u64().or(status["sessions"].as_u64()).unwrap_or(0),
            capacity: status["connections_max"].as_u64(),
            client_addr: client.unwrap_or_default().to_owned(),
            status,
        })
    }
}

/// Returns the nodes for a new plan. A misspelt `--skip` must not restart the node that was meant.
pub async fn first(scope: &Scope) -> Result<Vec<Node>, Failed> {
    let began = Instant::now();
    let mut settled_at = began + SETTLE_MAX;
    loop {
        let nodes = query_all(scope, &[]).await.map_err(Failed::Unreachable)?;
        match warming(nodes.values()) {
            Some(why) if began.elapsed() >= WARMING_MAX => {
                return Err(Failed::Unreachable(format!("failed to plan the rollout: {why}")));
            }
            Some(_) => settled_at = Instant::now() + SETTLE_MAX,
            None => {
                scope.check_skipped(nodes.keys())?;
                let nodes = select(scope, nodes);
                if nodes.iter().all(|node| node.problem.is_none()) || Instant::now() >= settled_at {
                    return Ok(nodes);
                }
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Describes a service manager whose list may still lack running nodes.
pub fn warming<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Option<String> {
    // A former leader keeps the flag of its last term.
    let mut serving = nodes.into_iter().filter(|node| node.is_leader() || !node.is_raft_member());
    let node = serving.find(|node| node.role == Role::Directory && node.status["warming"] == true)?;
    Some(format!("{} is waiting for nodes to reconnect; retry after service_manager.warming", node.name))
}

/// Returns the nodes that are not skipped. `known` are further ops addresses that may serve the node list.
pub async fn nodes(scope: &Scope, known: &[String]) -> Result<Vec<Node>, String> {
    Ok(select(scope, query_all(scope, known).await?))
}

fn select(scope: &Scope, nodes: BTreeMap<String, Node>) -> Vec<Node> {
    cross_check(nodes.into_values().filter(|node| !scope.skipped().any(|name| name == node.name)).collect())
}

/// Queries the listed nodes and those of `--ops`.
async fn query_all(scope: &Scope, known: &[String]) -> Result<BTreeMap<String, Node>, String> {
    let given: Vec<&str> = scope.ops.iter().map(|addr| addr.trim()).filter(|addr| !addr.is_empty()).collect();
    let listed =
        topology(&scope.credentials, given.iter().copied().chain(known.iter().map(String::as_str))).await?;
    let listed = listed.into_iter().map(|node| (text(&node, "ops").to_owned(), node));
    let mut queries = JoinSet::new();
    for (ops, node) in given.iter().map(|ops| ((*ops).to_owned(), Value::Null)).chain(listed) {
        let credentials = scope.credentials.clone();
        queries
            .spawn(async move { (node.is_null(), Node::new(&ops, &node, query(&credentials, &ops).await)) });
    }
    let mut nodes = BTreeMap::new();
    for (is_given, node) in queries.join_all().await {
        // A node that is both given and listed has its addresses in the list.
        if let Some(node) = node.filter(|node| !is_given || !nodes.contains_key(&node.name)) {
            nodes.insert(node.name.clone(), node);
        }
    }
    Ok(nodes)
}

/// Returns the node list from the first address that serves it. A service manager's followers do not.
async fn topology(
    credentials: &Credentials,
    addrs: impl Iterator<Item = &str>,
) -> Result<Vec<Value>, String> {
    let mut first_error = None;
    for addr in addrs {
        match async { credentials.connect(addr).await?.topology().await }.await {
            Ok(Value::Array(nodes)) => return Ok(nodes),
            Ok(_) => {}
            Err(error) => _ = first_error.get_or_insert(error.to_string()),
        }
    }
    Err(format!("failed to get the node list: {}", first_error.as_deref().unwrap_or("--ops has no address")))
}

async fn query(credentials: &Credentials, ops: &str) -> Result<(Value, bool), AdminError> {
    let mut client = credentials.connect(ops).await?;
    // In the other order, a node could count as ready with the incomplete status of its start.
    let is_ready = client.is_ready().await?;
    Ok((client.status().await?, is_ready))
}

/// Adds the facts about each node that only other nodes have.
fn cross_check(mut nodes: Vec<Node>) -> Vec<Node> {
    let all = nodes.clone();
    let linkds: Vec<&Node> =
        all.iter().filter(|node| node.role == Role::Linkd && node.problem.is_none()).collect();
    for node in &mut nodes {
        let mut problem = None;
        if node.role == Role::Provider {
            for linkd in &linkds {
                let seen = &linkd.status["providers"][&node.name];
                // A linkd's status dates from its last tick, which may precede the provider's announcement.
                if text(seen, "group").is_empty() {
                    problem = Some(match linkd.status.get("gateway") {
                        Some(_) => "runs under `serve`, which has no rolling restart".to_owned(),
                        None => format!("is not connected to {}", linkd.name),
                    });
                    continue;
                }

                node.group = text(seen, "group").to_owned();
                node.capacity = node.capacity.max(seen["max"].as_u64());
            }
            if node.status["disabled"] == true {
                problem = Some(DRAINED.to_owned());
            }
        } else if node.role == Role::Linkd && node.client_addr.is_empty() {
            // A restarted service manager lists a node before its services, and the probe needs the address.
            problem = Some(UNREGISTERED.to_owned());
        } else if node.is_raft_member() {
            problem = raft_problem(node, &all);
        }
        node.problem = node.problem.take().or(problem);
    }
    nodes
}

fn raft_problem(node: &Node, all: &[Node]) -> Option<String> {
    let raft = &node.status["raft"];
    let leader = all.iter().find(|other| other.name == text(raft, "leader"));
    let applied = |node: &Node| node.status["raft"]["applied"].as_u64().unwrap_or(0);
    let is_silent_at = |leader: &Node| {
        leader.status["raft"]["silent"]
            .as_array()
            .is_some_and(|silent| silent.iter().any(|name| *name == *node.name))
    };
    match leader {
        _ if text(raft, "leader").is_empty() || !raft["waits"].is_null() => {
            Some("has not joined a Raft leader".to_owned())
        }
        Some(leader) if is_silent_at(leader) => Some("does not respond to its Raft leader".to_owned()),
        Some(leader) if applied(node) + LAG_MAX < applied(leader) => {
            Some("lags behind its Raft leader".to_owned())
        }
        _ => None,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::json;

    use super::*;

    /// A ready node with these further fields in its status.
    pub fn node(name: &str, role: Role, mut status: Value) -> Node {
        (status["node"], status["role"]) = (json!(name), json!(role.as_str()));
        let node = Node::new("127.0.0.1:1", &Value::Null, Ok((status, true))).unwrap();
        Node { client_addr: "127.0.0.1:2".to_owned(), ..node }
    }

    fn problems(nodes: Vec<Node>) -> Vec<String> {
        cross_check(nodes).into_iter().map(|node| node.problem.unwrap_or_default()).collect()
    }

    #[test]
    fn provider_is_ready_only_at_every_linkd() {
        let linkd = |name, providers| node(name, Role::Linkd, json!({ "providers": providers }));
        let seen = json!({ "group": "module/" });
        let nodes = vec![
            linkd("linkd-1", json!({ "game-1": seen, "game-2": seen, "game-3": seen })),
            linkd("linkd-2", json!({ "game-1": seen, "game-3": seen })),
            node("game-1", Role::Provider, json!({})),
            node("game-2", Role::Provider, json!({})),
            node("game-3", Role::Provider, json!({ "disabled": true })),
        ];
        let problems = problems(nodes);
        assert_eq!(problems[..4], ["", "", "", "is not connected to linkd-2"]);
        assert!(problems[4].starts_with("is drained"));
    }

    /// Without its group, it would be missing from the capacity of its pool.
    #[test]
    fn provider_is_ready_only_after_its_announcement() {
        let linkd = node("linkd-1", Role::Linkd, json!({ "providers": { "game-1": { "group": "" } } }));
        let provider = node("game-1", Role::Provider, json!({}));
        assert_eq!(problems(vec![linkd, provider]), ["", "is not connected to linkd-1"]);
    }

    #[test]
    fn linkd_is_ready_only_with_its_client_address() {
        let listed = json!({ "node": "linkd-1", "role": "linkd", "services": [] });
        let linkd = Node::new("127.0.0.1:1", &listed, Ok((json!({}), true))).unwrap();
        assert_eq!(
            problems(vec![linkd]),
            ["has not registered its client address; check its connection to the service manager"]
        );
    }

    #[test]
    fn raft_member_is_ready_only_when_it_has_caught_up() {
        let member = |name, leader, applied| {
            node(name, Role::Arbiter, json!({ "raft": { "leader": leader, "applied": applied } }))
        };
        let nodes = vec![
            member("a", "a", 9_000),
            member("b", "a", 8_500),
            member("c", "a", 7),
            member("d", "", 9_000),
        ];
        assert_eq!(problems(nodes), ["", "", "lags behind its Raft leader", "has not joined a Raft leader"]);
    }
}
