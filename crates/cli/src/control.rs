//! `drain`, `lookup` and `stop`.

use std::collections::BTreeSet;
use std::time::Duration;

use base::{Account, LinkSid};
use clap::Args;
use node::admin::{Drained, Target};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::Failed;
use crate::locks;
use crate::operate::{OpsArgs, nodes, text, unreachable};

/// The roles that are notified before any node stops: linkds close their client ports, providers notify their players.
const ANNOUNCED: [&str; 2] = ["linkd", "provider"];
/// Shutdown order by role. The service manager stops after these.
const TIERS: [&str; 3] = ["provider", "linkd", "arbiter"];
/// Interval for polling the node list.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Options of `drain` and `undrain`.
#[derive(Debug, Clone, Args)]
pub struct Drain {
    /// The node id, as `topology` shows it.
    pub node: String,
    #[command(flatten)]
    pub args: OpsArgs,
}

/// Options of `lookup`.
#[derive(Debug, Clone, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Lookup {
    #[command(subcommand)]
    other: Option<locks::Lookup>,
    /// The account to find on all gateways.
    #[arg(required_unless_present = "sid")]
    pub account: Option<String>,
    /// A session id. Ids are unique only per linkd, so several sessions may match.
    #[arg(long, conflicts_with = "account")]
    pub sid: Option<u64>,
    #[command(flatten)]
    pub args: OpsArgs,
}

/// Options of `stop`.
#[derive(Debug, Clone, Args)]
pub struct Stop {
    /// The node id, as `topology` shows it.
    #[arg(required_unless_present = "all")]
    pub node: Option<String>,
    /// Stop the whole cluster: client ports, providers, linkds, global caches, then the service manager. `--ops`
    /// must be the service manager's.
    #[arg(long, conflicts_with = "node")]
    pub all: bool,
    /// Skip the waits, as a second signal does.
    #[arg(long)]
    pub now: bool,
    /// How long each tier may take to deregister, in seconds or with a unit.
    #[arg(long, default_value_t = 120, value_parser = crate::duration::seconds)]
    pub timeout: u64,
    #[command(flatten)]
    pub args: OpsArgs,
}

/// Returns the ops address of a registered node.
pub async fn address(args: &OpsArgs, wanted: &str) -> Result<String, Failed> {
    Ok(text(&find(args, wanted).await?, "ops").to_owned())
}

async fn find(args: &OpsArgs, wanted: &str) -> Result<Value, Failed> {
    let nodes = nodes(args).await?;
    let found = nodes.iter().find(|node| text(node, "node") == wanted);
    let names = || nodes.iter().map(|node| text(node, "node")).collect::<Vec<_>>().join(", ");
    found.cloned().ok_or_else(|| Failed::Usage(format!("no node is called {wanted}; there are {}", names())))
}

/// Drains or undrains a provider. Fails if any linkd does not acknowledge it.
pub async fn drain(drain: &Drain, closed: bool) -> Result<(), Failed> {
    let addr = address(&drain.args, &drain.node).await?;
    let mut client = drain.args.connect(&addr).await?;
    let drained = client.drain(closed).await.map_err(unreachable)?;
    if drain.args.json {
        let failed: Vec<_> =
            drained.failed.iter().map(|(node, why)| json!({"linkd": node, "why": why})).collect();
        println!(
            "{}",
            json!({"node": drain.node, "closed": closed, "acknowledged": drained.acknowledged, "failed": failed})
        );
    } else if !closed && drained.acknowledged == 0 {
        println!("{} is open", drain.node);
    } else {
        let state = if closed { "closed to new players" } else { "open" };
        println!("{} is {state}; acknowledged by {} linkd workers", drain.node, drained.acknowledged);
    }
    acknowledged(&drained)
}

/// Fails if a linkd has not acknowledged a drain.
pub fn acknowledged(drained: &Drained) -> Result<(), Failed> {
    if drained.failed.is_empty() {
        return Ok(());
    }
    let failed: Vec<_> = drained.failed.iter().map(|(node, why)| format!("{node}: {why}")).collect();
    Err(Failed::Unreachable(format!("not acknowledged by every linkd: {}", failed.join("; "))))
}

/// Shows the sessions of an account, or those with a number.
pub async fn lookup(lookup: &Lookup) -> Result<(), Failed> {
    if let Some(other) = &lookup.other {
        return locks::lookup(other).await;
    }
    let target = match (&lookup.account, lookup.sid) {
        (_, Some(sid)) => Target::LinkSid(LinkSid(sid)),
        (account, None) => {
            let account = account.as_deref().unwrap_or_default();
            Target::Account(Account::new(account).map_err(|error| Failed::Usage(error.to_string()))?)
        }
    };
    let mut all = Vec::new();
    for linkd in nodes(&lookup.args).await?.iter().filter(|node| text(node, "role") == "linkd") {
        let mut client = lookup.args.connect(text(linkd, "ops")).await?;
        if let Value::Array(found) = client.lookup(target.clone()).await.map_err(unreachable)? {
            all.extend(found.into_iter().map(|mut session| {
                session["linkd"] = linkd["node"].clone();
                session
            }));
        }
    }
    if lookup.args.json {
        println!("{}", Value::Array(all));
        return Ok(());
    }
    for session in &all {
        let binds = session["binds"].as_object().into_iter().flatten();
        let binds: Vec<_> =
            binds.map(|(module, node)| format!("{module} at {}", node.as_str().unwrap_or(""))).collect();
        println!(
            "{:<20} {} at {}  from {}  modules {}",
            text(session, "account"),
            text(session, "sid"),
            text(session, "linkd"),
            text(session, "client_addr"),
            if binds.is_empty() { "none bound".to_owned() } else { binds.join(", ") },
        );
    }
    println!("{}", crate::record::counted(all.len(), "session"));
    Ok(())
}

