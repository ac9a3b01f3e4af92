//! `cargo promises`: lists the project's requirements and the tests that cover them. Fails if a test names an
//! unknown requirement.

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use tidy::promises::{self, Book};
use tidy::repo;

#[derive(Parser)]
#[command(name = "cargo promises", about = "Lists requirements and the tests that cover them")]
struct Options {
    /// One JSON object instead of a table.
    #[arg(long)]
    json: bool,
    /// Lists only the requirements without a test.
    #[arg(long)]
    missing: bool,
}

fn main() -> Result<ExitCode> {
    let options = Options::parse();
    let book = Book::load()?;
    let found = promises::scan(&repo::root(), &book)?;
    match options.missing {
        true => {
            let missing = promises::missing(&book, &found);
            if options.json {
                let ids: Vec<&str> = missing.iter().map(|promise| promise.id.as_str()).collect();
                println!("{}", serde_json::to_string(&ids)?);
            } else {
                for promise in &missing {
                    println!("{:<7} {:<5} {}", promise.id, promise.kinds, promise.text);
                }
                println!("{} requirements have no test", missing.len());
            }
        }
        false if options.json => println!("{}", promises::as_json(&book, &found)),
        false => print!("{}", promises::as_table(&book, &found)),
    }
    for unknown in &found.unknown {
        eprintln!("{}:{}: unknown requirement `{}`", unknown.path, unknown.line, unknown.word);
    }
    Ok(if found.unknown.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
