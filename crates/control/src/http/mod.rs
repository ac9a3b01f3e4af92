//! The HTTP port: the API, the console's files and the probes. It is plain HTTP/1.1; a load balancer ends TLS.
//!
//! | module | purpose |
//! |---|---|
//! | `server` | connections, their limits and the graceful stop |
//! | `dispatch` | validates, authenticates and routes a request |
//! | `credentials` | API tokens and session cookies in headers |
//! | `context` | one request's operator and parameters |
//! | `route` | the entries of the route table, and the reply types |
//! | `api` | the route table and its handlers |
//! | `openapi` | the OpenAPI document of that table |

mod api;
mod context;
mod credentials;
mod dispatch;
mod openapi;
mod route;
mod server;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use agent::Scope;
use control_store::{Error, Store};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::Config;
use crate::access::Access;
use crate::audit::AuditLog;
use crate::cluster::Cluster;

pub use crate::config::HttpConfig;
pub use openapi::openapi;
pub(crate) use server::accept;

const API_PREFIX: &str = "/api/v1";
/// Exports and verifications at once. Each reads the whole audit log.
const AUDIT_SCANS_MAX: usize = 4;
const READY_TIMEOUT: Duration = Duration::from_secs(1);

/// The state that all requests of one instance share.
pub(crate) struct App {
    pub cluster: Cluster,
    pub store: Store,
    pub audit: AuditLog,
    pub access: Access,
    /// Fires when `/readyz` begins to fail. Requests are still served.
    pub not_ready: CancellationToken,
    /// Fires when the port closes and event streams end.
    pub closing: CancellationToken,
    /// Fires when the remaining connections are cut off.
    pub aborted: CancellationToken,
    /// The connections, and the changes that outlive theirs.
    pub tasks: TaskTracker,
    pub requests: TaskTracker,
    config: HttpConfig,
    call_timeout: Duration,
    /// The URL of the console, without a trailing slash.
    base_url: String,
    origin: String,
    routes: Vec<route::Route>,
    changes: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    audit_scans: Arc<Semaphore>,
    /// The last node list of each scope, for the time in which no provider replies.
    known_nodes: Mutex<HashMap<Scope, Vec<Value>>>,
}

impl App {
    pub fn new(config: &Config, addr: SocketAddr, cluster: Cluster, store: Store, audit: AuditLog) -> Self {
        let connections_max = config.http.connections_max;
        Self {
            access: Access::new(store.clone(), config.access.clone()),
            cluster,
            store,
            audit,
            not_ready: CancellationToken::new(),
            closing: CancellationToken::new(),
            aborted: CancellationToken::new(),
            tasks: TaskTracker::new(),
            requests: TaskTracker::new(),
            base_url: config.http.origin(addr) + config.http.path_prefix(),
            origin: config.http.origin(addr),
            config: config.http.clone(),
            call_timeout: config.call_timeout.0,
            routes: api::routes(),
            changes: Arc::new(Semaphore::new(connections_max)),
            // Streams leave most connections to other requests.
            streams: Arc::new(Semaphore::new(connections_max.div_ceil(4))),
            audit_scans: Arc::new(Semaphore::new(AUDIT_SCANS_MAX)),
            known_nodes: Mutex::default(),
        }
    }

    pub fn base_url(&self) -> &str {
        &self.base_url
    }

    /// Reads from the store, and checks the latest writes. On a full disk, a lease may still fit when an audit entry
    /// does not.
    pub async fn check_store(&self) -> Result<(), Error> {
        if let Some(error) = self.cluster.lease_error().or_else(|| self.audit.write_error()) {
            return Err(error);
        }
        let read = tokio::time::timeout(READY_TIMEOUT, self.access.needs_setup()).await;
        read.map_err(|_| Error::Unavailable(format!("no reply within {READY_TIMEOUT:?}")))?.map(drop)
    }

    /// Puts the token in the fragment, which a browser sends to no server or log.
    pub fn setup_link(&self, token: &str, name: Option<&str>) -> String {
        let name = name.map_or(String::new(), |name| format!("&name={name}"));
        format!("{}/#setup={token}{name}", self.base_url)
    }
}
