//! `linkstead store`: backs up a running game, and verifies, exports and imports a stopped node's store or a record
//! database.

use std::path::{Path, PathBuf};

use ::store::backup::Contents;
use ::store::dump::{self, Counted};
use ::store::{Kind, Opened, Options, StoreError};
use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::json;

pub use self::database::refused;
pub use self::location::{Access, Location};
use crate::Failed;

mod adopt;
mod backup;
mod database;
mod location;
mod restore;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Copy the embedded stores of a running game to one file.
    Backup(backup::Backup),
    /// Create the stores of a backup file.
    Restore(restore::Restore),
    /// Read and verify every record of a store, a backup or an export file.
    Verify(Verify),
    /// Export a whole store to one file.
    Export(Export),
    /// Create a store from an export file.
    Import(Import),
    /// Free a restored or moved database for another cluster, or a copy for `dev`.
    Adopt(adopt::Adopt),
}

#[derive(Debug, Args)]
pub struct Verify {
    /// The data_dir of a stopped node, a backup or an export file.
    pub path: PathBuf,
    /// Print one JSON object.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub struct Export {
    /// The data_dir of a stopped node, or a database with no writers (postgres://USER@HOST/DATABASE,
    /// mysql://… or mongodb://…).
    pub from: Location,
    /// The file to write, replacing any existing one.
    pub file: PathBuf,
    #[command(flatten)]
    pub access: Access,
    /// Print one JSON object.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub struct Import {
    /// An exported file.
    pub file: PathBuf,
    /// An empty or new directory, or an empty database (postgres://USER@HOST/DATABASE, mysql://… or mongodb://…).
    pub to: Location,
    /// The storage engine, when importing into a directory.
    #[arg(long, value_name = "redb|sled")]
    pub kind: Option<Kind>,
    #[command(flatten)]
    pub access: Access,
    /// Print one JSON object.
    #[arg(long)]
    pub json: bool,
}

pub fn run(command: Command) -> Result<(), Failed> {
    if let Command::Verify(Verify { path: file, .. })
    | Command::Backup(backup::Backup { file, .. })
    | Command::Restore(restore::Restore { file, .. })
    | Command::Export(Export { file, .. })
    | Command::Import(Import { file, .. }) = &command
    {
        location::check_path(file)?;
    }

    match command {
        Command::Verify(Verify { path, json }) if path.is_dir() => {
            let opened = open(&path)?;
            let counted = dump::verify(&*opened.store).map_err(failed)?;
            report(json, "good", opened.id, counted, None);
        }
        Command::Verify(Verify { path, json }) => {
            let contents = inspect(&path)?;
            report(json, "good", contents.id, contents.main, contents.control);
        }
        Command::Adopt(options) => adopt::run(options)?,
        Command::Backup(options) => backup::run(&options)?,
        Command::Restore(options) => restore::run(options)?,
        Command::Export(Export { from, file, access, json }) => {
            let (id, counted) = match from {
                Location::Dir(dir) => {
                    let opened = open(&dir)?;
                    (opened.id, dump::export(&opened, &file).map_err(failed)?)
                }
                Location::Database(url) => database::export(&access.settings(url)?, &file)?,
            };
            report(json, "exported", id, counted, None);
        }
        Command::Import(Import { file, to, kind, access, json }) => {
            let (id, counted) = match (to, kind) {
                (Location::Dir(dir), Some(kind)) => {
                    let counted =
                        dump::import(&file, &dir, kind, &Options::default()).map_err(not_created)?;
                    (open(&dir)?.id, counted)
                }
                (Location::Dir(_), None) => {
                    return Err(Failed::Usage(
                        "--kind is required when importing into a directory".to_owned(),
                    ));
                }
                (Location::Database(_), Some(_)) => {
                    return Err(Failed::Usage("--kind does not apply to a database".to_owned()));
                }
                (Location::Database(url), None) => database::import(&access.settings(url)?, &file)?,
            };
            report(json, "imported", id, counted, None);
        }
    }
    Ok(())
}

/// Opens an existing store; never creates one.
pub fn open(dir: &Path) -> Result<Opened, Failed> {
    match store::data_dir::kind(dir).map_err(failed)? {
        Some(kind) => store::open(dir, kind, &Options::default()).map_err(failed),
        None => Err(Failed::Usage(format!("{} holds no store", dir.display()))),
    }
}

fn failed(error: StoreError) -> Failed {
    match error {
        StoreError::InUse { .. } | StoreError::OtherKind { .. } => Failed::Usage(error.to_string()),
        error => Failed::Running(error.into()),
    }
}

/// Verifies a backup or an export.
fn inspect(file: &Path) -> Result<Contents, Failed> {
    ::store::backup::inspect(file).map_err(|error| match error {
        StoreError::Damaged { path, what } => {
            Failed::Running(anyhow!("{} is damaged: {what}; use another backup or export", path.display()))
        }
        error => failed(error),
    })
}

/// Converts an error of an import or a restore into a directory.
fn not_created(error: StoreError) -> Failed {
    match error {
        StoreError::OtherKind { path, found, .. } => Failed::Usage(format!(
            "failed to create a store in {}: it already contains {found}; use an empty directory, or move this one away",
            path.display()
        )),
        error => failed(error),
    }
}

fn report(json: bool, done: &str, id: store::StoreId, main: Counted, control: Option<Counted>) {
    let Counted { records, bytes } = main;
    let mut object = json!({ "store": id.to_string(), "records": records, "bytes": bytes });
    let mut line = format!("{done}: store {id}, {records} records, {bytes} bytes");
    if let Some(Counted { records, bytes }) = control {
        object["control"] = json!({ "records": records, "bytes": bytes });
        line += &format!("; control plane, {records} records, {bytes} bytes");
    }
    println!("{}", if json { object.to_string() } else { line });
}
