//! Allows the commit log only while every provider that the service manager lists can apply one. The storage itself
//! keeps out the providers that start later.

use std::sync::Arc;

use net::hello::Role;
use node::discovery::{NodeInfo, by_node};
use node::{Directory, Services};
use parking_lot::Mutex;
use tables::Db;

/// Metadata key for a provider's server id, on each of its modules.
pub(crate) const EXTRA_SERVER: &str = "server_id";
/// Metadata key of a provider that can apply commit logs.
pub(crate) const EXTRA_COMMIT_LOG: &str = "commit_log";

pub(super) struct LogGate {
    service_manager: Directory,
    /// The list that was last examined.
    examined: Mutex<Arc<Services>>,
}

impl LogGate {
    pub fn new(service_manager: Directory) -> Self {
        Self { service_manager, examined: Mutex::default() }
    }

    /// Examines the list of nodes, if it is complete and has changed.
    pub fn update(&self, db: &Db) {
        if db.commit_log().is_none() || !self.service_manager.connected() || self.service_manager.warming() {
            return;
        }
        let services = self.service_manager.subscribe("/").borrow().clone();
        let examined = std::mem::replace(&mut *self.examined.lock(), services.clone());
        if services.is_empty() || Arc::ptr_eq(&examined, &services) {
            return;
        }
        let mut providers = by_node(&services);
        providers.retain(|node| node.role == Role::Provider.as_str() && !has_key(node, EXTRA_COMMIT_LOG));
        // A provider that is starting or stopping lists no modules. Its release is unknown, so nothing changes.
        if providers.is_empty() {
            db.allow_commit_log(true);
        } else if let Some(earlier) = providers.iter().find(|node| has_key(node, EXTRA_SERVER)) {
            tracing::warn!(provider = %earlier.node,
                "a provider of an earlier release cannot apply commit logs; writing rows directly until it stops");
            db.allow_commit_log(false);
        }
    }
}

fn has_key(node: &NodeInfo, key: &str) -> bool {
    node.services.iter().any(|service| service.extra.contains_key(key))
}
