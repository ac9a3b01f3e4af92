//! `bench acquire --mode raft`: the cost of grants from a replicated global cache, compared with a single one
//! and with plain Raft writes.

use anyhow::Result;

use super::super::process;
use super::super::report::{self, Row, Target};
use super::super::rounds::{self, LoadShape};
use super::group::ThreeNodes;

const BENCH: &str = "acquire";
const WORKLOAD: &str = "modify-1024";
const WINDOW: usize = 1_024;
/// Minimum throughput of replicated grants relative to plain Raft writes.
const REPLICATED_LEAST: f64 = 0.6;
/// Minimum throughput of reclaim mode relative to a single global cache.
const RECLAIM_LEAST: f64 = 0.9;

pub fn run(seconds: f64, json: bool) -> Result<()> {
    let memory = process::start(process::ourselves(&["bench-part", "global-cache"], false)?)?;
    let replicated = ThreeNodes::start(&["global-cache-member", "--grants", "replicated"], false)?;
    let reclaim = ThreeNodes::start(&["global-cache-member", "--grants", "reclaim"], false)?;
    let commands = ThreeNodes::start(&["raft-member"], false)?;
    let load = |part: &[&str], addrs: String| {
        let owned = part.iter().map(|arg| (*arg).to_owned());
        owned.chain(["--addr".to_owned(), addrs]).collect::<Vec<_>>()
    };
    let acquire = ["acquire-load", "modify"];
    let subjects = [
        ("replicated", load(&acquire, replicated.addrs())),
        ("commands", load(&["raft-load"], commands.addrs())),
        ("reclaim", load(&acquire, reclaim.addrs())),
        ("memory", load(&acquire, memory.addr)),
    ];
    let shape = LoadShape { workload: WORKLOAD, window: WINDOW, pinned: false, seconds };
    let medians = rounds::medians(&shape, &subjects)?;
    for ((subject, _), measured) in subjects.iter().zip(&medians) {
        let limits = match *subject {
            "memory" => "in clear, one arbiter, lease 10s",
            "commands" => "in clear, three processes on one disk, fsync; keys of 16 bytes, values of 64",
            _ => "in clear, three arbiters on one disk, fsync, lease 10s",
        };
        let row =
            Row { bench: BENCH, subject, workload: WORKLOAD, measured: *measured, pinned: false, limits };
        report::row(&row, json);
    }
    for (figure, ours, other, target) in [
        ("ratio_ops of replicated to commands", 0, 1, REPLICATED_LEAST),
        ("ratio_ops of reclaim to memory", 2, 3, RECLAIM_LEAST),
    ] {
        let measured = medians[ours].ops_per_s / medians[other].ops_per_s;
        report::target(BENCH, WORKLOAD, &Target { figure, least: true, measured, target }, json);
    }
    Ok(())
}
