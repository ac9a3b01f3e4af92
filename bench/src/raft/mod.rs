//! `bench raft`: the cost of committing a write in a three-member Raft group.

pub mod etcd;
pub mod failover;
pub mod grants;
pub mod group;
pub mod member;
mod recovery;
mod services;

use anyhow::{Result, bail};

use super::load::Measured;
use super::report::{self, Row, Target};
use super::rounds::{self, LoadShape};
use group::ThreeNodes;

const BENCH: &str = "raft";

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload and subject, in 3 interleaved rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long)]
    pub workload: Vec<String>,
    /// Also measure a baseline.
    #[arg(long)]
    pub baseline: Option<Baseline>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Baseline {
    /// Debian's etcd, three nodes: puts of the same sizes.
    Etcd,
}

/// A workload, and its target ratios to etcd.
#[derive(Debug, Clone, Copy)]
struct Workload {
    name: &'static str,
    window: usize,
    p50: Option<f64>,
    ops: Option<f64>,
}

const WORKLOADS: [Workload; 3] = [
    Workload { name: "commands-1", window: 1, p50: Some(0.9), ops: None },
    Workload { name: "commands-64", window: 64, p50: None, ops: None },
    Workload { name: "commands-1024", window: 1_024, p50: None, ops: Some(6.0) },
];

/// Measures and prints; fails when something could not be measured.
pub async fn run(options: &Options) -> Result<()> {
    let asked = |name: &str| options.workload.is_empty() || options.workload.iter().any(|one| one == name);
    let chosen: Vec<_> = WORKLOADS.into_iter().filter(|workload| asked(workload.name)).collect();
    if chosen.is_empty() {
        bail!("no such workload; there are {}", WORKLOADS.map(|workload| workload.name).join(", "));
    }
    let ours = ThreeNodes::start(&["raft-member"], false)?;
    let etcd = match options.baseline {
        Some(Baseline::Etcd) => Some(etcd::ThreeNodes::start(false).await?),
        None => None,
    };
    for workload in chosen {
        let load = |part: &str, addrs: String| vec![part.to_owned(), "--addr".to_owned(), addrs];
        let mut subjects = vec![("linkstead", load("raft-load", ours.addrs()))];
        subjects.extend(etcd.as_ref().map(|etcd| ("etcd", load("etcd-load", etcd.addrs()))));
        measure(options, workload, &subjects)?;
    }
    Ok(())
}

fn measure(options: &Options, workload: Workload, subjects: &[(&str, Vec<String>)]) -> Result<()> {
    let Workload { name, window, p50, ops } = workload;
    let shape = LoadShape { workload: name, window, pinned: false, seconds: options.seconds };
    let medians = rounds::medians(&shape, subjects)?;
    for ((subject, _), measured) in subjects.iter().zip(&medians) {
        let limits = "in clear, three processes on one disk, fsync; keys of 16 bytes, values of 64";
        let row = Row { bench: BENCH, subject, workload: name, measured: *measured, pinned: false, limits };
        report::row(&row, options.json);
    }
    let [ours, etcd] = medians[..] else { return Ok(()) };
    report::ratio(BENCH, name, "etcd", &ours, &etcd, options.json);
    report_targets(name, (p50, ops), &ours, &etcd, options.json);
    Ok(())
}

fn report_targets(
    name: &str,
    (p50, ops): (Option<f64>, Option<f64>),
    ours: &Measured,
    etcd: &Measured,
    json: bool,
) {
    if let Some(target) = p50 {
        let (figure, measured) = ("ratio_p50 to etcd", ours.p50_us / etcd.p50_us);
        report::target(BENCH, name, &Target { figure, least: false, measured, target }, json);
    }
    if let Some(target) = ops {
        let (figure, measured) = ("ratio_ops to etcd", ours.ops_per_s / etcd.ops_per_s);
        report::target(BENCH, name, &Target { figure, least: true, measured, target }, json);
    }
}
