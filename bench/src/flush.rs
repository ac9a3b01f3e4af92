//! `bench flush`: the throughput and latency of durable commits.

use anyhow::{Result, bail};
use serde_json::json;
use servers::Server;

use super::flush_load::RunResult;
use super::process;
use super::records::Storage;
use super::report::{self, Row};
use super::rounds::{self, ROUNDS};

const BENCH: &str = "flush";

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload, in 3 rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload: `grouped` or `sync-64`; may be given more than once.
    #[arg(long)]
    pub workload: Vec<String>,
    /// Where the records are written to.
    #[arg(long, value_enum, default_value = "sled")]
    pub backend: Storage,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

/// Each workload's name, load shape, window and row description.
const WORKLOADS: [(&str, &str, &str, &str); 2] = [
    (
        "grouped",
        "grouped",
        "1",
        "two threads commit on 10000 records; a third commits with sync every 5ms, and its waits are the times",
    ),
    ("sync-64", "sync", "64", "64 tasks commit with sync, each on a record of its own"),
];

/// Measures and prints; fails when something could not be measured.
pub fn run(options: &Options) -> Result<()> {
    let asked = |name: &str| options.workload.iter().any(|asked| asked == name);
    let chosen: Vec<_> =
        WORKLOADS.into_iter().filter(|(name, ..)| options.workload.is_empty() || asked(name)).collect();
    if chosen.is_empty() {
        bail!("no such workload; there are {}", WORKLOADS.map(|(name, ..)| name).join(", "));
    }
    let server = options.backend.server()?;
    for (workload, shape, window, what) in chosen {
        let round = |round: u32| {
            let database = |server: &Server| server.create(&format!("bench_{shape}_{round}"));
            load(options, shape, window, server.as_ref().map(database).transpose()?)
        };
        let rounds: Result<Vec<RunResult>> = (0..ROUNDS).map(round).collect();
        let rounds = rounds?;
        let measured = report::median(&rounds.iter().map(|seen| seen.measured).collect::<Vec<_>>());
        let subject = options.backend.as_str();
        let limits = format!("flush interval 20ms, a record of two fields; {what}");
        let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits: &limits };
        report::row(&row, options.json);
        written(&rounds, workload, options.json);
    }
    Ok(())
}

/// Reports the records and batches written per second.
fn written(rounds: &[RunResult], workload: &str, as_json: bool) {
    let of = |figure: fn(&RunResult) -> f64| report::middle(rounds.iter().map(figure).collect());
    let (records, batches) = (of(|seen| seen.records_per_s), of(|seen| seen.batches_per_s));
    if as_json {
        let kind = "written";
        println!(
            "{}",
            json!({ "bench": BENCH, "workload": workload, "kind": kind, "records_per_s": records, "batches_per_s": batches })
        );
    } else {
        println!("{BENCH:<10} {workload:<16} {records:.0} records a second in {batches:.0} batches");
    }
}

/// One round: a load process of its own.
fn load(options: &Options, shape: &str, window: &str, url: Option<String>) -> Result<RunResult> {
    let measure_ms = rounds::measure_ms(options.seconds);
    let measure_ms = measure_ms.to_string();
    let backend = options.backend.as_str();
    let args = ["bench-part", "flush-load", shape, "--backend", backend, "--window", window];
    let mut args = [&args[..], &["--measure-ms", &measure_ms]].concat();
    if let Some(url) = &url {
        args.extend(["--url", url]);
    }
    process::measured(process::ourselves(&args, false)?, shape)
}
