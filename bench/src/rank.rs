//! `bench rank`: concurrent leaderboard updates on two providers, with one partition and with many.

use anyhow::{Result, bail};
use serde_json::json;

use super::process;
use super::rank_load::RunResult;
use super::report::{self, Row, Target};
use super::rounds::{self, ROUNDS};

const BENCH: &str = "rank";
/// Tasks, half of them at each provider.
const TASKS: usize = 128;
/// Target throughput relative to one partition.
const RATIO: f64 = 1.5;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload, in 3 interleaved rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload: `groups-1`, `groups-128` or `groups-128-apart`; may be given more than once. Ratios need `groups-1`.
    #[arg(long)]
    pub workload: Vec<String>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

/// Each workload's partition count, and whether each partition is updated on one provider only.
const WORKLOADS: [(&str, u32, bool); 3] =
    [("groups-1", 1, false), ("groups-128", 128, false), ("groups-128-apart", 128, true)];

/// Measures and prints; fails when something could not be measured.
pub fn run(options: &Options) -> Result<()> {
    let asked = |name: &str| options.workload.is_empty() || options.workload.iter().any(|one| one == name);
    let chosen: Vec<_> = WORKLOADS.into_iter().filter(|(name, ..)| asked(name)).collect();
    if chosen.is_empty() {
        bail!("no such workload; there are {}", WORKLOADS.map(|(name, ..)| name).join(", "));
    }
    let mut rounds = vec![Vec::new(); chosen.len()];
    for _ in 0..ROUNDS {
        for ((name, groups, apart), rounds) in chosen.iter().zip(&mut rounds) {
            rounds.push(load(options, name, *groups, *apart)?);
        }
    }
    let mut medians = Vec::new();
    for ((workload, ..), rounds) in chosen.iter().zip(&rounds) {
        let measured: Vec<_> = rounds.iter().map(|seen| seen.measured).collect();
        let measured = report::median(&measured);
        let limits =
            "two providers of one process, an arbiter in another, 128 tasks, 10000 members, storage memory";
        let row = Row { bench: BENCH, subject: "linkstead", workload, measured, pinned: false, limits };
        report::row(&row, options.json);
        waits(workload, rounds, options.json);
        medians.push(measured);
    }
    let [(("groups-1", ..), one), others @ ..] = &chosen.iter().copied().zip(medians).collect::<Vec<_>>()[..]
    else {
        return Ok(());
    };
    for ((workload, ..), many) in others {
        let measured = many.ops_per_s / one.ops_per_s;
        report::ratio(BENCH, workload, "groups-1", many, one, options.json);
        let target = Target { figure: "ratio_ops to groups-1", least: true, measured, target: RATIO };
        report::target(BENCH, workload, &target, options.json);
    }
    Ok(())
}

/// Reports the acquires and retries per update.
fn waits(workload: &str, rounds: &[RunResult], as_json: bool) {
    let middle = |figure: fn(&RunResult) -> f64| report::middle(rounds.iter().map(figure).collect());
    let (asked, again) = (middle(|seen| seen.asked), middle(|seen| seen.again));
    if as_json {
        println!(
            "{}",
            json!({ "bench": BENCH, "workload": workload, "kind": "waits", "asked_per_update": asked, "again_per_update": again })
        );
    } else {
        println!(
            "{BENCH:<10} {workload:<16} waits: {asked:.3} grants asked for, {again:.3} runs again, for each update"
        );
    }
}

/// Runs one round with a fresh global cache and load process.
fn load(options: &Options, workload: &str, groups: u32, apart: bool) -> Result<RunResult> {
    let global_cache = process::start(process::ourselves(&["bench-part", "global-cache"], false)?)?;
    let measure_ms = rounds::measure_ms(options.seconds);
    let (groups, window, measure_ms) = (groups.to_string(), TASKS.to_string(), measure_ms.to_string());
    let args = ["bench-part", "rank-load", "--addr", &global_cache.addr, "--groups", &groups];
    let pace = ["--window", &window, "--measure-ms", &measure_ms];
    let apart: &[&str] = if apart { &["--apart"] } else { &[] };
    process::measured(process::ourselves(&[&args[..], &pace, apart].concat(), false)?, workload)
}
