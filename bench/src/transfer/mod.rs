//! `bench transfer`: durable transfers between accounts, from clients over TCP through a linkd. The baseline is
//! `pgbench` with a stored procedure.

mod bank;
pub mod capacity;
mod game;
mod load;
pub mod memory;
mod pgbench;

use anyhow::{Context, Result};
use serde_json::json;

use super::records::Storage;
use super::report::{self, Row, Target};
use super::tally::Pace;
use crate::process::cpu_time;
use bank::{Bank, LINKD_SETTINGS, Layout, pids};
use game::Ledger;
pub use game::{PROVIDER, provider};
use load::Choice;

const BENCH: &str = "transfer";

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload and subject.
    #[arg(long, default_value_t = 5.0)]
    pub seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long, value_parser = WORKLOADS.map(|workload| workload.name))]
    pub workload: Vec<String>,
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(2..=10_000_000))]
    pub accounts: u32,
    /// Client sessions, and connections of pgbench.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u8).range(1..=90))]
    pub sessions: u8,
    /// A further setting of the providers, as KEY=VALUE; may be given more than once.
    #[arg(long)]
    pub set: Vec<String>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Handler {
    Ordinary,
    Once,
    Parallel,
}

#[derive(Debug, Clone, Copy)]
struct Workload {
    name: &'static str,
    storage: Storage,
    providers: u32,
    handler: Handler,
    /// Outstanding requests per session.
    window: usize,
    hot: bool,
    /// The target, as a multiple of pgbench's rate.
    ratio_min: f64,
}

const UNIFORM: Workload = Workload {
    name: "uniform",
    storage: Storage::Postgres,
    providers: 1,
    handler: Handler::Ordinary,
    window: 1,
    hot: false,
    ratio_min: 2.5,
};
const PARALLEL: Workload =
    Workload { name: "parallel", handler: Handler::Parallel, window: 40, ratio_min: 7.0, ..UNIFORM };
const SHARED: Workload = Workload { name: "shared-hot", providers: 2, hot: true, ratio_min: 4.0, ..UNIFORM };
const WORKLOADS: [Workload; 7] = [
    UNIFORM,
    Workload { name: "uniform-once", handler: Handler::Once, ratio_min: 2.0, ..UNIFORM },
    Workload { name: "pipelined-redb", storage: Storage::Redb, window: 40, ratio_min: 6.0, ..UNIFORM },
    PARALLEL,
    Workload { name: "parallel-hot", hot: true, ratio_min: 80.0, ..PARALLEL },
    SHARED,
    Workload { name: "shared-hot-once", handler: Handler::Once, ratio_min: 3.0, ..SHARED },
];

/// Measures and prints; fails if the coins or the transfers do not add up.
pub async fn run(options: &Options) -> Result<()> {
    let selected = |workload: &&Workload| {
        options.workload.is_empty() || options.workload.iter().any(|name| name == workload.name)
    };
    for workload in WORKLOADS.iter().filter(selected) {
        let Workload { name, storage, providers, window, hot, ratio_min, .. } = *workload;
        let (&Options { accounts, sessions, seconds, json, .. }, pinned) = (options, false);
        let baseline = pgbench::measure(accounts, sessions.into(), hot, seconds)?;
        let limits = format!("{accounts} accounts, {sessions} sessions");
        report::row(
            &Row {
                bench: BENCH,
                subject: "pgbench",
                workload: name,
                measured: baseline,
                pinned,
                limits: &limits,
            },
            json,
        );

        let (measured, figures) =
            measure(workload, options).await.with_context(|| format!("workload {name}"))?;
        let limits = format!(
            "{limits}, {window} outstanding, {providers} providers on {}, {LINKD_SETTINGS} {}",
            storage.as_str(),
            options.set.join(" ")
        );
        let row = Row {
            bench: BENCH,
            subject: "linkstead",
            workload: name,
            measured,
            pinned,
            limits: limits.trim_end(),
        };
        report::row_with(&row, &figures, json);
        report::ratio(BENCH, name, "pgbench", &measured, &baseline, json);
        let ratio = measured.ops_per_s / baseline.ops_per_s;
        report::target(
            BENCH,
            name,
            &Target { figure: "ratio_ops", least: true, measured: ratio, target: ratio_min },
            json,
        );
        if providers > 1 {
            let p99 =
                Target { figure: "p99_ms", least: false, measured: measured.p99_us / 1e3, target: 100.0 };
            report::target(BENCH, name, &p99, json);
        }
    }
    Ok(())
}

async fn measure(
    workload: &Workload,
    options: &Options,
) -> Result<(crate::load::Measured, serde_json::Value)> {
    let (&Workload { storage, providers, .. }, settings) = (workload, &options.set.join(" "));
    let bank =
        Bank::start(&Layout { storage, providers, linkds: 1, accounts: options.accounts, settings }).await?;
    bank.open_accounts().await?;

    let protocol = match workload.handler {
        Handler::Ordinary => Ledger::TRANSFER,
        Handler::Once => Ledger::TRANSFER_ONCE,
        Handler::Parallel => Ledger::TRANSFER_PARALLEL,
    };
    let pace = Pace { window: workload.window, warm_ms: 500, measure_ms: (options.seconds * 1e3) as u64 };
    let (providers, linkds) = (pids(&bank.cluster.providers)?, pids(&bank.linkds)?);
    let cpu = || anyhow::Ok([cpu_time(&providers)?, cpu_time(&linkds)?]);
    let (before, choice) = (cpu()?, Choice::new(options.accounts, workload.hot));
    let outcome = load::run(&bank.addrs[0], options.sessions.into(), protocol.type_id, choice, &pace).await?;
    let after = cpu()?;
    let cpu_us =
        |process: usize| (after[process] - before[process]).as_micros() as f64 / outcome.acknowledged as f64;

    let transfers = bank.audit(outcome.acknowledged, outcome.measured.errors).await?;
    let figures = json!({
        "transfers": transfers,
        "failures": outcome.failures,
        "provider_cpu_us": cpu_us(0).round(),
        "linkd_cpu_us": cpu_us(1).round(),
    });
    Ok((outcome.measured, figures))
}
