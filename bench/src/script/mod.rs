//! `bench script`: the cost of a handler in a script, and publications of code under load. The comparison with
//! Nakama's JavaScript is a workload of `bench nakama`.

pub mod game;
mod prizes;
mod project;
mod reloads;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::value_parser;
use serde_json::{Value, json};

use crate::load::Measured;
use crate::process::cpu_time;
use crate::records::Storage;
use crate::report::{self, Row, Target};
use crate::tally::Pace;
use crate::transfer::bank::{Bank, Layout, pids};
use crate::transfer::game::Ledger;
use crate::transfer::load::{self, Choice};

const BENCH: &str = "script";
const WORKLOADS: [&str; 6] = ["transfer", "move", "payout", "calls", "publication", "memory"];
const SESSIONS: usize = 64;
const RATE_RATIO_MIN: f64 = 0.7;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds of each subject of `transfer` and `move`.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long, value_parser = WORKLOADS)]
    workload: Vec<String>,
    /// The accounts of `transfer`.
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(2..=10_000_000))]
    accounts: u32,
    /// Publications of code. The default is 100 for `publication`, and 1,000 for `memory`.
    #[arg(long, value_parser = value_parser!(u32).range(2..=100_000))]
    publications: Option<u32>,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

/// Measures and prints; fails if the coins or the transfers do not add up, or if old code keeps running.
pub async fn run(options: &Options) -> Result<()> {
    ensure!((0.1..=3_600.0).contains(&options.seconds), "--seconds must be from 0.1 to 3600");

    // The game has no data tables, so its bundle has only the code.
    let dir = tempfile::tempdir()?;
    let design = dir.path();

    let is_selected =
        |name: &&str| options.workload.is_empty() || options.workload.iter().any(|one| one == name);
    for name in WORKLOADS.into_iter().filter(is_selected) {
        let ran = match name {
            "transfer" => transfer(options, design).await,
            "move" => Box::pin(project::moves(options)).await,
            "payout" => Box::pin(project::payout(options)).await,
            "calls" => Box::pin(project::calls(options)).await,
            "publication" => reloads::publication(options, design).await,
            _ => reloads::memory(options, design).await,
        };
        ran.with_context(|| format!("workload {name}"))?;
    }
    Ok(())
}

async fn transfer(options: &Options, design: &Path) -> Result<()> {
    let bank = open_bank(crate::transfer::PROVIDER, 1, options.accounts, "").await?;
    let rust = saturate(options, "rust", bank).await?;

    let bank = open_bank(game::PROVIDER, 1, options.accounts, &script_settings(design)).await?;
    let script = saturate(options, "linkstead", bank).await?;

    let measured = script.ops_per_s / rust.ops_per_s;
    let target = Target { figure: "ratio_ops", least: true, measured, target: RATE_RATIO_MIN };
    report::target(BENCH, "transfer", &target, options.json);
    Ok(())
}

fn script_settings(design: &Path) -> String {
    format!("{} game.data.path={}", game::SETTINGS, design.display())
}

async fn open_bank(program: &'static str, providers: u32, accounts: u32, settings: &str) -> Result<Bank> {
    let layout = Layout { storage: Storage::Postgres, providers, linkds: 1, accounts, settings };
    let bank = Bank::start_program(program, &layout, None).await?;
    bank.open_accounts().await?;
    bank.wait_for_log().await?;
    Ok(bank)
}

/// Keeps one transfer of each session outstanding, and prints the row.
async fn saturate(options: &Options, subject: &str, bank: Bank) -> Result<Measured> {
    let pace = Pace { window: 1, warm_ms: 500, measure_ms: (options.seconds * 1e3) as u64 };
    let choice = Choice::new(options.accounts, false);
    let providers = pids(&bank.cluster.providers)?;

    let before = cpu_time(&providers)?;
    let outcome = load::run(&bank.addrs[0], SESSIONS, Ledger::TRANSFER.type_id, choice, &pace).await?;
    let spent = cpu_time(&providers)?.saturating_sub(before);
    ensure!(outcome.failures.is_empty(), "transfers have failed: {:?}", outcome.failures);
    bank.audit(outcome.acknowledged, 0).await?;

    let cpu_us = spent.as_micros() as f64 / outcome.acknowledged as f64;
    let figures = json!({ "accounts": options.accounts, "provider_cpu_us": (cpu_us * 10.0).round() / 10.0 });
    options.print("transfer", subject, outcome.measured, &figures);
    Ok(outcome.measured)
}

impl Options {
    fn print(&self, workload: &str, subject: &str, measured: Measured, figures: &Value) {
        let limits = &format!("{SESSIONS} sessions on postgres, {}", game::SETTINGS);
        let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits };
        report::row_with(&row, figures, self.json);
    }
}
