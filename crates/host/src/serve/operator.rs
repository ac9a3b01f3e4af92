//! The ops port of `serve`. The gateway and the provider are listed as two nodes with this one address.

use node::admin::{
    Backup, Call, CallFailure, Drained, FunctionCall, Kick, Operate, OperateError, RecordFailure,
    RecordRequest, Target,
};
use serde_json::Value;

/// Passes each request to the provider `P` or to the gateway.
pub struct Operator<P> {
    pub(crate) provider: P,
    pub(crate) gateway: linkd::Operator,
    /// Whether a backup of the records includes the console's data.
    pub(crate) shares_storage: bool,
}

impl<P: Operate> Operate for Operator<P> {
    fn status(&self) -> Value {
        let mut status = self.provider.status();
        status["gateway"] = self.gateway.status();
        status["control_in_records"] = self.shares_storage.into();
        status
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        self.gateway.topology().await
    }

    async fn kick(&self, kick: Kick) -> Result<u32, OperateError> {
        self.gateway.kick(kick).await
    }

    async fn lookup(&self, target: Target) -> Result<Value, OperateError> {
        self.gateway.lookup(target).await
    }

    async fn drain(&self, closed: bool) -> Result<Drained, OperateError> {
        self.provider.drain(closed).await
    }

    async fn evacuate(&self, _: std::time::Duration) -> Result<(), OperateError> {
        Err(OperateError::Refused(
            "`serve` has no other node to move sessions to; drain it without --move".to_owned(),
        ))
    }

    async fn call(&self, call: Call) -> Result<Result<String, CallFailure>, OperateError> {
        self.provider.call(call).await
    }

    fn functions(&self) -> Result<Value, OperateError> {
        self.provider.functions()
    }

    async fn call_function(
        &self,
        call: FunctionCall,
        operator: String,
    ) -> Result<Result<String, CallFailure>, OperateError> {
        self.provider.call_function(call, operator).await
    }

    async fn table(&self, request: RecordRequest) -> Result<Value, RecordFailure> {
        self.provider.table(request).await
    }

    fn backup(&self) -> Result<Backup, OperateError> {
        self.provider.backup()
    }

    fn stop(&self, now: bool) -> bool {
        self.provider.stop(now)
    }
}
