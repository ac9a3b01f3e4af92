//! The exporter's HTTP client: one connection per batch, dialled through `net`.

use std::pin::Pin;
use std::time::{Duration, Instant, UNIX_EPOCH};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{HeaderMap, Request, Response, Uri, header};
use hyper_util::rt::TokioIo;
use net::tls::ClientTls;
use net::{Secured, Tcp};
use node::config::{BadSetting, Tracing};
use opentelemetry_http::{HttpClient, HttpError};
use tokio::sync::Mutex;

/// Maximum size of a response, and of a CA file.
const BYTES_MAX: usize = 1024 * 1024;
/// Time for one request, from the name lookup to the last byte.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The longest `Retry-After` that is honoured. Spans are dropped meanwhile.
const PAUSE_MAX: Duration = Duration::from_secs(300);
const REASON_CHARS_MAX: usize = 300;

/// A validated endpoint.
pub(crate) struct Collector {
    /// The host and the port as they were written.
    authority: String,
    path: Uri,
    /// `host:port`.
    address: String,
    /// `None` for `http`.
    tls: Option<ClientTls>,
    /// `Some` while requests fail: the earliest time for the next one.
    retry_at: Mutex<Option<Instant>>,
}

impl Collector {
    pub fn new(config: &Tracing) -> Result<Self, BadSetting> {
        let bad = |why: &str| BadSetting::new("node.tracing", "endpoint", why);
        let invalid = || bad("expected the URL of an OTLP/HTTP collector, such as http://127.0.0.1:4318");
        let uri: Uri = config.endpoint.parse().map_err(|_| invalid())?;
        let (is_secure, default_port) = match uri.scheme_str() {
            Some("https") => (true, 443),
            Some("http") => (false, 80),
            _ => return Err(invalid()),
        };
        let authority =
            uri.authority().filter(|authority| !authority.host().is_empty()).ok_or_else(invalid)?;
        if authority.as_str().contains('@') || uri.query().is_some() {
            return Err(bad(
                "credentials and queries are not supported; set OTEL_EXPORTER_OTLP_HEADERS instead",
            ));
        }
        let host = authority.host();
        let port = match authority.port_u16() {
            None if authority.as_str() == host => default_port,
            None | Some(0) => return Err(bad("the port must be between 1 and 65535")),
            Some(port) => port,
        };
        let path =
            if uri.path() == "/" { "/v1/traces" } else { uri.path() }.parse().map_err(|_| invalid())?;
        let tls = client_tls(config, is_secure, host.trim_matches(['[', ']']))?;
        Ok(Self {
            authority: authority.to_string(),
            path,
            address: format!("{host}:{port}"),
            tls,
            retry_at: Mutex::default(),
        })
    }

    pub fn url(&self) -> String {
        format!("{}://{}{}", if self.tls.is_some() { "https" } else { "http" }, self.authority, self.path)
    }

    /// Logs the first of a series of failures, because the exporter's own error omits the cause.
    async fn export(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let mut retry_at = self.retry_at.lock().await;
        if retry_at.is_some_and(|at| Instant::now() < at) {
            return Err("the collector has asked for a pause".into());
        }

        let headers = request.headers().clone();
        let sent = tokio::time::timeout(TIMEOUT, Box::pin(self.send(request))).await;
        let sent = sent.unwrap_or_else(|_| Err(format!("the request timed out after {TIMEOUT:?}").into()));
        let (error, pause) = match &sent {
            Ok(response) if response.status().is_success() => {
                if retry_at.take().is_some() {
                    tracing::info!("exporting spans again");
                }
                return sent;
            }
            Ok(response) => (reason(response, &headers), retry_after(response).unwrap_or_default()),
            Err(error) => (error.to_string(), Duration::ZERO),
        };

        if retry_at.replace(Instant::now() + pause).is_none() {
            tracing::warn!(%error, "failed to export spans; dropping them until node.tracing.endpoint responds");
        }
        sent
    }

    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let stream = Tcp::dial(&self.address).await?;
        let stream = match &self.tls {
            Some(tls) => tls.connect(stream, TIMEOUT).await.map_err(|error| error.to_string())?,
            None => Secured::Plain(stream),
        };
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        *request.uri_mut() = self.path.clone();
        request.headers_mut().insert(header::HOST, self.authority.parse()?);
        let exchange = async {
            let (head, body) = sender.send_request(request.map(Full::new)).await?.into_parts();
            Ok(Response::from_parts(head, Limited::new(body, BYTES_MAX).collect().await?.to_bytes()))
        };
        // An error of the connection reaches the exchange too.
        let driving = async {
            let _ = connection.await;
            std::future::pending().await
        };
        tokio::select! {
            biased;
            response = exchange => response,
            never = driving => never,
        }
    }
}

