//! The service managers of the cluster: a single in-memory node or a Raft group.

use std::net::SocketAddr;

use base::NodeId;
use net::Network;
use net::machine::Listener;
use node::config::{NodeConfig, RaftConfig, Time};
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;
use service_manager::server::Parts;
use tokio_util::sync::CancellationToken;

use super::{Services, Setup};
use crate::Error;

/// A running service manager.
pub(super) struct ServiceManager {
    pub node: NodeId,
    pub ops_addr: SocketAddr,
    cancel: CancellationToken,
    pub ended: CancellationToken,
}

impl ServiceManager {
    pub async fn stop(&self) {
        self.cancel.cancel();
        self.ended.cancelled().await;
    }
}

impl Drop for ServiceManager {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

impl Services {
    /// Starts the service managers and gives all their addresses to the other nodes.
    pub(super) async fn start_service_managers(&mut self) -> Result<(), Error> {
        let (count, ports) = (self.setup.plan.service_managers, self.setup.plan.ports);
        let group = self.raft_group((0..count).map(|at| (name(at), ports.directory_raft(at))).collect())?;

        let mut listeners = Vec::new();
        for instance in 0..count {
            let listen =
                async move { Network::listen(ports.directory(instance)).map_err(Error::port_in_use) };
            let listener = self.setup.on(&name(instance), listen).await?;
            let addr = listener.local_addr().map_err(Error::failed_to("read a listener's address"))?;
            self.setup.config.service_manager.push(addr.to_string());
            listeners.push(listener);
        }

        for (instance, listener) in (0..count).zip(listeners) {
            let raft = group.get(usize::from(instance)).cloned();
            let setup = self.setup.clone();
            let start = async move { setup.start_service_manager(instance, raft.as_ref(), listener).await };
            self.service_managers.set(instance, self.setup.on(&name(instance), start).await?);
        }
        Ok(())
    }
}

impl Setup {
    pub(super) async fn start_service_manager(
        &self,
        instance: u16,
        raft: Option<&RaftConfig>,
        listener: Listener,
    ) -> Result<ServiceManager, Error> {
        let addr = &self.config.service_manager[usize::from(instance)];
        let config = NodeConfig { id: name(instance), ..self.config.clone() };
        let (ops_listener, ops_addr) = self.listen_for_ops(self.plan.ports.directory_ops(instance))?;
        let parts = Parts::new(&config, ops_listener, self.metrics.clone());
        let parts = parts.map_err(Error::failed_to("start the service manager"))?;
        let node = parts.node.clone();
        let defaults = ServiceManagerConfig::default();
        let is_simulated = self.plan.simulation.is_some();
        let settings = ServiceManagerConfig {
            heartbeat: if is_simulated { defaults.heartbeat } else { Time::secs(1) },
            ttl: if is_simulated { defaults.ttl } else { self.plan.node_ttl },
            warming: (!self.is_restart).then_some(Time::millis(0)),
            store: Some(raft.map_or(StoreKind::Memory, |_| StoreKind::Raft)),
            raft: raft.cloned().unwrap_or_default(),
            ..defaults
        };

        let cancel = CancellationToken::new();
        let running = service_manager::launch(settings, listener, parts, None, cancel.clone()).await?;
        let ended = CancellationToken::new();
        let ends = ended.clone().drop_guard();
        node::task::spawn(async move {
            let _ends = ends;
            if let Err(error) = running.await {
                tracing::error!(%error, "the service manager failed; restart the cluster");
            }
        });
        self.plan.progress.line(&format!("{:<17} ready   {addr}  ops {ops_addr}", node.as_str()));
        Ok(ServiceManager { node, ops_addr, cancel, ended })
    }
}

pub(super) fn name(instance: u16) -> String {
    format!("service-manager-{}", instance + 1)
}
