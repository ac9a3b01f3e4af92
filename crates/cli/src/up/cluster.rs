//! The parts of `up`, each the same code that runs as a process of its own.

mod global_caches;
mod group;
mod service_managers;

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, Result};
use base::NodeId;
use linkd::config::Listen;
use linkstead::{Arbiter, Env, Linkds, MeshConfig, RecordsConfig, Running};
use net::hello::Role;
use net::{Security, Tcp};
use node::admin::Operate;
use node::config::{NodeConfig, Reconnect, Time};
use node::lifecycle::Budgets;
use node::ops::{self, Ops, Readiness};
use node::{Clock, Directory, Shutdown, telemetry};
use tables::Backend;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;
use wire::ticket::Signer;

use super::certs::Certs;
use super::ports::Ports;
use super::storage::GameStorage;
use super::{AuthMode, Options, Progress, READY};
use crate::Failed;
use crate::game::Game;
use crate::role;
use crate::ticket;
use node::tickets::TicketIssuer;
use service_managers::Serving;

/// How long a provider's requests in flight may take to end.
const DRAIN: Budgets = Budgets {
    propagation: base::Span::ZERO,
    close: base::Span::secs(1),
    drain: base::Span::secs(5),
    save: base::Span::secs(1),
    grace: base::Span::secs(10),
};

/// Everything that runs.
pub struct Cluster {
    config: NodeConfig,
    certs: Certs,
    ports: Ports,
    game: Game,
    /// The storage shared by the providers, if the game has records.
    storage: Option<Arc<dyn Backend>>,
    /// Signs tickets, when players need some.
    signer: Option<Signer>,
    service_managers: Vec<(NodeParts, Serving)>,
    global_caches: Vec<(NodeParts, Arc<global_cache::Server>)>,
    /// Temporary directory for the Raft members' data.
    raft_dir: Option<TempDir>,
    linkds: Vec<(NodeParts, Arc<linkd::Linkd>)>,
    providers: Vec<(NodeParts, Running)>,
}

/// State common to every node.
struct NodeParts {
    node: NodeId,
    /// `None` for a service manager.
    directory: Option<Directory>,
    ops_addr: SocketAddr,
    /// Its TLS credentials.
    security: Security,
    readiness: Readiness,
    /// Stops its ops server and its membership.
    cancel: CancellationToken,
}

impl Cluster {
    /// Starts service managers, global caches, linkds and providers, each ready before the next starts.
    pub async fn start(
        options: &Options,
        storage: Option<&GameStorage>,
        ports: Ports,
        progress: Progress,
    ) -> Result<Self, Failed> {
        let fast = Reconnect { first: Time::millis(10), max: Time::millis(200) };
        // The default address may belong to another cluster; this one's service managers are added as they start.
        let mut config = NodeConfig { reconnect: fast, directory: Vec::new(), ..NodeConfig::default() };
        let certs = Certs::new(options, &config)?;
        config.stop.propagation = Time::millis(0);
        let (linkds, providers) = (Vec::new(), Vec::new());
        let signer = match options.auth {
            AuthMode::Open => None,
            AuthMode::Ticket => Some(ticket::new_signer(1)?),
        };
        let (game, storage) = (options.game, storage.map(GameStorage::storage));
        let mut cluster = Self {
            config,
            certs,
            ports,
            game,
            storage,
            signer,
            service_managers: Vec::new(),
            global_caches: Vec::new(),
            raft_dir: None,
            linkds,
            providers,
        };
        cluster.start_service_managers(options.service_managers, progress)?;
        let raft = cluster.global_cache_group(options.global_caches)?;
        for instance in 0..options.global_caches {
            cluster.start_global_cache(instance, &raft, progress).await?;
        }
        for instance in 0..options.linkds {
            cluster.start_linkd(instance, progress).await?;
        }
        for instance in 0..options.providers {
            cluster.start_provider(instance, progress).await?;
        }
        Ok(cluster)
    }

    /// A node that has joined, and the listener of its ops port.
    fn part(
        &self,
        name: &str,
        role: Role,
        ops: SocketAddr,
    ) -> Result<(NodeParts, tokio::net::TcpListener), Failed> {
        let node = NodeId::new(name).map_err(|error| Failed::Running(error.into()))?;
        let (listener, ops_addr) = listen(ops)?;
        let cancel = CancellationToken::new();
        let proven = self.certs.prove(&self.config, role, &node)?;
        let (security, readiness) = (proven.security.clone(), Readiness::new(&[]));
        // The reload task runs until the process exits.
        drop(proven.keep(readiness.clone()));
        let ops = ops_addr.to_string();
        let directory = role::join(&self.config, &node, role, ops, security.clone(), cancel.clone());
        Ok((NodeParts { node, directory: Some(directory), ops_addr, security, readiness, cancel }, listener))
    }

