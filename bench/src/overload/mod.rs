//! `bench overload`: goodput and `critical_plus` latency at a multiple of a provider's capacity. The baseline is
//! that capacity, measured first with a closed loop.

pub mod game;
mod load;
mod outcome;

use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use game::Bottleneck;
use outcome::Outcome;
use serde_json::json;

use crate::process::{self, Part};
use crate::report::{self, Target};

const BENCH: &str = "overload";
/// The names and values, in milliseconds, of `provider.overload.threshold`. `overload` is twice as long.
const THRESHOLDS: [(&str, u64); 2] = [("20ms", 20), ("2s", 2_000)];
/// The loads as multiples of the capacity, and their goodput targets with the short thresholds.
const LOADS: [(u32, f64); 2] = [(2, 0.9), (5, 0.8)];

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Seconds of overload per workload. Four seconds at half the capacity follow.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=120))]
    seconds: u64,
    /// Only the workloads whose name starts with this, such as cpu, storage-2s or cpu-20ms-5x; may be given
    /// more than once.
    #[arg(long)]
    workload: Vec<String>,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

struct Workload {
    name: String,
    bottleneck: Bottleneck,
    threshold_ms: u64,
    load: u32,
    goodput_min: f64,
}

fn workloads() -> Vec<Workload> {
    let mut all = Vec::new();
    for bottleneck in [Bottleneck::Cpu, Bottleneck::Storage] {
        for (thresholds, threshold_ms) in THRESHOLDS {
            all.extend(LOADS.map(|(load, goodput_min)| {
                let name = format!("{}-{thresholds}-{load}x", bottleneck.name());
                Workload { name, bottleneck, threshold_ms, load, goodput_min }
            }));
        }
    }
    all
}

pub fn run(options: &Options) -> Result<()> {
    // The clients use one thread, to leave the cores to the provider.
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(measure(options))
}

async fn measure(options: &Options) -> Result<()> {
    let mut chosen = workloads();
    let matches = |workload: &Workload, prefix: &String| workload.name.starts_with(prefix);
    if let Some(unknown) = options.workload.iter().find(|it| !chosen.iter().any(|all| matches(all, it))) {
        let names: Vec<_> = chosen.into_iter().map(|workload| workload.name).collect();
        bail!("failed to find workload {unknown:?}; there are {}", names.join(", "));
    }
    chosen.retain(|all| options.workload.is_empty() || options.workload.iter().any(|it| matches(all, it)));
    let rounds = game::rounds_per_millisecond();
    for workloads in chosen.chunk_by(|one, other| one.bottleneck == other.bottleneck) {
        let bottleneck = workloads[0].bottleneck;
        let (addr, parts) = cluster(2_000, rounds)?;
        let capacity = load::capacity(&addr, bottleneck).await?;
        drop(parts);
        let workload = bottleneck.name();
        let row = report::Row {
            bench: BENCH,
            subject: "capacity",
            workload,
            measured: capacity,
            pinned: false,
            limits: "",
        };
        report::row(&row, options.json);
        for workload in workloads {
            let (addr, _parts) = cluster(workload.threshold_ms, rounds)?;
            let plan = load::Plan {
                bottleneck,
                capacity: capacity.ops_per_s,
                load: workload.load,
                overload: Duration::from_secs(options.seconds),
            };
            print(workload, &Outcome::of(&plan, &load::open_loop(&addr, &plan).await?), options.json);
        }
    }
    Ok(())
}

/// Starts a service manager, a linkd and a provider, each in its own process. Returns the linkd's address.
fn cluster(threshold_ms: u64, rounds: u64) -> Result<(String, [Part; 3])> {
    let start = |part: &[&str]| process::start(process::ourselves(&[&["bench-part"], part].concat(), false)?);
    let manager = start(&["service-manager"])?;
    let linkd = start(&["linkd", "--service-manager", &manager.addr])?;
    let (threshold_ms, rounds) = (threshold_ms.to_string(), rounds.to_string());
    let provider = start(&["overloaded", &manager.addr, &threshold_ms, &rounds])?;
    Ok((linkd.addr.clone(), [provider, linkd, manager]))
}

fn print(workload: &Workload, outcome: &Outcome, as_json: bool) {
    let name = &workload.name;
    if as_json {
        let mut row = json!(outcome);
        (row["bench"], row["subject"], row["workload"]) = (json!(BENCH), json!("linkstead"), json!(name));
        println!("{row}");
        let (kind, ratio) = ("ratio", outcome.goodput_ratio);
        println!(
            "{}",
            json!({ "bench": BENCH, "workload": name, "baseline": "capacity", "kind": kind, "ratio_ops": ratio })
        );
    } else {
        println!("{BENCH:<10} {name:<16} {outcome}");
    }
    let is_short = workload.threshold_ms == THRESHOLDS[0].1;
    let at_most = |figure, measured, target| Target { figure, least: false, measured, target };
    let (measured, target) = (outcome.goodput_ratio, workload.goodput_min);
    let targets = [
        is_short.then_some(Target { figure: "goodput_ratio", least: true, measured, target }),
        Some(match is_short {
            true => at_most("critical_p99_us", outcome.critical_p99_us, 50_000.0),
            false => at_most("critical_idle_p99_us", outcome.critical_idle_p99_us, 50_000.0),
        }),
        Some(at_most("critical_failed", outcome.critical_failed as f64, 0.0)),
        Some(at_most("recovery_s", outcome.recovery_s, 3.0)),
    ];
    targets.iter().flatten().for_each(|target| report::target(BENCH, name, target, as_json));
}
