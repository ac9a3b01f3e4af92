//! Calls game-master functions in a test cluster, without a control instance.

use agent::protocol::Caller;
use serde_json::Value;

use super::{Cluster, Failure, Result};
use engine::gm::FunctionCall;

impl Cluster {
    /// Calls a game-master function on the first running provider, as the operator `test`. Await the call for its
    /// result. [`Running::call_function`](engine::embedding::Running::call_function) takes another provider, operator or key.
    ///
    /// # Errors
    ///
    /// Fails if no provider is running.
    pub fn call_function(&self, id: &str, arguments: Value) -> Result<FunctionCall> {
        let host = self.running().next().ok_or_else(|| Failure::new("no provider is running"))?;
        let key = format!("test-{}", net::machine::random_number());
        Ok(host.running.call_function(id, arguments, Caller::new("test"), &key))
    }
}
