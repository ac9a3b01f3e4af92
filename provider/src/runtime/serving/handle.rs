//! Handles to a running provider.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use net::InOrder;
use node::Shutdown;
use node::admin::{Call, CallFailure, RecordFailure, RecordRequest};
use node::shutdown::StopError;
use serde_json::{Value, json};
use tables::operator::TableInfo;
use tokio::sync::watch;

use super::unsaved::UnsavedCommits;
use crate::api::call_context::CallContext;
use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::dispatch::table::Table;
use crate::gateway::connection::Conn;
use crate::gateway::dial_plan::Key;
use crate::gateway::disable::{self, Acknowledged};
use crate::gateway::moves::Scope;
use crate::runtime::building::parts::Parts;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};

/// The longest wait for the match hosts. A host that takes no matches only delays the start.
const HOSTS_WAIT_MAX: Duration = Duration::from_secs(2);

type Outcome = Option<Result<(), StopError>>;

/// A provider started with [`Builder::start`](crate::Builder::start). Dropping it stops the provider
/// immediately.
pub struct Running {
    pub(crate) parts: Arc<Parts>,
    table: Arc<Table>,
    shutdown: Shutdown,
    wanted: watch::Receiver<BTreeSet<Key>>,
    stopped: watch::Receiver<Outcome>,
    _stop: StopOnDrop,
}

struct StopOnDrop(Shutdown);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.hurry();
    }
}

/// Reads a provider's status; may be held indefinitely. Cheap to clone.
#[derive(Clone)]
pub struct Status {
    pub(crate) parts: Arc<Parts>,
    pub(crate) table: Arc<Table>,
    pub(crate) shutdown: Shutdown,
}

impl Running {
    pub(crate) fn new(
        parts: Arc<Parts>,
        table: Arc<Table>,
        shutdown: Shutdown,
        wanted: watch::Receiver<BTreeSet<Key>>,
        stopped: watch::Receiver<Outcome>,
    ) -> Self {
        let _stop = StopOnDrop(shutdown.clone());
        Self { parts, table, shutdown, wanted, stopped, _stop }
    }

    /// Waits until at least one linkd is known and every worker of each routes requests to this provider. It then
    /// waits up to 2 s until the provider's match hosts take new matches.
    pub async fn ready(&self) {
        let mut changed = self.parts.gateways.changed.subscribe();
        while !self.is_ready() {
            // The sender lives as long as this handle.
            let _ = changed.changed().in_order().await;
        }
        self.until_hosts_serve().await;
    }

    /// Whether the linkds route requests to this provider, which [`ready`](Self::ready) waits for first.
    pub fn is_ready(&self) -> bool {
        self.waits_for().is_none()
    }

    /// Waits until handlers can use records: the provider has a lease, the global cache is past its grace period,
    /// and the storage responds and is the cluster's. Returns at once for a game without records.
    pub async fn records_available(&self) {
        // The sender lives as long as this handle.
        let _ =
            self.parts.gateways.records_unavailable.subscribe().wait_for(Option::is_none).in_order().await;
    }

    /// Waits until the linkds have read this provider's current report. Before that, a linkd may still take its
    /// records for unavailable, and move no session here when another provider stops.
    /// A linkd that does not respond within the timeout is not waited for.
    #[doc(hidden)]
    pub async fn confirm_report(&self, timeout: Duration) {
        let gateways = &self.parts.gateways;
        let confirm = async {
            for conn in gateways.conns.announced() {
                let report = *gateways.report.borrow();
                conn.report(&report);
                // A report has no reply, so a call follows it. A connection that fails reports again when it returns.
                *conn.acked_disabled.lock().await = None;
                let _ = crate::gateway::disable::sync_state(&conn, timeout).await;
            }
        };
        let _ = tokio::time::timeout(timeout, confirm).await;
    }

    /// Waits until the match hosts take new matches; the first players would otherwise get NO_CAPACITY. Call it once the
    /// provider has its linkds and its records, and before its start is reported.
    #[doc(hidden)]
    pub async fn until_hosts_serve(&self) {
        let all_serve = async {
            for host in self.parts.matches.hosts() {
                // A host without its records takes no match.
                self.records_available().await;
                host.until_placeable().await;
            }
        };
        let _ = tokio::time::timeout(HOSTS_WAIT_MAX, all_serve).await;
    }

    /// Returns why handlers cannot currently use records, or `None` if they can.
    pub fn records_unavailable(&self) -> Option<String> {
        self.parts.gateways.records_unavailable.borrow().clone()
    }

    /// Describes for operators why the provider is not ready; `None` if it is.
    #[doc(hidden)]
    pub fn waits_for(&self) -> Option<String> {
        let wanted = self.wanted.borrow();
        let (introduced, wanted) = (self.parts.gateways.conns.introduced(&wanted), wanted.len());
        match wanted {
            0 => Some("no linkd is registered with the service manager".to_owned()),
            wanted if introduced < wanted => {
                Some(format!("{introduced} of {wanted} linkd workers route requests to this provider"))
            }
            _ => None,
        }
    }

