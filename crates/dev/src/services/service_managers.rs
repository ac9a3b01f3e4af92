//! The service managers of the cluster: a single in-memory node or a Raft group.

use std::net::SocketAddr;

use base::NodeId;
use net::hello::Role;
use node::config::{NodeConfig, RaftConfig, Time};
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;
use service_manager::server::Parts;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::{Services, listen};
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
    pub(super) fn start_service_managers(&mut self) -> Result<(), Error> {
        let (count, ports) = (self.plan.service_managers, self.plan.ports);
        let group = self.raft_group((0..count).map(|at| (name(at), ports.directory_raft(at))).collect())?;
        let listeners = (0..count).map(|at| listen(ports.directory(at))).collect::<Result<Vec<_>, _>>()?;
        self.config.directory = listeners.iter().map(|(_, addr)| addr.to_string()).collect();
        for (instance, listening) in (0..count).zip(listeners) {
            let started =
                self.start_service_manager(instance, group.get(usize::from(instance)), listening)?;
            self.service_managers.push(started);
        }
        Ok(())
    }

    fn start_service_manager(
        &self,
        instance: u16,
        raft: Option<&RaftConfig>,
        (listener, addr): (TcpListener, SocketAddr),
    ) -> Result<ServiceManager, Error> {
        let config = NodeConfig { id: name(instance), ..self.config.clone() };
        let (ops_listener, ops_addr) = listen(self.plan.ports.directory_ops(instance))?;
        let parts = Parts::new(&config, Some(ops_listener), self.metrics.clone());
        let mut parts = parts.map_err(Error::failed_to("start the service manager"))?;
        let node = parts.node.clone();
        parts.security = self.security(&config, Role::Directory, &node, &parts.readiness)?;
        let settings = ServiceManagerConfig {
            heartbeat: Time::secs(1),
            ttl: self.plan.node_ttl,
            warming: Some(Time::millis(0)),
            store: raft.map_or(StoreKind::Memory, |_| StoreKind::Raft),
            raft: raft.cloned().unwrap_or_default(),
            ..ServiceManagerConfig::default()
        };
        let (cancel, ended) = (CancellationToken::new(), CancellationToken::new());
        let (stop, ends) = (cancel.clone(), ended.clone().drop_guard());
        node::task::spawn(async move {
            let _ends = ends;
            if let Err(error) = service_manager::run(&settings, listener, parts, stop).await {
                tracing::error!(%error, "the service manager failed; restart the cluster");
            }
        });
        self.plan.progress.line(&format!("{:<17} ready   {addr}  ops {ops_addr}", node.as_str()));
        Ok(ServiceManager { node, ops_addr, cancel, ended })
    }
}

fn name(instance: u16) -> String {
    format!("service-manager-{}", instance + 1)
}
