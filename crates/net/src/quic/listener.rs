//! A gateway's UDP port. A client proves that it receives packets at its address before the gateway keeps anything
//! for it, so forged addresses cost neither memory nor a signature.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

use quinn::crypto::rustls::{HandshakeData, QuicServerConfig};
use quinn::{ConnectionError, Endpoint, ServerConfig, TokioRuntime};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::webtransport::Session;
use super::{ALPN, Stream, reset, server};
use crate::ServerTls;
use crate::tls::provider;
use crate::ws::Origins;

const HTTP3: &[u8] = b"h3";
/// Unread bytes of one client's streams, and separately of its datagrams.
const WINDOW_BYTES: u32 = 64 * 1024;
/// First packets that wait for [`Listener::accept`] or a handshake. Further clients repeat theirs.
const BACKLOG: usize = 4_096;
/// Further packets of one waiting client, and of all.
const BACKLOG_CLIENT_BYTES: u64 = 8 * 1024;
const BACKLOG_BYTES: u64 = 4 * 1024 * 1024;
/// All clients share one socket. Linux limits its buffers to `net.core.rmem_max` and `net.core.wmem_max`.
const SOCKET_BUFFER_BYTES: usize = 8 * 1024 * 1024;

/// Accepts QUIC and WebTransport. Dropping it leaves the established connections open.
#[derive(Debug)]
pub struct Listener(Endpoint);

/// A client with a validated address. Dropping it refuses the client.
#[derive(Debug)]
pub struct Incoming(quinn::Incoming);

/// The reason for a failed handshake.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    #[error("the TLS handshake failed: {0}")]
    Tls(String),
    #[error("{0}")]
    Request(String),
    #[error("the connection was lost during the handshake: {0}")]
    Io(#[from] io::Error),
}

/// Follows the replacements of a port's certificate.
#[derive(Debug)]
struct CurrentCertificate(ServerTls);

impl ResolvesServerCert for CurrentCertificate {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.certificate().resolve(hello)
    }
}

impl Listener {
    /// Binds a UDP port, which presents the certificate of `tls`.
    ///
    /// # Errors
    ///
    /// Fails if the port is in use.
    pub fn bind(addr: SocketAddr, tls: &ServerTls) -> io::Result<Self> {
        let failed = |error: io::Error| {
            io::Error::new(error.kind(), format!("failed to listen on UDP {addr}: {error}"))
        };
        let socket = UdpSocket::bind(addr).map_err(failed)?;
        // Small buffers only lose more packets in a burst.
        let _ = socket2::SockRef::from(&socket).set_recv_buffer_size(SOCKET_BUFFER_BYTES);
        let _ = socket2::SockRef::from(&socket).set_send_buffer_size(SOCKET_BUFFER_BYTES);
        let config = Some(server_config(tls)?);
        Endpoint::new(reset::endpoint_config(tls), config, socket, Arc::new(TokioRuntime))
            .map(Self)
            .map_err(failed)
    }

    /// Returns the bound address.
    ///
    /// # Errors
    ///
    /// Fails if the system cannot report it.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    /// Returns the next client that has proved its address, or `None` if the socket has failed. Cancel-safe.
    pub async fn accept(&self) -> Option<Incoming> {
        loop {
            tokio::task::consume_budget().await;
            let incoming = self.0.accept().await?;
            if incoming.remote_address_validated() {
                return Some(Incoming(incoming));
            }
            // The reply has a signed token, which the client must return. A failure refuses the client.
            let _ = incoming.retry();
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.0.set_server_config(None);
    }
}

fn server_config(tls: &ServerTls) -> io::Result<ServerConfig> {
    let mut tls = rustls::ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(io::Error::other)?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(CurrentCertificate(tls.clone())));
    tls.alpn_protocols = vec![ALPN.to_vec(), HTTP3.to_vec()];
    tls.session_storage = Arc::new(NoServerSessionStorage {});
    tls.send_tls13_tickets = 0;
    let tls = QuicServerConfig::try_from(tls).map_err(io::Error::other)?;
    let mut config = ServerConfig::with_crypto(Arc::new(tls));
    config
        .transport_config(Arc::new(super::transport(WINDOW_BYTES)))
        .max_incoming(BACKLOG)
        .incoming_buffer_size(BACKLOG_CLIENT_BYTES)
        .incoming_buffer_size_total(BACKLOG_BYTES);
    Ok(config)
}

impl Incoming {
    /// Returns the client's address. It may change later.
    pub fn addr(&self) -> SocketAddr {
        self.0.remote_address()
    }

    /// Runs the handshakes. The connection's tasks belong to the caller's runtime. The client's dial completes with
    /// the first bytes that the caller writes.
    ///
    /// # Errors
    ///
    /// Fails if the client rejects the certificate or leaves, or its page is not among `origins`.
    pub async fn accept(self, origins: &Origins) -> Result<Stream, Refused> {
        let failed = |error| match error {
            ConnectionError::TransportError(_) | ConnectionError::ConnectionClosed(_) => {
                Refused::Tls(error.to_string())
            }
            error => Refused::Io(error.into()),
        };
        let connection = self.0.accept().map_err(failed)?.await.map_err(failed)?;
        let handshake = connection.handshake_data().and_then(|data| data.downcast::<HandshakeData>().ok());
        let session = match handshake.and_then(|data| data.protocol).as_deref() {
            Some(HTTP3) => Some(Session::accept(&connection, origins).await?),
            _ => None,
        };
        Ok(server::open(connection, session).await?)
    }
}
