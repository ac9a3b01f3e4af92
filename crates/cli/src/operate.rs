//! `status`, `topology` and `kick`. Nodes are discovered through an ops port and then queried directly.

use std::collections::BTreeMap;

use base::{Account, LinkSid};
use clap::Args;
use linkstead::launch::Credentials;
use node::admin::{self, AdminError, Client, Target};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::Failed;
use crate::target::TargetArgs;

/// Options shared by the commands that use an ops port.
#[derive(Debug, Clone, Args)]
pub struct OpsArgs {
    /// The ops address of a node of the cluster [default: node.ops, or 127.0.0.1:7700].
    #[arg(long, value_name = "ADDR")]
    pub ops: Option<String>,
    #[command(flatten)]
    pub target: TargetArgs,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub credentials: Credentials,
    /// A command may look up the nodes many times, and must not change its game meanwhile.
    #[arg(skip)]
    entry: OnceCell<String>,
}

impl OpsArgs {
    /// Returns the address of the first node to ask, unless that belongs to another game than the project's.
    pub async fn entry(&self) -> Result<&str, Failed> {
        let find = async || {
            let target = self.target.load(self.ops.is_some())?;
            Ok(target.entry(&self.credentials, self.ops.as_deref()).await?)
        };
        self.entry.get_or_try_init(find).await.map(String::as_str)
    }

    pub async fn connect(&self, addr: &str) -> Result<Client, Failed> {
        self.credentials.connect(addr).await.map_err(unreachable)
    }

    pub async fn status_of(&self, addr: &str) -> Result<Value, Failed> {
        self.connect(addr).await?.status().await.map_err(unreachable)
    }
}

/// Options of `kick`.
#[derive(Debug, Clone, Args)]
pub struct Kick {
    /// The account to disconnect.
    #[arg(required_unless_present = "sid")]
    pub account: Option<String>,
    /// A session id. Ids are unique only per linkd, so pass that linkd's `--ops`.
    #[arg(long, conflicts_with = "account")]
    pub sid: Option<u64>,
    /// The message sent to the client.
    #[arg(long, default_value = "")]
    pub text: String,
    #[command(flatten)]
    pub args: OpsArgs,
}

pub fn unreachable(error: AdminError) -> Failed {
    Failed::Unreachable(error.to_string())
}

/// Returns every node that the service manager lists.
pub async fn nodes(args: &OpsArgs) -> Result<Vec<Value>, Failed> {
    let entry = args.entry().await?;
    match args.connect(entry).await?.topology().await.map_err(unreachable)? {
        Value::Array(nodes) => Ok(nodes),
        other => {
            Err(Failed::Unreachable(format!("the node at {entry} returned an invalid topology: {other}")))
        }
    }
}

/// The text of a field; empty when there is none.
pub fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value.get(key).and_then(Value::as_str).unwrap_or("")
}

/// Returns a node's role for display, under its service name.
fn role_name(node: &Value) -> &str {
    let role = text(node, "role");
    net::hello::Role::parse(role).map_or(role, |role| role.service_name())
}

/// Prints each node's status, or its error if it does not respond.
pub async fn status(args: &OpsArgs) -> Result<(), Failed> {
    let mut all = serde_json::Map::new();
    let own = args.status_of(args.entry().await?).await?;
    let mut silent = 0;
    for node in nodes(args).await? {
        let (name, ops) = (text(&node, "node").to_string(), text(&node, "ops").to_string());
        let answer = args.status_of(&ops).await.map(|all| admin::status_of_role(all, text(&node, "role")));
        let status = answer.unwrap_or_else(|error| {
            silent += 1;
            json!({ "role": text(&node, "role"), "error": error.to_string() })
        });
        all.insert(name, status);
    }
    all.entry(text(&own, "node").to_string()).or_insert(own);
    note_refusals(&mut all);
    if args.json {
        println!("{}", Value::Object(all));
    } else {
        for (name, status) in &all {
            println!("{:<20} {}", name, line(status));
        }
    }
    if silent == 0 { Ok(()) } else { Err(Failed::Unreachable(format!("{silent} nodes did not respond"))) }
}

/// Copies the linkds' refusals into `refused_by` of each refused provider.
fn note_refusals(all: &mut serde_json::Map<String, Value>) {
    let mut refusals = BTreeMap::<String, Vec<Value>>::new();
    for (linkd, status) in &*all {
        for (provider, refusal) in status["refused_providers"].as_object().into_iter().flatten() {
            let refusal = json!({ "linkd": linkd, "code": refusal["code"], "text": refusal["text"] });
            refusals.entry(provider.clone()).or_default().push(refusal);
        }
    }
    for (provider, refusals) in refusals {
        all.entry(provider).or_insert_with(|| json!({ "role": "provider" }))["refused_by"] = refusals.into();
    }
}

