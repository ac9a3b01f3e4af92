//! Operator commands of the service manager.

use std::sync::Arc;
use std::time::Duration;

use consensus::{Group, KvState};
use node::Shutdown;
use node::admin::{Change, Operate, OperateError, topology_json};
use node::ops::lifecycle_json;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use super::Parts;
use super::session::Input;
use crate::config::StoreKind;
use crate::registry::Status;

/// Timeout of a query to the event loop.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Operator {
    node: String,
    cluster: String,
    store: StoreKind,
    shutdown: Shutdown,
    status: Arc<Mutex<Status>>,
    /// `None` unless the store is Raft.
    group: Option<Group<KvState>>,
    inputs: mpsc::Sender<Input>,
}

impl Operator {
    pub fn new(
        parts: &Parts,
        store: StoreKind,
        status: Arc<Mutex<Status>>,
        group: Option<Group<KvState>>,
        inputs: mpsc::Sender<Input>,
    ) -> Self {
        let (node, cluster) = (parts.node.as_str().to_owned(), parts.cluster.clone());
        Self { node, cluster, store, shutdown: parts.shutdown.clone(), status, group, inputs }
    }
}

impl Operate for Operator {
    fn status(&self) -> Value {
        let status = *self.status.lock();
        json!({
            "role": "directory",
            "node": self.node,
            "cluster": self.cluster,
            "store": self.store.as_str(),
            "revision": status.revision,
            "warming": status.warming,
            "nodes": status.nodes,
            "sessions": status.sessions,
            "services": status.services,
            "claims": status.claims,
            "unreachable": status.unreachable,
            "left_behind": status.left,
            "epoch_max": status.epoch_max.to_string(),
            "raft": self.group.as_ref().map(Group::json),
            "lifecycle": lifecycle_json(self.shutdown.statistics()),
        })
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        let (reply, nodes) = oneshot::channel();
        let asked = async {
            self.inputs.send(Input::Nodes { reply }).await.ok()?;
            nodes.await.ok()
        };
        let nodes = tokio::time::timeout(QUERY_TIMEOUT, asked).await.ok().flatten();
        let leader = self.group.as_ref().and_then(|group| group.status().leader);
        match (nodes, leader.filter(|leader| leader.node != self.node)) {
            (Some(nodes), _) => Ok(topology_json(&nodes)),
            (None, Some(leader)) => Err(OperateError::Refused(format!(
                "only the service manager leader, {}, has the service list; pass its address as \
                     --ops, or that of any linkd, provider or global cache",
                leader.node
            ))),
            (None, None) => {
                Err(OperateError::Busy("no service manager is available to list the nodes".to_owned()))
            }
        }
    }

    async fn group(&self, change: Change) -> Result<Value, OperateError> {
        match &self.group {
            Some(group) => group.operate(change).await,
            None => Err(OperateError::NoGroup),
        }
    }

    fn stop(&self, now: bool) -> bool {
        let already = !self.shutdown.statistics().ready;
        if now {
            self.shutdown.hurry()
        } else {
            self.shutdown.stop()
        }
        already
    }
}
