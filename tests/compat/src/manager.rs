//! An in-process service manager on a given data directory.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use base::NodeId;
use net::dial::Backoff;
use node::admin::Client;
use node::config::{NodeConfig, Time};
use node::discovery::{Claim, ClaimError, Directory, Join};
use serde_json::Value;
use service_manager::config::StoreKind;
use service_manager::server::Parts;
use service_manager::{ServeError, ServiceManagerConfig};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{CLUSTER, TIMEOUT, retry, single_member};

/// The node ID stored in the fixtures.
pub const NODE: &str = "service-manager-1";

/// A running service manager.
pub struct Manager {
    addr: SocketAddr,
    ops: SocketAddr,
    cancel: CancellationToken,
    task: JoinHandle<Result<(), ServeError>>,
}

impl Manager {
    /// Starts the service. `epoch_start` replaces the wall clock as the lower bound of new epochs.
    pub fn start(store: StoreKind, data_dir: &Path, epoch_start: u64) -> Result<Self> {
        let mut config = ServiceManagerConfig {
            store: Some(store),
            heartbeat: Time::secs(1),
            ttl: Time(TIMEOUT),
            warming: Some(Time::secs(0)),
            offline_linger: Time(Duration::from_millis(100)),
            ..ServiceManagerConfig::default()
        };
        match store {
            StoreKind::Raft => config.raft = single_member(NODE, data_dir)?,
            _ => config.data_dir = data_dir.to_owned(),
        }
        let (addr, ops) = (net::port::reserve()?, net::port::reserve()?);
        let node = NodeConfig { id: NODE.to_owned(), cluster: CLUSTER.to_owned(), ..NodeConfig::default() };
        let parts = Parts { epoch_start, ..Parts::new(&node, Some(net::Tcp::listen(ops)?), None)? };
        let (listener, cancel) = (net::Tcp::listen(addr)?, CancellationToken::new());
        let stop = cancel.clone();
        let task = tokio::spawn(async move { service_manager::run(&config, listener, parts, stop).await });
        Ok(Self { addr, ops, cancel, task })
    }

    /// Connects to the ops port.
    pub async fn admin(&self) -> Result<Client> {
        Ok(Client::connect(&self.ops.to_string()).await?)
    }

    /// Waits until the service has loaded its state, and returns its status.
    ///
    /// # Errors
    /// Returns the service's own error if it fails to open the data directory.
    pub async fn loaded(&mut self) -> Result<Value> {
        let ops = self.ops.to_string();
        let status = retry(async || {
            let status = Client::connect(&ops).await?.status().await?;
            ensure!(status["epoch_max"] != "0" && status["warming"] == false, "not loaded yet: {status}");
            Ok(status)
        });
        tokio::select! {
            biased;
            status = status => status,
            ended = &mut self.task => anyhow::bail!("service manager stopped: {ended:?}"),
        }
    }

    /// Joins as a provider. The client stops together with the service, without deregistering.
    pub fn join(&self, node: &str) -> Result<Directory> {
        let node_config = NodeConfig {
            cluster: CLUSTER.to_owned(),
            host: "host".to_owned(),
            service_manager: vec![self.addr.to_string()],
            ..NodeConfig::default()
        };
        let reconnect = Backoff::new(Duration::from_millis(5), Duration::from_millis(50), 1);
        let join = Join {
            reconnect,
            ..Join::new(&node_config, NodeId::new(node)?, "provider", String::new(), net::Security::Insecure)
        };
        Ok(node::discovery::join(join, self.cancel.child_token()))
    }

    pub async fn stop(self) -> Result<()> {
        self.cancel.cancel();
        Ok(self.task.await??)
    }
}

/// Claims `key` for a day, and returns false if it is held for another value. The day starts again
/// whenever the store is opened, so the claims in a fixture do not expire.
pub async fn claim(client: &Directory, key: &str, value: &str) -> Result<bool> {
    let ttl = Duration::from_secs(24 * 3_600);
    retry(async || {
        let claim = Claim { key: key.to_owned(), value: value.into(), ttl, outlives_node: true };
        match client.claim(claim, TIMEOUT).await {
            Ok(()) => Ok(true),
            Err(ClaimError::Taken) => Ok(false),
            Err(error) => Err(error.into()),
        }
    })
    .await
}
