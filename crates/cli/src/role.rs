//! Runs one role as a process: configuration, logging, signals, the ops port, the service and graceful
//! shutdown.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context;
use base::NodeId;
use linkd::StartError;
use net::hello::Role;
use net::{Security, Tcp};
use node::config::NodeConfig;
use node::ops::{self, Ops, Readiness, RoleSlot};
use node::tls::NodeSecurity;
use node::{Clock, Directory, Join, Shutdown, descriptors, signal, telemetry};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::Failed;
use crate::config::{ConfigSources, Extra, default_id};

/// Default ops port of a linkd.
const LINKD_OPS_PORT: u16 = 7702;

/// Runs a service manager until it is stopped.
pub async fn service_manager(given: &ConfigSources) -> Result<(), Failed> {
    let config = given.load()?.config;
    begin(&config.node)?;
    let node = node_id(&config.node, "service-manager-1")?;
    let proven = secure(&config.node, Role::Directory, &node)?;
    let listener = listen("service_manager.listen", config.service_manager.listen)?;
    let ops = listen("node.ops", config.node.ops_or(service_manager::config::OPS_PORT))?;
    let metrics = telemetry::metrics().context("failed to set up metrics")?;
    let mut parts = service_manager::server::Parts::new(&config.node, Some(ops), Some(metrics))
        .context("failed to start")?;
    parts.security = proven.security.clone();
    let _keeping = proven.keep(parts.readiness.clone());
    signal::take_over(parts.shutdown.clone()).context("failed to install signal handlers")?;
    let (addr, readiness) = (
        listener.local_addr().context("failed to read the service manager's listen address")?,
        parts.readiness.clone(),
    );
    let saying = tokio::spawn(async move {
        readiness.ready().await;
        println!("service-manager ready on {addr}");
    });
    let ended =
        service_manager::run(&config.service_manager, listener, parts, CancellationToken::new()).await;
    saying.abort();
    Ok(ended.context("the service manager failed")?)
}

/// Runs a gateway until it is stopped.
pub async fn linkd(given: &ConfigSources) -> Result<(), Failed> {
    let loaded = given.load()?;
    let (extra, config) = (Extra::of(&loaded)?, loaded.config);
    begin(&config.node)?;
    let node = node_id(&config.node, "linkd-1")?;
    let proven = secure(&config.node, Role::Linkd, &node)?;
    let players = config.linkd.tls.load().map_err(|bad| Failed::Usage(bad.to_string()))?;
    let (clock, readiness) = (Clock::start(), Readiness::new(&["epoch"]));
    readiness.unmet("epoch", "the service manager has not admitted this node yet");
    let shutdown = Shutdown::new(config.node.budgets(), clock).context("node.grace")?;
    signal::take_over(shutdown.clone()).context("failed to install signal handlers")?;
    take_descriptors("linkd.connections_max", config.linkd.connections_max, &readiness);
    let ops_listener = listen("node.ops", config.node.ops_or(LINKD_OPS_PORT))?;
    let ops_address = ops_listener.local_addr().context("failed to read the ops port's address")?.to_string();
    let cancel = CancellationToken::new();
    let security = proven.security.clone();
    let directory = join(&config.node, &node, Role::Linkd, ops_address, security.clone(), cancel.clone());

    let env = linkd::Env {
        security,
        tls: players.as_ref().map(|players| players.tls.clone()),
        ..linkd::Env::insecure(&config.node.cluster, node.clone(), directory.clone())
    };
    let _keeping = (proven.keep(readiness.clone()), players.map(|players| players.keep(readiness.clone())));
    let metrics = Some(telemetry::metrics().context("failed to set up metrics")?);
    let ops = Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics };
    let late = Arc::new(RoleSlot::new(node, Role::Linkd, shutdown.clone()));
    let serving = tokio::spawn(ops::serve_late(ops_listener, ops, late.clone(), cancel.clone()));
    let started = tokio::select! {
        biased;
        started = linkd::start_with(&config.linkd, &extra.linkd, env) => started,
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    let linkd = Arc::new(started.map_err(not_started)?);
    readiness.met("epoch");
    late.serve(linkd::Operator {
        linkd: linkd.clone(),
        directory: directory.clone(),
        shutdown: shutdown.clone(),
    });
    let outlived = SupersededWatch::watch(&directory, &shutdown);
    let ws = linkd.ws_addr.map_or(String::new(), |addr| format!(", WebSocket on {addr}"));
    println!("linkd ready, clients on {}{ws}, providers on {}", linkd.client_addr, linkd.provider_addr);
    let close = || async { linkd.close_port() };
    let save = || async { Ok(()) };
    if let Err(error) = shutdown.run(close, save).await {
        tracing::warn!(%error, "failed to stop gracefully; exiting anyway");
    }
    linkd.stop().await;
    directory.leave().await;
    cancel.cancel();
    // The ops port ends last, so that the stop can be watched.
    let _ = serving.await;
    outlived.end()
}