    async fn start_linkd(&mut self, instance: u16, progress: Progress) -> Result<(), Failed> {
        let name = format!("linkd-{}", instance + 1);
        let (part, listener) = self.part(&name, Role::Linkd, self.ports.linkd_ops(instance))?;
        let config = linkd::Config {
            listen: self.ports.linkd_clients(instance),
            ws_listen: Listen::At(self.ports.linkd_websockets(instance)),
            provider_listen: self.ports.linkd_providers(instance),
            per_address_max: linkd::Config::default().connections_max,
            auth: self.signer.as_ref().map_or(linkd::config::Auth::Open, |_| linkd::config::Auth::Ticket),
            ..linkd::Config::default()
        };
        let directory = part.directory()?;
        let env = linkd::Env {
            security: part.security.clone(),
            ticket_keys: self.signer.iter().map(Signer::public).collect(),
            ..linkd::Env::insecure(&self.config.cluster, part.node.clone(), directory.clone())
        };
        let started = within(&name, linkd::start(&config, env)).await?;
        let linkd = Arc::new(started.map_err(|error| Failed::Usage(error.to_string()))?);
        let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).context("budgets")?;
        let (closing, stopping) = (linkd.clone(), linkd.clone());
        let stop = || async move { stopping.stop().await };
        tokio::spawn(stop_on_request(
            shutdown.clone(),
            directory.clone(),
            move || closing.close_port(),
            stop,
        ));
        let operator = linkd::Operator { linkd: linkd.clone(), directory, shutdown: shutdown.clone() };
        part.serve_ops(listener, shutdown, operator)?;
        progress.line(&format!(
            "{name:<17} ready   clients {}{}  providers {}  ops {}",
            linkd.client_addr,
            linkd.ws_addr.map_or(String::new(), |addr| format!("  ws {addr}")),
            linkd.provider_addr,
            part.ops_addr
        ));
        self.linkds.push((part, linkd));
        Ok(())
    }

    async fn start_provider(&mut self, instance: u16, progress: Progress) -> Result<(), Failed> {
        let name = format!("game-{}", instance + 1);
        let (part, listener) = self.part(&name, Role::Provider, self.ports.provider_ops(instance))?;
        let directory = part.directory()?;
        let mut env = Env::new(&self.config.cluster, part.node.clone(), Linkds::Directory(directory.clone()));
        env.budgets = DRAIN;
        env.security = part.security.clone();
        env.storage.clone_from(&self.storage);
        let arbiter = if env.storage.is_some() { Arbiter::Directory } else { Arbiter::Embedded };
        let config = linkstead::Config {
            records: RecordsConfig { arbiter, ..RecordsConfig::default() },
            server_id: u32::from(instance) + 1,
            // No login rate limit on one machine, so an account always maps to the same provider.
            max_online_new: u32::MAX,
            mesh: MeshConfig { listen: Some(self.ports.provider_mesh(instance)), ..MeshConfig::default() },
            ..linkstead::Config::default()
        };
        let starting = self.game.provider().start(config, env, part.cancel.clone());
        let running = within(&name, starting).await?.map_err(|error| match error {
            // A configuration error; the message gives the remedy.
            linkstead::Error::Start(linkstead::StartError::Schema(words)) => Failed::Usage(words),
            linkstead::Error::Start(error @ linkstead::StartError::Mesh(_)) => {
                Failed::Usage(error.to_string())
            }
            error => Failed::Running(anyhow::Error::from(error).context("failed to start a provider")),
        })?;
        within(&name, running.ready()).await?;
        within(&name, running.records_available()).await?;
        let shutdown = running.shutdown().clone();
        let operator = linkstead::Operator { status: running.reader(), directory };
        part.serve_ops(listener, shutdown, operator)?;
        let mesh = running.nodes().addr().map_or(String::new(), |addr| format!("  mesh {addr}"));
        progress
            .line(&format!("{name:<17} ready   modules of the {}{mesh}  ops {}", self.game, part.ops_addr));
        self.providers.push((part, running));
        Ok(())
    }

    pub fn client_addrs(&self) -> Vec<String> {
        self.linkds.iter().map(|(_, linkd)| linkd.client_addr.to_string()).collect()
    }

    /// Where browsers connect.
    pub fn ws_addrs(&self) -> Vec<SocketAddr> {
        self.linkds.iter().filter_map(|(_, linkd)| linkd.ws_addr).collect()
    }

    /// The cluster name, which is the tickets' audience.
    pub fn name(&self) -> &str {
        &self.config.cluster
    }

    /// Returns the ticket issuer, if logins need tickets.
    pub fn issuer(&self) -> Option<TicketIssuer> {
        let audience = self.name().to_owned();
        self.signer.clone().map(|signer| TicketIssuer::new(signer, &audience))
    }

    /// The ops address of the first service manager.
    pub fn ops_addr(&self) -> Option<SocketAddr> {
        self.service_managers.first().map(|(part, _)| part.ops_addr)
    }

    /// Stops accepting clients. Existing sessions continue until the providers have stopped.
    pub fn close_ports(&self) {
        for (_, linkd) in &self.linkds {
            linkd.close_port();
        }
    }

    /// Stops client ports, providers, linkds, global caches and service managers, in that order.
    pub async fn stop(&self, progress: Progress) {
        self.close_ports();
        for (part, running) in &self.providers {
            if let Err(error) = running.stop().await {
                progress.line(&format!("{:<17} stopped {error}", part.node));
            }
            part.leave().await;
            progress.line(&format!("{:<17} stopped", part.node));
        }
        // Concurrently, since each waits for its clients to receive the close code.
        let stopping = |linkd: &Arc<linkd::Linkd>| {
            let linkd = linkd.clone();
            tokio::spawn(async move { linkd.stop().await })
        };
        let stops: Vec<_> = self.linkds.iter().map(|(_, linkd)| stopping(linkd)).collect();
        for ((part, _), stop) in self.linkds.iter().zip(stops) {
            // A stop that panicked has stopped too.
            let _ = stop.await;
            part.leave().await;
            progress.line(&format!("{:<17} stopped", part.node));
        }
        for (part, server) in &self.global_caches {
            server.stop().await;
            part.leave().await;
            progress.line(&format!("{:<17} stopped", part.node));
        }
        for (part, over) in &self.service_managers {
            part.cancel.cancel();
            while !over.is_finished() {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
            progress.line(&format!("{:<17} stopped", part.node));
        }
    }
}

