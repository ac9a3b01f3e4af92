//! Counts the instructions of a transaction, a client's request and a forwarded frame with valgrind. Unlike times, the
//! counts hardly depend on the machine's load.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde_json::json;

use crate::transfer::counted;

/// The reference counts: one workload and its instructions per line.
const BEFORE: &str = include_str!("callgrind.txt");
/// The check fails above this multiple of the reference.
const TIMES_MAX: f64 = 1.1;
/// Transactions that are counted.
const COUNT: u64 = 50_000;

/// The provider's functions that run a request and reply to it. They exclude its system calls and the flush.
const REQUEST_PATH: [&str; 2] = ["*RequestReader*Handler>::frame", "*::queue_durable_replies"];

/// Counts and prints; fails when an operation takes more than a tenth more instructions than it did.
pub async fn run(as_json: bool) -> Result<()> {
    let mut grown = Vec::new();
    for line in BEFORE.lines().filter(|line| !line.starts_with('#')) {
        let (workload, before) = line.split_once(' ').context("callgrind.txt: WORKLOAD INSTRUCTIONS")?;
        let before: f64 = before.trim().parse().context("callgrind.txt: a number of instructions")?;
        let now = match workload {
            "request" => marginal(&REQUEST_PATH, 2_000, counted::transfer).await?,
            "forwarded-frame" => marginal(&[], 128_000, counted::forward).await?,
            _ => count(workload)?,
        };
        let met = now <= before * TIMES_MAX;
        if as_json {
            println!(
                "{}",
                json!({ "bench": "txn", "workload": workload, "kind": "instructions", "instructions": now, "before": before, "times_max": TIMES_MAX, "met": met })
            );
        } else {
            println!("txn        {workload:<16} {now:>7.1} instructions each; {before} before");
        }
        if !met {
            grown.push(format!("{workload} takes {now:.1} instructions instead of {before}"));
        }
    }
    if grown.is_empty() {
        return Ok(());
    }
    bail!("{}: fix the regression, or explain it in the commit that changes callgrind.txt", grown.join(", "))
}

/// Instructions of one transaction on the thread that runs it.
fn count(workload: &str) -> Result<f64> {
    let folder = tempfile::tempdir()?;
    let out = folder.path().join("callgrind.out");
    let command = valgrind(&["*::txn_load::counted*"], &out);
    let status = Command::new(&command[0])
        .args(&command[1..])
        .arg(std::env::current_exe().context("failed to find the path of this binary")?)
        .args(["bench-part", "txn-load", workload, "--backend", "memory", "--count", &COUNT.to_string()])
        .stdout(Stdio::null())
        .status()
        .context("starting valgrind; is it installed?")?;
    if !status.success() {
        bail!("valgrind ended with {status}");
    }
    Ok(total(&out)? as f64 / COUNT as f64)
}

/// Returns a server's instructions per operation, from two runs that differ by `count` operations.
async fn marginal(
    functions: &[&str],
    count: u64,
    load: impl AsyncFn(Vec<String>, u64) -> Result<()>,
) -> Result<f64> {
    let folder = tempfile::tempdir()?;
    let out = folder.path().join("callgrind.out");
    load(valgrind(functions, &out), count / 10).await?;
    let shorter = total(&out)?;
    load(valgrind(functions, &out), count / 10 + count).await?;
    Ok(total(&out)?.saturating_sub(shorter) as f64 / count as f64)
}

/// Returns the command that counts within these functions, or everywhere if there are none.
fn valgrind(functions: &[&str], out: &Path) -> Vec<String> {
    let mut command = Vec::from(["valgrind", "--tool=callgrind", "--quiet"].map(String::from));
    command.extend(functions.iter().map(|function| format!("--toggle-collect={function}")));
    command.push(format!("--callgrind-out-file={}", out.display()));
    command
}

/// Parses the line `totals: NUMBER`.
fn total(out: &Path) -> Result<u64> {
    let text = std::fs::read_to_string(out).context("failed to read valgrind's output")?;
    let total = text.lines().find_map(|line| line.strip_prefix("totals: "));
    let total = total.context("no total in valgrind's output")?.trim().parse().context("valgrind's total")?;
    if total == 0 {
        bail!("valgrind counted no instruction: is the binary stripped?");
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kept_number_can_be_compared() {
        let lines: Vec<_> = BEFORE.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(lines.len(), 4);
        for line in lines {
            let (_, number) = line.split_once(' ').unwrap();
            assert!(number.trim().parse::<f64>().unwrap() > 0.0, "{line}");
        }
    }
}
