//! The state of the control plane and of a game's nodes. A provider is queried through its agent, other nodes at
//! their ops port. A node that does not reply is reported, and fails no request.

use std::sync::Arc;
use std::time::Duration;

use agent::{Risk, Scope};
use futures_util::stream::{self, StreamExt};
use node::admin::{AdminError, Client};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tables::operator::KeyCodec;

use crate::api_error::{ApiError, Result};
use crate::cluster::{CallError, Invocation, Topology};
use crate::http::context::Context;
use crate::http::route::{Empty, Json};

/// The time for each of a request's two rounds: the node list, and the nodes.
const ROUND_TIMEOUT: Duration = Duration::from_millis(1_500);
const QUERIES_AT_ONCE: usize = 128;
const LOCKS_DEFAULT: u32 = 20;
const LOCKS_MAX: u32 = 100;

#[derive(Serialize, JsonSchema)]
pub(super) struct ControlTopology {
    /// The instance that replied.
    instance: String,
    #[serde(flatten)]
    topology: Topology,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Nodes {
    nodes: Vec<Node>,
    /// Why no provider returned the node list. `nodes` is then based on the last list that this instance saw.
    error: Option<String>,
}

/// A node of the game's cluster.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
struct Node {
    /// The node's id, or the ops address of a service manager that does not reply.
    node: String,
    /// `directory` (service manager), `arbiter` (global cache), `linkd` or `provider`.
    role: String,
    epoch: String,
    host: String,
    ops: String,
    services: Vec<Value>,
    /// The game's version at a provider.
    version: Option<String>,
    reachable: bool,
    error: Option<String>,
    raft: Value,
    drain: Value,
    /// The node's `/status` document.
    status: Value,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Count {
    /// 1 to 100; 20 by default.
    count: Option<u32>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Locks {
    /// The records as `linkstead locks top --json` prints them.
    records: Vec<Value>,
    /// The nodes that did not reply.
    errors: Vec<String>,
}

pub(super) async fn topology(context: Arc<Context>, _: Empty) -> Result<Json<ControlTopology>> {
    let mut topology = context.app.cluster.topology().await?;
    topology.agents.retain(|agent| context.principal.may_view(&agent.scope));
    Ok(Json(ControlTopology { instance: context.app.cluster.instance().to_owned(), topology }))
}

pub(super) async fn list(context: Arc<Context>, _: Empty) -> Result<Json<Nodes>> {
    let scope = context.scope()?;
    let (listed, error) = listed_nodes(&context, &scope).await;
    let service_manager = |ops: &String| Node {
        node: ops.clone(),
        role: "directory".into(),
        ops: ops.clone(),
        ..Node::default()
    };
    let all = context.app.config.service_manager_ops.iter().map(service_manager).chain(listed);
    let queries: Vec<_> = all.map(|node| with_status(&context, &scope, node)).collect();
    Ok(Json(Nodes { nodes: stream::iter(queries).buffered(QUERIES_AT_ONCE).collect().await, error }))
}

async fn with_status(context: &Context, scope: &Scope, node: Node) -> Node {
    let status = match node.role.as_str() {
        "provider" => inspect(context, scope, "provider.status", Some(&node.node)).await,
        _ => within_round(async { connect(context, &node).await?.status().await }).await,
    };
    match status.map(|all| node::admin::status_of_role(all, &node.role)) {
        Ok(status) => Node {
            node: status["node"].as_str().map_or(node.node, str::to_owned),
            version: status["app_version"]
                .as_str()
                .or(status["linkstead_version"].as_str())
                .map(str::to_owned),
            reachable: true,
            raft: status["raft"].clone(),
            drain: status["drain"].clone(),
            status,
            ..node
        },
        Err(error) => Node { error: Some(error), ..node },
    }
}

pub(super) async fn locks(context: Arc<Context>, Count { count }: Count) -> Result<Json<Locks>> {
    let (scope, count) = (context.scope()?, count.unwrap_or(LOCKS_DEFAULT));
    // The reply has keys of records.
    context.principal.check_call(&scope, "record.scan", Risk::Read)?;
    if !(1..=LOCKS_MAX).contains(&count) {
        return Err(ApiError::invalid(format!("invalid count: use 1 to {LOCKS_MAX}")));
    }
    let ((listed, error), tables) =
        tokio::join!(listed_nodes(&context, &scope), inspect(&context, &scope, "record.tables", None));
    let caches: Vec<_> = listed.iter().filter(|node| node.role == "arbiter").collect();
    let queries: Vec<_> = caches.iter().map(|node| within_round(contended(&context, node, count))).collect();
    let replies: Vec<_> = stream::iter(queries).buffered(QUERIES_AT_ONCE).collect().await;
    let (mut records, mut errors) = (Vec::new(), Vec::from_iter(error));
    for (node, reply) in caches.iter().zip(replies) {
        match reply {
            Ok(more) => {
                records.extend(more.as_array().into_iter().flatten().filter(|one| one.is_object()).cloned())
            }
            Err(error) => errors.push(format!("{}: {error}", node.node)),
        }
    }
    let rate = |record: &Value| record["per_second"].as_f64().unwrap_or_default();
    records.sort_by(|a, b| rate(b).total_cmp(&rate(a)));
    records.truncate(count as usize);
    let tables = tables.unwrap_or_default();
    records.iter_mut().for_each(|record| add_names(record, &tables));
    Ok(Json(Locks { records, errors }))
}

/// Returns null for a Raft follower, which tracks no requests.
async fn contended(context: &Context, node: &Node, count: u32) -> Result<Value, AdminError> {
    let mut client = connect(context, node).await?;
    match &client.status().await?["raft"] {
        raft if raft.is_null() || raft["part"] == "leader" => client.locks(count).await,
        _ => Ok(Value::Null),
    }
}

/// Adds `table_name` and `decoded_key`, which are null if the provider does not list the table.
fn add_names(record: &mut Value, tables: &Value) {
    let table = tables.as_array().into_iter().flatten().find(|table| table["id"] == record["table"]);
    let decode =
        |table: &Value| KeyCodec::new(table["key"].as_str()?).decode(&key_bytes(record["key"].as_str()?)?);
    let key = table.and_then(decode);
    (record["table_name"], record["decoded_key"]) = (json!(table.map(|table| &table["name"])), json!(key));
}

/// The global cache shows a key as text, or as `0x` and hexadecimal digits.
fn key_bytes(text: &str) -> Option<Vec<u8>> {
    let Some(hex) = text.strip_prefix("0x") else { return Some(text.into()) };
    hex.as_bytes().chunks(2).map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok()).collect()
}

async fn listed_nodes(context: &Context, scope: &Scope) -> (Vec<Node>, Option<String>) {
    let listed = inspect(context, scope, "cluster.nodes", None).await;
    let mut known = context.app.known_nodes.lock();
    if let Ok(Value::Array(nodes)) = &listed {
        known.insert(scope.clone(), nodes.clone());
    }
    let nodes = known.get(scope).into_iter().flatten().filter_map(|node| Node::deserialize(node).ok());
    (nodes.collect(), listed.err())
}

/// Calls one of the built-in functions that only read a provider's status.
async fn inspect(context: &Context, scope: &Scope, id: &str, agent: Option<&str>) -> Result<Value, String> {
    let cluster = &context.app.cluster;
    within_round(Box::pin(async {
        let mut function = cluster.function(scope, id).await?;
        // No permission was checked, so an agent whose function of this name does more must reject the call.
        function.risk = Risk::Read;
        let call = Invocation {
            scope: scope.clone(),
            function,
            arguments: json!({}),
            caller: context.principal.caller(scope, ""),
            agent: agent.map(str::to_owned),
            idempotency_key: None,
        };
        Ok::<_, CallError>(cluster.invoke(call).await?.result)
    }))
    .await
}

async fn connect(context: &Context, node: &Node) -> Result<Client, AdminError> {
    Box::pin(Client::connect_with(&node.ops, context.app.cluster.security())).await
}

async fn within_round<E: ToString>(query: impl Future<Output = Result<Value, E>>) -> Result<Value, String> {
    match tokio::time::timeout(ROUND_TIMEOUT, query).await {
        Ok(reply) => reply.map_err(|error| error.to_string()),
        Err(_) => Err(format!("no reply within {ROUND_TIMEOUT:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contended_record_gets_its_table_and_key() {
        let tables = json!([{ "id": 7, "name": "wallets", "key": "text" }]);
        let mut record = json!({ "table": 7, "key": "0x616e6e0001" });
        add_names(&mut record, &tables);
        assert_eq!((&record["table_name"], &record["decoded_key"]), (&json!("wallets"), &json!("ann")));
        record["table"] = json!(8);
        add_names(&mut record, &tables);
        assert!(record["table_name"].is_null() && record["decoded_key"].is_null());
    }
}
