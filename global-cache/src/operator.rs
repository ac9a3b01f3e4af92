//! Operator commands of the global cache.

use std::sync::Arc;

use base::NodeId;
use consensus::Group;
use node::admin::{Change, Operate, OperateError, topology_json};
use node::ops::lifecycle_json;
use node::{Directory, Shutdown};
use serde_json::{Value, json};

use crate::server::{Moved, NoAnswer, NotMoved, Server};
use crate::show;
use crate::slots::Slots;

/// The global cache's handler for its ops port.
#[derive(Debug, Clone)]
pub struct Operator {
    pub node: NodeId,
    pub server: Arc<Server>,
    pub directory: Directory,
    pub shutdown: Shutdown,
}

impl Operate for Operator {
    fn status(&self) -> Value {
        let (status, counts) = (self.server.status(), self.server.status().counts);
        json!({
            "node": self.node.as_str(),
            "role": "arbiter",
            "epoch": self.server.epoch.to_string(),
            "addr": self.server.addr.to_string(),
            "sessions": status.sessions,
            "records": status.keys,
            "waited_for": status.waited_for,
            "warming": status.warming,
            "opens_after_ms": if status.warming { self.server.opens_after().as_millis() } else { 0 },
            "raft": self.server.group().map(Group::json),
            "slots": self.server.slots().borrow().as_ref().map(ToString::to_string),
            "counts": {
                "granted": counts.granted,
                "denied": counts.denied,
                "reduces": counts.reduces,
                "late": counts.late,
                "evicted": counts.evicted,
            },
            "lifecycle": lifecycle_json(self.shutdown.statistics()),
        })
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        Ok(topology_json(&self.directory.nodes().await))
    }

    async fn locks(&self, count: usize) -> Result<Value, OperateError> {
        let locks = self.server.locks(count).await.map_err(busy)?;
        Ok(locks.iter().map(show::lock).collect())
    }

    async fn record(&self, key: Vec<u8>) -> Result<Value, OperateError> {
        let record = self.server.record(key.clone()).await.map_err(busy)?;
        Ok(show::record(&key, &record))
    }

    async fn move_slots(&self, slots: &str, group: &str) -> Result<Value, OperateError> {
        let slots = slots.parse::<Slots>().map_err(|error| OperateError::Refused(error.to_string()))?;
        match self.server.move_slots(&slots, group).await {
            Ok(Moved { slots, longest }) => Ok(json!({ "moved": slots, "longest_ms": longest.as_millis() })),
            Err(error @ NotMoved::Busy) => Err(OperateError::Busy(error.to_string())),
            Err(error) => Err(OperateError::Refused(error.to_string())),
        }
    }

    async fn group(&self, change: Change) -> Result<Value, OperateError> {
        match self.server.group() {
            Some(group) => group.operate(change).await,
            None => Err(OperateError::NoGroup),
        }
    }

    fn stop(&self, now: bool) -> bool {
        let already = !self.shutdown.statistics().ready;
        self.shutdown.stop();
        if now {
            self.shutdown.hurry();
        }
        already
    }
}

fn busy(error: NoAnswer) -> OperateError {
    OperateError::Busy(error.to_string())
}
