//! The exporter's HTTP client: one connection per batch, dialled through `net`.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, Response, Uri, header};
use hyper_util::rt::TokioIo;
use net::tls::ClientTls;
use net::{NetIo, Secured, Tcp};
use node::config::{BadSetting, Tracing};
use opentelemetry_http::{HttpClient, HttpError};

/// Maximum size of a response, and of a CA file.
const BYTES_MAX: usize = 1024 * 1024;
/// Time for one request, from the name lookup to the last byte.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A validated endpoint.
pub(crate) struct Collector {
    /// The host and the port as they were written.
    authority: String,
    path: Uri,
    /// `host:port`.
    address: String,
    /// `None` for `http`.
    tls: Option<ClientTls>,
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
        Ok(Self { authority: authority.to_string(), path, address: format!("{host}:{port}"), tls })
    }

    pub fn url(&self) -> String {
        format!("{}://{}{}", if self.tls.is_some() { "https" } else { "http" }, self.authority, self.path)
    }

    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let stream = Tcp.connect(&self.address).await?;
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
        Box::pin(async move {
            let sent = tokio::time::timeout(TIMEOUT, Box::pin(self.send(request))).await;
            sent.unwrap_or_else(|_| Err(format!("the request timed out after {TIMEOUT:?}").into()))
        })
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
