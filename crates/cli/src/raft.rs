//! `linkstead raft`: status, membership changes, snapshots and restore for a Raft group of service managers
//! or global caches.

use std::path::PathBuf;

use anyhow::Context;
use base::NodeId;
use clap::{Args, Subcommand};
use consensus::{Member, RestoreError};
use node::admin::{Change, Client};
use node::clock;
use serde_json::{Value, json};

use crate::Failed;
use crate::operate::{OpsArgs, text, unreachable};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show the leader, the members and their replication progress.
    Status(OpsArgs),
    /// Add a member. Its process must already be running with an empty member list.
    Add(Add),
    /// Remove a member, permanently or before adding it with a new address.
    Remove(Named),
    /// Transfer leadership to another member.
    Transfer(Named),
    /// Take a snapshot on a member and copy it to a file.
    Snapshot(Snapshot),
    /// Create the data directory for the first member of a new service manager group, from a snapshot or from
    /// a stopped member's data directory.
    Restore(Restore),
}

#[derive(Debug, Args)]
pub struct Add {
    /// NODE=HOST:PORT, where HOST:PORT is the address that other members dial.
    #[arg(value_parser = member)]
    member: Member,
    #[command(flatten)]
    args: OpsArgs,
}

#[derive(Debug, Args)]
pub struct Named {
    /// The node id.
    #[arg(value_parser = node)]
    node: NodeId,
    #[command(flatten)]
    args: OpsArgs,
}

#[derive(Debug, Args)]
pub struct Snapshot {
    /// The file to write, replacing any existing one. Without it, the snapshot stays in the member's data
    /// directory.
    file: Option<PathBuf>,
    #[command(flatten)]
    args: OpsArgs,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// A snapshot file, or the `raft.data_dir` of a stopped service manager.
    from: PathBuf,
    /// The new service manager's `raft.data_dir`. Must be empty or not exist.
    to: PathBuf,
    /// The new service manager, as NODE=HOST:PORT, where HOST:PORT is the address that other members will
    /// dial.
    #[arg(long, value_parser = member)]
    member: Member,
    /// Number of IDs to skip in each named sequence, because they may have been allocated after the backup
    /// was taken.
    #[arg(long, default_value_t = 1_000_000)]
    skip_ids: u64,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

fn node(text: &str) -> Result<NodeId, String> {
    NodeId::new(text).map_err(|error| error.to_string())
}

fn member(text: &str) -> Result<Member, String> {
    let (node, address) = node::config::member(text)?;
    Ok(Member { node: node.to_string(), address })
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Status(args) => {
            let status = connect(&args).await?.status().await.map_err(unreachable)?;
            match status.get("raft").filter(|raft| !raft.is_null()) {
                Some(raft) => show(&args, raft),
                None => {
                    let why = format!("the node at {} is not a member of a Raft group", args.entry().await?);
                    return Err(Failed::Unreachable(why));
                }
            }
        }
        Command::Add(Add { member: Member { node, address }, args }) => {
            let node = self::node(&node).map_err(Failed::Usage)?;
            change(&args, Change::Add { node, address }).await?;
        }
        Command::Remove(Named { node, args }) => drop(change(&args, Change::Remove(node)).await?),
        Command::Transfer(Named { node, args }) => drop(change(&args, Change::Transfer(node)).await?),
        Command::Snapshot(Snapshot { file, args }) => snapshot(file, &args).await?,
        Command::Restore(options) => restore(options)?,
    }
    Ok(())
}

async fn connect(args: &OpsArgs) -> Result<Client, Failed> {
    args.connect(args.entry().await?).await
}

async fn change(args: &OpsArgs, change: Change) -> Result<Value, Failed> {
    let raft = connect(args).await?.group(change).await.map_err(unreachable)?;
    show(args, &raft);
    Ok(raft)
}

fn show(args: &OpsArgs, raft: &Value) {
    if args.json {
        return println!("{raft}");
    }
    println!("group {}, term {}: {}", text(raft, "group"), text(raft, "term"), leads(raft));
    if let Some(why) = raft["waits"].as_str() {
        println!("this member is not participating yet: {why}");
    }
    if raft["disk_full"] == true {
        println!("this member is rejecting log entries: its disk is full");
    }
    for member in raft["members"].as_array().into_iter().flatten() {
        let votes = if member["votes"] == true { "votes" } else { "learns" };
        let silent = raft["silent"].as_array().is_some_and(|silent| silent.contains(&member["node"]));
        let far = match member["matched"].as_u64() {
            _ if silent => "SILENT: not responding, or rejecting entries".to_owned(),
            Some(entry) => format!("has entry {entry} of {}", raft["last_entry"]),
            None => String::new(),
        };
        println!("{:<20} {:<24} {votes:<8} {far}", text(member, "node"), text(member, "address"));
    }
}

fn leads(raft: &Value) -> String {
    let acked = match raft["millis_since_quorum_ack"].as_u64() {
        Some(ms) => format!(", last acknowledged by a majority {ms} ms ago"),
        None => String::new(),
    };
    match text(raft, "leader") {
        "" => "no leader; a majority of the members must be reachable".to_owned(),
        leader => format!("the leader is {leader}{acked}"),
    }
}

async fn snapshot(to: Option<PathBuf>, args: &OpsArgs) -> Result<(), Failed> {
    let raft = connect(args).await?.group(Change::Snapshot).await.map_err(unreachable)?;
    let from = PathBuf::from(text(&raft, "snapshot_file"));
    let at = match to {
        // The ops port is loopback-only, so the member's data directory is on this machine.
        Some(to) => {
            // The previous backup stays until the new one is complete.
            store::data_dir::replace(&to, |copy| {
                std::io::copy(&mut std::fs::File::open(&from)?, copy).map(drop)
            })
            .with_context(|| format!("failed to copy {} to {}", from.display(), to.display()))?;
            to
        }
        None => from,
    };
    match args.json {
        true => println!("{}", json!({ "file": at, "entry": raft["snapshot"] })),
        false => println!("{} holds the state up to log entry {}", at.display(), raft["snapshot"]),
    }
    Ok(())
}

fn restore(options: Restore) -> Result<(), Failed> {
    let Restore { from, to, member, skip_ids, json } = options;
    let restored = service_manager::restore(&from, &to, &member, skip_ids, clock::unix_micros());
    let facts = restored.map_err(|error| match error {
        RestoreError::NotEmpty { .. } | RestoreError::Nothing { .. } | RestoreError::Unreadable { .. } => {
            Failed::Usage(error.to_string())
        }
        other => Failed::Running(other.into()),
    })?;
    match json {
        true => println!("{}", json!({ "data_dir": to, "facts": facts })),
        false => println!(
            "{} holds {facts} keys; start {} with it and an empty member list, then add the other members",
            to.display(),
            member.node
        ),
    }
    Ok(())
}
