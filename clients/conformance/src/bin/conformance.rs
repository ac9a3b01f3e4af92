//! Runs the scenarios against one SDK's driver.

use std::process::ExitCode;

use clap::Parser;
use conformance::{Sdk, scenarios};
use futures_util::{StreamExt, stream};

/// Runs the conformance suite against a client SDK.
#[derive(Debug, Parser)]
struct Args {
    /// Run only the scenarios whose names contain this text.
    #[arg(long, default_value = "")]
    only: String,
    /// Scenarios that run at the same time.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    #[command(flatten)]
    sdk: Sdk,
}

#[tokio::main(worker_threads = 2)]
async fn main() -> ExitCode {
    let Args { only, jobs, sdk } = &Args::parse();
    let selected = scenarios::ALL.iter().filter(|scenario| scenario.name.contains(only));
    let runs = stream::iter(selected).map(async |scenario| {
        let outcome = (scenario.run)(sdk).await;
        match &outcome {
            Ok(()) => println!("ok     {}", scenario.name),
            Err(error) => println!("FAILED {}: {error:#}", scenario.name),
        }
        outcome.is_ok()
    });
    let outcomes: Vec<bool> = runs.buffer_unordered(usize::from(*jobs)).collect().await;
    if outcomes.is_empty() {
        eprintln!("no scenario's name contains `{only}`");
        return ExitCode::from(2);
    }
    let passed = outcomes.iter().filter(|passed| **passed).count();
    println!("{passed} of {} scenarios passed", outcomes.len());
    if passed == outcomes.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