/// Returns the status, and the printable part of a body that may be text or protobuf. The body may quote the
/// credentials in the request's headers.
fn reason(response: &Response<Bytes>, sent: &HeaderMap) -> String {
    let mut text = String::from_utf8_lossy(response.body()).into_owned();
    for (_, value) in sent.iter().filter(|(name, _)| **name != header::CONTENT_TYPE) {
        if let Some(secret) = value.to_str().ok().and_then(|it| it.split_whitespace().last()) {
            text = text.replace(secret, "***");
        }
    }
    text.retain(|it| it == ' ' || it.is_ascii_graphic());
    format!("HTTP {}: {text:.REASON_CHARS_MAX$}", response.status())
}

fn retry_after(response: &Response<Bytes>) -> Option<Duration> {
    let text = response.headers().get(header::RETRY_AFTER)?.to_str().ok()?;
    let now = UNIX_EPOCH + Duration::from_secs(node::clock::unix_seconds());
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(now).ok();
    Some(text.parse().ok().map(Duration::from_secs).or_else(until_date)?.min(PAUSE_MAX))
}

fn client_tls(config: &Tracing, is_secure: bool, host: &str) -> Result<Option<ClientTls>, BadSetting> {
    let bad = |why: String| BadSetting::new("node.tracing", "ca", why);
    let roots = match (config.ca.as_os_str().is_empty(), is_secure) {
        (true, false) => return Ok(None),
        (false, false) => return Err(bad("it needs an https URL in node.tracing.endpoint".to_owned())),
        (true, true) => None,
        (false, true) => {
            Some(node::files::read(&config.ca, BYTES_MAX).map_err(|error| bad(error.to_string()))?)
        }
    };
    ClientTls::https(roots.as_deref(), host).map(Some).map_err(|error| bad(error.to_string()))
}

/// The signature is the expansion of `async_trait`.
impl HttpClient for Collector {
    fn send_bytes<'a, 'b>(
        &'a self,
        request: Request<Bytes>,
    ) -> Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'b>>
    where
        'a: 'b,
        Self: 'b,
    {
        Box::pin(self.export(request))
    }
}

impl std::fmt::Debug for Collector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn collector(endpoint: &str) -> Result<Collector, BadSetting> {
        let mut config = Tracing::default();
        config.endpoint = endpoint.to_owned();
        Collector::new(&config)
    }

    #[test]
    fn default_path_is_added_only_without_one() {
        assert_eq!(collector("http://[::1]:4318").unwrap().url(), "http://[::1]:4318/v1/traces");
        assert_eq!(collector("http://localhost/otlp").unwrap().url(), "http://localhost/otlp");
    }

    #[test]
    fn refusal_gives_its_reason_and_a_bounded_pause() {
        let response = |retry_after| {
            let head = Response::builder().status(429).header(header::RETRY_AFTER, retry_after);
            head.body(Bytes::from("\x12\nthe key s3cret is over its quota")).unwrap()
        };
        let sent = HeaderMap::from_iter([(header::AUTHORIZATION, "Bearer s3cret".parse().unwrap())]);
        assert_eq!(
            reason(&response("7"), &sent),
            "HTTP 429 Too Many Requests: the key *** is over its quota"
        );
        assert_eq!(retry_after(&response("7")), Some(Duration::from_secs(7)));
        assert_eq!(retry_after(&response("Fri, 31 Dec 9999 23:59:59 GMT")), Some(PAUSE_MAX));
    }

    #[test]
    fn bad_endpoints_give_the_cause() {
        for (endpoint, words) in [
            ("localhost:4318", "expected the URL"),
            ("grpc://localhost:4317", "expected the URL"),
            ("http://localhost:0", "port"),
            ("http://localhost:70000", "port"),
            ("http://user:secret@localhost", "credentials"),
        ] {
            assert!(collector(endpoint).unwrap_err().why.contains(words), "{endpoint}");
        }
    }
}
