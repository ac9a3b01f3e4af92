//! What operators do with several groups of arbiters: look at which records each decides over, and move some of them.

use clap::{Args, Subcommand};
use global_cache::slots::Slots;
use node::admin::Client;

use crate::Failed;
use crate::operate::{text, unreachable};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show the slots of the records that an arbiter's group has, of 256.
    Show(Ask),
    /// Give slots to another group, one after another, while players play.
    Move(Move),
}

/// Which arbiter to ask.
#[derive(Debug, Args)]
pub struct Ask {
    /// The ops address of the arbiter that leads its group.
    #[arg(long, default_value = "127.0.0.1:7701")]
    ops: String,
    /// One JSON object.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct Move {
    /// Such as 0-127 or 3,7,200-255.
    slots: Slots,
    /// The name of the other group, its `global_cache.group`.
    to: String,
    #[command(flatten)]
    ask: Ask,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Show(ask) => {
            let status = Client::connect(&ask.ops).await.map_err(unreachable)?.status().await;
            let status = status.map_err(unreachable)?;
            if ask.json {
                println!(
                    "{}",
                    serde_json::json!({ "slots": status["slots"], "group": status["raft"]["group"] })
                );
            } else if status["slots"].is_string() {
                println!("{}", text(&status, "slots"));
            } else {
                let why = format!("the node at {} leads no group of arbiters", ask.ops);
                return Err(Failed::Unreachable(why));
            }
        }
        Command::Move(Move { slots, to, ask }) => {
            let mut client = Client::connect(&ask.ops).await.map_err(unreachable)?;
            let moved = client.move_slots(slots.to_string(), to.clone()).await.map_err(unreachable)?;
            match ask.json {
                true => println!("{moved}"),
                false => println!(
                    "{} slots are with {to}; none was away for longer than {} ms",
                    moved["moved"], moved["longest_ms"]
                ),
            }
        }
    }
    Ok(())
}
