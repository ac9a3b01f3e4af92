//! `linkstead slots`: shows and migrates the slots of a sharded global cache.

use clap::{Args, Subcommand};
use global_cache::slots::Slots;

use crate::Failed;
use crate::operate::{OpsArgs, nodes, text, unreachable};

/// The ops address of a global cache with the default settings.
const DEFAULT_OPS: &str = "127.0.0.1:7701";

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show which of the 256 slots a global cache group owns.
    Show(OpsArgs),
    /// Migrate slots to another group one at a time, without downtime.
    Move(Move),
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
            let leader = leader(&args).await?;
            let status = args.status_of(&leader).await?;
            if args.json {
                println!(
                    "{}",
                    serde_json::json!({ "slots": status["slots"], "group": status["raft"]["group"] })
                );
            } else if status["slots"].is_string() {
                println!("{}", text(&status, "slots"));
            } else {
                let why = format!("the node at {leader} is not the leader of a global cache group");
                return Err(Failed::Unreachable(why));
            }
        }
        Command::Move(Move { slots, to, args }) => {
            let mut client = args.connect(&leader(&args).await?).await?;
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

/// Returns the ops address of the group's leader.
async fn leader(args: &OpsArgs) -> Result<String, Failed> {
    if args.ops.is_some() {
        return Ok(args.entry().await?.to_owned());
    }

    let target = args.target.load(false)?;
    if !target.is_development() {
        return Ok(target.entry_at(&args.credentials, DEFAULT_OPS.to_owned()).await?);
    }

    // `dev` has one group.
    for cache in nodes(args).await?.iter().filter(|node| text(node, "role") == "arbiter") {
        if args.status_of(text(cache, "ops")).await?["slots"].is_string() {
            return Ok(text(cache, "ops").to_owned());
        }
    }
    Err(Failed::Unreachable("the global caches of `dev` have no leader; retry".to_owned()))
}
