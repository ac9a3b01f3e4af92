//! The service managers of `up`: a single in-memory node or a Raft group.

use std::net::SocketAddr;

use anyhow::Context;
use net::hello::Role;
use node::config::{NodeConfig, RaftConfig, Time};
use node::telemetry;
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::{Cluster, NodeParts, listen};
use crate::Failed;
use crate::up::Progress;

pub(super) type Serving = JoinHandle<Result<(), service_manager::ServeError>>;

impl Cluster {
    /// Starts the service managers and gives all their addresses to the other nodes.
    pub(super) fn start_service_managers(
        &mut self,
        service_managers: u16,
        progress: Progress,
    ) -> Result<(), Failed> {
        let ports = self.ports;
        let name = |at| format!("service-manager-{}", at + 1);
        let group =
            self.group((0..service_managers).map(|at| (name(at), ports.directory_raft(at))).collect())?;
        let mut listeners = Vec::new();
        for instance in 0..service_managers {
            let (listener, addr) = listen(ports.directory(instance))?;
            self.config.directory.push(addr.to_string());
            listeners.push((listener, addr));
        }
        for (instance, listening) in (0..service_managers).zip(listeners) {
            let config = NodeConfig { id: name(instance), ..self.config.clone() };
            let raft = group.get(usize::from(instance));
            let started = self.start_service_manager(
                &config,
                raft,
                listening,
                ports.directory_ops(instance),
                progress,
            )?;
            self.service_managers.push(started);
        }
        Ok(())
    }

    fn start_service_manager(
        &self,
        config: &NodeConfig,
        raft: Option<&RaftConfig>,
        (listener, addr): (TcpListener, SocketAddr),
        ops: SocketAddr,
        progress: Progress,
    ) -> Result<(NodeParts, Serving), Failed> {
        let (ops_listener, ops_addr) = listen(ops)?;
        let metrics = telemetry::metrics().context("failed to set up metrics")?;
        let parts = service_manager::server::Parts::new(config, Some(ops_listener), Some(metrics));
        let mut parts = parts.context("failed to start the service manager")?;
        let (node, cancel) = (parts.node.clone(), CancellationToken::new());
        let proven = self.certs.prove(config, Role::Directory, &node)?;
        let (security, readiness) = (proven.security.clone(), parts.readiness.clone());
        parts.security = security.clone();
        drop(proven.keep(readiness.clone()));
        let settings = ServiceManagerConfig {
            heartbeat: Time::secs(1),
            ttl: Time::secs(3),
            warming: Some(Time::millis(0)),
            store: raft.map_or(StoreKind::Memory, |_| StoreKind::Raft),
            raft: raft.cloned().unwrap_or_default(),
            ..ServiceManagerConfig::default()
        };
        let stop = cancel.clone();
        let over = tokio::spawn(async move { service_manager::run(&settings, listener, parts, stop).await });
        progress.line(&format!("{node:<17} ready   {addr}  ops {ops_addr}"));
        Ok((NodeParts { node, directory: None, ops_addr, security, readiness, cancel }, over))
    }
}
