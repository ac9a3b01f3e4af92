//! The operator API before a role has started. Until the service manager admits the node, the ops port
//! reports that it is waiting and can stop it.

use std::sync::{Arc, OnceLock};

use base::NodeId;
use net::hello::Role;
use serde_json::{Value, json};

use super::lifecycle_json;
use crate::admin::Operate;
use crate::clock::unix_micros;
use crate::shutdown::Shutdown;

/// The service manager's name in `waiting_for`.
const SERVICE_MANAGER: &str = "directory";

/// The role behind the ops port, set once it has started.
pub struct RoleSlot<O> {
    serving: OnceLock<Arc<O>>,
    /// `None`: it serves from the beginning.
    waiting: Option<Waiting>,
    /// Unix time in microseconds. It distinguishes the starts of a service manager, which has no epoch.
    started_at: u64,
}

/// A node that is waiting for the service manager.
struct Waiting {
    node: NodeId,
    role: Role,
    shutdown: Shutdown,
    waits_for: &'static str,
}

impl<O: Operate> RoleSlot<O> {
    /// Creates a slot for a role that has not started.
    pub fn new(node: NodeId, role: Role, shutdown: Shutdown) -> Self {
        let waiting = Some(Waiting { node, role, shutdown, waits_for: SERVICE_MANAGER });
        Self { serving: OnceLock::new(), waiting, started_at: unix_micros() }
    }

    /// Names another cause of the wait than the service manager.
    pub fn waiting_for(mut self, cause: &'static str) -> Self {
        self.waiting = self.waiting.map(|waiting| Waiting { waits_for: cause, ..waiting });
        self
    }

    /// Wraps a role that is already serving.
    pub fn there(operate: Arc<O>) -> Self {
        Self { serving: OnceLock::from(operate), waiting: None, started_at: unix_micros() }
    }

    /// From now on operators reach the role. Only the first one counts.
    pub fn serve(&self, operate: O) {
        let _ = self.serving.set(Arc::new(operate));
    }

    /// The role, once it serves.
    pub fn get(&self) -> Option<&O> {
        self.serving.get().map(Arc::as_ref)
    }

    /// Returns the reason to refuse an operator's request before the role has started.
    pub(crate) fn why_waiting(&self) -> String {
        match self.waiting.as_ref().map_or(SERVICE_MANAGER, |waiting| waiting.waits_for) {
            SERVICE_MANAGER => "this node has not registered with the service manager yet".to_owned(),
            cause => format!("this process is a standby, or still waits for its {cause}; use the active one"),
        }
    }

    /// Returns the role's status, or that the node is waiting.
    pub fn status(&self) -> Value {
        let mut status = match (self.get(), &self.waiting) {
            (Some(role), _) => role.status(),
            (None, Some(Waiting { node, role, shutdown, waits_for })) => json!({
                "role": role.as_str(),
                "node": node.as_str(),
                "waiting_for": waits_for,
                "lifecycle": lifecycle_json(shutdown.statistics()),
            }),
            (None, None) => Value::Null,
        };
        if let Some(fields) = status.as_object_mut() {
            fields.insert("started_at".to_owned(), self.started_at.to_string().into());
            fields.insert("linkstead_version".to_owned(), crate::telemetry::BUILD.version.into());
            fields.insert("linkstead_commit".to_owned(), crate::telemetry::commit().into());
        }
        status
    }

    /// Like [`Operate::stop`]. A waiting node stops immediately.
    pub fn stop(&self, now: bool) -> bool {
        match (self.get(), &self.waiting) {
            (Some(role), _) => role.stop(now),
            (None, Some(Waiting { shutdown, .. })) => {
                let already = !shutdown.statistics().ready;
                shutdown.stop();
                already
            }
            (None, None) => false,
        }
    }
}
