//! Runs the provider's agent. It runs on the supervisor thread, so overloaded workers delay no heartbeat.

use std::sync::Arc;
use std::time::Duration;

use agent::protocol::{Function, Sample, Scope};
use agent::{Agent, Call, Host, Settings};
use net::InOrder;
use serde_json::{Value, json};

use crate::functions::call::{GmCall, Task};
use crate::functions::entry::Reply;
use crate::runtime::building::parts::Parts;
use crate::runtime::serving::handle::{Running, Status};

/// A running agent.
pub(crate) struct Connection {
    agent: Agent,
    parts: Arc<Parts>,
}

struct ProviderHost(Status);

impl Connection {
    pub fn start(status: Status, scope: Scope) -> Self {
        let (parts, common) = (status.parts.clone(), status.parts.common.clone());
        let settings = Settings {
            address: common.config.control.address.clone(),
            scope: scope.clone(),
            version: common.config.version().to_string(),
            heartbeat: common.config.control.heartbeat.0,
            cluster: common.identity.cluster.clone(),
            node: common.identity.node.clone(),
            epoch: common.identity.epoch,
            security: common.security.clone(),
        };
        // The first reading starts the recording.
        common.metrics.recent_latency.take();
        let agent = Agent::start(settings, Arc::new(ProviderHost(status)));
        parts.agent.send_replace(Some((agent.clone(), scope)));
        Self { agent, parts }
    }

    /// Ends the running tasks and disconnects, within `limit`.
    pub async fn stop(&self, limit: Duration) {
        if tokio::time::timeout(limit, self.agent.stop(limit / 2)).await.is_err() {
            tracing::warn!("timed out disconnecting from the control plane; continuing the shutdown");
        }
    }
}

impl Drop for Connection {
    /// The agent refers to the parts.
    fn drop(&mut self) {
        self.parts.agent.send_replace(None);
    }
}

impl Host for ProviderHost {
    fn functions(&self) -> Vec<Function> {
        self.0.functions()
    }

    fn sample(&self) -> Sample {
        let Parts { common, gateways, matches, .. } = &*self.0.parts;
        let mut sample = Sample::default();
        sample.players = gateways.conns.all().iter().map(|conn| conn.session_count() as u64).sum();
        sample.requests = common.metrics.requests.get();
        sample.errors = common.metrics.errors.get();
        sample.shed = common.metrics.shed_total();
        [sample.p50_us, sample.p99_us] = common.metrics.recent_latency.take();
        sample.overload = common.gauge.pressure() as u8;
        sample.matches = matches.hosted().into();
        sample.draining = gateways.is_disabled();
        sample
    }

    fn storage_id(&self) -> Option<String> {
        let records = self.0.parts.records.get().filter(|records| records.is_shared())?;
        Some(format!("{:032x}", records.backend().upgrade()?.id()?.0))
    }

    fn run(&self, call: Call) -> Reply {
        let context = GmCall::new(call.caller, call.idempotency_key, call.task.map(Task::Control));
        let started = self.0.start_function(&call.function, call.arguments, context);
        started.unwrap_or_else(|failure| Box::pin(std::future::ready(Err(failure))))
    }
}

impl Running {
    /// Waits until the provider has registered with a control instance. Returns at once if
    /// `provider.control.address` is not set.
    pub async fn control_registered(&self) {
        if self.parts.common.config.control.address.is_empty() {
            return;
        }
        let started = self
            .parts
            .agent
            .subscribe()
            .wait_for(Option::is_some)
            .in_order()
            .await
            .ok()
            .and_then(|it| it.clone());
        if let Some((agent, _)) = started {
            agent.registered().await;
        }
    }
}

/// Returns `control` for `/status`; `null` without an agent.
pub(crate) fn status(parts: &Parts) -> Value {
    let Some((agent, Scope { game, env })) = parts.agent.borrow().clone() else { return Value::Null };
    json!({ "address": parts.common.config.control.address, "game": game, "env": env, "owner": agent.owner() })
}
