//! `linkstead slots`: shows and migrates the slots of a sharded global cache.

use clap::{Args, Subcommand};
use global_cache::slots::Slots;
use linkstead::launch::Credentials;

use crate::Failed;
use crate::operate::{text, unreachable};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show which of the 256 slots a global cache group owns.
    Show(OpsArgs),
    /// Migrate slots to another group one at a time, without downtime.
    Move(Move),
}

/// The global cache to contact.
#[derive(Debug, Args)]
pub struct OpsArgs {
    /// The ops address of the global cache group's leader.
    #[arg(long, default_value = "127.0.0.1:7701")]
    ops: String,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    credentials: Credentials,
}

#[derive(Debug, Args)]
pub struct Move {
    /// The slots to move, such as 0-127 or 3,7,200-255.
    slots: Slots,
    /// The destination group, as named by its `global_cache.group`.
    to: String,
    #[command(flatten)]
    args: OpsArgs,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Show(args) => {
            let status = args.credentials.connect(&args.ops).await.map_err(unreachable)?.status().await;
            let status = status.map_err(unreachable)?;
            if args.json {
                println!(
                    "{}",
                    serde_json::json!({ "slots": status["slots"], "group": status["raft"]["group"] })
                );
            } else if status["slots"].is_string() {
                println!("{}", text(&status, "slots"));
            } else {
                let why = format!("the node at {} is not the leader of a global cache group", args.ops);
                return Err(Failed::Unreachable(why));
            }
        }
        Command::Move(Move { slots, to, args }) => {
            let mut client = args.credentials.connect(&args.ops).await.map_err(unreachable)?;
            let moved = client.move_slots(slots.to_string(), to.clone()).await.map_err(unreachable)?;
            match args.json {
                true => println!("{moved}"),
                false => println!(
                    "moved {} slots to {to}; each was unavailable for at most {} ms",
                    moved["moved"], moved["longest_ms"]
                ),
            }
        }
    }
    Ok(())
}
