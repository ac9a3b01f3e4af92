//! The `linkstead` binary: the commands of a project's game, one subcommand per role, and the operator commands.
//!
//! Exit codes: 0 success; 1 runtime failure; 2 invalid command line or configuration, nothing was started; 3
//! a node was unreachable or refused the request.

mod audit;
mod bench;
mod call;
pub mod cert;
mod command_line;
pub mod config;
mod control;
mod drain;
mod duration;
mod economy;
mod function;
mod help;
mod locks;
mod matches;
#[doc(hidden)]
pub mod memory;
mod new;
mod operate;
mod project;
mod raft;
mod record;
mod regroup;
mod role;
mod rollout;
mod slots;
mod store;
mod target;
mod ticket;
mod web;

use std::process::ExitCode;

use clap::{ArgMatches, Subcommand};
use game_program::production::ProductionArgs;
use net::hello::Role;

use command_line::Request;
use config::ConfigSources;
use project::Project;

// The commands that a game's own program lacks. A doc comment would become the help text of the program.
#[derive(Debug, Subcommand)]
enum Command {
    /// Create a game project: as files, in TypeScript or in Rust.
    New(new::Options),
    /// Print the JSON Schema of game.toml.
    Schema,
    /// Write the test kit of a TypeScript game into test/kit.
    TestKit,
    /// Serve a game's page and the JavaScript client on loopback, as `dev` does.
    Web(web::Options),
    /// Run a service manager (service registry).
    ServiceManager(ConfigSources),
    /// Run a global cache (distributed lock manager for records).
    GlobalCache(ConfigSources),
    /// Run a gateway.
    Linkd(ConfigSources),
    /// Run a control instance: game-master functions, tasks, audit and the console.
    Control(role::ControlOptions),
    /// Verify or export the control plane's audit log.
    #[command(subcommand)]
    Audit(audit::Command),
    /// Create a certificate authority and node certificates for mutual TLS.
    #[command(subcommand)]
    Cert(cert::Command),
    /// Show the status of every node.
    Status(operate::OpsArgs),
    /// List the nodes and their services.
    Topology(operate::OpsArgs),
    /// Disconnect an account's sessions on all gateways.
    Kick(operate::Kick),
    /// Stop routing new players to a provider, and optionally move the sessions of a provider or a linkd.
    Drain(drain::Options),
    /// Resume routing new players to a provider or a linkd.
    Undrain(control::Drain),
    /// Call a provider's operable method.
    Call(call::Call),
    /// List or call a game's game-master functions.
    #[command(subcommand, alias = "functions")]
    Function(function::Command),
    /// Read, write and list a game's records at a provider.
    #[command(subcommand)]
    Record(record::Command),
    /// List, move, close or reset zones, and move their players.
    #[command(subcommand, alias = "zones")]
    Zone(matches::zones::Command),
    /// Audit the ledger of a game that uses the kit.
    #[command(subcommand)]
    Economy(economy::Command),
    /// Find an account's sessions or a record's holders.
    Lookup(control::Lookup),
    /// Show the records that providers contend for.
    #[command(subcommand)]
    Locks(locks::Command),
    /// Inspect or change a Raft group of service managers or global caches.
    ///
    /// `--ops` names the member: port 7700 of a service manager, or 7701 of a global cache. Only the leader accepts changes.
    #[command(subcommand)]
    Raft(raft::Command),
    /// Show a global cache group's slots, or migrate them to another group.
    ///
    /// `--ops` names the group's leader, and is 127.0.0.1:7701 by default.
    #[command(subcommand)]
    Slots(slots::Command),
    /// Stop a node, or the whole cluster in order.
    Stop(control::Stop),
    /// Plan or run a rolling restart.
    #[command(subcommand)]
    Rollout(rollout::Command),
    /// Run a benchmark and its baseline with `linkstead-bench`.
    #[command(disable_help_flag = true)]
    Bench(bench::Arguments),
    /// Create login tickets and their signing keys.
    #[command(subcommand)]
    Ticket(ticket::Command),
    /// Verify, export or import the store of a stopped node.
    #[command(subcommand)]
    Store(store::Command),
    /// Change a leaderboard's number of partitions while all providers are stopped.
    Regroup(regroup::Options),
}

/// A command's failure, classified by exit code.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// Exit code 2.
    #[error("{0}")]
    Usage(String),
    /// Exit code 3.
    #[error("{0}")]
    Unreachable(String),
    /// Exit code 1.
    #[error("{0:#}")]
    Running(#[from] anyhow::Error),
}

impl Failed {
    fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Failed::Running(_) => 1,
            Failed::Usage(_) => 2,
            Failed::Unreachable(_) => 3,
        })
    }
}