/// Runs a global cache until it is stopped.
pub async fn global_cache(given: &ConfigSources) -> Result<(), Failed> {
    let config = given.load()?.config;
    begin(&config.node)?;
    let node = node_id(&config.node, default_id(Role::Arbiter))?;
    let proven = secure(&config.node, Role::Arbiter, &node)?;
    let (clock, readiness) = (Clock::start(), Readiness::new(&["epoch"]));
    readiness.unmet("epoch", "the service manager has not admitted this node yet");
    let shutdown = Shutdown::new(config.node.budgets(), clock).context("node.grace")?;
    signal::take_over(shutdown.clone()).context("failed to install signal handlers")?;
    take_descriptors("global_cache.sessions_max", config.global_cache.sessions_max, &readiness);
    let ops_listener = listen("node.ops", config.node.ops_or(global_cache::config::OPS_PORT))?;
    let ops_address = ops_listener.local_addr().context("failed to read the ops port's address")?.to_string();
    let cancel = CancellationToken::new();
    let security = proven.security.clone();
    let directory = join(&config.node, &node, Role::Arbiter, ops_address, security.clone(), cancel.clone());
    let _keeping = proven.keep(readiness.clone());
    let metrics = Some(telemetry::metrics().context("failed to set up metrics")?);
    let ops = Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics };
    let late = Arc::new(RoleSlot::new(node.clone(), Role::Arbiter, shutdown.clone()));
    let serving = tokio::spawn(ops::serve_late(ops_listener, ops, late.clone(), cancel.clone()));
    let epoch = tokio::select! {
        biased;
        epoch = directory.epoch() => epoch.context("failed to start")?,
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    let env = global_cache::Env { cluster: config.node.cluster.clone(), node: node.clone(), epoch, security };
    let started = global_cache::start(&config.global_cache, env).await;
    let server = Arc::new(started.map_err(global_cache_not_started)?);
    server.announce(&directory);
    readiness.met("epoch");
    let (of_server, of_directory) = (server.clone(), directory.clone());
    late.serve(global_cache::Operator {
        node,
        server: of_server,
        directory: of_directory,
        shutdown: shutdown.clone(),
    });
    let outlived = SupersededWatch::watch(&directory, &shutdown);
    println!("global-cache ready, providers on {}{}", server.addr, grace(&server));
    // A Raft member that cannot continue exits, so that its supervisor restarts it.
    let watching = tokio::spawn({
        let (server, shutdown) = (server.clone(), shutdown.clone());
        async move {
            server.over().await;
            shutdown.stop();
        }
    });
    let (close, save) = (|| async {}, || async { Ok(()) });
    if let Err(error) = shutdown.run(close, save).await {
        tracing::warn!(%error, "failed to stop gracefully; exiting anyway");
    }
    let ended_by_itself = watching.is_finished();
    watching.abort();
    server.stop().await;
    directory.leave().await;
    cancel.cancel();
    let _ = serving.await;
    if ended_by_itself {
        return Err(Failed::Running(anyhow::anyhow!(
            "the global cache stopped after a fatal error; see its log"
        )));
    }
    outlived.end()
}

