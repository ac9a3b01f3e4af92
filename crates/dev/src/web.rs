//! Serves a page that connects to the cluster's gateways. Loopback only, like those gateways.

use std::net::SocketAddr;
use std::str::FromStr;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use net::Tcp;
use node::listen::Bounded;
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::Error;

/// Connections at once; more wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 64;
/// Idle timeout, since browsers keep unused connections open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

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
                "{} is not loopback, and the cluster's gateways are reached from there only",
                addr.ip()
            ));
        }
        Ok(Self::At(addr))
    }
}

/// The bound port of a page.
pub struct PageListener {
    listener: TcpListener,
    pub(crate) addr: SocketAddr,
}

/// A page that is served until it is dropped.
pub struct Page {
    pub addr: SocketAddr,
    _stops: DropGuard,
}

impl PageListener {
    /// Binds the page's port; `None` for [`Web::Off`].
    ///
    /// # Errors
    ///
    /// Fails if the port is in use.
    pub fn bind(web: Web) -> Result<Option<Self>, Error> {
        let Web::At(addr) = web else { return Ok(None) };
        let taken = |error| {
            Error::Usage(format!("{error}; serve the page elsewhere with --web ADDR, or not with --web off"))
        };
        let listener = Tcp::listen(addr).map_err(taken)?;
        let addr = listener.local_addr().map_err(Error::failed_to("read the page's address"))?;
        Ok(Some(Self { listener, addr }))
    }

    /// Makes `router` refuse the pages of other sites, by their Host or Origin header.
    pub fn same_origin_only(&self, router: Router) -> Router {
        let hosts = [self.addr.to_string(), format!("localhost:{}", self.addr.port())];
        router.layer(middleware::from_fn(move |request: Request, next: Next| {
            let header = |name| request.headers().get(name).map(|value| value.to_str().unwrap_or_default());
            let is_own = |host: &str| hosts.iter().any(|own| own == host);
            let origin = header(header::ORIGIN).map(|url| url.strip_prefix("http://").unwrap_or_default());
            let allowed = header(header::HOST).is_some_and(is_own) && origin.is_none_or(is_own);
            async move {
                match allowed {
                    true => next.run(request).await,
                    false => {
                        (StatusCode::FORBIDDEN, "this is only for the server's own page\n").into_response()
                    }
                }
            }
        }))
    }

    /// Serves `router`. Its pages may load only from this server, and connect only to it and to `gateways`,
    /// unless a response has a policy of its own.
    ///
    /// # Errors
    ///
    /// Fails if an address is not valid in a header.
    pub fn serve(self, gateways: &[SocketAddr], router: Router) -> Result<Page, Error> {
        let urls: Vec<String> = gateways.iter().map(|gateway| format!("ws://{gateway}")).collect();
        let policy = format!(
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' {}; \
             base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
            urls.join(" ")
        );
        let policy = HeaderValue::from_bytes(policy.as_bytes())
            .map_err(Error::failed_to("build the page's policy"))?;
        let router = router.layer(middleware::map_response(move |response: Response| {
            std::future::ready(with_headers(response, policy.clone()))
        }));
        let stop = CancellationToken::new();
        let page = Page { addr: self.addr, _stops: stop.clone().drop_guard() };
        let listener = Bounded::new(self.listener, CONNECTIONS_MAX, IDLE_TIMEOUT);
        node::task::spawn(listener.serve_http(router, stop));
        Ok(page)
    }
}

fn with_headers(mut response: Response, policy: HeaderValue) -> Response {
    let headers = response.headers_mut();
    headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(policy);
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    // A newer binary brings newer files under the same names.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    response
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
