//! Runs one role as a process: configuration, logging, signals, the ops port, the service and graceful
//! shutdown.

pub mod control;

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context;
use base::NodeId;
use linkd::StartError;
use net::hello::Role;
use net::{Security, Tcp};
use node::config::NodeConfig;
use node::discovery::JoinError;
use node::ops::{self, Ops, Readiness, RoleSlot};
use node::startup::{self, Prepared};
use node::watchdog::{Runs, watch_pool, watch_thread};
use node::{Clock, Directory, Join, Shutdown, descriptors, output, signal, task, telemetry};
use service_manager::ServeError;
use store::StoreError;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::Failed;
use crate::config::{ConfigSources, Start};

/// Runs a role with its main thread and its runtime under the watchdog.
pub async fn watched(role: impl Future<Output = Result<(), Failed>>) -> Result<(), Failed> {
    let _pool = watch_pool("main", Runs::Framework, &tokio::runtime::Handle::current());
    watch_thread("main", Runs::Framework, role).await
}

/// Starts the watchdog and installs the signal handlers. SIGHUP must not end a node that has no files to reload.
fn supervise(shutdown: Shutdown, watchdog: &node::config::Watchdog) -> anyhow::Result<()> {
    node::watchdog::start(watchdog, shutdown.clone()).context("failed to start the watchdog")?;
    signal::take_over(shutdown).context("failed to install signal handlers")?;
    // Its handler stays installed after the drop.
    drop(signal::ReloadTrigger::new(std::time::Duration::from_secs(1)));
    Ok(())
}

/// Runs a service manager until it is stopped.
pub async fn service_manager(given: &ConfigSources) -> Result<(), Failed> {
    let Start { config, prepared, ops, probes, warnings, watchdog, .. } = begin(given, Role::Directory)?;
    let proven = prepared.security;
    descriptors::raise();
    let listener = listen("service_manager.listen", config.service_manager.listen)?;
    let ops = listen("node.ops", ops)?;
    let metrics = telemetry::metrics().context("failed to set up metrics")?;
    let mut parts = service_manager::server::Parts::new(&config.node, Some(ops), Some(metrics))
        .context("failed to start")?;
    parts.security = proven.security.clone();
    let _keeping = proven.keep(parts.readiness.clone());
    supervise(parts.shutdown.clone(), &watchdog)?;
    startup::show_warnings(&warnings, &parts.readiness);
    let (shutdown, readiness, metrics) =
        (parts.shutdown.clone(), parts.readiness.clone(), parts.metrics.clone());
    let cancel = CancellationToken::new();
    open_probes(probes, &Ops { shutdown, readiness, metrics }, &cancel)?;
    let (addr, readiness) = (
        listener.local_addr().context("failed to read the service manager's listen address")?,
        parts.readiness.clone(),
    );
    let saying = task::spawn(async move {
        // Scripts start the next Raft member after this line, so it must not wait for the group.
        readiness.until_met(service_manager::server::STORE).await;
        output::print_line(&format!("service-manager ready on {addr}"));
    });
    let ended = service_manager::run(&config.service_manager, listener, parts, cancel).await;
    saying.abort();
    ended.map_err(service_manager_failed)
}