/// Formats the remaining grace period, during which a new global cache grants nothing.
fn grace(server: &global_cache::Server) -> String {
    match server.opens_after().as_millis() {
        0 => String::new(),
        ms => format!(", grants in {} s", ms.div_ceil(1_000)),
    }
}

/// Stops the node when a newer instance with the same id is admitted.
struct SupersededWatch {
    outlived: CancellationToken,
    watching: JoinHandle<()>,
}

impl SupersededWatch {
    fn watch(directory: &Directory, shutdown: &Shutdown) -> Self {
        let outlived = CancellationToken::new();
        let watching = tokio::spawn({
            let (directory, shutdown, outlived) = (directory.clone(), shutdown.clone(), outlived.clone());
            async move {
                directory.outlived().await;
                outlived.cancel();
                tracing::error!(
                    "superseded by a newer instance of this node; stopping (restart this process to \
                         rejoin)"
                );
                shutdown.stop();
            }
        });
        Self { outlived, watching }
    }

    /// Returns an error if the node was superseded.
    fn end(self) -> Result<(), Failed> {
        self.watching.abort();
        match self.outlived.is_cancelled() {
            true => {
                Err(Failed::Running(anyhow::anyhow!("stopped: superseded by a newer instance of this node")))
            }
            false => Ok(()),
        }
    }
}

/// Raises the file descriptor limit and warns if it is still too low.
fn take_descriptors(key: &str, connections_max: usize, readiness: &Readiness) {
    if let Some(few) = descriptors::too_few(descriptors::raise(), key, connections_max) {
        tracing::warn!("{few}");
        readiness.warn("descriptors", few);
    }
}

/// Opens the port that a setting names.
fn listen(key: &str, addr: SocketAddr) -> Result<TcpListener, Failed> {
    Tcp::listen(addr).map_err(|error| Failed::Usage(format!("{key}: {error}")))
}

/// Maps a start error to its exit code: 2 for a setting, 1 for anything that may be transient.
fn not_started(error: StartError) -> Failed {
    match error {
        StartError::Setting(_) | StartError::Listen { .. } => Failed::Usage(error.to_string()),
        StartError::Join(_) | StartError::Thread(_) => {
            Failed::Running(anyhow::Error::new(error).context("failed to start"))
        }
    }
}

/// As [`not_started`].
fn global_cache_not_started(error: global_cache::StartError) -> Failed {
    match error {
        global_cache::StartError::Config(_) | global_cache::StartError::Listen(_) => {
            Failed::Usage(error.to_string())
        }
        global_cache::StartError::Group(error) => Failed::Usage(error.to_string()),
        global_cache::StartError::Thread(_) => {
            Failed::Running(anyhow::Error::new(error).context("failed to start"))
        }
    }
}

/// Sets up logging and checks the clock.
fn begin(node: &NodeConfig) -> Result<(), Failed> {
    telemetry::logs(&node.log).map_err(|error| Failed::Usage(error.to_string()))?;
    node::clock::warn_if_behind();
    Ok(())
}

fn node_id(node: &NodeConfig, default: &str) -> Result<NodeId, Failed> {
    let id = if node.id.is_empty() { default } else { &node.id };
    NodeId::new(id).map_err(|error| Failed::Usage(format!("node.id: {error}")))
}

/// Loads the node's TLS credentials.
fn secure(config: &NodeConfig, role: Role, node: &NodeId) -> Result<NodeSecurity, Failed> {
    node::tls::secure(config, role, node).map_err(|bad| Failed::Usage(bad.to_string()))
}

/// Joins the service manager as configured.
pub fn join(
    config: &NodeConfig,
    node: &NodeId,
    role: Role,
    ops: String,
    security: Security,
    cancel: CancellationToken,
) -> Directory {
    let join = Join {
        cluster: config.cluster.clone(),
        node: node.clone(),
        role: role.as_str().into(),
        host: config.host.clone(),
        directory: config.directory.clone(),
        ops_address: ops,
        reconnect: config.backoff(node),
        security,
    };
    node::directory::join(join, cancel)
}