    /// Changes whenever a connection becomes ready or ends, and so whenever [`is_ready`](Self::is_ready)
    /// changes. Also changes with [`records_unavailable`](Self::records_unavailable).
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.parts.gateways.changed.subscribe()
    }

    /// Returns the content of `/status`.
    pub fn status(&self) -> Value {
        self.reader().status()
    }

    /// Reads the status independently of this handle.
    pub fn reader(&self) -> Status {
        Status { parts: self.parts.clone(), table: self.table.clone(), shutdown: self.shutdown.clone() }
    }

    /// For sending from outside any handler.
    pub fn links(&self) -> Links {
        Links(self.parts.gateways.clone())
    }

    /// Returns a context for calls without a client.
    pub fn cx(&self) -> Cx {
        CallContext::without_client(&self.parts.gateways)
    }

    /// The other providers, and the services that are called by name.
    #[cfg(feature = "cluster")]
    pub fn nodes(&self) -> crate::runtime::features::cluster::Nodes {
        crate::runtime::features::cluster::Nodes::new(self.parts.clone())
    }

    /// Its lifecycle, for signals, probes and operators.
    pub fn shutdown(&self) -> &Shutdown {
        &self.shutdown
    }

    /// Stops gracefully: linkds move its sessions elsewhere, in-flight requests finish, connections close, the
    /// hooks of ended sessions run, and the provider deregisters from the service manager. Calling it again
    /// waits for the same shutdown.
    ///
    /// # Errors
    ///
    /// Reports what timed out, and any [unsaved commits](Self::unsaved_commits); the provider has stopped regardless.
    pub async fn stop(&self) -> Result<()> {
        self.shutdown.stop();
        self.stopped().await
    }

    /// Waits for a shutdown that is started elsewhere.
    pub async fn stopped(&self) -> Result<()> {
        let mut stopped = self.stopped.clone();
        let outcome = match stopped.wait_for(Option::is_some).in_order().await {
            Ok(outcome) => outcome.clone(),
            Err(_) => return Err(Error::framework(&wire::code::EXCEPTION, "the supervisor thread panicked")),
        };
        if let Some(setting) = self.parts.fatal.get() {
            return Err(Error::Start(setting.clone().into()));
        }
        if self.parts.gateways.superseded.is_cancelled() {
            let text = "stopped because a newer process with this node id was admitted";
            return Err(Error::framework(&wire::code::STALE_EPOCH, text));
        }
        let failed = outcome.and_then(Result::err).map(|error| error.to_string());
        let unsaved = self.unsaved_commits().map(|unsaved| unsaved.to_string());
        let problems: Vec<String> = failed.into_iter().chain(unsaved).collect();
        if problems.is_empty() {
            Ok(())
        } else {
            Err(Error::framework(&wire::code::TIMEOUT, problems.join("; ")))
        }
    }

    /// After the stop, returns the commits that it has not saved in the storage's rows, if there are any.
    pub fn unsaved_commits(&self) -> Option<UnsavedCommits> {
        self.parts.unsaved.get().copied()
    }

    /// Returns the unsaved commits, if they determine the exit code. A stop that the provider began itself keeps its
    /// code, on which its restart depends. A harmless commit log does not hide aborted requests.
    #[doc(hidden)]
    pub fn unsaved_for_exit(&self) -> Option<UnsavedCommits> {
        let was_requested =
            self.parts.fatal.get().is_none() && !self.parts.gateways.superseded.is_cancelled();
        let is_otherwise_clean = matches!(*self.stopped.borrow(), Some(Ok(())));
        let decides = |unsaved: &_| is_otherwise_clean || matches!(unsaved, UnsavedCommits::Unwritten(_));
        self.unsaved_commits().filter(|unsaved| was_requested && decides(unsaved))
    }
}

impl Status {
    /// Starts the shutdown, without waiting periods if `now`. Returns whether it had already started.
    pub fn stop(&self, now: bool) -> bool {
        let already = !self.shutdown.statistics().ready;
        if now {
            self.shutdown.hurry()
        } else {
            self.shutdown.stop()
        }
        already
    }

    /// As [`Links::set_disabled`].
    pub async fn set_disabled(&self, disabled: bool, timeout: Duration) -> Acknowledged {
        disable::set(&self.parts.gateways, disabled, timeout).await
    }

