//! The ops port of every process: probes, metrics and status over HTTP, and the operator API over tonic. It
//! listens on loopback by default and carries no player traffic. The optional probe port serves only `/livez`,
//! `/readyz`, `/metrics` and the gRPC health service, to any peer.
//!
//! | path | response |
//! |---|---|
//! | `/livez` | 200, or 503 if the [watchdog] has found a hang |
//! | `/readyz` | 200, or 503 with the reasons; 503 from the start of a stop |
//! | `/healthz` | both, with the lifecycle's counters; always 200 |
//! | `/metrics` | Prometheus text |
//! | `/status` | the role's status as JSON; it names players only to an operator |
//! | `grpc.health.v1.Health` | the readiness, for gRPC probes |

mod health;
mod readiness;
mod role_slot;

use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use net::Security;
use net::hello::{Proof, Role};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::admin::{self, Operate};
use crate::lifecycle;
use crate::listen::{Caller, HttpListener};
use crate::shutdown::Shutdown;
use crate::telemetry::{BUILD, Metrics, commit};
use crate::watchdog;
pub use health::{NodeHealth, health};
pub use readiness::Readiness;
pub use role_slot::RoleSlot;

/// Connections at once; more wait in the kernel's queue until one closes.
const CONNECTIONS_MAX: usize = 256;
/// Idle timeout, so that probes always find a free connection slot.
pub(crate) const SILENCE_MAX: std::time::Duration = std::time::Duration::from_secs(10);

/// The state that the ops port shows in addition to [`Operate`].
#[derive(Debug, Clone)]
pub struct Ops {
    pub shutdown: Shutdown,
    pub readiness: Readiness,
    /// None: `/metrics` is empty.
    pub metrics: Option<Metrics>,
}

struct Page<O> {
    ops: Ops,
    role: Arc<RoleSlot<O>>,
}

/// Serves until `cancel`, then ends within a moment. `listener` is from `net`.
pub async fn serve<O: Operate>(
    listener: TcpListener,
    ops: Ops,
    operate: Arc<O>,
    cancel: CancellationToken,
) -> std::io::Result<()> {
    serve_late(listener, ops, Arc::new(RoleSlot::there(operate)), cancel).await
}

/// As [`serve`], for a role that has yet to begin.
pub async fn serve_late<O: Operate>(
    listener: TcpListener,
    ops: Ops,
    role: Arc<RoleSlot<O>>,
    cancel: CancellationToken,
) -> std::io::Result<()> {
    serve_secured(listener, ops, role, Security::Insecure, cancel).await
}

/// As [`serve_late`]. With [`Security::Tls`], a peer beyond loopback must use mutual TLS with a certificate of
/// this cluster, and one on loopback may. The operator API needs the role `control`, or the node's secret.
pub async fn serve_secured<O: Operate>(
    listener: TcpListener,
    ops: Ops,
    role: Arc<RoleSlot<O>>,
    security: Security,
    cancel: CancellationToken,
) -> std::io::Result<()> {
    let admin = admin::service(role.clone(), listener.local_addr()?)?;
    let probes = probes(ops.clone(), true);
    let router = Router::new()
        .route("/status", get(status::<O>))
        .route_service("/linkstead.admin.Admin/{*call}", admin)
        .route_layer(middleware::from_fn(refuse_pages))
        // The routes below change nothing, and probes and scrapers use any host name for them.
        .route("/healthz", get(healthz::<O>))
        .with_state(Arc::new(Page { ops, role }))
        .merge(probes);
    HttpListener::ops("ops", listener, security, CONNECTIONS_MAX, SILENCE_MAX).run(router, cancel).await;
    Ok(())
}

/// Refuses every web page, since this port serves none. The commands use HTTP/2, which has no `Host` header,
/// so they may dial any name.
async fn refuse_pages(ConnectInfo(caller): ConnectInfo<Caller>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let has_certificate = matches!(caller.proof, Proof::Certificate(_));
    let why = if headers.contains_key(header::ORIGIN) {
        "the ops port accepts no request of a web page\n"
    } else if !has_certificate && net::sites::rebindable_host(headers).is_some() {
        "this host name could belong to a web page; use localhost or an IP address\n"
    } else {
        return next.run(request).await;
    };
    (StatusCode::FORBIDDEN, why).into_response()
}

/// Serves the read-only probe port until `cancel`. It omits the warnings, which name files and settings.
pub async fn serve_probes(listener: TcpListener, ops: Ops, cancel: CancellationToken) -> std::io::Result<()> {
    let listener = HttpListener::ops("probes", listener, Security::Insecure, CONNECTIONS_MAX, SILENCE_MAX);
    listener.run(probes(ops, false), cancel).await;
    Ok(())
}

