//! `bench discovery`: one service manager's registration throughput and notification latency.

use anyhow::{Context, Result, bail};
use serde_json::json;
use service_manager::config::StoreKind;

use super::parts;
use super::process::{self, Part};
use super::report::{self, Row};
use super::rounds::{self, ROUNDS};
use super::service_manager_load::RunResult;

const BENCH: &str = "directory";
/// Target p99 latency of a change notification, in microseconds.
const FANOUT_P99_MAX_US: f64 = 20_000.0;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload, in 3 rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload: `register`, `join` or `fanout-1000`; may be given more than once.
    #[arg(long)]
    pub workload: Vec<String>,
    /// The service manager's store.
    #[arg(long, default_value = "memory", value_parser = parts::store_kind)]
    pub store: StoreKind,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

/// A shape of load.
#[derive(Debug, Clone, Copy)]
struct Workload {
    name: &'static str,
    /// The load process's name for it.
    kind: &'static str,
    sessions: usize,
}

const WORKLOADS: [Workload; 3] = [
    // Admitted nodes change their registrations.
    Workload { name: "register", kind: "register", sessions: 64 },
    // New nodes join, get an epoch, register and leave.
    Workload { name: "join", kind: "join", sessions: 64 },
    // One node changes its registration, and a thousand subscribers receive it.
    Workload { name: "fanout-1000", kind: "fanout", sessions: 1_000 },
];

/// Measures and prints; fails when something could not be measured.
pub async fn run(options: &Options) -> Result<()> {
    let chosen: Vec<_> = WORKLOADS
        .into_iter()
        .filter(|w| options.workload.is_empty() || options.workload.iter().any(|name| name == w.name))
        .collect();
    if chosen.is_empty() {
        bail!("no such workload; there are {}", WORKLOADS.map(|w| w.name).join(", "));
    }
    let data = tempfile::tempdir().context("failed to create a directory for the store")?;
    let folder = data.path().join("directory").to_string_lossy().into_owned();
    let mut args =
        vec!["bench-part", "service-manager", "--store", options.store.as_str(), "--ttl-seconds", "60"];
    if options.store.on_disk().is_some() {
        args.extend(["--data-dir", &folder]);
    }
    let service_manager = process::start(process::ourselves(&args, false)?)?;
    for workload in chosen {
        measure(options, workload, &service_manager)?;
    }
    Ok(())
}

fn measure(options: &Options, workload: Workload, service_manager: &Part) -> Result<()> {
    let rounds: Result<Vec<RunResult>> =
        (0..ROUNDS).map(|_| load(options, workload, service_manager)).collect();
    let rounds = rounds?;
    let measured = report::median(&rounds.iter().map(|seen| seen.measured).collect::<Vec<_>>());
    let limits =
        format!("in clear, store {}, {} sessions, lease 60s", options.store.as_str(), workload.sessions);
    let row = Row {
        bench: BENCH,
        subject: "linkstead",
        workload: workload.name,
        measured,
        pinned: false,
        limits: &limits,
    };
    report::row(&row, options.json);
    if workload.kind == "fanout" {
        last(&rounds, workload, measured.p99_us, options.json);
    }
    Ok(())
}

/// Reports the latency of the slowest subscriber of each change, and the target.
fn last(rounds: &[RunResult], workload: Workload, p99_us: f64, as_json: bool) {
    let of = |figure: fn(&RunResult) -> f64| report::middle(rounds.iter().map(figure).collect());
    let (last_p50_us, last_p99_us) = (of(|seen| seen.last_p50_us), of(|seen| seen.last_p99_us));
    let met = p99_us <= FANOUT_P99_MAX_US;
    if as_json {
        let kind = "last";
        println!(
            "{}",
            json!({ "bench": BENCH, "workload": workload.name, "kind": kind, "last_p50_us": last_p50_us, "last_p99_us": last_p99_us, "target_p99_us": FANOUT_P99_MAX_US, "met": met })
        );
    } else {
        println!(
            "{BENCH:<10} {:<16} the last subscriber: p50 {last_p50_us:.1} us  p99 {last_p99_us:.1} us; target p99 {FANOUT_P99_MAX_US:.0} us {}",
            workload.name,
            report::met(met)
        );
    }
}

/// One round: a load process of its own.
fn load(options: &Options, workload: Workload, service_manager: &Part) -> Result<RunResult> {
    let measure_ms = rounds::measure_ms(options.seconds);
    let (sessions, measure_ms) = (workload.sessions.to_string(), measure_ms.to_string());
    let args = [
        "bench-part",
        "service-manager-load",
        workload.kind,
        "--addr",
        &service_manager.addr,
        "--sessions",
        &sessions,
        "--measure-ms",
        &measure_ms,
    ];
    process::measured(process::ourselves(&args, false)?, workload.name)
}
