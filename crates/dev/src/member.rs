//! The state that every node of the cluster has.

use std::net::SocketAddr;
use std::sync::Arc;

use base::NodeId;
use net::Security;
use node::admin::Operate;
use node::ops::{self, Ops, Readiness};
use node::telemetry::Metrics;
use node::{Directory, Shutdown};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// A node that has joined the service manager.
pub struct Member {
    pub node: NodeId,
    pub directory: Directory,
    pub ops_addr: SocketAddr,
    pub security: Security,
    /// Stops the ops server and the membership.
    pub cancel: CancellationToken,
    pub(crate) readiness: Readiness,
    pub(crate) metrics: Option<Metrics>,
    /// `None` until the node has started.
    pub(crate) shutdown: Option<Shutdown>,
    /// `None` once it is served.
    pub(crate) ops_listener: Option<TcpListener>,
}

impl Member {
    /// Serves the ops port until the node leaves.
    pub fn serve_ops<O: Operate>(&mut self, shutdown: Shutdown, operator: O) {
        self.shutdown = Some(shutdown.clone());
        let Some(listener) = self.ops_listener.take() else { return };
        let ops = Ops { shutdown, readiness: self.readiness.clone(), metrics: self.metrics.clone() };
        node::task::spawn(ops::serve(listener, ops, Arc::new(operator), self.cancel.clone()));
    }

    /// Waits until an operator has stopped the node.
    pub(crate) async fn stopped(&self) {
        match &self.shutdown {
            Some(shutdown) => shutdown.closed().cancelled().await,
            None => std::future::pending().await,
        }
    }

    /// Deregisters from the service manager and closes the ops port.
    pub async fn leave(&self) {
        self.directory.leave().await;
        self.cancel.cancel();
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}
