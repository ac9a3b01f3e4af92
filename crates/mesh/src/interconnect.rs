//! What somebody needs of other nodes who only hands on what operators ask: who is there, and a call by name. The mesh is one;
//! a test has one that says what it likes.

use std::future::Future;
use std::time::Duration;

use base::NodeId;

use crate::error::Error;
use crate::handle::{Mesh, Node};

/// The nodes that can be reached, as an operator's tool sees them.
pub trait Interconnect: Send + Sync + 'static {
    /// Calls `method` of `service` at `node`, which may be this one. Arguments and result are JSON, and the method must be
    /// [operable](crate::Service::operable). `timeout`: 1 ms to 5 min.
    ///
    /// Errors: the node can't be reached, and how it is; it has no such method; what the method said; and
    /// [`Error::Timeout`] and [`Error::Lost`], of which the outcome is unknown.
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
        // With the node's name no other node is ever meant, whatever the service is called.
        self.call_json(&format!("{node}:{service}"), method, json, timeout).await
    }

    fn peers(&self) -> Vec<Node> {
        self.nodes()
    }
}
