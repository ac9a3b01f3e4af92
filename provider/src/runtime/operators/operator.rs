//! The operations that a provider offers on its ops port.

use std::time::Duration;

use node::Directory;
use node::admin::{
    Backup, Call, CallFailure, Drained, FunctionCall, Operate, OperateError, RecordFailure, RecordRequest,
    topology_json,
};
use serde_json::{Value, json};

use super::functions::ops_port;
use crate::runtime::serving::handle::Status;

/// How long linkds have to acknowledge a drain; shorter than the operator's timeout.
const ACKNOWLEDGED: Duration = Duration::from_secs(3);

/// Implements a provider's operations for its ops port.
pub struct Operator {
    /// The provider to operate.
    pub status: Status,
    /// The service-manager client, for the topology.
    pub directory: Directory,
}

impl Operate for Operator {
    fn status(&self) -> Value {
        self.status.status()
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        Ok(topology_json(&self.directory.nodes().await))
    }

    async fn drain(&self, closed: bool) -> Result<Drained, OperateError> {
        let acks = self.status.set_disabled(closed, ACKNOWLEDGED).await;
        let failed = acks.failed.into_iter().map(|(node, error)| (node.to_string(), error.to_string()));
        Ok(Drained {
            acknowledged: u32::try_from(acks.workers).unwrap_or(u32::MAX),
            failed: failed.collect(),
        })
    }

    async fn evacuate(&self, _: Duration) -> Result<(), OperateError> {
        // The request is repeated, so a linkd that has not acknowledged shows in the progress.
        self.status.move_sessions(ACKNOWLEDGED).await;
        Ok(())
    }

    async fn announce_stop(&self) {
        self.status.notify_players();
        // A disabled provider takes no sessions from the others when they stop.
        self.status.set_disabled(true, ACKNOWLEDGED).await;
    }

    async fn call(&self, call: Call) -> Result<Result<String, CallFailure>, OperateError> {
        Ok(self.status.call(call).await)
    }

    fn functions(&self) -> Result<Value, OperateError> {
        Ok(json!(ops_port::functions(&self.status)))
    }

    async fn call_function(
        &self,
        call: FunctionCall,
        operator: String,
    ) -> Result<Result<String, CallFailure>, OperateError> {
        Ok(ops_port::call(&self.status, call, &operator).await)
    }

    async fn table(&self, request: RecordRequest) -> Result<Value, RecordFailure> {
        self.status.record(request).await
    }

    fn backup(&self) -> Result<Backup, OperateError> {
        let why = "this provider has no embedded store; back up a database server with its own tools";
        let chunks =
            self.status.parts.records.get().and_then(|records| records.backend().upgrade()?.backup());
        chunks.map(Backup::new).ok_or_else(|| OperateError::Refused(why.to_owned()))
    }

    fn stop(&self, now: bool) -> bool {
        self.status.stop(now)
    }
}