    /// Disables the provider and begins to move the sessions of its movable modules to other providers, until it is
    /// enabled again. `drain` in the [status](Self::status) has the progress.
    pub async fn move_sessions(&self, timeout: Duration) -> Acknowledged {
        let gateways = &self.parts.gateways;
        gateways.closed.store(true, Ordering::SeqCst);
        gateways.moves.scope.send_modify(|scope| *scope = Scope::Movable.max(*scope));
        gateways.connections_changed();
        disable::set(gateways, true, timeout).await
    }

    /// Notifies the provider's players that the game is shutting down.
    pub(crate) fn notify_players(&self) {
        self.parts.gateways.notify_players();
    }

    /// Calls an operable method of a service of this provider, as an operator.
    #[cfg(feature = "cluster")]
    pub(crate) async fn call(&self, call: Call) -> Result<String, CallFailure> {
        crate::runtime::features::cluster::Nodes::new(self.parts.clone()).call_here(call).await
    }

    /// Without services there is nothing to call.
    #[cfg(not(feature = "cluster"))]
    pub(crate) async fn call(&self, _: Call) -> Result<String, CallFailure> {
        let text = "this program was built without the feature `cluster` and offers no services".to_owned();
        Err(CallFailure { code: wire::code::UNAVAILABLE.number, text })
    }

    /// Returns the open tables, including the framework's.
    #[doc(hidden)]
    pub fn tables(&self) -> Vec<TableInfo> {
        self.parts.records.get().map(|records| records.db().tables()).unwrap_or_default()
    }

    pub(crate) fn tables_json(&self) -> Value {
        self.tables().iter().map(table).collect()
    }

    /// Reads or writes records as an operator. [`Db::operate`](tables::Db::operate) describes the reply.
    #[doc(hidden)]
    pub async fn record(&self, request: RecordRequest) -> Result<Value, RecordFailure> {
        let Some(records) = self.parts.records.get() else {
            let why = format!("failed to find table {:?}: this provider has no tables", request.table);
            return Err(RecordFailure::Invalid(why));
        };
        records.db().operate(&request).await
    }

    /// Returns the content of `/status`. Never waits.
    pub fn status(&self) -> Value {
        let parts = &self.parts;
        let module = |module: &Descriptor| {
            let described = parts.common.describe(module);
            json!({
                "id": module.id,
                "name": module.name,
                "dynamic": module.dynamic,
                "choice": described.choice,
                "protocols": module.protocols.len(),
            })
        };
        let statistics = self.shutdown.statistics();
        let released = self.table.released.table();
        json!({
            "role": "provider",
            "game": parts.about.name,
            "cluster": parts.common.identity.cluster,
            "development": parts.common.game.is_development,
            "node": parts.common.identity.node.as_str(),
            "epoch": parts.common.identity.epoch.to_string(),
            "started_at": parts.started_at.to_string(),
            "server_id": parts.common.identity.server_id.0,
            "app_version": parts.common.config.version().to_string(),
            "region": parts.common.config.region,
            "modules": self.table.modules.iter().chain(&released.modules).map(module).collect::<Vec<_>>(),
            "handlers": self.table.len() + released.len(),
            "links": parts.gateways.conns.all().iter().map(link).collect::<Vec<_>>(),
            "online": parts.gateways.online.len(),
            "in_flight": parts.gateways.in_flight(),
            "overload": parts.common.gauge.pressure() as u8,
            "disabled": parts.gateways.is_disabled(),
            "obstacle": *parts.gateways.obstacle.borrow(),
            "drain": super::leave::status(parts),
            "matches": parts.matches.status(false),
            "lifecycle": node::ops::lifecycle_json(statistics),
            "records": parts.records.get().map(|records| parts.jobs.add_status(records.json())),
            "tables": self.tables_json(),
            "calls_here": parts.redirects.executor.len(),
            "control": crate::runtime::operators::functions::connection::status(parts),
            "mesh": mesh(parts),
            "counts": parts.common.metrics.json(),
        })
    }
}

/// `null` without a mesh.
#[cfg(feature = "cluster")]
fn mesh(parts: &Parts) -> Value {
    parts.offered.mesh().map_or(Value::Null, mesh::Mesh::json)
}

#[cfg(not(feature = "cluster"))]
fn mesh(_: &Parts) -> Value {
    Value::Null
}

fn table(table: &TableInfo) -> Value {
    json!({
        "name": table.name,
        "id": table.id.0,
        "key": table.key,
        "durability": format!("{:?}", table.durability).to_lowercase(),
        "history": table.history,
        "internal": table.internal,
    })
}

fn link(conn: &Arc<Conn>) -> Value {
    json!({
        "linkd": conn.link.peer.node.as_str(),
        "epoch": conn.link.peer.epoch.to_string(),
        "worker": conn.key().worker,
        "introduced": conn.is_introduced(),
        "draining": conn.is_draining(),
        "sessions": conn.session_count(),
        "in_flight": conn.in_flight(),
        "queued_bytes": conn.link.outbox.queued(),
    })
}
