//! `cargo planted`: plants each fault and demands that a test notices.

use std::process::ExitCode;
use std::time::Instant;

use anyhow::Result;
use clap::Parser;
use tests::lanes;
use tests::planted::{self, Programs};

#[derive(Parser)]
#[command(name = "cargo planted", about = "Plants faults and demands that tests notice")]
struct Options {
    /// Shows the faults and runs nothing.
    #[arg(long)]
    list: bool,
    /// The tests have just passed without faults, and are not run so again.
    #[arg(long)]
    tested: bool,
    /// Each fault must be caught so many times in a row: this finds tests that catch it by chance.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    times: u32,
    /// Only these faults.
    names: Vec<String>,
}

fn main() -> Result<ExitCode> {
    let options = Options::parse();
    if options.list {
        for fault in planted::all() {
            println!("{:<24} {:<16} {:<40} {}", fault.name, fault.package, fault.filter, fault.breaks);
        }
        return Ok(ExitCode::SUCCESS);
    }
    let faults = planted::choose(&options.names)?;
    let programs = Programs::build()?;
    let failed = lanes::failures(&faults, |fault| {
        let began = Instant::now();
        let mut verdict = programs.judge(fault, options.tested)?;
        for _ in 1..options.times {
            if verdict.passed() {
                verdict = programs.judge(fault, true)?;
            }
        }
        let (name, package, took) = (fault.name, fault.package, began.elapsed().as_secs_f64());
        println!("{name:<32} {package:<16} {took:>5.1} s  {:<38} {}", verdict.text(), fault.breaks);
        Ok(verdict.passed())
    })?;
    failed.iter().for_each(|fault| println!("FAILED: cargo planted {}", fault.name));
    println!("{} passed, {} failed", faults.len() - failed.len(), failed.len());
    Ok(if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