impl NodeParts {
    fn directory(&self) -> Result<Directory, Failed> {
        self.directory.clone().context("a service manager has no membership of its own").map_err(Failed::from)
    }

    fn serve_ops<O: Operate>(
        &self,
        listener: tokio::net::TcpListener,
        shutdown: Shutdown,
        operator: O,
    ) -> Result<(), Failed> {
        let metrics = Some(telemetry::metrics().context("failed to set up metrics")?);
        let ops = Ops { shutdown, readiness: self.readiness.clone(), metrics };
        // It ends with the part's token; an error of its listener shows as an ops port that is gone.
        tokio::spawn(ops::serve(listener, ops, Arc::new(operator), self.cancel.clone()));
        Ok(())
    }

    async fn leave(&self) {
        if let Some(directory) = &self.directory {
            directory.leave().await;
        }
        self.cancel.cancel();
    }
}

fn listen(addr: SocketAddr) -> Result<(tokio::net::TcpListener, SocketAddr), Failed> {
    let listener =
        Tcp::listen(addr).map_err(|error| Failed::Usage(format!("{error}; is another cluster up?")))?;
    let addr = listener.local_addr().context("failed to read a listener's address")?;
    Ok((listener, addr))
}

async fn within<T>(name: &str, starting: impl Future<Output = T>) -> Result<T, Failed> {
    let late = || Failed::Running(anyhow::anyhow!("{name} was not ready within {} s", READY.as_secs()));
    tokio::time::timeout(READY, starting).await.map_err(|_| late())
}

/// Stops one node on an operator's request; the others keep running.
async fn stop_on_request<F: Future<Output = ()>>(
    shutdown: Shutdown,
    directory: Directory,
    close: impl FnOnce() + Send,
    stop: impl FnOnce() -> F,
) {
    if let Err(error) = shutdown.run(|| async { close() }, || async { Ok(()) }).await {
        tracing::warn!(%error, "failed to stop gracefully; stopping anyway");
    }
    stop().await;
    directory.leave().await;
}
