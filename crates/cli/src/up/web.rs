//! Serves the tavern's web page for `up`: embedded files, the gateway addresses and, if needed, tickets.
//! Loopback only, like the gateways of `up`.

use std::future::IntoFuture;
use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::header::{self, HeaderName};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use net::Tcp;
use node::listen::Bounded;
use serde_json::json;
use tavern::web::FILES;
use tokio_util::sync::CancellationToken;

use crate::Failed;
use node::tickets::TicketIssuer;

/// Connections at once; more wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 64;
/// Idle timeout, since browsers keep unused connections open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long open connections may delay shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(200);
/// Where the page asks for a ticket. The body of the request is the account.
const TICKET: &str = "ticket";
/// Larger than the longest account name.
const TICKET_REQUEST_BYTES_MAX: usize = 256;

/// Where the page is served: `--web ADDR`, `--web off`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Web {
    Off,
    At(SocketAddr),
}

impl FromStr for Web {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "off" {
            return Ok(Self::Off);
        }
        let addr: SocketAddr = text
            .parse()
            .map_err(|_| format!("`{text}` is neither `off` nor an address such as 127.0.0.1:7780"))?;
        if !addr.ip().is_loopback() {
            return Err(format!(
                "{} is not loopback, and the gateways of `up` are reached from there only",
                addr.ip()
            ));
        }
        Ok(Self::At(addr))
    }
}

/// State of the request handlers.
struct PageState {
    config: String,
    policy: HeaderValue,
    /// The names under which this server is reached, with its port.
    hosts: [String; 2],
    issuer: Option<TicketIssuer>,
}

/// A page that is served until it is dropped.
pub struct Page {
    pub addr: SocketAddr,
    cancel: CancellationToken,
}

impl Drop for Page {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

/// Serves the page at `addr`; it connects to `gateways`, in this order, with tickets of `issuer`.
pub fn serve(
    addr: SocketAddr,
    gateways: &[SocketAddr],
    issuer: Option<TicketIssuer>,
) -> Result<Page, Failed> {
    let taken = |error| {
        Failed::Usage(format!("{error}; serve the page elsewhere with --web ADDR, or not with --web off"))
    };
    let listener = Tcp::listen(addr).map_err(taken)?;
    let addr = listener.local_addr().map_err(|error| Failed::Running(error.into()))?;
    let urls: Vec<String> = gateways.iter().map(|gateway| format!("ws://{gateway}")).collect();
    // The page may load only from this server and connect only to the gateways.
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' {}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        urls.join(" ")
    );
    let policy = HeaderValue::from_str(&policy).map_err(|error| Failed::Running(error.into()))?;
    let mut config = json!({ "gateways": urls });
    if issuer.is_some() {
        config["ticket"] = json!(TICKET);
    }
    let hosts = [addr.to_string(), format!("localhost:{}", addr.port())];
    let state = Arc::new(PageState { config: config.to_string(), policy, hosts, issuer });
    let router = Router::new()
        .route("/", get(|state| file(state, Path(String::new()))))
        .route("/{file}", get(file))
        .route(&format!("/{TICKET}"), post(ticket))
        .layer(DefaultBodyLimit::max(TICKET_REQUEST_BYTES_MAX))
        .with_state(state);
    let cancel = CancellationToken::new();
    let stop = cancel.clone();
    let listener = Bounded::new(listener, CONNECTIONS_MAX, IDLE_TIMEOUT);
    tokio::spawn(async move {
        let stopping = stop.clone();
        let serving = axum::serve(listener, router).with_graceful_shutdown(stopping.cancelled_owned());
        let last = async {
            stop.cancelled().await;
            tokio::time::sleep(SHUTDOWN_GRACE).await;
        };
        tokio::select! {
            biased;
            served = serving.into_future() => {
                if let Err(error) = served {
                    tracing::warn!(%error, "the web server failed; the page is no longer served");
                }
            }
            () = last => {}
        }
    });
    Ok(Page { addr, cancel })
}

async fn file(State(state): State<Arc<PageState>>, Path(path): Path<String>) -> Response {
    if path == "config.json" {
        return answer(&state, "application/json", state.config.clone());
    }
    match FILES.iter().find(|file| file.path == path) {
        Some(file) => answer(&state, file.content_type, file.text),
        None => (StatusCode::NOT_FOUND, "there is no such file here\n").into_response(),
    }
}

/// Issues a ticket for the account in the body. Other sites' pages are refused by their Host or Origin
/// header.
async fn ticket(State(state): State<Arc<PageState>>, headers: HeaderMap, account: String) -> Response {
    let Some(issuer) = &state.issuer else {
        return (StatusCode::NOT_FOUND, "this cluster does not use tickets\n").into_response();
    };
    let header = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let ours = |said: &str| state.hosts.iter().any(|host| host == said);
    let origin = header(header::ORIGIN).map(|origin| origin.strip_prefix("http://").unwrap_or_default());
    if !header(header::HOST).is_some_and(ours) || !origin.is_none_or(ours) {
        return (StatusCode::FORBIDDEN, "tickets are for this server's own page\n").into_response();
    }
    match issuer.issue(&account) {
        Ok(text) => answer(&state, "text/plain; charset=utf-8", text),
        Err(why) => (StatusCode::BAD_REQUEST, why).into_response(),
    }
}

fn answer(state: &PageState, content_type: &'static str, body: impl IntoResponse) -> Response {
    const NO_SNIFF: (HeaderName, HeaderValue) =
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    const NO_REFERRER: (HeaderName, HeaderValue) =
        (header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    // A newer binary brings newer files under the same names.
    const NO_CACHE: (HeaderName, HeaderValue) = (header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    let kind = (header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    let policy = (header::CONTENT_SECURITY_POLICY, state.policy.clone());
    ([kind, policy, NO_SNIFF, NO_REFERRER, NO_CACHE], body).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_is_served() {
        assert_eq!("off".parse(), Ok(Web::Off));
        assert_eq!("127.0.0.1:0".parse(), Ok(Web::At(([127, 0, 0, 1], 0).into())));
        assert!("0.0.0.0:7780".parse::<Web>().unwrap_err().contains("not loopback"));
        assert!("7780".parse::<Web>().unwrap_err().contains("such as 127.0.0.1:7780"));
    }
}
