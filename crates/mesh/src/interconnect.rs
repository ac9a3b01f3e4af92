//! The interface for forwarding operators' requests to other nodes: a peer list and calls by name. The mesh
//! implements it, and tests can fake it.

use std::future::Future;
use std::time::Duration;

use base::NodeId;

use crate::error::Error;
use crate::handle::{Mesh, Node};

/// The nodes that can be reached, as an operator's tool sees them.
pub trait Interconnect: Send + Sync + 'static {
    /// Calls `method` of `service` at `node`, which may be this one. Arguments and result are JSON, and the
    /// method must be [operable](crate::Service::operable). `timeout`: 1 ms to 5 min.
    ///
    /// # Errors
    ///
    /// The node is unreachable, has no such method, or the method failed. After [`Error::Timeout`] and
    /// [`Error::Lost`] the outcome is unknown.
    fn forward(
        &self,
        node: &NodeId,
        service: &str,
        method: &str,
        json: &str,
        timeout: Duration,
    ) -> impl Future<Output = Result<String, Error>> + Send;

    /// The nodes that are known, without this one and in the order of their ids; removed ones among them.
    fn peers(&self) -> Vec<Node>;
}

impl Interconnect for Mesh {
    async fn forward(
        &self,
        node: &NodeId,
        service: &str,
        method: &str,
        json: &str,
        timeout: Duration,
    ) -> Result<String, Error> {
        // The node prefix keeps a service name with a colon from selecting another node.
        self.call_json(&format!("{node}:{service}"), method, json, timeout).await
    }

    fn peers(&self) -> Vec<Node> {
        self.nodes()
    }
}
