//! Operator commands for a member.

use std::time::Duration;

use node::admin::{Change, OperateError};
use serde_json::{Value, json};

use super::{Error, Group, Status};
use crate::machine::Machine;
use crate::types::Member;

/// How long a snapshot may take to be written.
const SNAPSHOT: Duration = Duration::from_secs(120);

impl<M: Machine> Group<M> {
    /// The member's section of its node's `/status`.
    pub fn json(&self) -> Value {
        let mut shown = self.status().json();
        shown["snapshot_file"] = json!(self.0.replica.snapshot_path());
        shown["waits"] = json!(self.0.view.waits().map(|why| why.to_string()));
        let health = self.health();
        shown["silent"] = json!(health.silent);
        shown["disk_full"] = json!(health.disk_full);
        shown
    }

    /// Executes an operator command and returns the new status.
    pub async fn operate(&self, change: Change) -> Result<Value, OperateError> {
        let done = match change {
            Change::Add { node, address } => self.add(Member { node: node.to_string(), address }).await,
            Change::Remove(node) => self.remove(&node).await,
            Change::Transfer(node) => self.transfer(&node).await,
            Change::Snapshot => self.write_snapshot().await,
        };
        match done {
            Ok(()) => Ok(self.json()),
            Err(error @ (Error::Busy | Error::NoQuorum)) => Err(OperateError::Busy(error.to_string())),
            Err(error) => Err(OperateError::Refused(error.to_string())),
        }
    }

    /// Returns when everything that is applied now is in a snapshot.
    async fn write_snapshot(&self) -> Result<(), Error> {
        let Status { applied: wanted, snapshot, .. } = self.status();
        // A second snapshot of the same entry would remove the file that the reply names.
        if snapshot >= wanted {
            return Ok(());
        }

        self.snapshot().await?;
        let written =
            self.wait(SNAPSHOT, |status| status.snapshot >= wanted || status.failed.is_some()).await;
        match written {
            Ok(status) => status.failed.map_or(Ok(()), |why| Err(Error::Stopped(why))),
            Err(_) => Err(Error::Refused(format!("no snapshot was written within {} s", SNAPSHOT.as_secs()))),
        }
    }
}
