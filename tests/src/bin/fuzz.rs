//! `cargo fuzz`: fuzzes every parser of untrusted input, and checks that the fuzzer finds a known bug.

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Parser;
use tests::fuzz::{CANARY, Fuzzer};
use tests::workers;

/// Time limit for finding the canary's bug.
const CANARY_SECONDS_MAX: u64 = 20;

#[derive(Parser)]
#[command(name = "cargo fuzz", about = "Fuzzes the parsers of untrusted input")]
struct Options {
    /// Lists the targets without running them.
    #[arg(long)]
    list: bool,
    /// Seconds for each target.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Only these targets, without the canary.
    targets: Vec<String>,
}

fn main() -> Result<ExitCode> {
    let options = Options::parse();
    let fuzzer = Fuzzer::build()?;
    let known = fuzzer.targets()?;
    if options.list {
        known.iter().for_each(|name| println!("{name}"));
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(unknown) = options.targets.iter().find(|name| !known.contains(name)) {
        bail!("no target is called `{unknown}`; see `cargo fuzz --list`");
    }
    let all = options.targets.is_empty();
    let targets = if all { known } else { options.targets };
    let failed = workers::failures(&targets, |target| target_holds(&fuzzer, target, options.seconds))?;
    failed.iter().for_each(|target| println!("FAILED: cargo fuzz {target}"));
    let mut failed = failed.len();
    if all {
        let ran = fuzzer.run(CANARY, CANARY_SECONDS_MAX)?;
        let found = ran.finding.is_some_and(|finding| finding.contains("the canary was found"));
        failed += usize::from(!found);
        let verdict = if found { "found as expected" } else { "MISSED" };
        println!("{CANARY:<18} {:>9} inputs {:>5.1} s  {verdict}", ran.inputs, ran.took.as_secs_f64());
    }
    println!("{} targets, {failed} failed", targets.len());
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Fuzzes one target and returns whether it passed.
fn target_holds(fuzzer: &Fuzzer, target: &str, seconds: u64) -> Result<bool> {
    let ran = fuzzer.run(target, seconds)?;
    let verdict = if ran.finding.is_some() { "FOUND" } else { "ok" };
    println!("{target:<18} {:>9} inputs {:>5.1} s  {verdict}", ran.inputs, ran.took.as_secs_f64());
    if let Some(finding) = &ran.finding {
        println!("{finding}");
    }
    Ok(ran.finding.is_none())
}
