//! `linkstead regroup`: what is divided into groups, in another number of groups, at a storage that no provider uses.

use std::sync::Arc;

use anyhow::Context;
use clap::Args;
use serde_json::json;
use tables::backend::Database;
use tables::rank::regroup::{RegroupError, Regrouped, regroup};
use tables::{Backend, Local};

use crate::Failed;
use crate::store::{Access, Place, open, refused};

#[derive(Debug, Args)]
pub struct Options {
    /// The folder (data_dir) of the records of providers that are stopped, or a database, as postgres://USER@HOST/DATABASE or
    /// mysql://…, that no provider uses.
    #[arg(long, value_name = "PLACE")]
    pub store: Place,
    /// The leaderboard, or what else is divided into groups.
    #[arg(long)]
    pub name: String,
    /// Into how many: 1 to 4096.
    #[arg(long)]
    pub groups: u32,
    /// Every provider of the database is stopped: a database does not say so itself, as a folder does.
    #[arg(long)]
    pub offline: bool,
    #[command(flatten)]
    pub access: Access,
    /// One JSON object.
    #[arg(long)]
    pub json: bool,
}

pub fn run(options: Options) -> Result<(), Failed> {
    let Options { store, name, groups, offline, access, json } = options;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.context("a runtime")?;
    let backend: Arc<dyn Backend> = match store {
        Place::Folder(dir) => Arc::new(Local::new(&open(&dir)?).context("the storage's thread")?),
        Place::Database(_) if !offline => {
            let why = "--offline: several providers may use a database, and it does not say whether one does; stop every \
                       provider, and say so with --offline";
            return Err(Failed::Usage(why.to_owned()));
        }
        Place::Database(url) => {
            let settings = access.settings(url)?;
            Arc::new(runtime.block_on(Database::open(&settings)).map_err(refused)?)
        }
    };
    let done = runtime.block_on(regroup(&*backend, &name, groups)).map_err(not_done)?;
    say(&name, done, json);
    Ok(())
}

fn not_done(error: RegroupError) -> Failed {
    match error {
        RegroupError::Unknown { .. } | RegroupError::Count { .. } => Failed::Usage(error.to_string()),
        RegroupError::Storage(error) => {
            Failed::Running(anyhow::Error::from(error).context("not done, or not to the end; run it again"))
        }
        RegroupError::Unreadable(_) | RegroupError::InUse | RegroupError::Wrong(_) => {
            Failed::Running(error.into())
        }
    }
}

fn say(name: &str, done: Regrouped, json: bool) {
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
        println!("  {let_go} members are not kept any more: fewer groups keep fewer");
    }
    if leftovers > 0 {
        println!("  {leftovers} groups that an earlier run had left are gone");
    }
}
