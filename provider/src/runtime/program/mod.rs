//! A game's program: subcommands, configuration, telemetry, the ops port and signal handling around a
//! provider.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use clap::{Args, Parser, Subcommand};
use net::hello::Role;
use node::config::{self, BadSetting, Loaded, NodeConfig, Problem, Sources};
use node::startup::{self, Prepared, print_warnings};
use node::{Clock, Join, Shutdown, ops, output, signal, telemetry};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::dispatch::table::Table;
use crate::runtime::handle::Running;
use crate::runtime::operator::Operator;
use crate::runtime::start::{Builder, Env, Linkds};
use crate::shared::config::{Config, PRESETS};
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// The default ops port of a provider.
const OPS_PORT: u16 = 7703;
/// If startup takes longer than this, the provider logs what it is waiting for.
const LINKDS_EXPECTED: Duration = Duration::from_secs(1);
/// Nodes that start together wait for each other, so waiting is a warning only after this long.
const LINKDS_OVERDUE: Duration = Duration::from_secs(10);
/// Sections of other roles, which a shared file may contain.
const OTHERS: &[&str] = &["service_manager", "linkd", "global_cache", "control", "client", "up", "game"];

/// A provider of the game's modules.
#[derive(Debug, Parser)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    sources: SourceArgs,
}

#[derive(Debug, Args)]
struct SourceArgs {
    /// A TOML file; may be repeated, later ones win.
    #[arg(long, global = true, value_name = "FILE")]
    config: Vec<PathBuf>,
    /// Override one setting, such as provider.server_id=2; may be repeated.
    #[arg(long, global = true, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// The profile to apply on top of the files.
    #[arg(long, global = true, value_name = "NAME")]
    profile: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Serve (the default).
    Run,
    /// Validate the configuration, report any problems and exit.
    CheckConfig,
    /// Print the effective configuration.
    PrintConfig,
    /// Print the lines of protocols.lock.
    Protocols,
    /// Print the protocols and their messages for clients in another language.
    Types {
        #[arg(value_enum)]
        language: Language,
    },
    /// Print the version.
    Version,
}

/// A language of clients.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Language {
    /// A module for `clients/js`, with types that editors understand.
    Js,
}

/// All sections that a provider reads.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Root {
    /// Process identity and lifecycle.
    pub node: NodeConfig,
    /// How the provider serves its modules.
    pub provider: Config,
}

/// The parts of a game that only its program uses.
#[derive(Default)]
pub(crate) struct ProgramParts {}

/// A configuration that has passed every check of a start.
struct Start {
    root: Root,
    prepared: Prepared,
    probes: Option<SocketAddr>,
    warnings: Vec<Problem>,
}

impl Builder {
    /// Runs the whole program: parses the command line, loads the configuration, joins the cluster and serves
    /// until SIGTERM or SIGINT; a second signal stops immediately. Other subcommands: `check-config`,
    /// `print-config`, `protocols`, `types js`, `version`.
    ///
    /// # Errors
    ///
    /// Fails if the provider cannot start or its shutdown times out. A configuration error is printed, and
    /// exits the process with code 2.
    pub async fn run(self) -> Result<()> {
        let cli = Cli::parse();
        match cli.command.unwrap_or(Command::Run) {
            Command::Version => print_line(&format!("{} {}", self.name, telemetry::BUILD.version)),
            Command::Protocols => print_line(&Table::lock(&self.modules).join("\n")),
            Command::Types { language: Language::Js } => {
                let text = self.types_js().unwrap_or_else(|error| exit(2, &error));
                print_line(text.trim_end())
            }
            Command::CheckConfig => {
                print_warnings(&self.prepare(&cli.sources).unwrap_or_else(|error| exit(2, &error)).warnings);
                print_line("the configuration is valid")
            }
            Command::PrintConfig => {
                let loaded = read(&cli.sources).unwrap_or_else(|error| exit(2, &error));
                print_warnings(&startup::warnings(&loaded, &loaded.config.node));
                print_line(loaded.print().unwrap_or_else(|error| error.to_string()).trim_end())
            }
            Command::Run => {
                let start = self.prepare(&cli.sources).unwrap_or_else(|error| exit(2, &error));
                let served = self.serve(start).await;
                let flushed = telemetry::flush();
                match served {
                    Err(Error::Start(error)) if needs_a_fix(&error) => exit(2, &error),
                    // `main` would print the error, and block on the stalled log.
                    Err(error) if !flushed => exit(1, &error),
                    served => served,
                }
            }
        }
    }