fn probes(ops: Ops, shows_warnings: bool) -> Router {
    Router::new()
        .route("/livez", get(|| async { livez() }))
        .route("/readyz", get(move |State(ops), headers| async move { readyz(&ops, shows_warnings && is_own_host(&headers)) }))
        .route("/metrics", get(metrics))
        .route_service("/grpc.health.v1.Health/{*call}", health(ops.clone()))
        .with_state(ops)
}

/// Returns the response of `/livez`.
pub fn livez() -> Response {
    match watchdog::hang() {
        None => "alive\n".into_response(),
        Some(hang) => (StatusCode::SERVICE_UNAVAILABLE, format!("{hang}\n")).into_response(),
    }
}

/// Why the node is not ready; empty when it is.
fn reasons(ops: &Ops) -> Vec<Value> {
    let mut reasons: Vec<Value> = ops
        .readiness
        .reasons()
        .into_iter()
        .map(|(name, why)| json!({ "condition": name, "why": why }))
        .collect();
    if !ops.shutdown.statistics().ready {
        reasons.push(json!({ "condition": "lifecycle", "why": "stopping" }));
    }
    reasons.extend(watchdog::hang().map(|hang| json!({ "condition": "watchdog", "why": hang })));
    reasons
}

fn readyz(ops: &Ops, shows_warnings: bool) -> Response {
    let reasons = reasons(ops);
    let code = if reasons.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut page_json = json!({ "ready": reasons.is_empty(), "reasons": reasons });
    if shows_warnings {
        with_warnings(ops, &mut page_json);
    }
    (code, Json(page_json)).into_response()
}

async fn healthz<O: Operate>(State(page): State<Arc<Page<O>>>, headers: HeaderMap) -> Json<Value> {
    let reasons = reasons(&page.ops);
    let build = json!({ "version": BUILD.version, "profile": BUILD.profile, "commit": commit() });
    let lifecycle = lifecycle_json(page.ops.shutdown.statistics());
    let mut page_json =
        json!({ "ready": reasons.is_empty(), "reasons": reasons, "lifecycle": lifecycle, "build": build });
    if is_own_host(&headers) {
        with_warnings(&page.ops, &mut page_json);
    }
    Json(page_json)
}

/// The warnings name files and settings, which a page under a rebound host name must not read.
fn is_own_host(headers: &HeaderMap) -> bool {
    net::sites::rebindable_host(headers).is_none()
}

/// Adds the warnings that do not affect readiness, such as a failed certificate reload.
fn with_warnings(ops: &Ops, page: &mut Value) {
    let warnings = ops.readiness.warnings();
    if !warnings.is_empty() {
        page["warnings"] = json!(warnings);
    }
}

async fn metrics(State(ops): State<Ops>) -> Response {
    let text = ops.metrics.as_ref().map(Metrics::render).unwrap_or_default();
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], text).into_response()
}

async fn status<O: Operate>(
    State(page): State<Arc<Page<O>>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
) -> Json<Value> {
    let mut status = page.role.status();
    let is_operator = matches!(&caller.proof, Proof::Certificate(peer) if peer.role == Role::Control);
    if !is_operator {
        remove_personal_data(&mut status);
    }

    with_warnings(&page.ops, &mut status);
    Json(status)
}

/// Removes the fields that have accounts, keys of records, or errors of the game's code, which may quote both.
fn remove_personal_data(status: &mut Value) {
    remove(status, "hot_accounts");
    if let Some(gateway) = status.get_mut("gateway") {
        remove(gateway, "hot_accounts");
    }

    for job in status.pointer_mut("/records/jobs").and_then(Value::as_array_mut).into_iter().flatten() {
        remove(job, "error");
        remove(job, "duplicates");
        // An index or a migration has a declared name, while that of a job is its key.
        if job["kind"] == "job" {
            remove(job, "name");
        }
    }

    for outbox in status.pointer_mut("/records/outboxes").and_then(Value::as_array_mut).into_iter().flatten()
    {
        remove(outbox, "last_error");
    }
}

fn remove(object: &mut Value, field: &str) {
    if let Some(fields) = object.as_object_mut() {
        fields.remove(field);
    }
}

/// The lifecycle's numbers as `/healthz` shows them; roles put them into their status too.
pub fn lifecycle_json(statistics: lifecycle::Statistics) -> Value {
    let state = match statistics.state {
        lifecycle::State::Running => "running",
        lifecycle::State::Draining => "draining",
        lifecycle::State::Closed => "closed",
    };
    json!({
        "state": state,
        "ready": statistics.ready,
        "started": statistics.started,
        "finished": statistics.finished,
        "in_flight": statistics.in_flight,
        "rejected": statistics.rejected,
        "forced": statistics.forced,
    })
}

#[cfg(test)]
mod tests;