/// Runs a gateway until it is stopped.
pub async fn linkd(given: &ConfigSources) -> Result<(), Failed> {
    let Start { config, extra, prepared, players, ops, probes, warnings, watchdog, .. } =
        begin(given, Role::Linkd)?;
    let Prepared { node, security: proven, .. } = prepared;
    let (clock, readiness) = (Clock::start(), Readiness::new(&["epoch"]));
    readiness.unmet("epoch", "the service manager has not admitted this node yet");
    let shutdown = Shutdown::new(config.node.budgets(), clock).context("node.grace")?;
    supervise(shutdown.clone(), &watchdog)?;
    descriptors::raise_for("linkd.connections_max", config.linkd.connections_max, &readiness);
    startup::show_warnings(&warnings, &readiness);
    let (ops_listener, ops_address) = listen_ops(&config.node, ops)?;
    let cancel = CancellationToken::new();
    let security = proven.security.clone();
    let service_manager =
        join(&config.node, &node, Role::Linkd, ops_address, security.clone(), cancel.clone());

    let env = linkd::Env {
        security: security.clone(),
        tls: players.as_ref().map(|players| players.tls.clone()),
        ..linkd::Env::insecure(&config.node.cluster, node.clone(), service_manager.clone())
    };
    let _keeping = (proven.keep(readiness.clone()), players.map(|players| players.keep(readiness.clone())));
    let metrics = Some(telemetry::metrics().context("failed to set up metrics")?);
    let ops = Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics };
    let late = Arc::new(RoleSlot::new(node, Role::Linkd, shutdown.clone()));
    open_probes(probes, &ops, &cancel)?;
    let serving = task::spawn(ops::serve_secured(ops_listener, ops, late.clone(), security, cancel.clone()));
    let started = tokio::select! {
        biased;
        started = linkd::start_connected(&config.linkd, &extra.linkd, env) => started,
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    let linkd = Arc::new(started.map_err(not_started)?);
    linkd.show_drain_in(readiness.clone());
    readiness.met("epoch");
    late.serve(linkd::Operator {
        linkd: linkd.clone(),
        directory: service_manager.clone(),
        shutdown: shutdown.clone(),
    });
    let outlived = SupersededWatch::watch(&service_manager, &shutdown);
    let ws = linkd.ws_addr.map_or(String::new(), |addr| format!(", WebSocket on {addr}"));
    let (clients, providers) = (linkd.client_addr, linkd.provider_addr);
    let quic = match linkd.quic_certificate_hash() {
        Some(hash) => format!(", QUIC with the certificate hash {hash}"),
        None if extra.linkd.quic.enabled => format!(", QUIC on UDP {clients}"),
        None => String::new(),
    };
    output::print_line(&format!("linkd ready, clients on {clients}{ws}, providers on {providers}{quic}"));
    if let Err(error) = linkd.run_until_stopped(&shutdown).await {
        tracing::warn!(%error, "failed to stop gracefully; exiting anyway");
    }
    service_manager.leave().await;
    cancel.cancel();
    // The ops port ends last, so that the stop can be watched.
    let _ = serving.await;
    outlived.end()
}