    /// Loads the configuration and runs every check that needs no other node. A start and `check-config` both
    /// use it.
    fn prepare(&self, args: &SourceArgs) -> Result<Start, StartError> {
        let mut loaded = read(args)?;
        if self.modules.is_empty() {
            return Err(StartError::NoModules);
        }
        let Root { node, provider } = &mut loaded.config;
        if node.id.is_empty() {
            node.id = format!("{}-{}", self.name, provider.server_id);
        }
        // The name of an environment variable has lost its case.
        for module in &self.modules {
            let respelt = provider
                .modules
                .keys()
                .find(|key| key.eq_ignore_ascii_case(module.name) && *key != module.name);
            if let Some(settings) = respelt.cloned().and_then(|key| provider.modules.remove(&key)) {
                provider.modules.insert(module.name.to_owned(), settings);
            }
        }
        let (Root { node, provider }, probes) = (&loaded.config, loaded.probes());
        let listeners = [
            ("provider.mesh.listen", provider.mesh_listen()),
            ("node.ops", Some(node.ops_or(OPS_PORT))),
            ("node.probes", probes),
        ];
        let bad = provider.check_start(node);
        match startup::prepare(node, Role::Provider, &node.id, &listeners) {
            Ok(prepared) if bad.is_empty() => {
                let mut warnings = startup::warnings(&loaded, node);
                let unknown =
                    provider.modules.keys().filter(|key| self.modules.iter().all(|it| it.name != *key));
                let why = "no module has this name, so its settings are ignored";
                warnings.extend(unknown.map(|name| loaded.problem(&format!("provider.modules.{name}"), why)));
                if provider.propose_max_online == 0 {
                    let why = "linkd ignores load reports with a capacity of 0; set it to at least 1";
                    warnings.push(loaded.problem("provider.propose_max_online", why));
                }
                Ok(Start { root: loaded.config, prepared, probes, warnings })
            }
            prepared => {
                // An ignored variable may be the cause.
                print_warnings(loaded.warnings());
                Err(refusal(&loaded, &[prepared.err().unwrap_or_default(), bad].concat()))
            }
        }
    }

    async fn serve(self, start: Start) -> Result<()> {
        let Start { root: Root { node: settings, provider }, prepared, probes, warnings } = start;
        let Prepared { node, security: proven, .. } = prepared;
        startup::begin(&settings, &warnings).map_err(StartError::from)?;
        let metrics = telemetry::metrics().map_err(StartError::from)?;
        let security = proven.security.clone();
        let taken = |error: io::Error| StartError::from(BadSetting::new("node", "ops", error.to_string()));
        let listener = net::Tcp::listen(settings.ops_or(OPS_PORT)).map_err(taken)?;
        let ops_address = startup::ops_address(&settings, listener.local_addr().map_err(StartError::from)?);
        let shutdown = Shutdown::new(settings.budgets(), Clock::start()).map_err(StartError::from)?;
        // Installed before anything advertises the process, so that the first signal always stops it
        // gracefully.
        signal::take_over(shutdown.clone()).map_err(StartError::from)?;
        let cancel = CancellationToken::new();
        let directory = node::directory::join(
            Join {
                cluster: settings.cluster.clone(),
                node: node.clone(),
                role: "provider".into(),
                host: settings.host.clone(),
                directory: settings.directory.clone(),
                ops_address,
                reconnect: settings.backoff(&node),
                security: security.clone(),
            },
            cancel.clone(),
        );
        let mut env = Env::new(&settings.cluster, node.clone(), Linkds::Directory(directory.clone()));
        env.budgets = settings.budgets();
        env.reconnect = settings.backoff(&node);
        env.security = security.clone();
        let readiness = ops::Readiness::new(&["linkds"]);
        readiness.unmet("linkds", "the service manager has not admitted this node yet");
        let keeping = proven.keep(readiness.clone());
        let shown =
            ops::Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics: Some(metrics) };
        let late = Arc::new(ops::RoleSlot::new(node.clone(), Role::Provider, shutdown.clone()));
        startup::show_warnings(&warnings, &readiness);
        startup::open_probes(probes, &shown, &cancel).map_err(StartError::from)?;
        let serving =
            tokio::spawn(ops::serve_secured(listener, shown, late.clone(), security, cancel.clone()));
        let running = tokio::select! {
            biased;
            () = shutdown.stopping().cancelled_owned() => {
                // Nothing has started that needs stopping.
                directory.leave().await;
                cancel.cancel();
                return Ok(());
            }
            running = self.begin_over_tcp(provider, env, shutdown.clone(), cancel.clone()) => running?,
        };
        late.serve(Operator { status: running.reader(), directory });
        let stopped = tokio::select! {
            biased;
            stopped = running.stopped() => stopped,
            () = follow(&node, &running, &readiness) => Ok(()),
        };
        cancel.cancel();
        if let Some(keeping) = keeping {
            keeping.abort();
        }
        if let Ok(Err(error)) = serving.await {
            tracing::warn!(%error, "the ops port failed");
        }
        stopped
    }
}

