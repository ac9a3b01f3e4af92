//! The requests to one URL of another service. They are not retried, since most credentials work only once.

use std::fmt::{self, Display};
use std::path::Path;
use std::time::Duration;

use linkstead::crates::net::Network;
use linkstead::crates::node::fetch::Url;
use linkstead::routes::http::header::CONTENT_LENGTH;
use linkstead::routes::http::{Response, request};
use linkstead::{Error, Result};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::invalid_setting;
use crate::accounts::AccountError;
use crate::common::responses::Pause;

const TIMEOUT: Duration = Duration::from_secs(3);
/// Requests in flight. Further ones fail at once, so that an outage leaves room for the other login methods.
const REQUESTS_MAX: usize = 128;
/// Everything except the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The URL that a verifier or a store requests, and its time limit.
pub struct Endpoint {
    url: Url,
    timeout: Duration,
    requests: Semaphore,
    pub(crate) pause: Pause,
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Endpoint({})", self.url)
    }
}

impl Endpoint {
    /// Trusts the root certificates of the operating system.
    ///
    /// # Errors
    ///
    /// The URL is invalid or uses `http` beyond loopback, or the system has no root certificates.
    pub fn new(url: &str) -> Result<Self> {
        Self::open(url, None)
    }

    /// Trusts only the certificates in a PEM file.
    ///
    /// # Errors
    ///
    /// The URL is invalid or does not use `https`, or the file has no certificates.
    pub fn with_ca_file(url: &str, ca_file: impl AsRef<Path>) -> Result<Self> {
        Self::open(url, Some(ca_file.as_ref()))
    }

    /// Sets the time for one request, 3 s by default.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    fn open(url: &str, ca_file: Option<&Path>) -> Result<Self> {
        let url = Url::new(url, ca_file).map_err(invalid_setting)?;
        if url.is_exposed() || ca_file.is_some() && !url.is_https() {
            return Err(invalid_setting(format_args!("{url} is not encrypted; use https")));
        }
        Ok(Self { url, timeout: TIMEOUT, requests: Semaphore::new(REQUESTS_MAX), pause: Pause::default() })
    }

    pub(super) async fn get_json(&self, parameters: &[(&str, &str)]) -> Result<Value> {
        serde_json::from_slice(&self.get(parameters).await?)
            .map_err(|_| self.unavailable("the response is not JSON"))
    }

    pub(super) async fn get(&self, parameters: &[(&str, &str)]) -> Result<Vec<u8>> {
        let _permit = self.permit().map_err(|why| self.unavailable(why))?;
        let body = self.url.get(&Network::tcp(), &encode(parameters), self.timeout).await;
        body.map_err(|why| self.unavailable(why))
    }

    /// Sends a request to the URL's path followed by `suffix`. It fails at once while the service's `Retry-After` lasts.
    pub(crate) async fn request(
        &self,
        request: request::Builder,
        suffix: &str,
        body: String,
    ) -> Result<Response<Vec<u8>>, String> {
        let paused = self.pause.remaining();
        if !paused.is_zero() {
            return Err(format!("{} has asked for a pause, which ends in {paused:.0?}", self.url));
        }

        let _permit = self.permit()?;
        let path = format!("{}{suffix}", self.url.path().trim_end_matches('/'));
        // Google refuses an empty POST without a length.
        let request = request.uri(path).header(CONTENT_LENGTH, body.len()).body(body);
        let request = request.map_err(|error| error.to_string())?;
        let response = self.url.request(&Network::tcp(), request, self.timeout, |_| true).await?;
        self.pause.follow(&response);
        Ok(response)
    }

    fn permit(&self) -> Result<SemaphorePermit<'_>, String> {
        self.requests.try_acquire().map_err(|_| format!("{REQUESTS_MAX} requests are in flight"))
    }

    /// Logs a failure of the service. A response may hold secrets, so `why` quotes it only through `describe`.
    pub(super) fn unavailable(&self, why: impl Display) -> Error {
        tracing::warn!(url = %self.url, "failed to query an identity provider: {why}; refusing the logins that need it");
        Error::detailed(&AccountError::VerifierUnavailable, format_args!("{}: {why}", self.url))
    }
}

/// Returns a query, or the body of a form.
pub(super) fn encode(parameters: &[(&str, &str)]) -> String {
    let pair = |(name, value): &(&str, &str)| format!("{name}={}", utf8_percent_encode(value, ENCODED));
    parameters.iter().map(pair).collect::<Vec<_>>().join("&")
}
