//! `linkstead bot run`: runs an example game's bots against a running cluster.

use std::path::PathBuf;

use bazaar::audit::Audit;
use clap::{Args, Subcommand};
use client::bots::{Plan, Summary, Tokens};
use node::output;
use node::tickets::{self, TicketIssuer};
use serde::Serialize;

use crate::Failed;
use crate::game::Game;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the bots for a fixed time and print a summary.
    Run(Options),
}

/// Bot options.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// The game that the cluster serves.
    #[arg(long, value_enum, default_value_t = Game::Tavern)]
    pub game: Game,
    /// Addresses of linkds, separated by commas.
    #[arg(long, default_value = "127.0.0.1:7710,127.0.0.1:7810")]
    pub addrs: String,
    #[arg(long, default_value_t = 100)]
    pub bots: u32,
    #[arg(long, default_value_t = 10)]
    pub seconds: u64,
    /// Seed for the bots' random choices.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Print one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Log in with tickets signed by this private key.
    #[arg(long)]
    pub ticket_key: Option<PathBuf>,
    /// The cluster's name, for the tickets.
    #[arg(long, default_value = "linkstead")]
    pub audience: String,
    /// Connect over TLS, trusting the CA certificates in this file. Without it, traffic is unencrypted.
    #[arg(long)]
    pub tls_ca: Option<PathBuf>,
    /// The name that a gateway's certificate must carry.
    #[arg(long, default_value = "localhost")]
    pub tls_name: String,
}

impl Options {
    /// Returns the connection options for each bot.
    fn client(&self) -> Result<client::Options, Failed> {
        let options = client::Options::new(&self.addrs, "bot");
        let Some(path) = &self.tls_ca else { return Ok(options) };
        let refuse = |why: String| Failed::Usage(format!("--tls-ca {}: {why}", path.display()));
        let roots = std::fs::read_to_string(path).map_err(|error| refuse(error.to_string()))?;
        options.tls(&roots, &self.tls_name).map_err(|error| refuse(error.to_string()))
    }
}

pub async fn run(command: Command) -> Result<(), Failed> {
    let Command::Run(options) = command;
    let tokens = match &options.ticket_key {
        Some(key) => {
            let issuer =
                TicketIssuer::new(tickets::read_signer(key).map_err(Failed::Usage)?, &options.audience);
            Some(Tokens::new(move |account| issuer.issue(account)))
        }
        None => None,
    };
    let client = options.client()?;
    let summary = play(&options, client, tokens).await;
    report(&summary, None, options.json)
}

/// Runs the bots to completion.
pub async fn play(options: &Options, client: client::Options, tokens: Option<Tokens>) -> Summary {
    let plan = Plan {
        bots: options.bots,
        seconds: options.seconds,
        seed: options.seed,
        tokens,
        options: client,
        ..Plan::new(&options.addrs)
    };
    options.game.play(plan.ramped_within_a_fifth()).await
}

/// The bots' summary and the audit of the game's records.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    summary: &'a Summary,
    #[serde(skip_serializing_if = "Option::is_none")]
    audit: Option<&'a Audit>,
}

/// Prints the summary. Fails if any bot saw an error.
pub fn report(summary: &Summary, audit: Option<&Audit>, json: bool) -> Result<(), Failed> {
    if json {
        let report = Report { summary, audit };
        output::print_line(&serde_json::to_string(&report).map_err(|error| Failed::Running(error.into()))?);
    } else {
        output::print_line(&format!(
            "{} bots, {} logins, {} requests, {} pushes, {} errors, p50 {} us, p99 {} us",
            summary.bots,
            summary.logins,
            summary.requests,
            summary.pushes,
            summary.errors,
            summary.p50_us,
            summary.p99_us
        ));
    }
    if summary.passed() {
        return Ok(());
    }
    for failure in &summary.failures {
        output::error_line(&format!("  {failure}"));
    }
    Err(Failed::Running(anyhow::anyhow!(
        "{} errors, {} failed assertions",
        summary.errors,
        summary.failed_assertions
    )))
}
