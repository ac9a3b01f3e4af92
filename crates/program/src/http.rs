//! The port of a game's own HTTP routes, with its limits.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use net::sites::{self, LOCAL_PAGES};
use net::ws::Origins;
use node::Shutdown;
use node::listen::Bounded;
use node::task::Boxed;
use tokio::task::JoinHandle;
use tokio_util::task::AbortOnDropHandle;

/// The target by which operators' filters select the log lines of the routes.
pub const LOG_TARGET: &str = "linkstead::runtime::program::http";
/// How much longer than a route's timeout a connection may be idle.
const IDLE_MARGIN: Duration = Duration::from_secs(45);

/// Spawns a task for which a graceful stop waits.
pub type Spawn = Arc<dyn Fn(Boxed<'static, Response>) -> JoinHandle<Response> + Send + Sync>;

/// The settings of the port, and the state of the middleware around every route.
#[derive(Clone)]
pub struct Port {
    pub listen: SocketAddr,
    /// The time limit of a route.
    pub timeout: Duration,
    pub body_bytes_max: usize,
    pub connections_max: usize,
    pub shutdown: Shutdown,
    pub spawn: Spawn,
}

impl Port {
    /// Serves the routes on the current runtime until the shutdown has ended, and returns the bound address.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be bound.
    pub fn serve(self, routes: Router) -> io::Result<SocketAddr> {
        let listener = net::Tcp::listen(self.listen)?;
        let addr = listener.local_addr()?;
        let listener = Bounded::new(listener, self.connections_max, self.timeout.saturating_add(IDLE_MARGIN));

        let closed = self.shutdown.closed();
        let routes = routes
            .layer(DefaultBodyLimit::max(self.body_bytes_max))
            .layer(middleware::from_fn_with_state(self, guarded));
        node::task::spawn_essential("the port of the HTTP routes", listener.serve_http(routes, closed));
        Ok(addr)
    }
}

/// Makes `routes` refuse all pages but the local ones and those of `origins`, where `*` stands for any.
#[doc(hidden)]
pub fn refuse_other_sites(routes: Router, origins: &[String]) -> Router {
    if origins.iter().any(|origin| origin == "*") {
        return routes;
    }

    let origins = Origins::Only(origins.iter().cloned().chain([LOCAL_PAGES.to_owned()]).collect());
    routes.layer(middleware::from_fn_with_state(origins, check_site))
}

async fn check_site(State(origins): State<Origins>, request: Request, next: Next) -> Response {
    if sites::admits(&origins, request.method(), request.headers()) {
        return next.run(request).await;
    }

    let why = "this page or host name could belong to another site; list it in provider.http.origins\n";
    (StatusCode::FORBIDDEN, why).into_response()
}

/// Runs a route as a task of its own, so that neither a disconnect nor a panic interrupts more than that route.
async fn guarded(State(port): State<Port>, request: Request, next: Next) -> Response {
    let Ok(pass) = port.shutdown.enter() else {
        return (StatusCode::SERVICE_UNAVAILABLE, "the provider is stopping; retry\n").into_response();
    };

    let path = request.uri().path().to_owned();
    let timeout = port.timeout;
    let route = AbortOnDropHandle::new((port.spawn)(Box::pin(next.run(request))));
    let supervised = (port.spawn)(Box::pin(async move {
        let _pass = pass;
        match tokio::time::timeout(timeout, route).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => {
                tracing::error!(target: LOG_TARGET, path, %error, "an HTTP route panicked; replying with 500");
                StatusCode::INTERNAL_SERVER_ERROR.into_response()
            }
            Err(_) => {
                tracing::warn!(target: LOG_TARGET, path, ?timeout, "an HTTP route timed out; replying with 504");
                StatusCode::GATEWAY_TIMEOUT.into_response()
            }
        }
    }));

    supervised.await.unwrap_or_else(|_| StatusCode::SERVICE_UNAVAILABLE.into_response())
}
