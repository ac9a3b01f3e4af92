//! `linkstead regroup`: changes the number of partitions of partitioned data, in storage that no provider is
//! using.

use std::sync::Arc;

use anyhow::Context;
use clap::Args;
use serde_json::json;
use tables::backend::Database;
use tables::rank::regroup::{RegroupError, Regrouped, regroup};
use tables::{Backend, Local};

use crate::Failed;
use crate::store::{Access, Location, open, refused};

#[derive(Debug, Args)]
pub struct Options {
    /// The data_dir of stopped providers, or a database that no provider is using
    /// (postgres://USER@HOST/DATABASE, mysql://… or mongodb://…).
    #[arg(long, value_name = "PLACE")]
    pub store: Location,
    /// The name of the leaderboard or other partitioned data.
    #[arg(long)]
    pub name: String,
    /// The new number of partitions, 1 to 4096.
    #[arg(long)]
    pub groups: u32,
    /// Confirm that every provider using the database is stopped. Unlike a data directory, a database cannot
    /// show this.
    #[arg(long)]
    pub offline: bool,
    #[command(flatten)]
    pub access: Access,
    /// Print one JSON object.
    #[arg(long)]
    pub json: bool,
}

pub fn run(options: Options) -> Result<(), Failed> {
    let Options { store, name, groups, offline, access, json } = options;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.context("failed to start the async runtime")?;
    let backend: Arc<dyn Backend> = match store {
        Location::Dir(dir) => {
            Arc::new(Local::new(&open(&dir)?).context("failed to start the storage thread")?)
        }
        Location::Database(_) if !offline => {
            let why = "cannot detect whether a provider is using this database; stop every provider and pass \
                 --offline";
            return Err(Failed::Usage(why.to_owned()));
        }
        Location::Database(url) => {
            let settings = access.settings(url)?;
            Arc::new(runtime.block_on(Database::open(&settings)).map_err(refused)?)
        }
    };
    let done = runtime.block_on(regroup(&*backend, &name, groups)).map_err(not_done)?;
    report(&name, done, json);
    Ok(())
}

fn not_done(error: RegroupError) -> Failed {
    match error {
        RegroupError::Unknown { .. } | RegroupError::Count { .. } => Failed::Usage(error.to_string()),
        RegroupError::Storage(error) => Failed::Running(
            anyhow::Error::from(error).context("failed to finish regrouping; run the command again"),
        ),
        RegroupError::Unreadable(_) | RegroupError::InUse | RegroupError::Wrong(_) => {
            Failed::Running(error.into())
        }
    }
}

fn report(name: &str, done: Regrouped, json: bool) {
    let Regrouped { before, after, periods, members, let_go, leftovers } = done;
    if json {
        let line = json!({ "name": name, "before": before, "after": after, "periods": periods, "members": members, "let_go": let_go, "leftovers": leftovers });
        println!("{line}");
        return;
    }
    if before == after {
        println!("{name}: {after} groups, as it was; {periods} periods, {members} members");
    } else {
        println!("{name}: {after} groups, {before} before; {periods} periods, {members} members");
    }
    if let_go > 0 {
        println!("  dropped {let_go} members: fewer groups hold fewer members");
    }
    if leftovers > 0 {
        println!("  removed {leftovers} groups left by an earlier run");
    }
}
