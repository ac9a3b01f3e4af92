//! The server and client sides of a TLS handshake. Their settings are in an `ArcSwap`, so a replacement
//! applies to the next handshake and leaves existing connections alone.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ConfigBuilder, RootCertStore, ServerConfig, SupportedProtocolVersion, WantsVerifier,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::material::{self, Material, MaterialError};
use super::{Cause, NODE_NAME, Secured, TlsError};

type Versions = &'static [&'static SupportedProtocolVersion];

const ONLY_TLS13: Versions = &[&TLS13];
const FROM_TLS12: Versions = &[&TLS13, &TLS12];

/// The server side. Clones share their certificate.
#[derive(Clone)]
pub struct ServerTls {
    configs: Arc<ArcSwap<ServerConfigs>>,
    tls13_only: bool,
}

/// The settings for one certificate. rustls fixes the versions when it builds them.
struct ServerConfigs {
    default: Arc<ServerConfig>,
    tls13_only: Arc<ServerConfig>,
    /// Signs the stateless resets of QUIC.
    #[cfg(feature = "quic-server")]
    reset_key: ring::hmac::Key,
}

impl ServerConfigs {
    #[cfg_attr(not(feature = "quic-server"), allow(unused_variables, reason = "only QUIC needs the secret"))]
    fn new(default: Arc<ServerConfig>, tls13_only: Arc<ServerConfig>, secret: &[u8]) -> Arc<Self> {
        Arc::new(Self {
            default,
            tls13_only,
            #[cfg(feature = "quic-server")]
            reset_key: ring::hkdf::Salt::new(ring::hkdf::HKDF_SHA256, b"linkstead stateless reset")
                .extract(secret)
                .expand(&[], ring::hmac::HMAC_SHA256)
                .expect("one hash is within the length that HKDF can produce")
                .into(),
        })
    }
}

/// The client side. Clones share their settings.
#[derive(Clone)]
pub struct ClientTls {
    config: Arc<ArcSwap<ClientConfig>>,
    name: ServerName<'static>,
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ServerTls(***)")
    }
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientTls").field("name", &self.name).finish_non_exhaustive()
    }
}

impl ServerTls {
    /// A players' port: TLS 1.2 and 1.3, no client certificates, no early data.
    pub fn players(material: &Material) -> Result<Self, MaterialError> {
        Ok(Self { configs: Arc::new(ArcSwap::new(players(material)?)), tls13_only: false })
    }

    /// Returns a server side that rejects TLS 1.2. It follows replacements of this one's certificate.
    pub fn tls13_only(&self) -> Self {
        Self { configs: self.configs.clone(), tls13_only: true }
    }

    /// Replaces the certificate of a players' port for new handshakes. On an error the old one stays.
    pub fn replace_players(&self, material: &Material) -> Result<(), MaterialError> {
        self.configs.store(players(material)?);
        Ok(())
    }

    /// A port for nodes. `alpn` lists its application protocols, the preferred one first.
    pub(super) fn nodes(material: &Material, alpn: &[&str]) -> Result<Self, MaterialError> {
        let config = nodes(material, alpn)?;
        let configs = ServerConfigs::new(config.clone(), config, material.key.secret_der());
        Ok(Self { configs: Arc::new(ArcSwap::new(configs)), tls13_only: true })
    }

    /// A players' port on loopback, whose private key is new in each process. Its reset key is a constant instead.
    #[cfg(feature = "quic-server")]
    pub(crate) fn temporary(material: &Material) -> Result<Self, MaterialError> {
        let configs = players(material)?;
        let configs = ServerConfigs::new(configs.default.clone(), configs.tls13_only.clone(), &[]);
        Ok(Self { configs: Arc::new(ArcSwap::new(configs)), tls13_only: false })
    }

    /// Returns a key that is derived from the current private key, and so is the same in every process that has it.
    #[cfg(feature = "quic-server")]
    pub(crate) fn reset_key(&self) -> ring::hmac::Key {
        self.configs.load().reset_key.clone()
    }

    /// Returns the source of the current certificate.
    #[cfg(feature = "quic-server")]
    pub(crate) fn certificate(&self) -> Arc<dyn rustls::server::ResolvesServerCert> {
        self.configs.load().default.cert_resolver.clone()
    }

    /// Performs the handshake within `deadline`. A rejected peer receives the matching TLS alert.
    pub async fn accept<S>(&self, stream: S, deadline: Duration) -> Result<Secured<S>, TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let acceptor = TlsAcceptor::from(match self.tls13_only {
            true => self.configs.load().tls13_only.clone(),
            false => self.configs.load().default.clone(),
        });
        let secured = within(deadline, acceptor.accept(stream)).await?;
        Ok(Secured::Tls(Box::new(secured.into())))
    }
}