/// Updates the readiness condition and prints the ready line once. Never returns.
async fn follow(node: &NodeId, running: &Running, readiness: &ops::Readiness) {
    let mut changes = running.changes();
    let (mut printed, mut logged) = (false, 0);
    let patience = tokio::time::sleep(LINKDS_EXPECTED);
    tokio::pin!(patience);
    loop {
        let conditions = [("records", running.records_unavailable()), ("linkds", running.waits_for())];
        for (name, unmet) in &conditions {
            match unmet {
                Some(why) => readiness.unmet(name, why),
                None => readiness.met(name),
            }
        }
        if conditions.iter().all(|(_, unmet)| unmet.is_none()) && !std::mem::replace(&mut printed, true) {
            output::print_line(&format!("{node} ready"));
        }
        tokio::select! {
            biased;
            changed = changes.changed() => if changed.is_err() { return std::future::pending().await },
            () = &mut patience, if !printed && logged < 2 => {
                logged += 1;
                log_wait(node, running, logged == 2);
                patience.set(tokio::time::sleep(LINKDS_OVERDUE - LINKDS_EXPECTED));
            }
        }
    }
}

/// Logs what a starting provider is waiting for.
fn log_wait(node: &NodeId, running: &Running, overdue: bool) {
    const LINKDS: &str = "waiting for linkds; no player can reach this provider until one is connected";
    match running.waits_for() {
        Some(why) if overdue => tracing::warn!(%node, %why, "{LINKDS}"),
        Some(why) => tracing::info!(%node, %why, "{LINKDS}"),
        None => {}
    }
    // The global cache's grace period is part of a healthy start.
    if let Some(why) = running.records_unavailable() {
        tracing::info!(%node, %why, "waiting until records are available");
    }
}

/// Returns whether the configuration or the game's code must change before a restart can succeed.
fn needs_a_fix(error: &StartError) -> bool {
    match error {
        StartError::Join(error) => error.is_misconfiguration(),
        StartError::Telemetry(error) => matches!(error, telemetry::TelemetryError::Level { .. }),
        // The first module that asks for a table opens a local store, and passes its error on as text.
        StartError::Module { why, .. } => {
            why.contains("provider.records.") && why.contains("in use by another process")
        }
        #[cfg(feature = "cluster")]
        StartError::Mesh(mesh::StartError::NoEpoch | mesh::StartError::Thread(_)) => false,
        StartError::Stopped | StartError::Threads(_) => false,
        _ => true,
    }
}

/// Prints the error and exits. Code 2 means that the provider never served.
fn exit(code: i32, error: &dyn std::fmt::Display) -> ! {
    output::error_line(&error.to_string());
    output::flush();
    std::process::exit(code)
}

fn refusal(loaded: &Loaded<Root>, bad: &[BadSetting]) -> StartError {
    StartError::Config(bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why)).collect())
}

fn read(args: &SourceArgs) -> Result<Loaded<Root>, StartError> {
    let sources = Sources {
        files: args.config.clone(),
        profile: args.profile.clone(),
        env: config::environment(),
        set: args.set.clone(),
        presets: node::config::PRESETS.iter().chain(PRESETS).copied().collect(),
        tolerated: OTHERS.iter().map(|name| (*name).to_owned()).collect(),
    };
    let loaded = config::load::<Root>(&sources).map_err(StartError::Config)?;
    let mut bad = startup::check(&loaded.config.node);
    bad.extend(loaded.config.provider.check().err());
    if bad.is_empty() { Ok(loaded) } else { Err(refusal(&loaded, &bad)) }
}

/// Prints a subcommand's output. Does not panic if the pipe is closed early.
fn print_line(text: &str) -> Result<()> {
    let written = writeln!(std::io::stdout().lock(), "{text}");
    written.map_err(|error| Error::from(StartError::from(error)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::records_config::Arbiter;

    /// The loader takes its keys from the schema, so the alias must be known there too.
    #[test]
    fn loader_accepts_the_global_cache_aliases() {
        for value in ["directory", "service_manager", "service-manager"] {
            let set = vec![format!("provider.records.global_cache={value}")];
            let root = read(&SourceArgs { config: Vec::new(), set, profile: None }).unwrap().config;
            assert_eq!(root.provider.records.arbiter, Arbiter::Directory);
        }
    }
}
