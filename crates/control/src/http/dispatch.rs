//! Takes a request through its checks in order: form, route, origin, credentials, rate, CSRF token, permission and
//! body. The permissions for a single function are checked by its handler.

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::{Body, Bytes, HttpBody};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use hyper::body::Incoming;
use tokio::time::timeout;

use super::context::{Context, text};
use super::credentials::authenticate;
use super::route::{Needs, Route};
use super::{API_PREFIX, App};
use crate::access::roles::{Permission, Principal};
use crate::api_error::{ApiError, Result};
use crate::audit::Outcome;
use crate::secret::sha256_hex;
use crate::url_path::{SEGMENT_BYTES_MAX, is_valid_segment};

const URL_BYTES_MAX: usize = 4_096;
const BODY_BYTES_MAX: usize = 1024 * 1024;
/// The body of a request without credentials.
const PUBLIC_BODY_BYTES_MAX: usize = 8 * 1024;
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
                      connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) async fn respond(app: Arc<App>, peer: IpAddr, request: Request<Incoming>) -> Response {
    let (head, body) = request.into_parts();
    let is_ambiguous = head.headers.contains_key(header::TRANSFER_ENCODING);
    let is_console = head.headers.contains_key("x-linkstead-console");
    let mut body = Some(Body::new(body));
    let mut response = handle(&app, peer, head, &mut body).await.unwrap_or_else(error_response);
    let status = response.status();
    metrics::counter!("linkstead_control_http_responses_total", "status" => status.as_str().to_owned())
        .increment(1);
    // After any 401, a browser discards the password that it has sent for a proxy's basic authentication.
    if is_console && status == StatusCode::UNAUTHORIZED {
        *response.status_mut() = StatusCode::FORBIDDEN;
    }
    let is_unread = body.is_some_and(|body| !body.is_end_stream()) || status == StatusCode::REQUEST_TIMEOUT;
    // During a stop, clients move to other instances one response at a time.
    let closes = is_ambiguous || is_unread || app.not_ready.is_cancelled();
    let fixed = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    for (name, value) in fixed.into_iter().chain(closes.then_some((header::CONNECTION, "close"))) {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

fn error_response(error: ApiError) -> Response {
    let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut response = (status, axum::Json(&error)).into_response();
    if error.retry_after_seconds > 0 {
        response.headers_mut().insert(header::RETRY_AFTER, error.retry_after_seconds.into());
    }
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}

async fn handle(app: &Arc<App>, peer: IpAddr, head: Parts, body: &mut Option<Body>) -> Result<Response> {
    let path = check_form(&head)?;
    let prefix = app.config.path_prefix();
    // A proxy may pass the prefix on or remove it.
    let path = match path.strip_prefix(prefix) {
        // The page's relative links need the slash.
        Some("") => return Ok(Redirect::temporary(&format!("{prefix}/")).into_response()),
        Some(rest) if rest.starts_with('/') && !path.starts_with(API_PREFIX) => rest,
        _ => &path,
    };
    let is_read = head.method == Method::GET || head.method == Method::HEAD;
    let Some(path) = path.strip_prefix(API_PREFIX) else {
        return if is_read { page(app, path).await } else { Err(wrong_method(&head.method)) };
    };
    let (route, params) = find(app, if is_read { &Method::GET } else { &head.method }, path)?;
    if !is_read {
        check_origin(app, &head.headers)?;
    }
    let principal = match route.needs {
        Needs::Nothing => Principal::default(),
        _ => authenticate(app, &head.headers).await?,
    };
    let address = app.config.client_address(peer, &head.headers);
    let context = Arc::new(Context { app: app.clone(), principal, address, action: route.id, params, head });
    if !is_read && route.needs != Needs::Nothing {
        app.access.count_call(&context.principal.name)?;
    }
    let handled = async {
        authorize(route, &context, is_read)?;
        if is_read {
            return (route.handler)(context.clone(), Bytes::new())?.await;
        }
        let handling = (route.handler)(context.clone(), read_body(route, &context, body).await?)?;
        // A change runs to its end and is audited, even if the client disconnects.
        let slot = app.changes.clone().try_acquire_owned();
        let slot = slot.map_err(|_| ApiError::busy("too many requests are running"))?;
        let running = app.tasks.spawn(async move { (handling.await, slot).0 });
        running
            .await
            .map_err(|_| ApiError::new(500, "internal", "the request's handler panicked; see the log"))?
    };
    match handled.await {
        Err(error) if error.status == 403 => Err(record_denial(&context, error, is_read).await),
        handled => handled,
    }
}

/// Returns the decoded path.
fn check_form(head: &Parts) -> Result<String> {
    if ![Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::DELETE].contains(&head.method) {
        return Err(wrong_method(&head.method));
    }
    // hyper hides a Content-Length that comes with it, so the two cannot be compared.
    if head.headers.contains_key(header::TRANSFER_ENCODING) {
        return Err(ApiError::invalid("Transfer-Encoding is not accepted; send only Content-Length"));
    }
    if head.uri.path_and_query().is_some_and(|url| url.as_str().len() > URL_BYTES_MAX) {
        return Err(ApiError::new(414, "uri_too_long", format!("the URL exceeds {URL_BYTES_MAX} bytes")));
    }
    // An operator's name may contain '@', the only character of a valid path that clients escape.
    let path = head.uri.path().replace("%40", "@");
    match path.split('/').all(is_valid_segment) {
        true => Ok(path),
        false => Err(ApiError::invalid(format!(
            "invalid path: each part has at most {SEGMENT_BYTES_MAX} letters, digits, '.', '_', '-' and '@', without \
             a leading dot"
        ))),
    }
}

fn wrong_method(method: &Method) -> ApiError {
    ApiError::new(405, "method_not_allowed", format!("this path does not accept {method}"))
}

/// Serves the probes and the console's files, which need no login.
async fn page(app: &App, path: &str) -> Result<Response> {
    let not_ready = |why: &'static str| (StatusCode::SERVICE_UNAVAILABLE, why).into_response();
    Ok(match path {
        "/livez" => node::ops::livez(),
        "/readyz" if app.not_ready.is_cancelled() => not_ready("stopping\n"),
        "/readyz" if app.check_store().await.is_ok() => "ready\n".into_response(),
        "/readyz" => not_ready("the store is unavailable\n"),
        _ => {
            let file = crate::console::file(if path == "/" { "/index.html" } else { path });
            let (kind, content) = file.ok_or_else(|| ApiError::not_found("file", path))?;
            ([(header::CONTENT_TYPE, kind)], content).into_response()
        }
    })
}

fn find<'a>(app: &'a App, method: &Method, path: &str) -> Result<(&'a Route, Vec<(&'static str, String)>)> {
    let mut matching = app.routes.iter().filter(|route| route.matches(path)).peekable();
    matching.peek().ok_or_else(|| ApiError::not_found("route", path))?;
    let route = matching.find(|route| route.method == *method).ok_or_else(|| wrong_method(method))?;
    Ok((route, route.params(path)))
}

