//! A game's own HTTP routes, such as payment webhooks.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use base::{Blame, Retry};
use node::Shutdown;
use node::config::BadSetting;
use node::listen::Bounded;
use serde_json::json;
use tokio_util::task::AbortOnDropHandle;
use wire::code;

use crate::runtime::handle::Running;
use crate::runtime::setup::Setup;
use crate::runtime::start::Builder;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::http_config::HttpConfig;
use crate::shared::start_error::StartError;

/// How much longer than a route's timeout a connection may be idle.
const IDLE_MARGIN: Duration = Duration::from_secs(45);

impl Builder {
    /// Adds HTTP routes, which every provider serves at `provider.http.listen`. A route runs to its end even if
    /// the caller disconnects, and a graceful stop waits for it. Several calls merge their routers.
    ///
    /// ```
    /// use linkstead::prelude::*;
    /// use linkstead::routes::{Router, extract::Path, routing::post};
    ///
    /// #[derive(Clone, PartialEq, prost::Message, Record)]
    /// #[record(table = "wallet", id = 1, key = String, durability = "sync")]
    /// pub struct Wallet { #[prost(uint64, tag = "1")] pub gems: u64 }
    ///
    /// linkstead::provider("shop").http(|setup| {
    ///     let (db, wallets) = (setup.db()?, setup.table::<String, Wallet>()?);
    ///     let paid = async move |Path(account): Path<String>| {
    ///         db.run(|tx| Ok::<_, Error>(wallets.get_or_default(tx, &account)?.gems += 100)).await
    ///     };
    ///     Ok(Router::new().route("/paid/{account}", post(paid)))
    /// });
    /// ```
    pub fn http(mut self, make: impl FnOnce(&Setup) -> Result<Router> + Send + 'static) -> Self {
        self.program.has_routes = true;
        self.makes.push(Box::new(move |setup, _| {
            let failed =
                |error: Error| StartError::Module { name: "with HTTP routes", why: error.to_string() };
            let added = make(setup).map_err(failed)?;
            let mut routes = setup.parts.routes.lock();
            *routes = Some(routes.take().unwrap_or_default().merge(added));
            Ok(())
        }));
        self
    }
}

impl Running {
    /// Takes the routes of [`Builder::http`]. [`Builder::start`] does not serve them, so that the caller can add
    /// them to its own server.
    pub fn take_routes(&self) -> Option<Router> {
        self.parts.routes.lock().take()
    }
}

/// The state of the middleware around every route.
#[derive(Clone)]
struct Guard {
    common: Arc<Common>,
    shutdown: Shutdown,
    timeout: Duration,
}

/// Serves the game's routes on the provider's pool until it has stopped. Returns `None` if there are none.
pub(crate) fn serve(running: &Running, config: &HttpConfig) -> Result<Option<SocketAddr>, BadSetting> {
    let Some(routes) = running.take_routes() else { return Ok(None) };
    let (common, shutdown) = (&running.parts.common, running.shutdown());
    let _pool = common.pool().enter();
    let bad = |error: std::io::Error| BadSetting::new("provider.http", "listen", error.to_string());
    let listener = net::Tcp::listen(config.listen).map_err(bad)?;
    let addr = listener.local_addr().map_err(bad)?;
    let timeout = config.timeout.0;
    let guard = Guard { common: common.clone(), shutdown: shutdown.clone(), timeout };
    let routes = routes
        .layer(DefaultBodyLimit::max(usize::try_from(config.body_max.0).unwrap_or(usize::MAX)))
        .layer(middleware::from_fn_with_state(guard, guarded));
    let listener = Bounded::new(listener, config.connections_max, timeout.saturating_add(IDLE_MARGIN));
    node::task::spawn(listener.serve_http(routes, shutdown.closed()));
    Ok(Some(addr))
}

/// Runs a route as a task of its own, so that neither a disconnect nor a panic interrupts more than that route.
async fn guarded(State(guard): State<Guard>, request: Request, next: Next) -> Response {
    let Ok(pass) = guard.shutdown.enter() else {
        return (StatusCode::SERVICE_UNAVAILABLE, "the provider is stopping; retry\n").into_response();
    };
    let (path, timeout) = (request.uri().path().to_owned(), guard.timeout);
    let route = AbortOnDropHandle::new(guard.common.spawn(next.run(request)));
    let supervised = guard.common.spawn(async move {
        let _pass = pass;
        match tokio::time::timeout(timeout, route).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => {
                tracing::error!(path, %error, "an HTTP route panicked; replying with 500");
                StatusCode::INTERNAL_SERVER_ERROR.into_response()
            }
            Err(_) => {
                tracing::warn!(path, ?timeout, "an HTTP route timed out; replying with 504");
                StatusCode::GATEWAY_TIMEOUT.into_response()
            }
        }
    });
    supervised.await.unwrap_or_else(|_| StatusCode::SERVICE_UNAVAILABLE.into_response())
}

/// A game error becomes 422, and a framework error 400, 503 or 500. The body has the code; as with handlers, the
/// text is only logged.
impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let (status, body) = match &self {
            Self::Game { code, .. } => (StatusCode::UNPROCESSABLE_ENTITY, json!({ "code": code })),
            Self::Framework { code, .. } => {
                let status = match (code.blame, code.retry) {
                    (Blame::Client, Retry::Never) => StatusCode::BAD_REQUEST,
                    (_, Retry::Never) => StatusCode::INTERNAL_SERVER_ERROR,
                    _ => StatusCode::SERVICE_UNAVAILABLE,
                };
                (status, json!({ "error": code.name }))
            }
            Self::Start(_) => (StatusCode::INTERNAL_SERVER_ERROR, json!({ "error": code::EXCEPTION.name })),
        };
        match status.is_server_error() {
            true => tracing::warn!(error = %self, "an HTTP route failed"),
            false => tracing::debug!(error = %self, "an HTTP route refused a request"),
        }
        (status, Json(body)).into_response()
    }
}
