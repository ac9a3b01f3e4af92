//! `linkstead economy audit`: lets one provider verify the kit's ledger, and prints its report.

use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Subcommand;
use node::admin::FunctionCall;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Failed;
use crate::operate::{OpsArgs, unreachable};
use crate::record::providers::{Provider, Providers};

/// A table that every provider with a ledger has.
const LEDGER_TABLE: &str = "kit_book";
/// The time limit of the function `economy.audit`.
const TIMEOUT: Duration = Duration::from_hours(24);

/// The subcommands of `economy`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Verify every balance and unique item beside live traffic. Exits 1 on a mismatch.
    Audit {
        /// The provider that runs the audit; by default, any that has the ledger.
        #[arg(long)]
        node: Option<String>,
        #[command(flatten)]
        args: OpsArgs,
    },
}

#[derive(Deserialize)]
struct Report {
    postings: u64,
    items: u64,
    mismatch_count: usize,
    mismatches: Vec<Mismatch>,
}

#[derive(Deserialize)]
struct Mismatch {
    holder: String,
    problem: String,
}

pub async fn run(Command::Audit { node, args }: Command) -> Result<(), Failed> {
    let providers = Providers::of_cluster(&args).await?;
    if let Err(Failed::Usage(_)) = providers.table(LEDGER_TABLE) {
        return Err(Failed::Usage(
            "no provider has a ledger; enable the part `economy` in game.toml, or in Rust with `Kit::economy`".to_owned(),
        ));
    }
    let json = audit(&args, providers.choose(LEDGER_TABLE, node.as_deref())?).await?;
    let Report { postings, items, mismatch_count, mismatches } =
        Report::deserialize(&json).context("failed to decode the audit's report")?;
    if args.json {
        println!("{json}");
    } else {
        for Mismatch { holder, problem } in &mismatches {
            let holder = if holder.is_empty() { "all holders" } else { holder };
            println!("{}: {problem}", holder.escape_debug());
        }
        println!("{postings} postings, {items} unique items, {mismatch_count} mismatches");
    }
    match mismatch_count {
        0 => Ok(()),
        _ => {
            Err(anyhow!("the ledger does not balance; compare the listed holders' records with a backup")
                .into())
        }
    }
}

/// Runs an audit and returns its report.
async fn audit(args: &OpsArgs, provider: &Provider) -> Result<Value, Failed> {
    let mut client = args.connect(&provider.ops).await?;
    let call = FunctionCall::new("economy.audit", &json!({}), TIMEOUT);
    client.call_for_value(call).await.map_err(unreachable)?.map_err(|failure| {
        Failed::Unreachable(format!(
            "failed to finish the audit at {}: {}; run it again",
            provider.node, failure.text
        ))
    })
}
