//! What operators do with a group of several directories or arbiters: look at it, change who is in it, write down what it
//! knows, and begin anew from that.

use std::path::PathBuf;

use anyhow::Context;
use base::NodeId;
use clap::{Args, Subcommand};
use consensus::{Member, RestoreError};
use node::admin::{Change, Client};
use node::clock;
use serde_json::{Value, json};

use crate::Failed;
use crate::operate::{text, unreachable};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show who leads, who is a member, and how far each is.
    Status(Ask),
    /// Take a node in. Its process runs already, and lists no members.
    Add(Add),
    /// Remove a node, for good or before it is added with another address.
    Remove(Named),
    /// Let another member lead.
    Transfer(Named),
    /// Have a member write down what it knows, and copy that to a file.
    Snapshot(Snapshot),
    /// Make the folder of a first directory of a snapshot, or of the folder of one that is stopped.
    Restore(Restore),
}

/// Which member to ask.
#[derive(Debug, Args)]
pub struct Ask {
    /// The ops address of the member: a directory has 7700, an arbiter 7701. Only whoever leads changes the group.
    #[arg(long, default_value = "127.0.0.1:7700")]
    ops: String,
    /// One JSON object.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct Add {
    /// NODE=HOST:PORT, where HOST:PORT is what the others dial.
    #[arg(value_parser = member)]
    member: Member,
    #[command(flatten)]
    ask: Ask,
}

#[derive(Debug, Args)]
pub struct Named {
    /// The name of the node.
    #[arg(value_parser = node)]
    node: NodeId,
    #[command(flatten)]
    ask: Ask,
}

#[derive(Debug, Args)]
pub struct Snapshot {
    /// The file to write; one that is there is replaced. Without it the snapshot stays where the member has it.
    file: Option<PathBuf>,
    #[command(flatten)]
    ask: Ask,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// A snapshot's file, or the `raft.data_dir` of a directory that is stopped.
    from: PathBuf,
    /// The folder to make, which must not hold anything: the new directory's `raft.data_dir`.
    to: PathBuf,
    /// The new directory, as NODE=HOST:PORT, where HOST:PORT is what the others will dial.
    #[arg(long, value_parser = member)]
    member: Member,
    /// Ids of each name that are never given, since others may have had them after this was written.
    #[arg(long, default_value_t = 1_000_000)]
    skip_ids: u64,
    /// One JSON object.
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
        Command::Status(ask) => {
            let status = connect(&ask).await?.status().await.map_err(unreachable)?;
            match status.get("raft").filter(|raft| !raft.is_null()) {
                Some(raft) => show(&ask, raft),
                None => {
                    let why = format!("the node at {} is in no group: it is alone", ask.ops);
                    return Err(Failed::Unreachable(why));
                }
            }
        }
        Command::Add(Add { member: Member { node, address }, ask }) => {
            let node = self::node(&node).map_err(Failed::Usage)?;
            change(&ask, Change::Add { node, address }).await?;
        }
        Command::Remove(Named { node, ask }) => drop(change(&ask, Change::Remove(node)).await?),
        Command::Transfer(Named { node, ask }) => drop(change(&ask, Change::Transfer(node)).await?),
        Command::Snapshot(Snapshot { file, ask }) => snapshot(file, &ask).await?,
        Command::Restore(options) => restore(options)?,
    }
    Ok(())
}

async fn connect(ask: &Ask) -> Result<Client, Failed> {
    Client::connect(&ask.ops).await.map_err(unreachable)
}

async fn change(ask: &Ask, change: Change) -> Result<Value, Failed> {
    let raft = connect(ask).await?.group(change).await.map_err(unreachable)?;
    show(ask, &raft);
    Ok(raft)
}

fn show(ask: &Ask, raft: &Value) {
    if ask.json {
        return println!("{raft}");
    }
    println!("group {}, term {}: {}", text(raft, "group"), text(raft, "term"), leads(raft));
    if let Some(why) = raft["waits"].as_str() {
        println!("this member takes no part yet: {why}");
    }
    if raft["disk_full"] == true {
        println!("this member takes no entries: its disk is full");
    }
    for member in raft["members"].as_array().into_iter().flatten() {
        let votes = if member["votes"] == true { "votes" } else { "learns" };
        let silent = raft["silent"].as_array().is_some_and(|silent| silent.contains(&member["node"]));
        let far = match member["matched"].as_u64() {
            _ if silent => "SILENT: it does not answer, or refuses".to_owned(),
            Some(entry) => format!("has entry {entry} of {}", raft["last_entry"]),
            None => String::new(),
        };
        println!("{:<20} {:<24} {votes:<8} {far}", text(member, "node"), text(member, "address"));
    }
}

fn leads(raft: &Value) -> String {
    let heard = match raft["millis_since_quorum_ack"].as_u64() {
        Some(ms) => format!(", and heard a majority {ms} ms ago"),
        None => String::new(),
    };
    match text(raft, "leader") {
        "" => "nobody leads; a majority of the members must be there".to_owned(),
        leader => format!("{leader} leads{heard}"),
    }
}

async fn snapshot(to: Option<PathBuf>, ask: &Ask) -> Result<(), Failed> {
    let raft = connect(ask).await?.group(Change::Snapshot).await.map_err(unreachable)?;
    let from = PathBuf::from(text(&raft, "snapshot_file"));
    let at = match to {
        // The ops port is this machine's, and so is the member's folder.
        Some(to) => {
            // The backup before stays until this one is whole.
            store::home::replace(&to, |copy| std::io::copy(&mut std::fs::File::open(&from)?, copy).map(drop))
                .with_context(|| format!("copying {} to {}", from.display(), to.display()))?;
            to
        }
        None => from,
    };
    match ask.json {
        true => println!("{}", json!({ "file": at, "entry": raft["snapshot"] })),
        false => println!("{} has everything up to entry {}", at.display(), raft["snapshot"]),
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
            "{} holds {facts} facts; start {} with it and with no members, then add the others",
            to.display(),
            member.node
        ),
    }
    Ok(())
}
