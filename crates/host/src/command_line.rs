//! The command line of a game's program: selects the subcommand, and passes it the game.

use std::sync::Arc;

use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use client_types::Language;
use game_program::bots::BotsCommand;
use game_program::help::{Group, grouped};
#[cfg(not(feature = "dev"))]
use game_program::output::exit_without;
use game_program::output::{OutArgs, exit, print_line, usable};
use game_program::production::ProductionArgs;
use game_program::resolve::Resolved;
use game_program::sources::SourceArgs;
use node::config::{CommandKind, Section};
use node::startup::print_warnings;
use node::task::Boxed;
use node::{output, telemetry};

use engine::launch::DataArgs;
use engine::launch::in_cluster;
use engine::launch::needs_a_fix;

use crate::check_release::{CheckReleaseArgs, check_release};
use crate::exit_report::watch_exits;
use crate::process::run_in_cluster;
#[cfg(feature = "serve")]
use crate::serve;
use engine::Builder;
use engine::Error;
use engine::Result;
use engine::embedding::StartError;
use engine::embedding::UnsavedCommits;
use engine::launch::Factory;

const GROUPS: &[Group] = &[
    ("Develop the game", &["dev", "simulate", "types", "protocols"]),
    ("Run it in production", &["serve", "run", "watch-exit"]),
    ("Check and release it", &["check-config", "print-config", "check-release", "data"]),
    ("Other", &["bots", "match", "version"]),
];

/// The server of a game.
#[derive(Debug, Parser)]
#[command(version = telemetry::version_text())]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    _sources: SourceArgs,
}

/// Returns the commands of a game, for a program that adds its own.
///
/// The configuration flags may precede or follow a subcommand. clap's global flags would drop those before it if there
/// are both.
pub fn commands() -> clap::Command {
    // The subcommands of `match` declare them.
    Cli::command()
        .mut_subcommands(SourceArgs::augment_args)
        .mut_subcommand("data", |data| data.mut_subcommands(with_sources))
}

fn with_sources(command: clap::Command) -> clap::Command {
    SourceArgs::augment_args(command).mut_subcommands(with_sources)
}

/// Returns the configuration flags before and after one of the [`commands`].
pub fn sources(matches: &ArgMatches) -> SourceArgs {
    let read = |matches| SourceArgs::from_arg_matches(matches).unwrap_or_else(|error| error.exit());

    let mut sources = read(matches);
    let Some((name, mut later)) = matches.subcommand() else { return sources };
    sources.extend(read(later));

    while name == "data"
        && let Some((_, nested)) = later.subcommand()
    {
        sources.extend(read(nested));
        later = nested;
    }
    sources
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Serve as a provider of a cluster (the default).
    Run,
    /// Run the game for production in this process, with a gateway and the console.
    Serve {
        /// Print a one-time link that creates an administrator of the console, or resets one's password.
        #[arg(long)]
        recover: bool,
    },
    /// Run the game with a whole cluster and a playground page in this process.
    #[cfg(feature = "dev")]
    Dev(dev::DevArgs),
    /// Run the game with a whole cluster in this process. Needs the feature `dev`.
    #[cfg(not(feature = "dev"))]
    Dev {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        _ignored: Vec<String>,
    },
    /// Run the game's bots and invariants in a simulated cluster with faults.
    #[cfg(feature = "dev")]
    Simulate(dev::simulation::search::SimulateArgs),
    /// Run the game's bots and invariants in a simulated cluster with faults. Needs the feature `dev`.
    #[cfg(not(feature = "dev"))]
    Simulate {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        _ignored: Vec<String>,
    },
    /// Run the game's bots against a running cluster.
    Bots(BotsCommand),
    /// Validate the configuration, report any problems and exit.
    CheckConfig {
        /// Check it for `serve` instead of `run`.
        #[arg(long)]
        serve: bool,
        #[command(flatten)]
        args: ProductionArgs,
    },
    /// Compare this build with the running game, and report what its release would change. It changes nothing.
    CheckRelease(Box<CheckReleaseArgs>),
    /// Print the effective configuration.
    PrintConfig {
        /// Print that of `serve` instead of `run`.
        #[arg(long)]
        serve: bool,
    },
    /// Print the lines of protocols.lock.
    Protocols {
        #[command(flatten)]
        out: OutArgs,
    },
    /// Print the protocols and their messages for clients in another language.
    Types {
        #[arg(value_enum)]
        language: Language,
        #[command(flatten)]
        out: OutArgs,
    },
    /// Check, build and publish data tables and live settings.
    Data(DataArgs),
    /// Export matches, and replay them under this program's rules.
    Match(match_commands::MatchArgs),
    /// Report the exits of the providers that connect to provider.exit_watcher.socket.
    WatchExit,
    /// Print the version.
    Version,
    /// Simulate one match for the provider that started this process.
    #[command(hide = true)]
    MatchProcess {
        #[arg(long)]
        module: i32,
        #[arg(long)]
        instance: u64,
        /// With `--build`, describes a script's match type.
        #[arg(long, requires = "build")]
        name: Option<String>,
        #[arg(long)]
        build: Option<String>,
    },
}