impl ClientTls {
    /// Creates a player's side. `roots` is the trusted CA certificates as PEM, and `name` the DNS name or
    /// address in the server's certificate.
    pub fn player(roots: &[u8], name: &str) -> Result<Self, MaterialError> {
        Self::anonymous(material::roots(roots)?, name, ONLY_TLS13)
    }

    /// Creates the client side of HTTPS, with TLS 1.2 and 1.3. Without `roots`, it trusts the root
    /// certificates of the operating system.
    pub fn https(roots: Option<&[u8]>, name: &str) -> Result<Self, MaterialError> {
        Self::anonymous(roots.map_or_else(material::system_roots, material::roots)?, name, FROM_TLS12)
    }

    fn anonymous(roots: RootCertStore, name: &str, versions: Versions) -> Result<Self, MaterialError> {
        let name = ServerName::try_from(name.to_owned())
            .map_err(|_| MaterialError::Identity(format!("{name:?} is neither a DNS name nor an address")))?;
        let config = builder(ClientConfig::builder_with_provider(provider()), versions)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Self { config: Arc::new(ArcSwap::from_pointee(config)), name })
    }

    pub(super) fn node(material: &Material, alpn: &[&str]) -> Result<Self, MaterialError> {
        let mut config = builder(ClientConfig::builder_with_provider(provider()), ONLY_TLS13)?
            .with_root_certificates(material.roots.clone())
            .with_client_auth_cert(material.chain.clone(), material.key.clone_key())
            .map_err(mismatched)?;
        config.alpn_protocols = protocols(alpn);
        let name = ServerName::try_from(NODE_NAME).map_err(unusable)?;
        Ok(Self { config: Arc::new(ArcSwap::from_pointee(config)), name })
    }

    /// Returns a copy of the settings, and the name that the server must have.
    #[cfg(feature = "quic")]
    pub(crate) fn parts(&self) -> (ClientConfig, String) {
        (ClientConfig::clone(&self.config.load()), self.name.to_str().into_owned())
    }

    /// Performs the handshake within `deadline`.
    pub async fn connect<S>(&self, stream: S, deadline: Duration) -> Result<Secured<S>, TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let connector = TlsConnector::from(self.config.load_full());
        let secured = within(deadline, connector.connect(self.name.clone(), stream)).await?;
        Ok(Secured::Tls(Box::new(secured.into())))
    }
}

async fn within<T>(
    deadline: Duration,
    handshake: impl Future<Output = std::io::Result<T>>,
) -> Result<T, TlsError> {
    match tokio::time::timeout(deadline, handshake).await {
        Ok(secured) => secured.map_err(TlsError::from),
        Err(_) => Err(TlsError::new(Cause::Deadline, format!("the handshake timed out after {deadline:?}"))),
    }
}

fn players(material: &Material) -> Result<Arc<ServerConfigs>, MaterialError> {
    let config = |versions| {
        let config = builder(ServerConfig::builder_with_provider(provider()), versions)?
            .with_no_client_auth()
            .with_single_cert(material.chain.clone(), material.key.clone_key());
        config.map(lean).map_err(mismatched)
    };
    Ok(ServerConfigs::new(config(FROM_TLS12)?, config(ONLY_TLS13)?, material.key.secret_der()))
}

fn nodes(material: &Material, alpn: &[&str]) -> Result<Arc<ServerConfig>, MaterialError> {
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(material.roots.clone()), provider());
    let mut config = builder(ServerConfig::builder_with_provider(provider()), ONLY_TLS13)?
        .with_client_cert_verifier(verifier.build().map_err(unusable)?)
        .with_single_cert(material.chain.clone(), material.key.clone_key())
        .map_err(mismatched)?;
    config.alpn_protocols = protocols(alpn);
    Ok(lean(config))
}

fn protocols(alpn: &[&str]) -> Vec<Vec<u8>> {
    alpn.iter().map(|name| name.as_bytes().to_vec()).collect()
}

/// Disables resumption, so that no per-client state is kept and each connection is checked against the
/// current certificates.
fn lean(mut config: ServerConfig) -> Arc<ServerConfig> {
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}

fn builder<Side: rustls::ConfigSide>(
    builder: ConfigBuilder<Side, rustls::WantsVersions>,
    versions: Versions,
) -> Result<ConfigBuilder<Side, WantsVerifier>, MaterialError> {
    builder.with_protocol_versions(versions).map_err(unusable)
}

fn mismatched(error: rustls::Error) -> MaterialError {
    match error {
        rustls::Error::InconsistentKeys(_) => unusable(
            "the key does not belong to the first certificate in the file; put its certificate before any \
             intermediates",
        ),
        other => unusable(other),
    }
}

fn unusable(error: impl fmt::Display) -> MaterialError {
    MaterialError::Unusable(error.to_string())
}

#[allow(deprecated, reason = "newer rustls prefers post-quantum providers, which need a large C build")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
