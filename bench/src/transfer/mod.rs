//! `bench transfer`: durable transfers between accounts, from clients over TCP through a linkd. The baseline is
//! `pgbench` with a stored procedure, the driver of MongoDB, or `bench forward` for a storage in memory.

pub mod bank;
pub mod capacity;
pub mod counted;
pub mod game;
pub mod load;
pub mod memory;
#[cfg(feature = "mongodb")]
mod mongodb;
pub mod pgbench;
mod shards;
mod takeover;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use servers::{Kind, Server};

use super::records::Storage;
use super::report::{self, Row, Target};
use super::tally::Pace;
use crate::forward;
use crate::process::cpu_time;
pub use bank::LINKD_SETTINGS;
use bank::{Bank, Layout, pids};
use game::Ledger;
pub use game::{PROVIDER, provider};
use load::Choice;

const BENCH: &str = "transfer";
const WRITE_BACK: &str = r#"provider.records.write_back=["account","_once"]"#;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload and subject.
    #[arg(long, default_value_t = 5.0)]
    pub seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long, value_parser = clap::builder::PossibleValuesParser::new(workload_names()))]
    pub workload: Vec<String>,
    /// The database server: postgres or mongodb. MongoDB has the workloads uniform, parallel, kill and freeze.
    #[arg(long, default_value = "postgres", hide_possible_values = true)]
    pub backend: Storage,
    /// The shards of MongoDB.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=8))]
    pub shards: u8,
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
    /// The target, as a multiple of the baseline's rate.
    ratio_min: f64,
}

const UNIFORM: Workload = Workload {
    name: "uniform",
    storage: Storage::Postgres,
    providers: 1,
    handler: Handler::Ordinary,
    window: 1,
    hot: false,
    ratio_min: 3.0,
};
const PARALLEL: Workload =
    Workload { name: "parallel", handler: Handler::Parallel, window: 40, ratio_min: 8.0, ..UNIFORM };
const SHARED: Workload = Workload { name: "shared-hot", providers: 2, hot: true, ratio_min: 4.0, ..UNIFORM };
const WORKLOADS: [Workload; 12] = [
    Workload { name: "embedded", storage: Storage::Journal, ..UNIFORM },
    Workload { name: "embedded-parallel", storage: Storage::Journal, ratio_min: 10.0, ..PARALLEL },
    Workload { name: "pipelined-redb", storage: Storage::Redb, window: 40, ratio_min: 6.0, ..UNIFORM },
    Workload { name: "memory", storage: Storage::Memory, ratio_min: 0.35, ..PARALLEL },
    UNIFORM,
    Workload { name: "uniform-once", handler: Handler::Once, ratio_min: 2.2, ..UNIFORM },
    PARALLEL,
    Workload { name: "parallel-hot", hot: true, ratio_min: 120.0, ..PARALLEL },
    Workload { name: "shared", providers: 2, ratio_min: 1.6, ..UNIFORM },
    Workload { name: "shared-parallel", providers: 2, ratio_min: 3.0, ..PARALLEL },
    SHARED,
    Workload { name: "shared-hot-once", handler: Handler::Once, ratio_min: 3.0, ..SHARED },
];
const ON_MONGODB: [Workload; 2] = [
    Workload { storage: Storage::Mongodb, ..UNIFORM },
    Workload { storage: Storage::Mongodb, ratio_min: 10.0, ..PARALLEL },
];

fn workload_names() -> impl Iterator<Item = &'static str> {
    WORKLOADS.iter().map(|workload| workload.name).chain(takeover::WORKLOADS.map(|(name, _)| name))
}

/// Measures and prints; fails if the coins or the transfers do not add up.
pub async fn run(options: &Options) -> Result<()> {
    let is_mongodb = options.backend == Storage::Mongodb;
    ensure!(is_mongodb || options.backend == Storage::Postgres, "--backend must be postgres or mongodb");
    ensure!(!is_mongodb || cfg!(feature = "mongodb"), "build linkstead-bench with the feature `mongodb`");
    let workloads: &[_] = if is_mongodb { &ON_MONGODB } else { &WORKLOADS };
    // On PostgreSQL they run only if named.
    let takeovers: &[_] = if is_mongodb || !options.workload.is_empty() { &takeover::WORKLOADS } else { &[] };
    for name in &options.workload {
        let exists = workloads.iter().any(|it| it.name == name) || takeovers.iter().any(|(it, _)| it == name);
        ensure!(exists, "the backend {} has no workload {name}", options.backend.as_str());
    }
    let is_selected =
        |name: &str| options.workload.is_empty() || options.workload.iter().any(|it| it == name);
    // All measurements share a MongoDB cluster, whereas each has a new PostgreSQL server.
    let cluster = Kind::Mongodb(servers::mongodb::Layout::Sharded(options.shards));
    let mut server = is_mongodb.then(|| Server::start(cluster)).transpose()?;
    for workload in workloads.iter().filter(|workload| is_selected(workload.name)) {
        compare(workload, &mut server, options)
            .await
            .with_context(|| format!("workload {}", workload.name))?;
    }
    for (name, signal) in takeovers.iter().filter(|(name, _)| is_selected(name)) {
        takeover::compare(name, signal, &mut server, options)
            .await
            .with_context(|| format!("workload {name}"))?;
    }
    Ok(())
}

