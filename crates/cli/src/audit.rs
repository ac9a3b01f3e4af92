//! `audit`: verifies and exports the control plane's audit log, directly from its store.

use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::{Args, Subcommand, ValueEnum};
use control::Store;
use control::audit::{self, Export, Filter, Verification};
use node::config::CommandKind;
use node::out_file::Draft;

use crate::Failed;
use crate::config::ConfigSources;

/// Size limit of an export that has a byte order mark, which is decoded in memory. Others have no limit.
const MARKED_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// Subcommands of `audit`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Verify the hash chain, and print the hash of its last entry.
    Verify(Verify),
    /// Write the entries to standard output or a file, oldest first.
    Export(ExportArgs),
}

#[derive(Debug, Args)]
pub struct Verify {
    #[command(flatten)]
    given: ConfigSources,
    /// Verify this unfiltered JSON export instead of the store.
    #[arg(long, conflicts_with_all = ["config", "profile", "set"])]
    file: Option<PathBuf>,
    /// The hash that an earlier verification printed. The chain must still contain it.
    #[arg(long, value_name = "HASH")]
    head: Option<String>,
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct ExportArgs {
    #[command(flatten)]
    given: ConfigSources,
    #[arg(long, value_enum, default_value_t = Format::Json)]
    format: Format,
    /// Only this operator's entries.
    #[arg(long)]
    actor: Option<String>,
    /// Only the entries of this function.
    #[arg(long)]
    function: Option<String>,
    /// Only the entries of this last period, such as `7d`.
    #[arg(long, value_parser = base::duration::parse)]
    since: Option<std::time::Duration>,
    /// Write to this file, which only its owner may read.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Json,
    Csv,
    CsvBom,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Verify(args) => verify(args).await,
        Command::Export(args) => export(args).await,
    }
}

async fn verify(Verify { given, file, head, json }: Verify) -> Result<(), Failed> {
    let verification = match file {
        Some(path) => {
            let file = std::fs::File::open(&path)
                .map_err(|error| Failed::Usage(format!("failed to open {}: {error}", path.display())))?;
            verify_file(file, head.as_deref())
                .with_context(|| format!("failed to read {} as a JSON export", path.display()))?
        }
        None => audit::verify(&open(&given).await?, head.as_deref())
            .await
            .context("failed to read the audit log")?,
    };
    if json {
        println!("{}", serde_json::json!(verification));
    }
    let Verification { entries, head, problem, .. } = verification;
    if let Some(problem) = problem {
        return Err(anyhow!("the audit log is broken: {}", problem.message).into());
    }
    if !json {
        println!("the audit log is intact: {entries} entries, head {head}");
    }
    Ok(())
}

fn verify_file(file: std::fs::File, head: Option<&str>) -> anyhow::Result<Verification> {
    let mut file = BufReader::new(file);
    if !base::text::has_mark(file.fill_buf()?) {
        return Ok(audit::verify_file(file, head)?);
    }

    let text = node::files::read_text_from(&mut file, MARKED_BYTES_MAX).map_err(|why| anyhow!("it {why}"))?;
    Ok(audit::verify_file(text.as_bytes(), head)?)
}

async fn export(args: ExportArgs) -> Result<(), Failed> {
    let mut filter = Filter::default();
    (filter.actor, filter.function) = (args.actor, args.function);
    let now_ms = node::clock::unix_micros() / 1_000;
    filter.since_ms =
        args.since.map(|period| now_ms.saturating_sub(period.as_millis().try_into().unwrap_or(now_ms)));
    let format = match args.format {
        Format::Json => audit::Format::Json,
        Format::Csv => audit::Format::Csv,
        Format::CsvBom => audit::Format::CsvBom,
    };
    let export = Export::start(open(&args.given).await?, format, move |entry| filter.matches(entry)).await;
    let mut export = export.context("failed to read the audit log")?;
    if let Some(path) = &args.out {
        return Ok(save(export, path)
            .await
            .with_context(|| format!("failed to write {}", path.display()))?);
    }

    while let Some(chunk) = export.chunk().await.context("failed to read the audit log")? {
        match std::io::stdout().write_all(&chunk) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => break,
            written => written.context("failed to write the export")?,
        }
    }
    Ok(())
}

async fn save(mut export: Export, path: &Path) -> anyhow::Result<()> {
    let mut draft = Draft::private(path)?;
    while let Some(chunk) = export.chunk().await.context("failed to read the audit log")? {
        draft.write_all(&chunk)?;
    }
    Ok(draft.commit()?)
}

/// Opens the configured store. A new, empty one would pass any verification, so it must have a log.
async fn open(given: &ConfigSources) -> Result<Store, Failed> {
    let (_, sections) = given.resolve(CommandKind::Tool, Some(net::hello::Role::Control))?;
    let config = sections.control.config;
    let remedy = "give the instances' configuration with --config";
    let is_embedded = config.registry.store == control::config::StoreKind::Memory;
    if is_embedded && !matches!(store::data_dir::kind(&config.data_dir), Ok(Some(_))) {
        return Err(Failed::Usage(format!(
            "control.data_dir: there is no store in {:?}; {remedy}",
            config.data_dir
        )));
    }
    let store = config.open_store().await.map_err(|error| {
        match Failed::from(node::service::LaunchError::from(error)) {
            Failed::Usage(why) if is_embedded => Failed::Usage(format!(
                "{why}; for a running instance, use /api/v1/audit/verify or /api/v1/audit/export"
            )),
            failed => failed,
        }
    })?;
    match audit::exists(&store).await.context("failed to read the audit log")? {
        true => Ok(store),
        false => {
            Err(anyhow!("the store has no audit log: nothing was audited yet, or it was deleted; {remedy}")
                .into())
        }
    }
}