impl Command {
    /// Returns whether a mistake in `game.toml` ends it at once. `check-release` reports that in its own format.
    fn needs_valid_file(&self) -> bool {
        !matches!(self, Self::Version | Self::WatchExit | Self::CheckRelease(_))
    }

    fn kind(&self) -> CommandKind {
        match self {
            Self::Dev { .. } | Self::Simulate { .. } => CommandKind::Development,
            Self::CheckRelease(args) if !args.serve => CommandKind::Tool,
            Self::PrintConfig { .. } | Self::Data(_) | Self::Match(_) => CommandKind::Tool,
            _ => CommandKind::Production,
        }
    }
}

/// Runs a game's whole program: parses the command line, loads the configuration, joins the cluster and serves
/// until SIGTERM or SIGINT; a second signal stops immediately. Other subcommands: `serve`, `dev`, `simulate`, `bots`,
/// `check-config`, `check-release`, `print-config`, `protocols`, `types`, `data`, `match`, `watch-exit`, `version`.
///
/// `game` is called once for each provider in the process. Tests start their cluster from the same function.
///
/// ```no_run
/// # struct Chat;
/// # #[linkstead::module(id = 1)] impl Chat {}
/// fn provider() -> linkstead::Builder {
///     linkstead::provider("chat").module(|_| Ok(Chat))
/// }
///
/// #[tokio::main]
/// async fn main() -> linkstead::Result<()> {
///     linkstead::run(provider).await
/// }
/// ```
///
/// # Errors
///
/// Fails if the provider cannot start or its shutdown times out. A configuration error is printed, and exits the
/// process with code 2. A stop that leaves [unsaved commits](engine::embedding::UnsavedCommits) exits it with 74 or 75.
pub async fn run(game: impl Fn() -> Builder + Send + Sync + 'static) -> Result<()> {
    run_factory(Arc::new(game)).await
}

/// Boxed and never inlined, so that a game does not compile the commands again.
#[inline(never)]
fn run_factory(game: Factory) -> Boxed<'static, Result<()>> {
    let footer = "`help COMMAND` shows a command's options.";
    run_parsed(game, &grouped(commands(), GROUPS, footer).get_matches())
}

/// Like [`run`], for a command line that has been parsed with [`commands`].
pub fn run_parsed(game: Factory, matches: &ArgMatches) -> Boxed<'static, Result<()>> {
    let cli = Cli::from_arg_matches(matches).unwrap_or_else(|error| error.exit());

    let mut builder = game();
    builder.program.factory = Some(game);
    Box::pin(run_command(builder, cli.command.unwrap_or(Command::Run), sources(matches)))
}

