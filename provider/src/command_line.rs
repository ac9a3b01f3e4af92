//! The command line of a game's program.

use std::fmt::Display;
use std::io::{ErrorKind, Write};
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use node::startup::print_warnings;
use node::{descriptors, output, telemetry};

use crate::dispatch::table::Table;
use crate::runtime::program::bots::{self, BotArgs};
use crate::runtime::program::load::{DEV_FILE, SourceArgs};
use crate::runtime::program::production::ProductionArgs;
use crate::runtime::program::serve::needs_a_fix;
use crate::runtime::program::traces::start_tracing;
use crate::runtime::start::Builder;
use crate::shared::error::{Error, Result};
use crate::types::TypesError;

/// A provider of the game's modules.
#[derive(Debug, Parser)]
#[command(version = telemetry::VERSION_TEXT)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    sources: SourceArgs,
}

impl Cli {
    /// Accepts the configuration flags before and after the subcommand. clap's global flags would drop those before
    /// it if there are both.
    fn read() -> Result<Self, clap::Error> {
        let matches = Self::command().mut_subcommands(SourceArgs::augment_args).try_get_matches()?;
        let mut cli = Self::from_arg_matches(&matches)?;
        if let Some((_, later)) = matches.subcommand() {
            cli.sources.extend(SourceArgs::from_arg_matches(later)?);
        }
        Ok(cli)
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Serve (the default).
    Run,
    /// Run the game with a whole cluster and a playground page in this process.
    #[cfg(feature = "dev")]
    Dev(crate::dev::command::DevArgs),
    /// Run the game with a whole cluster in this process. Needs the feature `dev`.
    #[cfg(not(feature = "dev"))]
    Dev {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        _ignored: Vec<String>,
    },
    /// Run the game's bots against a running cluster.
    Bots {
        /// The type name of the scenario, if the game has several.
        #[arg(long, value_name = "NAME")]
        scenario: Option<String>,
        /// Log in by name in a game with guests, for gateways with `linkd.auth = "open"`.
        #[arg(long)]
        no_guests: bool,
        #[command(flatten)]
        args: BotArgs,
    },
    /// Validate the configuration, report any problems and exit.
    CheckConfig(ProductionArgs),
    /// Print the effective configuration.
    PrintConfig,
    /// Print the lines of protocols.lock.
    Protocols,
    /// Print the protocols and their messages for clients in another language.
    Types {
        #[arg(value_enum)]
        language: Language,
    },
    /// Check, build and publish data tables and live settings.
    #[cfg(feature = "data")]
    Data(crate::runtime::data::DataArgs),
    /// Export matches, and replay them under this program's rules.
    Match(crate::runtime::matches::MatchArgs),
    /// Print the version.
    Version,
    /// Simulate one match for the provider that started this process.
    #[command(hide = true)]
    MatchProcess {
        #[arg(long)]
        module: i32,
        #[arg(long)]
        instance: u64,
    },
}

/// A language of clients.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Language {
    /// A module for `clients/js`, with types that editors understand.
    Js,
    /// A C++17 header for `clients/c`.
    Cpp,
    /// A file for `clients/csharp`.
    Csharp,
    /// A module for `clients/lua`, with LuaLS annotations.
    Lua,
    /// A TypeScript module for the npm package in `clients/js`.
    Ts,
}

impl Language {
    fn types_of(self, game: &Builder) -> Result<String, TypesError> {
        match self {
            Self::Js => game.types_js(),
            Self::Cpp => game.types_cpp(),
            Self::Csharp => game.types_csharp(),
            Self::Lua => game.types_lua(),
            Self::Ts => game.types_ts(),
        }
    }
}

/// Runs a game's whole program: parses the command line, loads the configuration, joins the cluster and serves
/// until SIGTERM or SIGINT; a second signal stops immediately. Other subcommands: `dev`, `bots`, `check-config`,
/// `print-config`, `protocols`, `types`, `data`, `match`, `version`.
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
/// process with code 2. A stop that leaves [unsaved commits](crate::embedding::UnsavedCommits) exits it with 74 or 75.
pub async fn run(game: impl Fn() -> Builder + Send + Sync + 'static) -> Result<()> {
    let mut builder = game();
    builder.program.factory = Some(Arc::new(game));
    builder.run().await
}

impl Builder {
    /// The older form of [`run`]. A builder makes one provider, so it does not support `dev --providers N`.
    #[doc(hidden)]
    pub fn run(self) -> Pin<Box<dyn Future<Output = Result<()>> + Send>> {
        // Boxed, so that a game does not compile the commands again.
        Box::pin(self.run_command())
    }

