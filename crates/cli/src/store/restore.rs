//! `linkstead store restore`: creates the stores of a backup file.

use std::path::PathBuf;

use clap::Args;
use store::Kind;

use super::{Access, Location, database, inspect, location, not_created, open, report};
use crate::Failed;

#[derive(Debug, Args)]
pub struct Restore {
    /// A backup or an export file.
    pub file: PathBuf,
    /// An empty or new directory, or an empty database (postgres://USER@HOST/DATABASE, mysql://… or mongodb://…).
    to: Location,
    /// The storage engine of a directory. By default, the one that was backed up.
    #[arg(long, value_name = "redb|sled")]
    kind: Option<Kind>,
    /// An empty or new directory for the control plane's store. By default, `control` in the records' directory.
    #[arg(long, value_name = "DIR")]
    control_dir: Option<PathBuf>,
    #[command(flatten)]
    access: Access,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub fn run(options: Restore) -> Result<(), Failed> {
    let Restore { file, to, kind, control_dir, access, json } = options;
    let usage = |why: &str| Failed::Usage(why.to_owned());
    let control_dir = control_dir.as_deref();
    control_dir.map_or(Ok(()), location::check_path)?;
    let contents = inspect(&file)?;
    if control_dir.is_some() && contents.control.is_none() {
        return Err(usage("--control-dir does not apply: the file contains only one store"));
    }
    let id = match to {
        Location::Dir(dir) => {
            if control_dir.is_some_and(|control| control.starts_with(&dir) || dir.starts_with(control)) {
                return Err(usage(
                    "--control-dir overlaps the records' directory; omit it, or use another one",
                ));
            }
            let kind = kind.or(contents.kind);
            let kind =
                kind.ok_or_else(|| usage("--kind is required: the file does not name a storage engine"))?;
            store::backup::restore(&file, Some((&dir, kind)), control_dir).map_err(not_created)?;
            open(&dir)?.id
        }
        Location::Database(_) if kind.is_some() => return Err(usage("--kind does not apply to a database")),
        Location::Database(_) if contents.control.is_some() && control_dir.is_none() => {
            return Err(usage("--control-dir is required: the backup contains the control plane's store"));
        }
        Location::Database(url) => {
            control_dir.map_or(Ok(()), store::dump::check_vacant).map_err(not_created)?;
            let (id, _) = database::import(&access.settings(url)?, &file)?;
            store::backup::restore(&file, None, control_dir).map_err(not_created)?;
            id
        }
    };
    report(json, "restored", id, contents.main, contents.control);
    Ok(())
}
