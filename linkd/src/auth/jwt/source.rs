//! The location of a JSON Web Key Set, and how it is read: from a file, or by one HTTP request.

use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, LengthLimitError, Limited};
use hyper::{Request, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use net::tls::{ClientTls, is_loopback};
use net::{NetIo, Secured};
use node::config::BadSetting;
use node::discovery::chain;
use node::files;

use crate::config::JwtExtra;

/// Maximum size of a key set, and of a CA file.
const BYTES_MAX: usize = 1024 * 1024;
/// Time for one request, from the name lookup to the last byte.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// A file or URL.
pub enum Source {
    File(PathBuf),
    Url(Url),
}

/// A validated URL.
pub struct Url {
    uri: Uri,
    /// `host:port`.
    address: String,
    /// `None` for `http`.
    tls: Option<ClientTls>,
}

impl Source {
    /// Validates the settings and reads the CA certificates. Returns `None` if no key set is configured.
    pub fn new(config: &JwtExtra) -> Result<Option<Self>, BadSetting> {
        let (file, ca) = (&config.jwks_file, &config.jwks_ca_file);
        let bad = |key, why: &str| Err(BadSetting::new("linkd.jwt", key, why));
        let source = match (file.as_os_str().is_empty(), config.jwks_url.is_empty()) {
            (true, true) => None,
            (false, false) => return bad("jwks_url", "linkd.jwt.jwks_file is also set; remove one of them"),
            (false, true) if file.to_string_lossy().contains("://") => {
                return bad("jwks_file", "this is a URL; set it as linkd.jwt.jwks_url");
            }
            (false, true) => Some(Self::File(file.clone())),
            (true, false) => Some(Self::Url(Url::new(config)?)),
        };
        if !ca.as_os_str().is_empty() && !matches!(source, Some(Self::Url(Url { tls: Some(_), .. }))) {
            return bad("jwks_ca_file", "it needs an https URL in linkd.jwt.jwks_url");
        }
        Ok(source)
    }

    /// Returns the path, or the URL without its query, which may hold an access key.
    pub fn name(&self) -> String {
        match self {
            Self::File(path) => path.display().to_string(),
            Self::Url(Url { uri, address, .. }) => {
                format!("{}://{address}{}", uri.scheme_str().unwrap_or_default(), uri.path())
            }
        }
    }

    /// Returns whether the keys cross a network unauthenticated.
    pub fn is_exposed(&self) -> bool {
        matches!(self, Self::Url(url) if url.tls.is_none() && !is_loopback(&url.address))
    }

    /// Reads a file on this thread. Returns `None` for a URL.
    pub fn read_file(&self) -> Option<Result<Vec<u8>, String>> {
        let Self::File(path) = self else { return None };
        Some(files::read(path, BYTES_MAX).map_err(|error| error.to_string()))
    }

    /// Returns the current content.
    pub async fn fetch<N: NetIo>(&self, net: &N) -> Result<Vec<u8>, String> {
        match self {
            Self::File(path) => {
                let path = path.clone();
                let read = tokio::task::spawn_blocking(move || files::read(&path, BYTES_MAX)).await;
                read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
            }
            Self::Url(url) => {
                let fetched = tokio::time::timeout(FETCH_TIMEOUT, Box::pin(url.get(net))).await;
                fetched.unwrap_or_else(|_| Err(format!("the request timed out after {FETCH_TIMEOUT:?}")))
            }
        }
    }
}

impl Url {
    fn new(config: &JwtExtra) -> Result<Self, BadSetting> {
        let bad = |why: &str| BadSetting::new("linkd.jwt", "jwks_url", why);
        let invalid =
            || bad("expected a URL such as https://id.example/jwks.json; name a file in linkd.jwt.jwks_file");
        let uri: Uri = config.jwks_url.trim().parse().map_err(|_| invalid())?;
        let (secure, default_port) = match uri.scheme_str() {
            Some("https") => (true, 443),
            Some("http") => (false, 80),
            _ => return Err(invalid()),
        };
        let authority =
            uri.authority().filter(|authority| !authority.host().is_empty()).ok_or_else(invalid)?;
        if authority.as_str().contains('@') {
            return Err(bad("a user name or password in the URL is not supported; a key set is public"));
        }
        let host = authority.host();
        let port = match authority.port_u16() {
            None if authority.as_str() == host => default_port,
            None | Some(0) => return Err(bad("the port must be between 1 and 65535")),
            Some(port) => port,
        };
        let tls = secure.then(|| client_tls(config, host.trim_matches(['[', ']']))).transpose()?;
        Ok(Self { address: format!("{host}:{port}"), uri, tls })
    }

    async fn get<N: NetIo>(&self, net: &N) -> Result<Vec<u8>, String> {
        let stream = net.connect(&self.address).await.map_err(|error| error.to_string())?;
        let stream = match &self.tls {
            Some(tls) => tls.connect(stream, FETCH_TIMEOUT).await.map_err(|error| error.to_string())?,
            None => Secured::Plain(stream),
        };
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = handshake.map_err(|error| chain(&error))?;
        let query = self.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let request = Request::get(format!("{}{query}", self.uri.path()))
            .header(header::HOST, self.uri.authority().map_or("", |authority| authority.as_str()))
            .header(header::ACCEPT, "application/jwk-set+json, application/json")
            .header(header::USER_AGENT, "linkstead")
            .body(Empty::<Bytes>::new())
            .map_err(|error| error.to_string())?;
        let exchange = async {
            let response = sender.send_request(request).await.map_err(|error| chain(&error))?;
            match response.status() {
                StatusCode::OK => {}
                status if status.is_redirection() => {
                    return Err(format!("HTTP {status}; redirects are not followed, so set the final URL"));
                }
                status => return Err(format!("HTTP {status}")),
            }
            match Limited::new(response.into_body(), BYTES_MAX).collect().await {
                Ok(body) => Ok(body.to_bytes().into()),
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

fn client_tls(config: &JwtExtra, host: &str) -> Result<ClientTls, BadSetting> {
    let path = &config.jwks_ca_file;
    if path.as_os_str().is_empty() {
        let tls = ClientTls::https(None, host);
        return tls.map_err(|error| BadSetting::new("linkd.jwt", "jwks_url", error.to_string()));
    }
    let bad =
        |why: String| BadSetting::new("linkd.jwt", "jwks_ca_file", format!("{}: {why}", path.display()));
    let roots = files::read(path, BYTES_MAX).map_err(|error| bad(error.to_string()))?;
    ClientTls::https(Some(&roots), host).map_err(|error| bad(error.to_string()))
}
