//! A game's own HTTP routes, such as payment webhooks.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use base::{Blame, Retry};
use game_program::http::{LOG_TARGET, Port, refuse_other_sites};
use node::Shutdown;
use node::config::BadSetting;
use serde_json::json;
use wire::code;

use crate::runtime::building::setup::Setup;
use crate::runtime::serving::handle::Running;
use crate::runtime::startup::start::Builder;
#[cfg(feature = "data")]
use crate::runtime::versions::Versions;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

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
    /// Takes the routes of [`Builder::http`], and those of the scripts as a fallback. [`Builder::start`] does not serve them, so that the caller can add
    /// them to its own server.
    pub fn take_routes(&self) -> Option<Router> {
        let in_rust = self.parts.routes.lock().take();
        #[cfg(feature = "data")]
        if let Some(versions) = Versions::of(&self.parts) {
            return Some(versions.routes.behind(in_rust.unwrap_or_default()));
        }
        in_rust
    }

    /// Returns the address at which a launcher serves the routes, once there are any.
    #[doc(hidden)]
    pub fn http_addr(&self) -> Option<SocketAddr> {
        self.parts.common.http_addr.get().copied()
    }
}

/// Serves the game's routes on the provider's pool until it has stopped. Returns `None` if there are none; a release of
/// scripts may then still open the port. `listen` replaces the configured address.
pub fn serve_routes(running: &Running, listen: Option<SocketAddr>) -> Result<Option<SocketAddr>, BadSetting> {
    #[cfg(feature = "data")]
    let has_routes = running.parts.routes.lock().is_some();
    let Some(routes) = running.take_routes() else { return Ok(None) };

    let common = running.parts.common.clone();
    let listen = listen.unwrap_or(common.config.http.listen);
    let shutdown = running.shutdown().clone();
    let open = move || open_port(&common, listen, routes.clone(), shutdown.clone());

    #[cfg(feature = "data")]
    if let Some(versions) = Versions::of(&running.parts).filter(|_| !has_routes) {
        let open = open.clone();
        let open_later = move || {
            let address = open()?;
            tracing::info!(target: LOG_TARGET, %address, "serving the HTTP routes of the scripts");
            Ok(())
        };
        if versions.routes.open_later(Box::new(open_later)) {
            return Ok(None);
        }
    }
    open().map(Some)
}

fn open_port(
    common: &Arc<Common>,
    listen: SocketAddr,
    mut routes: Router,
    shutdown: Shutdown,
) -> Result<SocketAddr, BadSetting> {
    let config = &common.config.http;
    if !config.origins.is_empty() || listen.ip().to_canonical().is_loopback() {
        routes = refuse_other_sites(routes, &config.origins);
    }

    let _pool = common.pool().enter();
    let spawner = common.clone();
    let port = Port {
        listen,
        timeout: config.timeout.0,
        body_bytes_max: usize::try_from(config.body_max.0).unwrap_or(usize::MAX),
        connections_max: config.connections_max,
        shutdown,
        spawn: Arc::new(move |route| spawner.spawn(route)),
    };
    let address =
        port.serve(routes).map_err(|error| BadSetting::new("provider.http", "listen", error.to_string()))?;
    Ok(*common.http_addr.get_or_init(|| address))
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
            true => tracing::warn!(target: LOG_TARGET, error = %self, "an HTTP route failed"),
            false => tracing::debug!(target: LOG_TARGET, error = %self, "an HTTP route refused a request"),
        }
        (status, Json(body)).into_response()
    }
}
