//! The server and client sides of a TLS handshake. Their settings are in an `ArcSwap`, so a replacement
//! applies to the next handshake and leaves existing connections alone.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{ClientConfig, ConfigBuilder, ServerConfig, WantsVerifier};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::material::{self, Material, MaterialError};
use super::{Cause, NODE_NAME, Secured, TlsError};

/// The server side. Clones share their settings.
#[derive(Clone)]
pub struct ServerTls(Arc<ArcSwap<ServerConfig>>);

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
    /// A players' port: TLS 1.3, no client certificates, no early data.
    pub fn players(material: &Material) -> Result<Self, MaterialError> {
        Ok(Self(Arc::new(ArcSwap::new(players(material)?))))
    }

    /// Replaces the certificate of a players' port for new handshakes. On an error the old one stays.
    pub fn replace_players(&self, material: &Material) -> Result<(), MaterialError> {
        self.0.store(players(material)?);
        Ok(())
    }

    pub(super) fn nodes(material: &Material) -> Result<Self, MaterialError> {
        Ok(Self(Arc::new(ArcSwap::new(nodes(material)?))))
    }

    /// Performs the handshake within `deadline`. A rejected peer receives the matching TLS alert.
    pub async fn accept<S>(&self, stream: S, deadline: Duration) -> Result<Secured<S>, TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let acceptor = TlsAcceptor::from(self.0.load_full());
        let secured = within(deadline, acceptor.accept(stream)).await?;
        Ok(Secured::Tls(Box::new(secured.into())))
    }
}

impl ClientTls {
    /// Creates a player's side. `roots` is the trusted CA certificates as PEM, and `name` the DNS name or
    /// address in the server's certificate.
    pub fn player(roots: &[u8], name: &str) -> Result<Self, MaterialError> {
        let name = ServerName::try_from(name.to_owned())
            .map_err(|_| MaterialError::Identity(format!("{name:?} is neither a DNS name nor an address")))?;
        let config = builder(ClientConfig::builder_with_provider(provider()))?
            .with_root_certificates(material::roots(roots)?)
            .with_no_client_auth();
        Ok(Self { config: Arc::new(ArcSwap::from_pointee(config)), name })
    }

    pub(super) fn node(material: &Material) -> Result<Self, MaterialError> {
        let config = builder(ClientConfig::builder_with_provider(provider()))?
            .with_root_certificates(material.roots.clone())
            .with_client_auth_cert(material.chain.clone(), material.key.clone_key())
            .map_err(unusable)?;
        let name = ServerName::try_from(NODE_NAME).map_err(unusable)?;
        Ok(Self { config: Arc::new(ArcSwap::from_pointee(config)), name })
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

fn players(material: &Material) -> Result<Arc<ServerConfig>, MaterialError> {
    let config = builder(ServerConfig::builder_with_provider(provider()))?
        .with_no_client_auth()
        .with_single_cert(material.chain.clone(), material.key.clone_key());
    Ok(lean(config.map_err(unusable)?))
}

fn nodes(material: &Material) -> Result<Arc<ServerConfig>, MaterialError> {
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(material.roots.clone()), provider());
    let config = builder(ServerConfig::builder_with_provider(provider()))?
        .with_client_cert_verifier(verifier.build().map_err(unusable)?)
        .with_single_cert(material.chain.clone(), material.key.clone_key());
    Ok(lean(config.map_err(unusable)?))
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
) -> Result<ConfigBuilder<Side, WantsVerifier>, MaterialError> {
    builder.with_protocol_versions(&[&TLS13]).map_err(unusable)
}

fn unusable(error: impl fmt::Display) -> MaterialError {
    MaterialError::Unusable(error.to_string())
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
