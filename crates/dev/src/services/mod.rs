//! Starts and stops every node of a cluster except its providers.

mod controls;
mod global_caches;
mod instances;
mod linkds;
mod raft_group;
mod restarts;
mod service_managers;
mod setup;

use std::net::SocketAddr;
use std::sync::Arc;

use base::{LinkSid, NodeId};
use linkd::router::SessionSelector;
use net::Tcp;
use net::hello::Role;
use node::config::{NodeConfig, Reconnect, Time};
use node::task::Boxed;
use node::telemetry;
use tempfile::TempDir;
use tokio::net::TcpListener;

use crate::{Error, Member, Plan};
use global_caches::GlobalCache;
use instances::Instances;
use linkds::Gateway;
use service_managers::ServiceManager;
use setup::Setup;

/// The running service managers, global caches, gateways and control instances.
pub struct Services {
    setup: Setup,
    service_managers: Instances<ServiceManager>,
    global_caches: Instances<GlobalCache>,
    linkds: Instances<Gateway>,
    quic_certificate_hash: Option<String>,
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
                service_manager: Vec::new(),
                ..NodeConfig::default()
            };
            config.stop.propagation = Time::millis(0);
            let metrics = plan.metrics.then(telemetry::metrics).transpose();
            let mut services = Self {
                setup: Setup {
                    metrics: metrics.map_err(Error::failed_to("set up metrics"))?,
                    plan,
                    config,
                    is_restart: false,
                },
                service_managers: Instances::default(),
                global_caches: Instances::default(),
                linkds: Instances::default(),
                quic_certificate_hash: None,
                controls: Vec::new(),
                raft_dir: None,
            };
            services.start_service_managers().await?;
            services.start_global_caches().await?;
            for instance in 0..services.setup.plan.linkds {
                services.start_linkd(instance).await?;
            }

            let first = services.linkds.get(0);
            services.quic_certificate_hash =
                first.and_then(|it| Some(it.linkd.quic_certificate_hash()?.to_owned()));
            Ok(services)
        })
    }

    pub fn plan(&self) -> &Plan {
        &self.setup.plan
    }

    /// Binds the ops port of a new node and joins it to the service manager.
    ///
    /// # Errors
    ///
    /// Fails if the port is in use.
    pub fn join(&self, name: &str, role: Role, ops: SocketAddr) -> Result<Member, Error> {
        self.setup.join(name, role, ops)
    }

    /// Returns the gateways' TCP addresses.
    pub fn client_addrs(&self) -> Vec<String> {
        self.linkds.all().map(|gateway| gateway.linkd.client_addr.to_string()).collect()
    }

    /// Returns the gateways' WebSocket addresses.
    pub fn ws_addrs(&self) -> Vec<SocketAddr> {
        self.linkds.all().filter_map(|gateway| gateway.linkd.ws_addr).collect()
    }

    /// Returns the hash of the gateways' temporary certificate, if they accept QUIC.
    pub fn quic_certificate_hash(&self) -> Option<&str> {
        self.quic_certificate_hash.as_deref()
    }

    /// Returns the ops address of the first service manager.
    pub fn ops_addr(&self) -> Option<SocketAddr> {
        self.service_managers.get(0).map(|manager| manager.ops_addr)
    }

    /// Waits until the gateways have handled the socket events that occurred before this call.
    pub async fn poll_linkds(&self) {
        for gateway in self.linkds.all() {
            // A worker may answer the first request before the events of the same poll.
            for _ in 0..2 {
                gateway.linkd.lookup(SessionSelector::Sid(LinkSid(0))).await;
            }
        }
    }

    /// Stops the gateway with this TCP address.
    pub async fn stop_linkd(&self, addr: &str) {
        if let Some(gateway) = self.gateway_at(addr) {
            gateway.linkd.stop().await;
            gateway.member.leave().await;
        }
    }

    /// Waits until every gateway and one service manager have stopped, which is how `stop --all` ends.
    pub async fn stopped_by_operator(&self) {
        for gateway in self.linkds.all() {
            gateway.member.stopped().await;
        }
        let managers = self.service_managers.all().map(|manager| manager.ended.clone().cancelled_owned());
        managers.collect::<tokio::task::JoinSet<()>>().join_next().await;
    }

    /// Begins to accept the clients that [`Plan::holds_clients`] has kept waiting.
    pub fn open_ports(&self) {
        for gateway in self.linkds.all() {
            gateway.linkd.open_ports();
        }
    }

    /// Stops accepting clients. Existing sessions continue.
    pub fn close_ports(&self) {
        for gateway in self.linkds.all() {
            gateway.linkd.close_port();
        }
    }

    /// Stops control instances, gateways, global caches and service managers, in that order.
    pub fn stop(&self) -> Boxed<'_, ()> {
        Box::pin(async move {
            self.stop_controls().await;
            let stopped =
                |node: &NodeId| self.setup.plan.progress.line(&format!("{:<17} stopped", node.as_str()));
            // Concurrently, since each waits for its clients to receive the close code.
            let stopping = |linkd: Arc<linkd::Linkd>| node::task::spawn(async move { linkd.stop().await });
            let stops: Vec<_> = self.linkds.all().map(|gateway| stopping(gateway.linkd.clone())).collect();
            for (gateway, stop) in self.linkds.all().zip(stops) {
                // A stop that panicked has stopped too.
                let _ = stop.await;
                gateway.member.leave().await;
                stopped(&gateway.member.node);
            }
            for cache in self.global_caches.all() {
                cache.server.stop().await;
                cache.member.leave().await;
                stopped(&cache.member.node);
            }
            for manager in self.service_managers.all() {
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
