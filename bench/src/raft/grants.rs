//! `bench acquire --mode raft`: what grants of several arbiters cost, beside those of one and beside what three processes only
//! write down.

use anyhow::Result;

use super::super::process;
use super::super::report::{self, Row, Target};
use super::super::rounds::{self, Pressure};
use super::group::Three;

const BENCH: &str = "acquire";
const WORKLOAD: &str = "modify-1024";
const WINDOW: usize = 1_024;
/// Grants that are all written down, to what three processes write down.
const REPLICATED_LEAST: f64 = 0.6;
/// Grants that holders say again, to those of one arbiter.
const RECLAIM_LEAST: f64 = 0.9;

pub fn run(seconds: f64, json: bool) -> Result<()> {
    let memory = process::start(process::ourselves(&["bench-part", "arbiter"], false)?)?;
    let replicated = Three::start(&["arbiter-of", "--grants", "replicated"], false)?;
    let reclaim = Three::start(&["arbiter-of", "--grants", "reclaim"], false)?;
    let commands = Three::start(&["raft-member"], false)?;
    let load = |part: &[&str], addrs: String| {
        let owned = part.iter().map(|arg| (*arg).to_owned());
        owned.chain(["--addr".to_owned(), addrs]).collect::<Vec<_>>()
    };
    let acquire = ["acquire-load", "modify"];
    let subjects = [
        ("replicated", load(&acquire, replicated.addrs())),
        ("commands", load(&["raft-load"], commands.addrs())),
        ("reclaim", load(&acquire, reclaim.addrs())),
        ("memory", load(&acquire, memory.addr.clone())),
    ];
    let pressure = Pressure { workload: WORKLOAD, window: WINDOW, pinned: false, seconds };
    let medians = rounds::medians(&pressure, &subjects)?;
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