/// Names the linkds that route no requests to a provider. An older linkd does not report its reason.
fn refusals(status: &Value) -> Vec<String> {
    let mut reasons = BTreeMap::new();
    for link in status["links"].as_array().into_iter().flatten().filter(|link| link["introduced"] == false) {
        reasons.insert(text(link, "linkd"), None);
    }
    for refusal in status["refused_by"].as_array().into_iter().flatten() {
        reasons.insert(text(refusal, "linkd"), Some((text(refusal, "code"), text(refusal, "text"))));
    }
    let mut linkds = BTreeMap::<_, Vec<_>>::new();
    for (linkd, reason) in reasons {
        linkds.entry(reason).or_default().push(linkd);
    }
    let describe = |(reason, linkds): (_, Vec<_>)| match reason {
        Some((code, text)) => format!("refused by {}: {code}: {text}", linkds.join(", ")),
        None => format!("not registered with {} (see its log)", linkds.join(", ")),
    };
    linkds.into_iter().map(describe).collect()
}

/// Formats a node's main health figures.
fn line(status: &Value) -> String {
    if let Some(error) = status.get("error") {
        return format!("{:<16} {error}", role_name(status));
    }
    let mut words = vec![format!("{:<16}", role_name(status))];
    let figures = ["epoch", "sessions", "authed", "online", "in_flight", "nodes", "services", "revision"];
    for key in figures.into_iter().chain(["records", "waited_for"]) {
        match status.get(key) {
            Some(Value::Number(value)) => words.push(format!("{key} {value}")),
            // 64-bit numbers are JSON strings.
            Some(Value::String(value)) => words.push(format!("{key} {value}")),
            _ => {}
        }
    }
    if !crate::matches::types(status).is_empty() {
        words.push(format!("matches {}", crate::matches::hosted(status)));
    }
    if let Some(nodes) = status["mesh"]["nodes"].as_array() {
        let online = nodes.iter().filter(|node| text(node, "state") == "online").count();
        words.push(format!("mesh {online} of {} online", nodes.len()));
    }
    if status.get("disabled").and_then(Value::as_bool) == Some(true) {
        words.push("closed to new players".into());
    }
    match text(status, "waiting_for") {
        "" => {}
        "storage" => words.push("waiting for its storage".into()),
        // The field keeps its value during the rest of the start, such as a provider's wait for its database.
        _ => words.push("starting (see its log)".into()),
    }
    if let Some(cause) = status["obstacle"].as_str().or(status["records"]["unavailable"].as_str()) {
        words.push(format!("cannot serve: {cause}"));
    }
    if let Some(cause) = status["records"]["failing"].as_str() {
        words.push(format!("writes fail: {cause}"));
    }
    if let Some(stage) = status["drain"]["stage"].as_str() {
        words.push(format!("closed to new players ({stage})"));
    }
    if let Some(ms) = status.get("opens_after_ms").and_then(Value::as_u64).filter(|ms| *ms > 0) {
        words.push(format!("grants in {} s", ms.div_ceil(1_000)));
    }
    words.extend(crate::record::jobs::unfinished(status));
    words.extend(refusals(status));
    words.join("  ")
}

/// Prints the service manager's node list.
pub async fn topology(args: &OpsArgs) -> Result<(), Failed> {
    let nodes = nodes(args).await?;
    if args.json {
        println!("{}", Value::Array(nodes));
        return Ok(());
    }
    for node in &nodes {
        println!(
            "{:<20} {:<16} epoch {:<18} ops {:<22} on {}",
            text(node, "node"),
            role_name(node),
            text(node, "epoch"),
            text(node, "ops"),
            text(node, "host")
        );
        for service in node["services"].as_array().into_iter().flatten() {
            // A module has no address.
            let module = service["extra"]["module"].as_str().filter(|_| text(service, "address").is_empty());
            println!("    {:<16} {}", text(service, "name"), module.unwrap_or(text(service, "address")));
        }
    }
    Ok(())
}

/// Ends sessions at every linkd, or one session at one linkd.
pub async fn kick(kick: &Kick) -> Result<(), Failed> {
    let (target, addrs) = match (&kick.account, kick.sid) {
        (_, Some(sid)) => (Target::LinkSid(LinkSid(sid)), vec![kick.args.entry().await?.to_owned()]),
        (account, None) => {
            let account = account.as_deref().unwrap_or_default();
            let account = Account::new(account).map_err(|error| Failed::Usage(error.to_string()))?;
            let linkds = nodes(&kick.args).await?;
            let linkds = linkds.iter().filter(|node| text(node, "role") == "linkd");
            (Target::Account(account), linkds.map(|node| text(node, "ops").to_string()).collect())
        }
    };
    let mut kicked = 0;
    for addr in &addrs {
        let mut client = kick.args.connect(addr).await?;
        let order = admin::Kick { target: target.clone(), code: wire::code::KICKED, text: kick.text.clone() };
        kicked += client.kick(order).await.map_err(unreachable)?;
    }
    if kick.args.json {
        println!("{}", json!({ "kicked": kicked, "linkds": addrs.len() }));
    } else {
        println!("{kicked} sessions ended at {} linkds", addrs.len());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unhealthy_provider_has_its_cause_in_the_line() {
        for (status, wanted) in [
            (json!({ "obstacle": null, "records": { "failing": null, "unavailable": null } }), ""),
            (json!({ "waiting_for": "directory" }), "starting (see its log)"),
            (json!({ "obstacle": "cut off" }), "cannot serve: cut off"),
            (json!({ "records": { "unavailable": "no lease" } }), "cannot serve: no lease"),
            (json!({ "records": { "failing": "disk full" } }), "writes fail: disk full"),
        ] {
            assert_eq!(line(&status).trim(), wanted);
        }
    }
}