/// Runs a global cache until it is stopped.
pub async fn global_cache(given: &ConfigSources) -> Result<(), Failed> {
    let Start { config, prepared, ops, probes, warnings, watchdog, .. } = begin(given, Role::Arbiter)?;
    let Prepared { node, security: proven, .. } = prepared;
    let (clock, readiness) = (Clock::start(), Readiness::new(&["epoch"]));
    readiness.unmet("epoch", "the service manager has not admitted this node yet");
    let shutdown = Shutdown::new(config.node.budgets(), clock).context("node.grace")?;
    supervise(shutdown.clone(), &watchdog)?;
    descriptors::raise_for("global_cache.sessions_max", config.global_cache.sessions_max, &readiness);
    startup::show_warnings(&warnings, &readiness);
    let (ops_listener, ops_address) = listen_ops(&config.node, ops)?;
    let cancel = CancellationToken::new();
    let security = proven.security.clone();
    let service_manager =
        join(&config.node, &node, Role::Arbiter, ops_address, security.clone(), cancel.clone());
    let _keeping = proven.keep(readiness.clone());
    let metrics = Some(telemetry::metrics().context("failed to set up metrics")?);
    let ops = Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics };
    let late = Arc::new(RoleSlot::new(node.clone(), Role::Arbiter, shutdown.clone()));
    open_probes(probes, &ops, &cancel)?;
    let serving =
        task::spawn(ops::serve_secured(ops_listener, ops, late.clone(), security.clone(), cancel.clone()));
    let epoch = tokio::select! {
        biased;
        epoch = service_manager.epoch() => epoch.map_err(not_admitted)?,
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    let env = global_cache::Env { cluster: config.node.cluster.clone(), node: node.clone(), epoch, security };
    let started = global_cache::start(&config.global_cache, env).await;
    let server = Arc::new(started.map_err(global_cache_not_started)?);
    server.announce(&service_manager);
    server.show_readiness_in(&readiness);
    readiness.met("epoch");
    late.serve(global_cache::Operator {
        node,
        server: server.clone(),
        directory: service_manager.clone(),
        shutdown: shutdown.clone(),
    });
    let outlived = SupersededWatch::watch(&service_manager, &shutdown);
    output::print_line(&format!("global-cache ready, providers on {}{}", server.addr, grace(&server)));
    // A Raft member that cannot continue exits, so that its supervisor restarts it.
    let watching = task::spawn({
        let (server, shutdown) = (server.clone(), shutdown.clone());
        async move {
            server.over().await;
            shutdown.stop();
        }
    });
    let resign = || async {
        if let Some(group) = server.group() {
            group.resign().await;
        }
    };
    if let Err(error) = shutdown.run(resign, || async { Ok(()) }).await {
        tracing::warn!(%error, "failed to stop gracefully; exiting anyway");
    }
    let ended_by_itself = watching.is_finished();
    watching.abort();
    server.stop().await;
    service_manager.leave().await;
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
    fn watch(service_manager: &Directory, shutdown: &Shutdown) -> Self {
        let outlived = CancellationToken::new();
        let watching = task::spawn({
            let (service_manager, shutdown, outlived) =
                (service_manager.clone(), shutdown.clone(), outlived.clone());
            async move {
                service_manager.outlived().await;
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

/// Opens the port that a setting names.
fn listen(key: &str, addr: SocketAddr) -> Result<TcpListener, Failed> {
    Tcp::listen(addr).map_err(|error| Failed::Usage(format!("{key}: {error}")))
}

/// Opens the ops port, and returns it with the address to advertise.
fn listen_ops(config: &NodeConfig, addr: SocketAddr) -> Result<(TcpListener, String), Failed> {
    let listener = listen("node.ops", addr)?;
    let addr = listener.local_addr().context("failed to read the ops port's address")?;
    Ok((listener, startup::ops_address(config, addr)))
}

fn open_probes(addr: Option<SocketAddr>, ops: &Ops, cancel: &CancellationToken) -> Result<(), Failed> {
    startup::open_probes(addr, ops, cancel).map_err(|bad| Failed::Usage(bad.to_string()))
}

/// Maps a start error to its exit code: 2 for a setting, 1 for anything that may be transient.
fn not_started(error: StartError) -> Failed {
    match error {
        StartError::Setting(_) | StartError::Listen { .. } => Failed::Usage(error.to_string()),
        StartError::Join(error) => not_admitted(error),
        StartError::Thread(_) => Failed::Running(anyhow::Error::new(error).context("failed to start")),
    }
}

/// As [`not_started`].
fn not_admitted(error: JoinError) -> Failed {
    match error.is_misconfiguration() {
        true => Failed::Usage(format!("failed to start: {error}")),
        false => Failed::Running(anyhow::Error::new(error).context("failed to start")),
    }
}

/// As [`not_started`].
fn service_manager_failed(error: ServeError) -> Failed {
    match error {
        ServeError::Config(_)
        | ServeError::NodeId(_)
        | ServeError::Budgets(_)
        | ServeError::Group(_)
        | ServeError::Store(
            StoreError::InUse { .. }
            | StoreError::OtherKind { .. }
            | StoreError::OtherNode { .. }
            | StoreError::Newer { .. },
        ) if !matches!(&error, ServeError::Group(error) if is_transient(error)) => {
            Failed::Usage(error.to_string())
        }
        _ => Failed::Running(anyhow::anyhow!("the service manager failed: {error}")),
    }
}

/// Returns whether a Raft member failed to start for a reason that a restart may remove.
fn is_transient(error: &consensus::StartError) -> bool {
    use consensus::StartError::{Raft, Store, Thread};
    matches!(
        error,
        Thread(_)
            | Raft(_)
            | Store(StoreError::Full { .. } | StoreError::Slow { .. } | StoreError::Io { .. })
    )
}

/// As [`not_started`].
fn global_cache_not_started(error: global_cache::StartError) -> Failed {
    match error {
        global_cache::StartError::Config(_) | global_cache::StartError::Listen(_) => {
            Failed::Usage(error.to_string())
        }
        global_cache::StartError::Group(error) if !is_transient(&error) => Failed::Usage(error.to_string()),
        global_cache::StartError::Group(_) | global_cache::StartError::Thread(_) => {
            Failed::Running(anyhow::Error::new(error).context("failed to start"))
        }
    }
}

/// Validates the configuration for `role` and starts logging.
fn begin(given: &ConfigSources, role: Role) -> Result<Start, Failed> {
    let start = given.prepare(role)?;
    startup::begin(&start.config.node, &start.warnings).map_err(|error| Failed::Usage(error.to_string()))?;
    let (service, node) = (format!("linkstead-{}", role.service_name()), start.prepared.node.as_str());
    linkstead::program::start_tracing(&start.tracing, &service, node)
        .map_err(|bad| Failed::Usage(bad.to_string()))?;
    Ok(start)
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
    let join = Join::new(config, node.clone(), role.as_str(), ops, security);
    node::discovery::join(join, cancel)
}