    async fn run_command(mut self) -> Result<()> {
        let cli = Cli::read().unwrap_or_else(|error| error.exit());
        let shows_config = matches!(cli.command, Some(Command::CheckConfig(_) | Command::PrintConfig));
        if shows_config && cli.sources.config.is_empty() && Path::new(DEV_FILE).exists() {
            output::error_line(&format!(
                "warning: only `dev` reads {DEV_FILE} by default; add --config {DEV_FILE}"
            ));
        }
        match cli.command.unwrap_or(Command::Run) {
            Command::Version => print_line(&format!("{} {}", self.name, telemetry::VERSION_TEXT)),
            Command::MatchProcess { module, instance } => {
                let declared = self.match_types.iter().find(|it| it.game.module == module);
                let declared =
                    usable(declared.ok_or(format!("this program has no match type with module id {module}")));
                #[cfg(feature = "data")]
                let served = self.serve_match_process(&declared.game, instance);
                #[cfg(not(feature = "data"))]
                let served = arena::host::serve_process(&declared.game, instance);
                served.map_err(|error| exit(1, &error))
            }
            #[cfg(feature = "data")]
            Command::Data(args) => {
                let config = usable(self.read_data_config(cli.sources));
                print_line(
                    &args.run(&self.program.data, config).await.unwrap_or_else(|error| exit(1, &error)),
                )
            }
            Command::Match(args) => args.run(self, cli.sources).await.map_err(|error| exit(1, &error)),
            Command::Protocols => print_line(&Table::lock(&self.modules).join("\n")),
            Command::Types { language } => print_line(usable(language.types_of(&self)).trim_end()),
            Command::CheckConfig(args) => self.check_config(&cli.sources, &args).await,
            Command::PrintConfig => {
                let configuration = usable(self.load(&cli.sources.sources(), &[]));
                print_warnings(&self.warnings(&configuration.loaded));
                print_line(usable(self.print_config(&configuration)).trim_end())
            }
            Command::Bots { scenario, no_guests, args } => {
                let play = usable(self.program.bots.find(scenario.as_deref()));
                descriptors::raise();
                let plan = usable(args.plan());
                let as_guests = self.program.has_guests && !no_guests && plan.tokens.is_none();
                let summary = play(if as_guests { plan.guests() } else { plan }).await;
                bots::report(&summary, args.json.then_some(&summary)).unwrap_or_else(|error| exit(1, &error));
                output::flush();
                Ok(())
            }
            #[cfg(feature = "dev")]
            Command::Dev(args) => {
                let ended = crate::dev::command::run(self, args, cli.sources).await;
                telemetry::flush();
                ended.map_err(|error| exit(if matches!(error, dev::Error::Usage(_)) { 2 } else { 1 }, &error))
            }
            #[cfg(not(feature = "dev"))]
            Command::Dev { .. } => exit(
                2,
                &"this program was built without `dev`; enable that feature of linkstead: \
                  `cargo run --features linkstead/dev -- dev`",
            ),
            Command::Run => self.run_provider(&cli.sources).await,
        }
    }

    async fn check_config(mut self, sources: &SourceArgs, args: &ProductionArgs) -> Result<()> {
        let start = usable(self.prepare(sources));
        print_warnings(&start.warnings);
        if args.production {
            usable(node::production::verdict(&self.production_findings(&start).await, &args.allow));
        }
        print_line("the configuration is valid")
    }

    async fn run_provider(mut self, sources: &SourceArgs) -> Result<()> {
        let start = usable(self.prepare(sources));
        usable(start_tracing(&start.tracing, &self.name, start.prepared.node.as_str()));
        let served = self.serve(start).await;
        let flushed = telemetry::flush();
        match served {
            Err(Error::Start(error)) if needs_a_fix(&error) => exit(2, &error),
            // `main` would print the error, and block on the stalled log.
            Err(error) if !flushed => exit(1, &error),
            Ok(Some(unsaved)) => exit(unsaved.exit_code(), &unsaved),
            served => served.map(drop),
        }
    }
}

/// Returns the value, or exits with code 2.
fn usable<T>(result: Result<T, impl Display>) -> T {
    result.unwrap_or_else(|error| exit(2, &error))
}

/// Prints the error and exits. Code 2 means that the provider never served.
fn exit(code: i32, error: &dyn Display) -> ! {
    output::error_line(&error.to_string());
    output::flush();
    std::process::exit(code)
}

/// Prints a subcommand's output. A reader that closes the pipe early is no error.
fn print_line(text: &str) -> Result<()> {
    match writeln!(std::io::stdout().lock(), "{text}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            exit(1, &format!("failed to write to standard output: {error}"))
        }
        _ => Ok(()),
    }
}