async fn run_command(mut game: Builder, command: Command, mut sources: SourceArgs) -> Result<()> {
    if let Some(file) = &game.program.file
        && !file.errors.is_empty()
        && command.needs_valid_file()
    {
        exit(2, &StartError::Config(file.errors.clone()));
    }

    sources.enter_project(command.kind());
    match command {
        Command::Run => return conclude(Box::pin(run_in_cluster(game, &sources)).await),
        #[cfg(feature = "serve")]
        Command::Serve { recover } => {
            return conclude(Box::pin(serve::run_serve(game, &sources, recover)).await);
        }
        #[cfg(feature = "serve")]
        Command::CheckConfig { serve: true, args } => serve::check_serve(game, &sources, &args).await,
        #[cfg(feature = "serve")]
        Command::PrintConfig { serve: true } => serve::print_serve(game, &sources),
        #[cfg(not(feature = "serve"))]
        Command::Serve { .. }
        | Command::CheckConfig { serve: true, .. }
        | Command::PrintConfig { serve: true } => exit_without("serve", "serve"),
        #[cfg(feature = "dev")]
        Command::Dev(args) => dev::run_dev(game, args, sources).await,
        #[cfg(feature = "dev")]
        Command::Simulate(args) => dev::run_simulate(game, args, sources).await,
        #[cfg(not(feature = "dev"))]
        Command::Dev { .. } => exit_without("dev", "dev"),
        #[cfg(not(feature = "dev"))]
        Command::Simulate { .. } => exit_without("dev", "simulate"),
        Command::Bots(command) => {
            let running = command.run(&game.program.bots, game.program.has_guests);
            running.await;
        }
        Command::CheckConfig { serve: false, args } => check_config(game, &sources, &args).await,
        Command::CheckRelease(args) => Box::pin(check_release(game, *args, sources)).await,
        Command::PrintConfig { serve: false } => {
            let (resolved, mut sections) = usable(game.load(&sources.sources(), &in_cluster, None));
            print_config(&resolved, &sections.with(None));
        }
        Command::Protocols { out } => out.write_line(&game.protocols_lock().join("\n")),
        Command::Types { language, out } => {
            out.write_line(usable(game.for_clients().generate(language)).trim_end())
        }
        Command::Data(args) => game.run_data(args, sources).await,
        Command::Match(args) => {
            args.run(Box::new(game), sources).await.unwrap_or_else(|error| exit(1, &error))
        }
        Command::WatchExit => watch_exits(game, &sources).await,
        Command::Version => print_line(&format!("{} {}", game.name, telemetry::version_text())),
        Command::MatchProcess { module, instance, name, build } => {
            game.run_match_process(module, instance, name.as_deref().zip(build.as_deref()));
        }
    }

    // Another thread writes the warnings, and the end of `main` would not wait for it.
    output::flush();
    Ok(())
}

async fn check_config(mut game: Builder, sources: &SourceArgs, args: &ProductionArgs) {
    let (start, mut sections) = usable(game.prepare(sources));
    start.print_warnings();
    usable(game.check_modules(&start.resolved.node, sections.provider.config.clone()).await);

    if args.production {
        let mut found = start.check_production(&sections.with(None));
        found.extend(sections.provider.check_storage(None).await);
        usable(node::production::verdict(&found, &args.allow));
    }
    print_line("the configuration is valid");
}

pub(super) fn print_config(resolved: &Resolved, sections: &[&mut dyn Section]) {
    print_warnings(&resolved.warnings(sections));
    print_line(usable(resolved.print(sections)).trim_end());
}

/// Exits the process if the end of its provider has an exit code of its own.
fn conclude(served: Result<Option<UnsavedCommits>>) -> Result<()> {
    let flushed = telemetry::flush();

    match served {
        Err(Error::Start(error)) if needs_a_fix(&error) => exit(2, &error),
        // `main` would print the error, and block on the stalled log.
        Err(error) if !flushed => exit(1, &error),
        Ok(Some(unsaved)) => exit(unsaved.exit_code(), &unsaved),
        served => served.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        for command in Cli::command().get_subcommands().filter(|it| !it.is_hide_set()) {
            let groups = GROUPS.iter().filter(|(_, names)| names.contains(&command.get_name()));
            assert_eq!(groups.count(), 1, "put `{}` into one group", command.get_name());
        }
    }
}