/// Stops one node, or all of them in the order of their tiers.
pub async fn stop(stop: &Stop) -> Result<(), Failed> {
    let Some(node) = &stop.node else { return stop_all(stop).await };
    let listed = find(&stop.args, node).await?;
    stop_at(text(&listed, "ops"), stop).await?;

    // A supervisor may start a successor between two polls.
    gone(stop, |it| it["node"] == listed["node"] && it["epoch"] == listed["epoch"]).await?;
    report(stop, std::slice::from_ref(node));
    Ok(())
}

async fn stop_all(stop: &Stop) -> Result<(), Failed> {
    let entry = stop.args.entry().await?;
    let own = stop.args.status_of(entry).await?;
    if own.get("gateway").is_some() || text(&own, "waiting_for") == "storage" {
        // A `serve` process stops its parts in order by itself.
        return stop_last(stop, &own, Vec::new()).await;
    }
    if text(&own, "role") != "directory" {
        let text =
            format!("the node at {entry} is not a service manager; --all needs the service manager's --ops");
        return Err(Failed::Usage(text));
    }
    let listed = nodes(&stop.args).await?;
    // An error after the announcement would leave the cluster closed but running.
    for node in &listed {
        stop.args.credentials.connect(text(node, "ops")).await.map_err(|error| {
            Failed::Unreachable(format!(
                "nothing was stopped, because {} does not respond ({error}); if it has crashed, retry when its lease \
                 has expired",
                text(node, "node")
            ))
        })?;
    }
    for role in ANNOUNCED {
        for node in listed.iter().filter(|node| text(node, "role") == role) {
            let mut client = stop.args.connect(text(node, "ops")).await?;
            client.announce_stop().await.map_err(unreachable)?;
        }
    }
    let mut stopped = Vec::new();
    for tier in TIERS {
        let nodes = nodes(&stop.args).await?;
        let tier: Vec<_> = nodes.iter().filter(|node| text(node, "role") == tier).collect();
        for node in &tier {
            stop_at(text(node, "ops"), stop).await?;
        }
        let names: BTreeSet<_> = tier.iter().map(|node| text(node, "node").to_owned()).collect();
        gone(stop, |node| names.contains(text(node, "node"))).await?;
        stopped.extend(names);
    }
    stop_last(stop, &own, stopped).await
}

/// Stops the process that has the service manager. `own` is its status.
async fn stop_last(stop: &Stop, own: &Value, mut stopped: Vec<String>) -> Result<(), Failed> {
    stop_at(stop.args.entry().await?, stop).await?;
    service_manager_gone(stop, own).await?;
    stopped.push(text(own, "node").to_owned());
    report(stop, &stopped);
    Ok(())
}

async fn stop_at(addr: &str, stop: &Stop) -> Result<(), Failed> {
    let mut client = stop.args.connect(addr).await?;
    client.stop(stop.now).await.map_err(unreachable).map(|_| ())
}

/// Waits until no stopping node is registered.
async fn gone(stop: &Stop, is_stopping: impl Fn(&Value) -> bool) -> Result<(), Failed> {
    let until = Instant::now() + Duration::from_secs(stop.timeout);
    loop {
        let nodes = match nodes(&stop.args).await {
            Ok(nodes) => nodes,
            // The queried node is the one that is stopping.
            Err(_) if !stop.all => return Ok(()),
            Err(error) => return Err(error),
        };
        let left: Vec<_> =
            nodes.iter().filter(|node| is_stopping(node)).map(|node| text(node, "node")).collect();
        if left.is_empty() {
            return Ok(());
        }
        if Instant::now() >= until {
            let text = format!(
                "timed out after {} s waiting for these nodes to stop: {}",
                stop.timeout,
                left.join(", ")
            );
            return Err(Failed::Unreachable(text));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Waits until the process with the status `own` no longer responds. No node list has it.
async fn service_manager_gone(stop: &Stop, own: &Value) -> Result<(), Failed> {
    let entry = stop.args.entry().await?;
    let exit = async {
        while stop.args.status_of(entry).await.is_ok_and(|status| status["started_at"] == own["started_at"]) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };

    let late = format!("timed out after {} s waiting for {} to stop", stop.timeout, text(own, "node"));
    tokio::time::timeout(Duration::from_secs(stop.timeout), exit).await.map_err(|_| Failed::Unreachable(late))
}

fn report(stop: &Stop, stopped: &[String]) {
    if stop.args.json {
        println!("{}", json!({ "stopped": stopped }));
    } else {
        stopped.iter().for_each(|node| println!("{node} has stopped"));
    }
}
