//! `cargo run -p linkstead-tests --bin docs -- PAGE…`: runs the commands on documentation pages, using the
//! programs built in the same directory as this one.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Parser;
use tests::docs::{self, Limits};
use tidy::repo;

#[derive(Parser)]
#[command(name = "docs", about = "Runs the commands that pages show")]
struct Options {
    /// Pages, as paths from the root of the repository.
    #[arg(required = true)]
    pages: Vec<String>,
    /// Lists the blocks without running them.
    #[arg(long)]
    list: bool,
    /// Seconds that one block may take.
    #[arg(long, default_value_t = 120)]
    seconds: u64,
    /// Seconds that a block may take to exit after Ctrl-C.
    #[arg(long, default_value_t = 60)]
    stop_seconds: u64,
}

fn main() -> Result<ExitCode> {
    let options = Options::parse();
    let root = repo::root();
    let this = std::env::current_exe().context("failed to find the path of this program")?;
    let programs = this.parent().context("this program has no parent directory")?;
    let folder = programs.join("docs-scratch");
    let limits = Limits {
        block: Duration::from_secs(options.seconds),
        stop: Duration::from_secs(options.stop_seconds),
    };
    let mut outcomes = Vec::new();
    for page in &options.pages {
        let text = std::fs::read_to_string(root.join(page)).with_context(|| format!("cannot read {page}"))?;
        let blocks = docs::blocks(page, &text)?;
        if blocks.is_empty() {
            bail!("{page} has no block tagged `sh ci`; nothing of it would be tested");
        }
        if options.list {
            blocks.iter().for_each(|block| println!("{}:{} {:?}", block.page, block.line, block.kind));
            continue;
        }
        docs::copy_repository(&folder)?;
        let all = blocks.len();
        let ran = docs::run_page(blocks, &folder, programs, limits)?;
        if ran.len() < all {
            println!("--- {page}: {} of {all} blocks not run after a failure", all - ran.len());
        }
        outcomes.extend(ran);
    }
    let failed = outcomes.iter().filter(|outcome| outcome.failure.is_some()).count();
    for outcome in &outcomes {
        let location = format!("{}:{}", outcome.block.page, outcome.block.line);
        let verdict = outcome.failure.as_deref().unwrap_or("ok");
        println!("{location:<28} {:>6.1} s  {verdict}", outcome.took.as_secs_f64());
    }
    println!("{} passed, {failed} failed", outcomes.len() - failed);
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
