//! `linkstead store`: verifies, exports and imports a stopped node's store or a record database.

use std::path::{Path, PathBuf};

use ::store::dump::{self, Counted};
use ::store::{Kind, Opened, Options, StoreError};
use anyhow::Context;
use clap::{Args, Subcommand};
use serde_json::json;

pub use self::database::refused;
pub use self::location::{Access, Location};
use crate::Failed;

mod database;
mod location;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Read and verify every record of a store or export file.
    Verify(Verify),
    /// Export a whole store to one file.
    Export(Export),
    /// Create a store from an export file.
    Import(Import),
}

#[derive(Debug, Args)]
pub struct Verify {
    /// The data_dir of a stopped node, or an export file.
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
    let (Command::Verify(Verify { path: file, .. })
    | Command::Export(Export { file, .. })
    | Command::Import(Import { file, .. })) = &command;
    location::check_path(file)?;
    match command {
        Command::Verify(Verify { path, json }) if path.is_dir() => {
            let opened = open(&path)?;
            let counted = dump::verify(&*opened.store).map_err(failed)?;
            report(json, "good", opened.id, counted)
        }
        Command::Verify(Verify { path, json }) => {
            let (id, counted) = dump::inspect(&path).map_err(failed)?;
            report(json, "good", id, counted)
        }
        Command::Export(Export { from, file, access, json }) => {
            let (id, counted) = match from {
                Location::Dir(dir) => {
                    let opened = open(&dir)?;
                    (opened.id, dump::export(&opened, &file).map_err(failed)?)
                }
                Location::Database(url) => database::export(&access.settings(url)?, &file)?,
            };
            report(json, "exported", id, counted)
        }
        Command::Import(Import { file, to, kind, access, json }) => {
            let (id, counted) = match (to, kind) {
                (Location::Dir(dir), Some(kind)) => {
                    let counted = dump::import(&file, &dir, kind, &Options::default()).map_err(failed)?;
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
            report(json, "imported", id, counted)
        }
    }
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

fn report(json: bool, done: &str, id: store::StoreId, counted: Counted) -> Result<(), Failed> {
    let Counted { records, bytes } = counted;
    if json {
        let line = json!({ "store": id.to_string(), "records": records, "bytes": bytes });
        println!("{}", serde_json::to_string(&line).context("printing")?);
    } else {
        println!("{done}: store {id}, {records} records, {bytes} bytes");
    }
    Ok(())
}
