//! `tavern` runs the provider, `tavern dev` runs a whole cluster with the page, and `tavern chat NAME` plays in a terminal.

use std::io::BufRead;

use anyhow::Result;
use clap::Parser;
use tokio::sync::mpsc;

/// Maximum queued input lines. The stdin thread blocks when the queue is full.
const LINES_MAX: usize = 16;

/// Plays the tavern in a terminal, or line by line from a pipe.
#[derive(Debug, Parser)]
#[command(name = "tavern chat")]
struct Chat {
    /// Account to log in as; `keeper` may announce and kick.
    name: String,
    /// Comma-separated gateway addresses.
    #[arg(long, default_value = "127.0.0.1:7710")]
    addr: String,
    /// Room to enter first.
    #[arg(long, default_value = "attic")]
    room: String,
}

#[tokio::main]
async fn main() -> Result<()> {
    // The framework handles all other subcommands and flags.
    let mut args: Vec<String> = std::env::args().collect();
    if args.get(1).is_some_and(|verb| verb == "chat") {
        args.remove(1);
        return chat(Chat::parse_from(args)).await;
    }

    // Only `dev` serves the page, so that the providers of a cluster need no HTTP port.
    if args.array_windows().any(|[before, word]| word == "dev" && before != "--profile") {
        return Ok(linkstead::run(|| tavern::provider().http(|setup| Ok(tavern::web::routes(setup)))).await?);
    }
    Ok(linkstead::run(tavern::provider).await?)
}

async fn chat(chat: Chat) -> Result<()> {
    let (sender, mut lines) = mpsc::channel(LINES_MAX);
    // Reading stdin blocks, so use a separate thread that does not keep the process from exiting.
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines() {
            let Ok(line) = line else { return };
            if sender.blocking_send(line).is_err() {
                return;
            }
        }
    });
    tavern::chat::run(&chat.addr, &chat.name, &chat.room, &mut lines, |line| println!("{line}")).await?;
    Ok(())
}
