//! `linkstead bot run`: runs an example game's bots against a running cluster.

use bazaar::audit::Audit;
use clap::{Args, Subcommand};
use client::bots::Summary;
use linkstead::launch::{self, BotArgs};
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
    #[command(flatten)]
    pub bots: BotArgs,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    let Command::Run(Options { game, bots }) = command;
    let summary = game.play(bots.plan().map_err(Failed::Usage)?).await;
    report(&summary, None, bots.json)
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
    let report = Report { summary, audit };
    launch::report(summary, json.then_some(&report)).map_err(|why| Failed::Running(anyhow::Error::msg(why)))
}
