//! One HTTP or HTTPS request on its own connection, with limits on time and size. It follows no redirects and uses no
//! proxy. No error or name contains the query, which may hold a secret.

use std::fmt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::header::HeaderValue;
use hyper::{Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use net::tls::{ClientTls, is_loopback};
use net::{Network, Secured};

use crate::discovery::chain;
use crate::files;

/// Maximum size of a response's body, and of a CA file.
pub const BYTES_MAX: usize = 1024 * 1024;

/// Whether this process runs a game's tests.
static IS_IN_TEST: AtomicBool = AtomicBool::new(false);

/// Keeps this process from the services of other machines, since its players and purchases are invented.
pub fn enter_test() {
    IS_IN_TEST.store(true, Ordering::Relaxed);
}

/// Checks that this process may call the service at `host:port`.
///
/// # Errors
///
/// Fails in a test, unless the service is on loopback.
pub fn check_destination(address: &str) -> Result<(), String> {
    if IS_IN_TEST.load(Ordering::Relaxed) && !is_loopback(address) {
        return Err("a test reaches no other machine; use a stand-in, or a mock on loopback".to_owned());
    }
    Ok(())
}

/// A validated URL.
pub struct Url {
    uri: Uri,
    /// `host:port`.
    address: String,
    /// `None` for `http`.
    tls: Option<ClientTls>,
}

/// Why a URL cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UrlError {
    #[error("expected a URL such as https://id.example/path")]
    Malformed,
    #[error("a user name or password in the URL is not supported")]
    UserInfo,
    #[error("the port must be between 1 and 65535")]
    Port,
    #[error("{0}")]
    Tls(String),
    #[error("{0}")]
    CaFile(String),
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", self.uri.scheme_str().unwrap_or_default(), self.address, self.uri.path())
    }
}

impl Url {
    /// Validates a URL. For `https`, it reads the trusted certificates: those of `ca_file`, or else the system's.
    pub fn new(text: &str, ca_file: Option<&Path>) -> Result<Self, UrlError> {
        let uri: Uri = text.trim().parse().map_err(|_| UrlError::Malformed)?;
        let (secure, default_port) = match uri.scheme_str() {
            Some("https") => (true, 443),
            Some("http") => (false, 80),
            _ => return Err(UrlError::Malformed),
        };
        let authority =
            uri.authority().filter(|authority| !authority.host().is_empty()).ok_or(UrlError::Malformed)?;
        if authority.as_str().contains('@') {
            return Err(UrlError::UserInfo);
        }
        let host = authority.host();
        let port = match authority.port_u16() {
            None if authority.as_str() == host => default_port,
            None | Some(0) => return Err(UrlError::Port),
            Some(port) => port,
        };
        let tls = secure.then(|| client_tls(ca_file, host.trim_matches(['[', ']']))).transpose()?;
        Ok(Self { address: format!("{host}:{port}"), uri, tls })
    }

    pub fn is_https(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns whether requests cross a network in plain text.
    pub fn is_exposed(&self) -> bool {
        !self.is_https() && !is_loopback(&self.address)
    }

    /// Requests JSON, and returns the body of a response with status 200. `query` is already percent-encoded, and
    /// follows the URL's own. `timeout` counts from the name lookup to the last byte.
    pub async fn get(&self, net: &Network, query: &str, timeout: Duration) -> Result<Vec<u8>, String> {
        let query = match (self.uri.query(), query) {
            (None, "") => String::new(),
            (None, only) | (Some(only), "") => format!("?{only}"),
            (Some(own), added) => format!("?{own}&{added}"),
        };
        let request = Request::get(format!("{}{query}", self.path()))
            .header(header::ACCEPT, "application/jwk-set+json, application/json")
            .body(String::new())
            .map_err(|error| error.to_string())?;
        match self.send(net, request, timeout).await? {
            (StatusCode::OK, body) => Ok(body),
            (status, _) if status.is_redirection() => {
                Err(format!("HTTP {status}; redirects are not followed, so set the final URL"))
            }
            (status, _) => Err(format!("HTTP {status}")),
        }
    }

    pub fn path(&self) -> &str {
        self.uri.path()
    }

    /// Sends a request, whose URI is a path, to the URL's host. Returns the status, and the body of a success.
    pub async fn send(
        &self,
        net: &Network,
        request: Request<String>,
        timeout: Duration,
    ) -> Result<(StatusCode, Vec<u8>), String> {
        let response = self.request(net, request, timeout, StatusCode::is_success).await?;
        Ok((response.status(), response.into_body()))
    }

    /// Like [`send`](Self::send), and also returns the headers. It reads the body if `needs_body` accepts the status.
    pub async fn request(
        &self,
        net: &Network,
        mut request: Request<String>,
        timeout: Duration,
        needs_body: fn(&StatusCode) -> bool,
    ) -> Result<Response<Vec<u8>>, String> {
        let host = self.uri.authority().map_or("", |authority| authority.as_str());
        let headers = request.headers_mut();
        headers.insert(header::HOST, HeaderValue::from_str(host).map_err(|error| error.to_string())?);
        headers.entry(header::USER_AGENT).or_insert(HeaderValue::from_static("linkstead"));
        let fetched =
            tokio::time::timeout(timeout, Box::pin(self.exchange(net, request, timeout, needs_body))).await;
        fetched.unwrap_or_else(|_| Err(format!("the request timed out after {timeout:?}")))
    }

    async fn exchange(
        &self,
        net: &Network,
        request: Request<String>,
        timeout: Duration,
        needs_body: fn(&StatusCode) -> bool,
    ) -> Result<Response<Vec<u8>>, String> {
        check_destination(&self.address)?;
        let stream = net.connect(&self.address).await.map_err(|error| error.to_string())?;
        let stream = match &self.tls {
            Some(tls) => tls.connect(stream, timeout).await.map_err(|error| error.to_string())?,
            None => Secured::Plain(stream),
        };
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = handshake.map_err(|error| chain(&error))?;
        let exchange = async {
            let response = sender.send_request(request).await.map_err(|error| chain(&error))?;
            let (head, body) = response.into_parts();
            if !needs_body(&head.status) {
                return Ok(Response::from_parts(head, Vec::new()));
            }
            match Limited::new(body, BYTES_MAX).collect().await {
                Ok(body) => Ok(Response::from_parts(head, body.to_bytes().into())),
                Err(error) if error.is::<LengthLimitError>() => {
                    Err(format!("it is larger than {BYTES_MAX} bytes"))
                }
                Err(error) => Err(chain(&*error)),
            }
        };
        // An error of the connection reaches the exchange too.
        let driving = async {
            let _ = connection.await;
            std::future::pending().await
        };
        tokio::select! {
            biased;
            body = exchange => body,
            never = driving => never,
        }
    }
}

fn client_tls(ca_file: Option<&Path>, host: &str) -> Result<ClientTls, UrlError> {
    let Some(path) = ca_file else {
        return ClientTls::https(None, host).map_err(|error| UrlError::Tls(error.to_string()));
    };
    let bad = |why: String| UrlError::CaFile(format!("{}: {why}", path.display()));
    let roots = files::read(path, BYTES_MAX).map_err(|error| bad(error.to_string()))?;
    ClientTls::https(Some(&roots), host).map_err(|error| bad(error.to_string()))
}
