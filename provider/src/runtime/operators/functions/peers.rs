//! Finds and kicks an account's sessions in a game without cluster-wide sessions, by calling every provider.

use std::sync::Arc;

use base::{Account, NodeId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use wire::code;

use crate::gateway::kick_sender::{self, Notice};
use crate::gateway::state::Gateways;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::shared::ban::Ban;
use crate::shared::error::Result;

#[cfg(feature = "cluster")]
const SERVICE: &str = "_players";

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Request {
    pub account: String,
    /// The text with which the sessions are kicked; `None` only lists them.
    pub kick: Option<String>,
    /// The cause of the kick, if it is a ban.
    #[serde(default)]
    pub ban: Option<Ban>,
}

/// The sessions that the providers have reported.
#[derive(Default)]
pub(super) struct Found {
    /// One entry per connection.
    pub sessions: Vec<Value>,
    /// The providers that did not reply.
    pub unreached: Vec<String>,
}

/// Sends a request to this provider and the others.
pub(super) async fn find(parts: &Arc<Parts>, request: &Request) -> Found {
    let mut calls = JoinSet::new();
    for node in others(parts).await {
        let (parts, request) = (parts.clone(), request.clone());
        calls.spawn(async move { call(parts, &node, &request).await.ok_or(node.to_string()) });
    }
    let mut found = Found { sessions: serve(&parts.gateways, request), ..Found::default() };
    for reply in calls.join_all().await {
        match reply {
            Ok(sessions) => found.sessions.extend(sessions),
            Err(node) => found.unreached.push(node),
        }
    }
    // A connection is open on each provider that serves one of its modules.
    found.sessions.sort_by_key(|session| session["link"].to_string());
    found.sessions.dedup_by(|a, b| a["link"] == b["link"]);
    found.unreached.sort();
    found
}

/// Returns the other providers with this provider's prefix.
pub(super) async fn others(parts: &Parts) -> Vec<NodeId> {
    let common = &parts.common;
    let Some(service_manager) = &common.service_manager else { return Vec::new() };
    let is_module = |service: &node::Service| {
        service.name.strip_prefix(&common.config.prefix).is_some_and(|id| id.parse::<i32>().is_ok())
    };
    let nodes = service_manager.nodes().await.into_iter().filter(|it| it.services.iter().any(is_module));
    nodes.map(|it| it.node).filter(|node| *node != common.identity.node).collect()
}

/// Serves a request for this provider's sessions. Kicks are retried in the background until a linkd confirms them.
fn serve(gateways: &Arc<Gateways>, request: &Request) -> Vec<Value> {
    let Ok(account) = Account::new(&request.account) else { return Vec::new() };
    let mut found = Vec::new();
    for conn in gateways.conns.all() {
        let sessions = conn.sessions().states();
        for session in sessions.iter().filter(|session| session.account == account) {
            let link = session.link();
            found.push(json!({
                "provider": gateways.common.identity.node.as_str(),
                "linkd": link.linkd.as_str(),
                "link": link.to_string(),
                "connected": true,
                "role": session.role().map(|role| role.0.to_string()),
                "client_addr": session.client_addr,
                "app_version": session.app_version.to_string(),
            }));

            let Some(text) = &request.kick else { continue };
            let notice =
                request.ban.as_ref().map_or_else(|| Notice::new(code::KICKED.number, text), Notice::of_ban);
            let there = gateways.clone();
            gateways.common.spawn(async move {
                if let Err(error) = kick_sender::kick_with(&there, &link, notice).await {
                    tracing::warn!(%link, %error, "an operator's kick was not confirmed");
                }
            });
        }
    }
    found
}

#[cfg(feature = "cluster")]
async fn call(parts: Arc<Parts>, node: &NodeId, request: &Request) -> Option<Vec<Value>> {
    let (nodes, timeout) =
        (crate::runtime::features::cluster::Nodes::new(parts), std::time::Duration::from_secs(2));
    let reply = nodes.call(&format!("{node}:{SERVICE}"), "find", request, timeout).await;
    reply.inspect_err(|error| tracing::debug!(%node, %error, "failed to find a player's sessions")).ok()
}

#[cfg(not(feature = "cluster"))]
async fn call(_: Arc<Parts>, _: &NodeId, _: &Request) -> Option<Vec<Value>> {
    None
}

/// Offers this provider's sessions to the others, if it has a mesh.
pub(super) fn offer(setup: &Setup) -> Result<()> {
    #[cfg(feature = "cluster")]
    if setup.parts.common.config.mesh.listen.is_some() {
        let gateways = setup.parts.gateways.clone();
        let find = move |request: Request| std::future::ready(Ok(serve(&gateways, &request)));
        return setup.service(SERVICE, mesh::Service::new().method("find", find));
    }
    let _ = setup;
    Ok(())
}
