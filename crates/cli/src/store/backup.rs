//! `linkstead store backup`: finds the embedded stores of a running game, and fetches them through ops ports.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;
use serde_json::Value;
use store::backup::{BackupError, Part, Receiver};

use super::{inspect, report};
use crate::Failed;
use crate::operate::{OpsArgs, text};
use crate::record::providers::Providers;

#[derive(Debug, Args)]
pub struct Backup {
    /// The file to write. An existing one is replaced when the backup is complete.
    pub file: PathBuf,
    /// The ops address of a control instance, whose store is included.
    #[arg(long, value_name = "HOST:PORT")]
    control: Option<String>,
    /// Leave out the control plane's store, although the provider uses a control plane.
    #[arg(long, conflicts_with = "control")]
    no_control: bool,
    #[command(flatten)]
    args: OpsArgs,
}

pub fn run(options: &Backup) -> Result<(), Failed> {
    // With one thread, the connection acknowledges whole chunks, which keeps it below the ops port's frame limit.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| Failed::Running(error.into()))?.block_on(fetch(options))?;
    let contents = inspect(&options.file)?;
    report(options.args.json, "backed up", contents.id, contents.main, contents.control);
    Ok(())
}

async fn fetch(options: &Backup) -> Result<(), Failed> {
    let Backup { file, control, no_control, args } = options;
    let (main, status) = find_main(args).await?;
    // A cluster may have several games.
    args.target.load(true)?.check(&status, &main).map_err(Failed::Usage)?;
    let has_second_store = status["control"].is_object() && status["control_in_records"] != true;
    if has_second_store && control.is_none() && !no_control {
        return Err(Failed::Usage(format!(
            "provider {} uses a control plane; pass --control with the ops address of an instance (port 7704 by \
             default) to include its store, or --no-control",
            text(&status, "node")
        )));
    }
    let mut sources = vec![(Part::Main, main)];
    if let Some(control) = control {
        if text(&args.status_of(control).await?, "role") != "control" {
            return Err(Failed::Usage(format!("--control: the node at {control} is not a control instance")));
        }
        sources.push((Part::Control, control.clone()));
    }
    let mut receiver = Receiver::new(file).map_err(failed)?;
    // The control plane is last, so that its audit log has every call that changed the copied records.
    for (part, ops) in sources {
        let mut client = args.connect(&ops).await?;
        let fetched = client.backup(|chunk| receiver.add(part, chunk)).await;
        fetched
            .map_err(|error| Failed::Unreachable(format!("failed to back up: {error}")))?
            .map_err(failed)?;
    }
    receiver.finish().map_err(failed)
}

/// Returns the ops address and the status of the node that has the main store.
async fn find_main(args: &OpsArgs) -> Result<(String, Value), Failed> {
    let entry = args.entry().await?;
    let status = args.status_of(entry).await?;
    if matches!(text(&status, "role"), "provider" | "control") {
        return Ok((entry.to_owned(), status));
    }
    let providers = Providers::of_cluster(args).await?;
    let mut embedded = Vec::new();
    for provider in providers.iter() {
        // A provider that does not respond may have a store of its own.
        let status = provider.status.as_ref().map_err(|why| {
            Failed::Unreachable(format!(
                "failed to back up: {why}; pass --ops with one provider's ops address"
            ))
        })?;
        if matches!(text(&status["records"], "backend"), "redb" | "sled") {
            embedded.push((provider, status));
        }
    }
    // Providers of one global cache have the same storage.
    if embedded.len() > 1 && embedded.iter().any(|(_, status)| status["records"]["arbiter"].is_null()) {
        let all: Vec<_> = embedded.iter().map(|(one, _)| format!("{} at {}", one.node, one.ops)).collect();
        let all = all.join(", ");
        return Err(Failed::Usage(format!("each provider has its own store; pass --ops with one of: {all}")));
    }
    let none = "no provider stores its records in redb or sled; back up a database server with its own tools";
    let (provider, status) = embedded.first().ok_or_else(|| Failed::Usage(none.to_owned()))?;
    Ok((provider.ops.clone(), (*status).clone()))
}

fn failed(error: BackupError) -> Failed {
    Failed::Running(anyhow!("failed to back up: {error}"))
}
