//! Runs one role as a process: configuration, logging, signals, the ops port, the service and graceful
//! shutdown.

pub mod control;

use std::sync::Arc;

use anyhow::Context;
use base::NodeId;
use linkd::StartError;
use linkstead::launch::Process;
use net::hello::Role;
use net::{Security, Tcp};
use node::config::NodeConfig;
use node::discovery::JoinError;
use node::ops::Readiness;
use node::watchdog::{Runs, watch_pool, watch_thread};
use node::{Directory, Join, Shutdown, descriptors, output, task};
use service_manager::ServeError;
use service_manager::server::{Parts, STORE};
use store::StoreError;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::Failed;
use crate::config::{ConfigSources, Sections};

/// The readiness condition of a node that the service manager must admit.
const EPOCH: &str = "epoch";

/// Runs a role with its main thread and its runtime under the watchdog.
pub async fn watched(role: impl Future<Output = Result<(), Failed>>) -> Result<(), Failed> {
    let _pool = watch_pool("main", Runs::Framework, &tokio::runtime::Handle::current());
    watch_thread("main", Runs::Framework, role).await
}

/// Validates the configuration for `role`, and opens its process. It is not ready until `condition` is met.
fn open(given: &ConfigSources, role: Role, condition: &'static str) -> Result<(Process, Sections), Failed> {
    let (start, sections) = given.prepare(role)?;
    let readiness = Readiness::new(&[condition]);
    if condition == EPOCH {
        readiness.unmet(EPOCH, "the service manager has not admitted this node yet");
    }
    Ok((Process::open(start, &format!("linkstead-{}", role.service_name()), readiness), sections))
}

/// Runs a service manager until it is stopped.
pub async fn service_manager(given: &ConfigSources) -> Result<(), Failed> {
    let (process, Sections { service_manager: config, .. }) = open(given, Role::Directory, STORE)?;
    let Process { settings, security, clock, shutdown, readiness, metrics, cancel, ops_listener, .. } =
        process;
    descriptors::raise();
    let listener = Tcp::listen(config.listen);
    let listener = listener.map_err(|error| Failed::Usage(format!("service_manager.listen: {error}")))?;
    let addr = listener.local_addr().context("failed to read the service manager's listen address")?;

    let parts = Parts::new(&settings, ops_listener, Some(metrics)).context("failed to start")?;
    let parts = Parts { security, clock, shutdown, readiness: readiness.clone(), ..parts };
    let saying = task::spawn(async move {
        // Scripts start the next Raft member after this line, so it must not wait for the group.
        readiness.until_met(STORE).await;
        output::print_line(&format!("service-manager ready on {addr}"));
    });
    let ended = service_manager::run(&config, listener, parts, cancel).await;
    saying.abort();
    ended.map_err(service_manager_failed)
}

/// Runs a gateway until it is stopped.
pub async fn linkd(given: &ConfigSources) -> Result<(), Failed> {
    let (mut process, Sections { linkd: section, .. }) = open(given, Role::Linkd, EPOCH)?;
    let late = process.serve_ops("directory");
    let service_manager = process.join();

    let Process { settings, node, security, shutdown, readiness, .. } = &process;
    let env = linkd::Env {
        security: security.clone(),
        tls: section.set_up_process(readiness),
        ..linkd::Env::insecure(&settings.cluster, node.clone(), service_manager.clone())
    };
    let started = tokio::select! {
        biased;
        started = linkd::start_connected(&section.config, env) => started,
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    let linkd = Arc::new(started.map_err(not_started)?);
    linkd.show_drain_in(readiness.clone());
    readiness.met(EPOCH);
    late.serve(linkd::Operator {
        linkd: linkd.clone(),
        directory: service_manager.clone(),
        shutdown: shutdown.clone(),
    });
    let outlived = SupersededWatch::watch(&service_manager, shutdown);
    let ws = linkd.ws_addr.map_or(String::new(), |addr| format!(", WebSocket on {addr}"));
    let (clients, providers) = (linkd.client_addr, linkd.provider_addr);
    let quic = match linkd.quic_certificate_hash() {
        Some(hash) => format!(", QUIC with the certificate hash {hash}"),
        None if section.config.quic.enabled => format!(", QUIC on UDP {clients}"),
        None => String::new(),
    };
    output::print_line(&format!("linkd ready, clients on {clients}{ws}, providers on {providers}{quic}"));
    if let Err(error) = linkd.run_until_stopped(shutdown).await {
        tracing::warn!(%error, "failed to stop gracefully; exiting anyway");
    }
    service_manager.leave().await;
    process.close().await;
    outlived.end()
}

/// Runs a global cache until it is stopped.
pub async fn global_cache(given: &ConfigSources) -> Result<(), Failed> {
    let (mut process, Sections { global_cache: config, .. }) = open(given, Role::Arbiter, EPOCH)?;
    let late = process.serve_ops("directory");
    let service_manager = process.join();

    let Process { settings, node, security, shutdown, readiness, .. } = &process;
    descriptors::raise_for("global_cache.sessions_max", config.sessions_max, readiness);
    let epoch = tokio::select! {
        biased;
        epoch = service_manager.epoch() => epoch.map_err(not_admitted)?,
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    let env = global_cache::Env {
        cluster: settings.cluster.clone(),
        node: node.clone(),
        epoch,
        security: security.clone(),
    };
    let started = global_cache::start(&config, env).await;
    let server = Arc::new(started.map_err(global_cache_not_started)?);
    server.announce(&service_manager);
    server.show_readiness_in(readiness);
    readiness.met(EPOCH);
    late.serve(global_cache::Operator {
        node: node.clone(),
        server: server.clone(),
        directory: service_manager.clone(),
        shutdown: shutdown.clone(),
    });
    let outlived = SupersededWatch::watch(&service_manager, shutdown);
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
    process.close().await;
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
