//! Runs the scenarios against one SDK's driver.

use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Parser;
use conformance::{Sdk, features, scenarios};
use futures_util::{StreamExt, stream};

/// Runs the conformance suite against a client SDK.
#[derive(Debug, Parser)]
struct Args {
    /// Run only the scenarios whose names contain this text.
    #[arg(long, default_value = "")]
    only: String,
    /// Run the scenarios that wait for the default timeouts, in place of the others.
    #[arg(long)]
    slow: bool,
    /// Scenarios that run at the same time.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// Also check this SDK's row in the table of docs/reference/clients.md against the results.
    #[arg(long, value_name = "SDK")]
    row: Option<String>,
    #[command(flatten)]
    sdk: Sdk,
}

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<ExitCode> {
    let Args { only, slow, jobs, row, sdk } = &Args::parse();
    let row = row.as_deref().map(find_row).transpose()?;
    let listed = if *slow { scenarios::SLOW } else { scenarios::ALL };
    let selected = listed.iter().filter(|scenario| scenario.name.contains(only));
    let runs = stream::iter(selected).map(async |scenario| {
        let outcome = (scenario.run)(sdk).await;
        match &outcome {
            Ok(()) => println!("ok     {}", scenario.name),
            Err(error) => println!("FAILED {}: {error:#}", scenario.name),
        }
        (scenario.name, outcome.is_ok())
    });
    let results: Vec<_> = runs.buffer_unordered(usize::from(*jobs)).collect().await;
    if results.is_empty() {
        eprintln!("no scenario's name contains `{only}`");
        return Ok(ExitCode::from(2));
    }
    let passed = results.iter().filter(|(_, passed)| *passed).count();
    println!("{passed} of {} scenarios passed", results.len());
    row.map(|row| row.check(sdk.transport, &results)).transpose()?;
    Ok(if passed == results.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn find_row(sdk: &str) -> Result<features::Row> {
    let guide = std::fs::read_to_string(features::GUIDE).context("failed to read the clients guide")?;
    let row = features::rows(&guide)?.into_iter().find(|row| row.sdk == sdk);
    row.with_context(|| format!("the clients guide has no row `{sdk}`"))
}
