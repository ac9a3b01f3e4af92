//! A game's program: subcommands, configuration, telemetry, the ops port and signal handling around a
//! provider.

use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use clap::{Args, Parser, Subcommand};
use net::hello::Role;
use node::admin::{Call, CallFailure, Drained, Operate, OperateError, topology_json};
use node::config::{self, NodeConfig, Sources};
use node::{Clock, Directory, Join, Shutdown, ops, signal, telemetry};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::handle::{Running, Status};
use super::start::{Builder, Env, Linkds};
use crate::dispatch::table::Table;
use crate::shared::config::{Config, PRESETS};
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// The default ops port of a provider.
const OPS_PORT: u16 = 7703;
/// If startup takes longer than this, the provider logs what it is waiting for.
const LINKDS_EXPECTED: Duration = Duration::from_secs(1);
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

impl Builder {
    /// Runs the whole program: parses the command line, loads the configuration, joins the cluster and serves
    /// until SIGTERM or SIGINT; a second signal stops immediately. Other subcommands: `check-config`,
    /// `print-config`, `protocols`, `types js`, `version`.
    ///
    /// # Errors
    ///
    /// Fails if the provider cannot start or its shutdown times out.
    pub async fn run(self) -> Result<()> {
        let cli = Cli::parse();
        match cli.command.unwrap_or(Command::Run) {
            Command::Version => print_line(&format!("{} {}", self.name, telemetry::BUILD.version)),
            Command::Protocols => print_line(&Table::lock(&self.modules).join("\n")),
            Command::Types { language: Language::Js } => {
                // Exit code 2, as for a configuration error: nothing was started.
                let text = self.types_js().unwrap_or_else(|error| {
                    eprintln!("{error}");
                    std::process::exit(2)
                });
                print_line(text.trim_end())
            }
            Command::CheckConfig => {
                let mut root = load(&cli.sources);
                self.name(&mut root);
                if root.node.tls.is_set() {
                    let node = NodeId::new(&root.node.id).map_err(StartError::from)?;
                    node::tls::secure(&root.node, Role::Provider, &node).map_err(StartError::from)?;
                }
                if let Err(error) = root.provider.records.check_database() {
                    eprintln!("{error}");
                    std::process::exit(2)
                }
                print_line("the configuration is valid")
            }
            Command::PrintConfig => {
                let printed = config::print_config(&load(&cli.sources));
                print_line(printed.unwrap_or_else(|error| error.to_string()).trim_end())
            }
            Command::Run => {
                let root = load(&cli.sources);
                match self.serve(root).await {
                    // Exit code 2, as for a configuration error: the provider was never advertised.
                    Err(error @ Error::Start(StartError::Schema(_) | StartError::Setting(_))) => {
                        eprintln!("{error}");
                        std::process::exit(2)
                    }
                    served => served,
                }
            }
        }
    }

    /// Defaults the node id to the program name and server id.
    fn name(&self, root: &mut Root) {
        if root.node.id.is_empty() {
            root.node.id = format!("{}-{}", self.name, root.provider.server_id);
        }
    }

    async fn serve(self, root: Root) -> Result<()> {
        let mut root = root;
        self.name(&mut root);
        let Root { node: settings, provider } = root;
        telemetry::logs(&settings.log).map_err(StartError::from)?;
        let metrics = telemetry::metrics().map_err(StartError::from)?;
        let node = NodeId::new(&settings.id).map_err(StartError::from)?;
        let proven = node::tls::secure(&settings, Role::Provider, &node).map_err(StartError::from)?;
        let security = proven.security.clone();
        let taken = |error: io::Error| {
            StartError::from(node::config::BadSetting::new("node", "ops", error.to_string()))
        };
        let listener = net::Tcp::listen(settings.ops_or(OPS_PORT)).map_err(taken)?;
        let ops_address = listener.local_addr().map_err(StartError::from)?.to_string();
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
        env.security = security;
        let readiness = ops::Readiness::new(&["linkds"]);
        readiness.unmet("linkds", "the service manager has not admitted this node yet");
        let keeping = proven.keep(readiness.clone());
        let shown =
            ops::Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics: Some(metrics) };
        let late = Arc::new(ops::RoleSlot::new(node.clone(), Role::Provider, shutdown.clone()));
        let serving = tokio::spawn(ops::serve_late(listener, shown, late.clone(), cancel.clone()));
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
    let (mut printed, mut warned) = (false, false);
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
            // A closed standard output is no reason not to serve.
            let _ = print_line(&format!("{node} ready"));
        }
        tokio::select! {
            biased;
            changed = changes.changed() => if changed.is_err() { return std::future::pending().await },
            () = &mut patience, if !printed && !warned => {
                warned = true;
                if let Some(why) = running.waits_for() {
                    tracing::warn!(%node, %why, "waiting for linkds; no player can reach this provider until one is connected");
                }
                if let Some(why) = running.records_unavailable() {
                    tracing::info!(%node, %why, "waiting until records are available");
                }
            }
        }
    }
}

/// How long linkds have to acknowledge a drain; shorter than the operator's timeout.
const ACKNOWLEDGED: Duration = Duration::from_secs(3);

/// Implements a provider's operations for its ops port.
pub struct Operator {
    /// The provider to operate.
    pub status: Status,
    /// The service-manager client, for the topology.
    pub directory: Directory,
}

impl Operate for Operator {
    fn status(&self) -> Value {
        self.status.status()
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        Ok(topology_json(&self.directory.nodes().await))
    }

    async fn drain(&self, closed: bool) -> Result<Drained, OperateError> {
        let told = self.status.set_disabled(closed, ACKNOWLEDGED).await;
        let failed = told.failed.into_iter().map(|(node, error)| (node.to_string(), error.to_string()));
        Ok(Drained {
            acknowledged: u32::try_from(told.workers).unwrap_or(u32::MAX),
            failed: failed.collect(),
        })
    }

    async fn call(&self, call: Call) -> Result<Result<String, CallFailure>, OperateError> {
        Ok(self.status.call(call).await)
    }

    fn stop(&self, now: bool) -> bool {
        self.status.stop(now)
    }
}

/// Loads the configuration, or prints the problems and exits with code 2 (nothing was started).
fn load(args: &SourceArgs) -> Root {
    read(args).unwrap_or_else(|error| {
        eprintln!("{error}");
        std::process::exit(2)
    })
}

fn read(args: &SourceArgs) -> Result<Root, StartError> {
    let sources = Sources {
        files: args.config.clone(),
        profile: args.profile.clone(),
        env: config::environment(),
        set: args.set.clone(),
        presets: node::config::PRESETS.iter().chain(PRESETS).copied().collect(),
        tolerated: OTHERS.iter().map(|name| (*name).to_owned()).collect(),
    };
    let loaded = config::load::<Root>(&sources).map_err(StartError::Config)?;
    loaded.config.provider.check()?;
    loaded.config.node.budgets().check()?;
    let node = &loaded.config.node;
    if let Some(why) = node.ops.and_then(|ops| node.refuse_ops(ops)) {
        return Err(StartError::Config(vec![loaded.problem("node.ops", why)]));
    }
    Ok(loaded.config)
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
            let root = read(&SourceArgs { config: Vec::new(), set, profile: None }).unwrap();
            assert_eq!(root.provider.records.arbiter, Arbiter::Directory);
        }
    }
}