/// Browsers send `Origin` with every request other than GET. Scripts send none.
fn check_origin(app: &App, headers: &HeaderMap) -> Result<()> {
    let Some(origin) = text(headers, "origin") else { return Ok(()) };
    let host = origin.strip_prefix("http://").or(origin.strip_prefix("https://"));
    // Over plain HTTP, a page of the public host could have been forged.
    let is_downgraded = app.origin.strip_prefix("https://") == host;
    // Without a proxy or a certificate, another site can point its own name at this port.
    let is_rebound = origin.starts_with("http://")
        && !app.config.behind_proxy
        && net::sites::rebindable_host(headers).is_some();
    let is_own_host = host.is_some() && host == text(headers, "host") && !is_downgraded && !is_rebound;
    if origin == app.origin || is_own_host {
        return Ok(());
    }
    let why = "the request comes from a page of another origin; behind a proxy, set control.http.public_url";
    Err(ApiError::new(403, "csrf", why))
}

fn authorize(route: &Route, context: &Context, is_read: bool) -> Result<()> {
    let principal = &context.principal;
    let presented = text(&context.head.headers, "x-csrf-token").unwrap_or_default();
    if !is_read && principal.csrf.as_ref().is_some_and(|csrf| sha256_hex(csrf) != sha256_hex(presented)) {
        return Err(ApiError::new(
            403,
            "csrf",
            "the X-CSRF-Token header is missing or wrong; reload the page",
        ));
    }
    if !is_read && principal.read_only && route.needs != Needs::Function {
        return Err(ApiError::forbidden("the token is read-only"));
    }
    let is_allowed = match route.needs {
        Needs::Nothing | Needs::Login => true,
        Needs::Session => principal.csrf.is_some(),
        Needs::Scope | Needs::Function => principal.may_view(&context.scope()?),
        Needs::Audit => principal.has_anywhere(Permission::Audit),
        Needs::AuditEverywhere => principal.has(Permission::Audit, None),
        Needs::Admin => principal.is_admin(),
    };
    match is_allowed {
        true => Ok(()),
        false => Err(ApiError::forbidden(format!("{} needs {}", route.id, route.needs.describe()))),
    }
}

async fn read_body(route: &Route, context: &Context, body: &mut Option<Body>) -> Result<Bytes> {
    let bytes_max = if route.needs == Needs::Nothing { PUBLIC_BODY_BYTES_MAX } else { BODY_BYTES_MAX };
    let length = body.as_ref().map_or(0, |body| body.size_hint().lower());
    if length > bytes_max as u64 {
        return Err(ApiError::new(413, "too_large", format!("the body exceeds {bytes_max} bytes")));
    }
    let kind = text(&context.head.headers, "content-type").and_then(|kind| kind.split(';').next());
    if length > 0 && !kind.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json")) {
        return Err(ApiError::new(415, "unsupported_media_type", "send Content-Type: application/json"));
    }
    let limit = context.app.config.body_timeout;
    match timeout(limit.0, axum::body::to_bytes(body.take().unwrap_or_default(), bytes_max)).await {
        Ok(read) => read.map_err(|error| ApiError::invalid(format!("failed to read the body: {error}"))),
        Err(_) => Err(ApiError::new(408, "timeout", format!("the body did not arrive within {limit}"))),
    }
}

async fn record_denial(context: &Context, error: ApiError, is_read: bool) -> ApiError {
    // Changes were counted already. The rate bounds the entries that one operator can cause.
    if is_read && let Err(limited) = context.app.access.count_call(&context.principal.name) {
        return limited;
    }
    let mut entry = context.entry().with("path", context.head.uri.path()).with("message", &error.message);
    entry.outcome = Outcome::Denied;
    // The request is refused either way.
    let _ = context.app.audit.record(entry).await;
    error
}