impl From<dev::Error> for Failed {
    fn from(error: dev::Error) -> Self {
        match error {
            dev::Error::Usage(why) => Self::Usage(why),
            dev::Error::Failed(why) => Self::Running(anyhow::Error::msg(why)),
        }
    }
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let code = run(&command_line::commands().get_matches()).unwrap_or_else(|failed| {
        node::output::error_line(&failed.to_string());
        failed.exit_code()
    });
    node::telemetry::flush();
    code
}

fn run(all: &ArgMatches) -> Result<ExitCode, Failed> {
    let project = Project::find();

    match Request::read(all, &project)? {
        Request::Game => return project.run(all),
        Request::Own(command) => run_own(*command, &project)?,
        Request::Match(command) => runtime()?.block_on(matches::run(command))?,
        Request::CheckConfig { given, role, production } => check_config(&given, role, &production)?,
        Request::PrintConfig { given, role } => given.print(role)?,
        Request::Version { json } => version(json),
    }
    Ok(ExitCode::SUCCESS)
}

fn check_config(given: &ConfigSources, role: Option<Role>, args: &ProductionArgs) -> Result<(), Failed> {
    if role.is_none() && !args.production && given.is_empty() {
        let why = "there is nothing to check; run it in the game's folder, or name a file with --config";
        return Err(Failed::Usage(why.into()));
    }

    match (args.production, role) {
        (false, role) => given.check(role)?,
        (true, Some(role)) => runtime()?.block_on(given.check_production(role, &args.allow))?,
        (true, None) => return Err(Failed::Usage("--production checks one node; add --role ROLE".into())),
    }

    node::output::print_line("the configuration is good");
    Ok(())
}

fn run_own(command: Command, project: &Project) -> Result<(), Failed> {
    // A game keeps the allocator's default, as it does in a program of its own.
    memory::give_back_soon();

    match command {
        Command::New(options) => new::run(&options),
        Command::Schema => {
            game_program::output::print_line(linkstead_server::schema().trim_end());
            Ok(())
        }
        Command::TestKit => project.write_test_kit(),
        Command::Cert(command) => cert::run(command),
        Command::Bench(arguments) => bench::run(&arguments),
        Command::Ticket(command) => ticket::run(command),
        Command::Store(command) => store::run(command),
        Command::Regroup(options) => regroup::run(options),
        other => runtime()?.block_on(run_async(other)),
    }
}

async fn run_async(command: Command) -> Result<(), Failed> {
    match command {
        Command::Web(options) => web::run(options).await,
        Command::ServiceManager(given) => role::watched(Box::pin(role::service_manager(&given))).await,
        Command::GlobalCache(given) => role::watched(Box::pin(role::global_cache(&given))).await,
        Command::Linkd(given) => role::watched(Box::pin(role::linkd(&given))).await,
        Command::Control(options) => role::watched(Box::pin(role::control(&options))).await,
        Command::Audit(command) => Box::pin(audit::run(command)).await,
        Command::Status(args) => operate::status(&args).await,
        Command::Topology(args) => operate::topology(&args).await,
        Command::Kick(kick) => operate::kick(&kick).await,
        Command::Drain(options) => drain::run(&options).await,
        Command::Undrain(drain) => control::drain(&drain, false).await,
        Command::Call(call) => call::run(&call).await,
        Command::Function(command) => function::run(command).await,
        Command::Record(command) => record::run(command).await,
        Command::Zone(command) => matches::zones::run(command).await,
        Command::Economy(command) => economy::run(command).await,
        Command::Lookup(lookup) => control::lookup(&lookup).await,
        Command::Locks(command) => locks::run(command).await,
        Command::Raft(command) => raft::run(command).await,
        Command::Slots(command) => slots::run(command).await,
        Command::Rollout(command) => rollout::run(command).await,
        Command::Stop(stop) => control::stop(&stop).await,
        Command::New(_)
        | Command::Schema
        | Command::TestKit
        | Command::Ticket(_)
        | Command::Store(_)
        | Command::Regroup(_)
        | Command::Cert(_)
        | Command::Bench(_) => Ok(()),
    }
}

fn runtime() -> Result<tokio::runtime::Runtime, Failed> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.map_err(|error| Failed::Running(error.into()))
}

fn version(json: bool) {
    let build = node::telemetry::BUILD;
    let commit = node::telemetry::commit();
    if json {
        println!(
            "{}",
            serde_json::json!({ "version": build.version, "profile": build.profile, "commit": commit })
        );
    } else {
        println!("linkstead {} ({}) commit {commit}", build.version, build.profile);
    }
}
