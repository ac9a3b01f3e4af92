//! The ops port's view of an instance: its status, its backup and its stop.

use std::sync::Arc;

use net::hello::Role;
use node::Shutdown;
use node::admin::{Backup, Operate, OperateError};
use serde_json::{Value, json};

use super::Instance;

/// Handles the operator API of a control instance.
#[derive(Clone)]
pub struct Operator {
    pub instance: Arc<Instance>,
    pub shutdown: Shutdown,
}

impl Operate for Operator {
    fn status(&self) -> Value {
        let (instance, cluster) = (&self.instance, self.instance.cluster());
        json!({
            "role": Role::Control.as_str(),
            "node": cluster.instance(),
            "http": instance.http_addr(),
            "agents": instance.agent_addr(),
            "mesh": cluster.mesh_addr(),
            "warnings": cluster.warnings(),
            "lifecycle": node::ops::lifecycle_json(self.shutdown.statistics()),
        })
    }

    fn backup(&self) -> Result<Backup, OperateError> {
        let why = "the control plane's store is on a server; back it up with that server's tools, and pass --no-control";
        let chunks = self.instance.cluster().store().backup();
        chunks.map(Backup::new).ok_or_else(|| OperateError::Refused(why.to_owned()))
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
