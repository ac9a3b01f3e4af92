//! Starts and stops every node of a cluster except its providers.

mod controls;
mod global_caches;
mod linkds;
mod raft_group;
mod service_managers;

use std::net::SocketAddr;
use std::sync::Arc;

use base::{LinkSid, NodeId};
use linkd::router::SessionSelector;
use net::hello::Role;
use net::{Security, Tcp};
use node::config::{NodeConfig, Reconnect, Time};
use node::lifecycle::Budgets;
use node::ops::Readiness;
use node::task::Boxed;
use node::telemetry::{self, Metrics};
use node::{Clock, Directory, Join, Shutdown};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::{Error, Member, Plan};
use service_managers::ServiceManager;

/// The running service managers, global caches, gateways and control instances.
pub struct Services {
    plan: Plan,
    config: NodeConfig,
    metrics: Option<Metrics>,
    service_managers: Vec<ServiceManager>,
    global_caches: Vec<(Member, Arc<global_cache::Server>)>,
    linkds: Vec<(Member, Arc<linkd::Linkd>)>,
    controls: Vec<controls::Control>,
    /// Temporary directory for the Raft members' data.
    raft_dir: Option<TempDir>,
}

impl Services {
    /// Starts service managers, global caches and gateways, in that order.
    ///
    /// # Errors
    ///
    /// Fails if a port is in use or a setting is invalid.
    pub fn start(plan: Plan) -> Boxed<'static, Result<Self, Error>> {
        Box::pin(async move {
            let mut config = NodeConfig {
                cluster: plan.cluster.clone(),
                reconnect: Reconnect { first: Time::millis(10), max: Time::millis(200) },
                // The default address may belong to another cluster.
                directory: Vec::new(),
                ..NodeConfig::default()
            };
            config.stop.propagation = Time::millis(0);
            let metrics = plan.metrics.then(telemetry::metrics).transpose();
            let mut services = Self {
                metrics: metrics.map_err(Error::failed_to("set up metrics"))?,
                plan,
                config,
                service_managers: Vec::new(),
                global_caches: Vec::new(),
                linkds: Vec::new(),
                controls: Vec::new(),
                raft_dir: None,
            };
            services.start_service_managers()?;
            services.start_global_caches().await?;
            for instance in 0..services.plan.linkds {
                services.start_linkd(instance).await?;
            }
            Ok(services)
        })
    }

    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Binds the ops port of a new node and joins it to the service manager.
    ///
    /// # Errors
    ///
    /// Fails if the port is in use or the node has no credentials.
    pub fn join(&self, name: &str, role: Role, ops: SocketAddr) -> Result<Member, Error> {
        let node = NodeId::new(name).map_err(Error::usage)?;
        let (listener, ops_addr) = listen(ops)?;
        let (cancel, readiness) = (CancellationToken::new(), Readiness::new(&[]));
        let security = self.security(&self.config, role, &node, &readiness)?;
        let join =
            Join::new(&self.config, node.clone(), role.as_str(), ops_addr.to_string(), security.clone());
        let service_manager = node::discovery::join(join, cancel.clone());
        let (metrics, ops_listener) = (self.metrics.clone(), Some(listener));
        let stopped = CancellationToken::new();
        Ok(Member {
            node,
            directory: service_manager,
            ops_addr,
            security,
            cancel,
            readiness,
            metrics,
            stopped,
            ops_listener,
        })
    }

    fn security(
        &self,
        config: &NodeConfig,
        role: Role,
        node: &NodeId,
        readiness: &Readiness,
    ) -> Result<Security, Error> {
        let Some(credentials) = &self.plan.credentials else { return Ok(Security::Insecure) };
        let credentials = credentials(config, role, node)?;
        let security = credentials.security.clone();
        // The reload task runs until the process exits.
        drop(credentials.keep(readiness.clone()));
        Ok(security)
    }

    /// Returns the gateways' TCP addresses.
    pub fn client_addrs(&self) -> Vec<String> {
        self.linkds.iter().map(|(_, linkd)| linkd.client_addr.to_string()).collect()
    }

    /// Returns the gateways' WebSocket addresses.
    pub fn ws_addrs(&self) -> Vec<SocketAddr> {
        self.linkds.iter().filter_map(|(_, linkd)| linkd.ws_addr).collect()
    }

    /// Returns the hash of the gateways' temporary certificate, if they accept QUIC.
    pub fn quic_certificate_hash(&self) -> Option<&str> {
        self.linkds.first()?.1.quic_certificate_hash()
    }

    /// Returns the addresses that nodes join: the value of `node.directory`.
    pub fn service_manager_addrs(&self) -> &[String] {
        &self.config.directory
    }

    /// Returns the ops address of the first service manager.
    pub fn ops_addr(&self) -> Option<SocketAddr> {
        self.service_managers.first().map(|manager| manager.ops_addr)
    }

    /// Waits until the gateways have handled the socket events that occurred before this call.
    pub async fn poll_linkds(&self) {
        for (_, linkd) in &self.linkds {
            // A worker may answer the first request before the events of the same poll.
            for _ in 0..2 {
                linkd.lookup(SessionSelector::Sid(LinkSid(0))).await;
            }
        }
    }

    /// Stops the gateway with this TCP address.
    pub async fn stop_linkd(&self, addr: &str) {
        for (member, linkd) in self.linkds.iter().filter(|(_, linkd)| linkd.client_addr.to_string() == addr) {
            linkd.stop().await;
            member.leave().await;
        }
    }

    /// Waits until every gateway and one service manager have stopped, which is how `stop --all` ends.
    pub async fn stopped_by_operator(&self) {
        for (member, _) in &self.linkds {
            member.stopped.cancelled().await;
        }
        let managers = self.service_managers.iter().map(|manager| manager.ended.clone().cancelled_owned());
        managers.collect::<tokio::task::JoinSet<()>>().join_next().await;
    }

    /// Begins to accept the clients that [`Plan::holds_clients`] has kept waiting.
    pub fn open_ports(&self) {
        for (_, linkd) in &self.linkds {
            linkd.open_ports();
        }
    }

    /// Stops accepting clients. Existing sessions continue.
    pub fn close_ports(&self) {
        for (_, linkd) in &self.linkds {
            linkd.close_port();
        }
    }

    /// Stops control instances, gateways, global caches and service managers, in that order.
    pub fn stop(&self) -> Boxed<'_, ()> {
        Box::pin(async move {
            self.stop_controls().await;
            let stopped = |node: &NodeId| self.plan.progress.line(&format!("{:<17} stopped", node.as_str()));
            // Concurrently, since each waits for its clients to receive the close code.
            let stopping = |linkd: Arc<linkd::Linkd>| node::task::spawn(async move { linkd.stop().await });
            let stops: Vec<_> = self.linkds.iter().map(|(_, linkd)| stopping(linkd.clone())).collect();
            for ((member, _), stop) in self.linkds.iter().zip(stops) {
                // A stop that panicked has stopped too.
                let _ = stop.await;
                member.leave().await;
                stopped(&member.node);
            }
            for (member, server) in &self.global_caches {
                server.stop().await;
                member.leave().await;
                stopped(&member.node);
            }
            for manager in &self.service_managers {
                manager.stop().await;
                stopped(&manager.node);
            }
        })
    }
}

fn listen(addr: SocketAddr) -> Result<(TcpListener, SocketAddr), Error> {
    let listener = Tcp::listen(addr).map_err(Error::port_in_use)?;
    let addr = listener.local_addr().map_err(Error::failed_to("read a listener's address"))?;
    Ok((listener, addr))
}

/// Returns a node's lifecycle. When an operator stops it, that node alone stops and leaves.
fn stop_on_request<F: Future<Output = ()> + Send>(
    service_manager: Directory,
    stop: impl FnOnce() -> F + Send + 'static,
) -> Result<Shutdown, Error> {
    let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).map_err(Error::failed_to("set up a node"))?;
    let requested = shutdown.clone();
    node::task::spawn(async move {
        if let Err(error) = requested.run(|| async {}, || async { Ok(()) }).await {
            tracing::warn!(%error, "failed to stop gracefully; stopping anyway");
        }
        stop().await;
        service_manager.leave().await;
    });
    Ok(shutdown)
}
