//! `linkstead rollout`: plans a rolling restart, and runs it through the operator's own commands.
//!
//! | module | purpose |
//! |---|---|
//! | `survey` | queries the nodes |
//! | `capacity` | the load on the remaining nodes |
//! | `matches` | the capacity for matches, and those that have not left a provider |
//! | `builds` | the builds of match types, and the stored matches that need them |
//! | `plan` | pools of interchangeable nodes, and their batches |
//! | `journal` | the progress on disk |
//! | `shell` | runs the operator's commands |
//! | `run` | restarts, waits and probes |

mod builds;
mod capacity;
mod journal;
mod matches;
mod plan;
mod run;
mod shell;
mod survey;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use game_program::ops::TargetError;
use linkstead::launch::Credentials;
use net::hello::Role;
use node::output::print_line;
use serde_json::json;

use crate::Failed;
use crate::target::TargetArgs;
use capacity::{Estimate, Strategy};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show the batches of a rolling restart and the load on the remaining nodes. Fails if the load does not fit.
    Plan(PlanOptions),
    /// Restart the nodes in batches, and probe the cluster after each. Run it again to resume after a pause.
    Run(Box<RunOptions>),
}

/// The cluster, and how its nodes are restarted.
#[derive(Debug, Args)]
struct Scope {
    /// Ops addresses, separated by commas. Name every service manager that is to be restarted [default: node.ops, or
    /// 127.0.0.1:7700].
    #[arg(long, value_delimiter = ',')]
    ops: Vec<String>,
    #[command(flatten)]
    target: TargetArgs,
    /// Restart only this role; may be given more than once.
    #[arg(long, value_parser = role, value_delimiter = ',')]
    role: Vec<Role>,
    /// Neither restart this node nor count on it; may be given more than once.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    skip: Vec<String>,
    #[command(flatten)]
    strategy: Strategy,
    /// Print JSON, one object a line.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    credentials: Credentials,
}

#[derive(Debug, Args)]
pub struct PlanOptions {
    #[command(flatten)]
    scope: Scope,
    /// Plan for this many linkds or providers at `--load`, without a cluster.
    #[arg(long, requires = "load", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    nodes: Option<u32>,
}

#[derive(Debug, Args)]
pub struct RunOptions {
    #[command(flatten)]
    scope: Scope,
    /// The shell command that restarts the node $ROLLOUT_NODE. It also gets $ROLLOUT_ROLE, $ROLLOUT_HOST and
    /// $ROLLOUT_OPS.
    #[arg(long, value_name = "COMMAND", value_parser = command)]
    restart: String,
    /// The shell command that plays the game through $ROLLOUT_GATEWAYS, such as the game's `bots`. A failure pauses
    /// the rollout.
    #[arg(long, value_name = "COMMAND", value_parser = command)]
    probe: String,
    /// For `--surge`: the shell command that starts $ROLLOUT_COUNT more nodes of $ROLLOUT_ROLE and $ROLLOUT_GROUP.
    #[arg(long, value_name = "COMMAND", value_parser = command, requires = "remove")]
    add: Option<String>,
    /// For `--surge`: the shell command that stops the added nodes $ROLLOUT_NODES.
    #[arg(long, value_name = "COMMAND", value_parser = command, requires = "add")]
    remove: Option<String>,
    /// The observation window after each batch. The probe runs at least once, and repeats until it is over.
    #[arg(long, default_value = "30s", value_parser = crate::duration::parse)]
    observe: Duration,
    /// The time limit of each command, and of each wait for nodes.
    #[arg(long, default_value = "3m", value_parser = crate::duration::parse)]
    timeout: Duration,
    /// How long a batch waits for its providers' matches to move or finish.
    #[arg(long, default_value = "30m", value_parser = crate::duration::parse)]
    match_deadline: Duration,
    /// Restart the last providers of an old major version although they have players, and providers that still have
    /// matches after `--match-deadline`.
    #[arg(long)]
    retire_old_version: bool,
    /// The file that records the progress. It is removed at the end.
    #[arg(long, value_name = "FILE", default_value = "linkstead-rollout.json")]
    state: PathBuf,
}

impl Scope {
    /// Checks the game at each address, or finds the default one.
    async fn find_game(&mut self) -> Result<(), Failed> {
        let target = self.target.load(!self.ops.is_empty())?;
        if self.ops.is_empty() {
            self.ops.push(target.entry(&self.credentials, None).await?);
            return Ok(());
        }

        for addr in &self.ops {
            // The survey reports a node that is down.
            if let Err(refusal @ TargetError::Refused(_)) =
                target.entry(&self.credentials, Some(addr.trim())).await
            {
                return Err(refusal.into());
            }
        }
        Ok(())
    }

    fn skipped(&self) -> impl Iterator<Item = &str> {
        self.skip.iter().map(|name| name.trim())
    }

    fn check_skipped<'a>(&self, known: impl Iterator<Item = &'a String>) -> Result<(), Failed> {
        let known: Vec<&str> = known.map(String::as_str).collect();
        let unknown = self.skipped().find(|name| !known.contains(name));
        let refuse = |name| format!("--skip: no node is called {name}; there are {}", known.join(", "));
        unknown.map_or(Ok(()), |name| Err(Failed::Usage(refuse(name))))
    }
}

fn role(text: &str) -> Result<Role, String> {
    let role = crate::cert::role(text.trim()).ok().filter(|role| plan::ORDER.contains(role));
    role.ok_or_else(|| "the roles are service-manager, global-cache, linkd and provider".to_owned())
}

/// An unset shell variable must not become a probe that always passes.
fn command(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() { Err("the command is empty") } else { Ok(text.to_owned()) }
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Plan(options) => show_plan(options).await,
        Command::Run(mut options) => {
            platform::require_unix("linkstead rollout run")
                .map_err(|error| Failed::Usage(error.to_string()))?;
            options.scope.find_game().await?;
            run::run(&options).await
        }
    }
}

async fn show_plan(PlanOptions { mut scope, nodes }: PlanOptions) -> Result<(), Failed> {
    scope.strategy.check().map_err(Failed::Usage)?;
    if let Some(nodes) = nodes {
        let estimate = Estimate::new(&scope.strategy, nodes, None);
        print_line(&if scope.json { json!(estimate).to_string() } else { estimate.to_string() });
        return estimate.verdict().map_err(|why| anyhow!("the plan does not fit: {why}").into());
    }

    scope.find_game().await?;
    let nodes = survey::first(&scope).await?;
    plan::show(&scope, &plan::pools(&scope, &nodes)?, &nodes)
}
