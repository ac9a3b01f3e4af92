//! Authentication between nodes: mutual TLS, or plaintext on loopback only.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::io::{AsyncRead, AsyncWrite};

use super::{Cause, ClientTls, Identity, Material, MaterialError, Secured, ServerTls, TlsError};
use crate::hello::Proof;

/// How long a handshake between nodes may take.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A node's transport security. Clones share the certificates.
#[derive(Debug, Clone)]
pub enum Security {
    /// Plaintext without authentication, so both sides must be on loopback.
    Insecure,
    Tls(NodeTls),
    /// Plaintext without any check, for simulated networks, whose addresses are not loopback. No
    /// configuration selects it.
    Simulated,
}

/// A node's certificates for both directions. Clones share them, including replacements.
#[derive(Debug, Clone)]
pub struct NodeTls {
    ends: Arc<ArcSwap<Ends>>,
    grpc: bool,
}

#[derive(Debug)]
struct Ends {
    /// The server and client sides for Linkstead's own frames.
    frames: (ServerTls, ClientTls),
    /// The sides that negotiate HTTP/2 by ALPN, as gRPC requires.
    grpc: (ServerTls, ClientTls),
    identity: Identity,
}

impl NodeTls {
    pub fn new(material: &Material) -> Result<Self, MaterialError> {
        let ends = Arc::new(ArcSwap::from_pointee(Ends::new(material)?));
        Ok(Self { ends, grpc: false })
    }

    /// Replaces the certificates for new handshakes; existing connections continue. A certificate for another
    /// identity is rejected. On any error the old ones stay.
    pub fn replace(&self, material: &Material) -> Result<(), MaterialError> {
        let (ends, now) = (Ends::new(material)?, self.identity());
        if ends.identity != now {
            let why = format!("the certificate is for {}, but this node is {now}", ends.identity);
            return Err(MaterialError::Identity(why));
        }
        self.ends.store(Arc::new(ends));
        Ok(())
    }

    /// Returns this node's identity.
    pub fn identity(&self) -> Identity {
        self.ends.load().identity.clone()
    }

    fn sides(&self) -> (ServerTls, ClientTls) {
        let ends = self.ends.load();
        if self.grpc { ends.grpc.clone() } else { ends.frames.clone() }
    }
}

impl Ends {
    fn new(material: &Material) -> Result<Self, MaterialError> {
        let frames = (ServerTls::nodes(material, &[])?, ClientTls::node(material, &[])?);
        // The handshake fails without a common protocol, and HTTP health checks offer only HTTP/1.1.
        let grpc = (ServerTls::nodes(material, &["h2", "http/1.1"])?, ClientTls::node(material, &["h2"])?);
        Ok(Self { frames, grpc, identity: material.identity()? })
    }
}

impl Security {
    /// Returns the same security for a gRPC connection: its handshakes offer `h2` by ALPN.
    pub fn for_grpc(&self) -> Self {
        match self {
            Security::Tls(tls) => Security::Tls(NodeTls { grpc: true, ..tls.clone() }),
            other => other.clone(),
        }
    }

    /// The accepting side: returns the secured stream and the evidence of the peer's identity.
    pub async fn accept<S>(
        &self,
        stream: S,
        from: SocketAddr,
        deadline: Duration,
    ) -> Result<(Secured<S>, Proof), TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let tls = match self {
            Security::Insecure => return Ok((Secured::Plain(stream), Proof::Loopback(from))),
            Security::Simulated => return Ok((Secured::Plain(stream), Proof::Simulated)),
            Security::Tls(tls) => tls,
        };
        let (server, _) = tls.sides();
        let secured = server.accept(stream, deadline).await?;
        let identity = secured.identity()?;
        Ok((secured, Proof::Certificate(identity)))
    }

    /// The dialling side, on a stream to `addr` (`host:port`).
    pub async fn dial<S>(
        &self,
        stream: S,
        addr: &str,
        deadline: Duration,
    ) -> Result<(Secured<S>, Proof), TlsError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        self.may_dial(addr)?;
        let tls = match self {
            Security::Insecure => {
                let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
                return Ok((Secured::Plain(stream), Proof::Loopback(loopback)));
            }
            Security::Simulated => return Ok((Secured::Plain(stream), Proof::Simulated)),
            Security::Tls(tls) => tls,
        };
        let (_, client) = tls.sides();
        let secured = client.connect(stream, deadline).await?;
        let identity = secured.identity()?;
        Ok((secured, Proof::Certificate(identity)))
    }

    /// Checks before a dial that `addr` is allowed. Without certificates it must be a literal loopback
    /// address or `localhost`.
    pub fn may_dial(&self, addr: &str) -> Result<(), TlsError> {
        match self {
            Security::Insecure if !is_loopback(addr) => Err(TlsError::new(
                Cause::NoCertificate,
                format!(
                    "{addr} is not a loopback address and node.insecure is true; give this node certificates"
                ),
            )),
            _ => Ok(()),
        }
    }

    /// Returns whether this node may listen for other nodes on `addr`.
    pub fn may_listen(&self, addr: SocketAddr) -> bool {
        !matches!(self, Security::Insecure) || addr.ip().to_canonical().is_loopback()
    }
}

/// Returns whether `host:port` is `localhost` or a loopback address, without a DNS lookup.
pub fn is_loopback(addr: &str) -> bool {
    let host = addr.rsplit_once(':').map_or(addr, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}