/// Measures the baseline and then a workload, on a database server also with write-back.
async fn compare(workload: &Workload, server: &mut Option<Server>, options: &Options) -> Result<()> {
    let &Workload { name, storage, providers, hot, .. } = workload;
    let &Options { accounts, sessions, seconds, .. } = options;
    let (baseline_name, baseline) = match storage {
        Storage::Memory => ("forward", forward::pipelined(seconds)?),
        #[cfg(feature = "mongodb")]
        Storage::Mongodb => {
            let url = server.as_ref().context("MongoDB is not running")?.create("baseline")?;
            let pace = Pace { window: 1, warm_ms: 2_000, measure_ms: (seconds * 1e3) as u64 };
            ("driver", mongodb::measure(&url, accounts, sessions.into(), hot, &pace).await?)
        }
        _ => ("pgbench", pgbench::measure(accounts, sessions.into(), hot, seconds)?),
    };
    let limits = &format!("{accounts} accounts, {sessions} sessions");
    let row = Row {
        bench: BENCH,
        subject: baseline_name,
        workload: name,
        measured: baseline,
        pinned: false,
        limits,
    };
    let settings = options.set.join(" ");
    report_against(&row, workload, &settings, server, options).await?;
    // Hot records move between providers all the time, and so bypass the log.
    if storage == options.backend && !(hot && providers > 1) {
        let row = Row { workload: &format!("{name}+write-back"), ..row };
        report_against(&row, workload, &format!("{WRITE_BACK} {settings}"), server, options).await?;
    }
    Ok(())
}

/// Prints the baseline's row, and measures and prints Linkstead's.
async fn report_against(
    row: &Row<'_>,
    workload: &Workload,
    settings: &str,
    server: &mut Option<Server>,
    options: &Options,
) -> Result<()> {
    let &Workload { storage, providers, window, hot, ratio_min, .. } = workload;
    let &Row { subject: baseline_name, workload: name, measured: baseline, limits, .. } = row;
    let json = options.json;
    report::row(row, json);
    let (measured, figures) = measure(workload, settings, server, options).await?;
    let limits = format!(
        "{limits}, {window} outstanding, {providers} providers on {}, {LINKD_SETTINGS} {settings}",
        storage.as_str()
    );
    report::row_with(
        &Row { subject: "linkstead", measured, limits: limits.trim_end(), ..*row },
        &figures,
        json,
    );
    report::ratio(BENCH, name, baseline_name, &measured, &baseline, json);
    let target = |figure, least, measured, target| {
        report::target(BENCH, name, &Target { figure, least, measured, target }, json);
    };
    target("ratio_ops", true, measured.ops_per_s / baseline.ops_per_s, ratio_min);
    if let Some(share) = figures["shard_share"].as_f64() {
        target("shard_share", false, share, 1.3);
    } else if hot && providers > 1 {
        target("p99_ms", false, measured.p99_us / 1e3, 100.0);
    } else if hot {
        target("provider_cpu_us", false, figures["provider_cpu_us"].as_f64().unwrap_or(f64::NAN), 3.0);
    }
    Ok(())
}

async fn measure(
    workload: &Workload,
    settings: &str,
    server: &mut Option<Server>,
    options: &Options,
) -> Result<(crate::load::Measured, serde_json::Value)> {
    let &Workload { storage, providers, .. } = workload;
    let layout = Layout { storage, providers, linkds: 1, accounts: options.accounts, settings };
    let mut bank = Bank::start_on(&layout, server.take()).await?;
    bank.open_accounts().await?;
    bank.wait_for_log().await?;

    let protocol = match workload.handler {
        Handler::Ordinary => Ledger::TRANSFER,
        Handler::Once => Ledger::TRANSFER_ONCE,
        Handler::Parallel => Ledger::TRANSFER_PARALLEL,
    };
    let pace = Pace { window: workload.window, warm_ms: 500, measure_ms: (options.seconds * 1e3) as u64 };
    let (providers, linkds) = (pids(&bank.cluster.providers)?, pids(&bank.linkds)?);
    let cpu = || anyhow::Ok([cpu_time(&providers)?, cpu_time(&linkds)?]);
    let (before, choice) = (cpu()?, Choice::new(options.accounts, workload.hot));
    let shards_before = shards::sample(bank.cluster.database.as_ref())?;
    let outcome = load::run(&bank.addrs[0], options.sessions.into(), protocol.type_id, choice, &pace).await?;
    let after = cpu()?;
    let shards_after = shards::sample(bank.cluster.database.as_ref())?;
    let cpu_us =
        |process: usize| (after[process] - before[process]).as_micros() as f64 / outcome.acknowledged as f64;

    let transfers = bank.audit(outcome.acknowledged, outcome.measured.errors).await?;
    let mut figures = json!({
        "transfers": transfers,
        "failures": outcome.failures,
        "provider_cpu_us": (cpu_us(0) * 10.0).round() / 10.0,
        "linkd_cpu_us": (cpu_us(1) * 10.0).round() / 10.0,
    });
    shards::add_figures(&mut figures, &shards_before, &shards_after, outcome.acknowledged);
    *server = bank.cluster.database.take_if(|_| storage == Storage::Mongodb);
    Ok((outcome.measured, figures))
}
