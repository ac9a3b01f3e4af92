//! One interface to TCP, TLS and WebSocket connections.

use std::sync::Arc;

use anyhow::Result;
use bytes::BytesMut;
use futures_util::{SinkExt, StreamExt};
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Transport {
    Tcp,
    Tls,
    Ws,
}

/// Returns an acceptor for `localhost`, and the certificate of its new CA in PEM.
pub(crate) fn tls_acceptor() -> Result<(TlsAcceptor, String)> {
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::CommonName, "conformance CA");
    let ca = rcgen::CertifiedIssuer::self_signed(params, rcgen::KeyPair::generate()?)?;
    let (key, mut params) =
        (rcgen::KeyPair::generate()?, rcgen::CertificateParams::new(["localhost".to_owned()])?);
    params.distinguished_name.push(rcgen::DnType::CommonName, "localhost");
    let chain = vec![params.signed_by(&key, &ca)?.der().clone()];
    let config =
        rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
    Ok((Arc::new(config).into(), ca.pem()))
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(crate) enum Connection {
    Stream(Box<dyn Stream>),
    WebSocket(Box<WebSocketStream<TcpStream>>),
}

impl Connection {
    pub async fn accept(socket: TcpStream, transport: Transport, tls: &TlsAcceptor) -> Result<Self> {
        socket.set_nodelay(true)?;
        Ok(match transport {
            Transport::Tcp => Self::Stream(Box::new(socket)),
            Transport::Tls => Self::Stream(Box::new(tls.accept(socket).await?)),
            Transport::Ws => Self::WebSocket(Box::new(tokio_tungstenite::accept_async(socket).await?)),
        })
    }

    /// Connects to a gateway. TLS ends at the proxy, because a test cluster serves plaintext.
    pub async fn dial(addr: &str, transport: Transport) -> Result<Self> {
        let socket = TcpStream::connect(addr).await?;
        socket.set_nodelay(true)?;
        if transport != Transport::Ws {
            return Ok(Self::Stream(Box::new(socket)));
        }
        let (socket, _) = tokio_tungstenite::client_async(format!("ws://{addr}"), socket).await?;
        Ok(Self::WebSocket(Box::new(socket)))
    }

    /// Appends received bytes, and returns false at the end of the connection. It is cancel-safe.
    pub async fn receive(&mut self, buffer: &mut BytesMut) -> bool {
        match self {
            Self::Stream(stream) => stream.read_buf(buffer).await.is_ok_and(|count| count > 0),
            Self::WebSocket(socket) => {
                let Some(Ok(message)) = socket.next().await else { return false };
                if let Message::Binary(bytes) = message {
                    buffer.extend_from_slice(&bytes);
                }
                true
            }
        }
    }

    pub async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        match self {
            Self::Stream(stream) => {
                stream.write_all(bytes).await?;
                stream.flush().await?;
            }
            Self::WebSocket(socket) => socket.send(Message::binary(bytes.to_vec())).await?,
        }
        Ok(())
    }

    /// Closes in order, and reads to the end so that no reset discards the last bytes at the peer.
    pub async fn close(&mut self) -> Result<()> {
        match self {
            Self::Stream(stream) => stream.shutdown().await?,
            Self::WebSocket(socket) => socket.send(Message::Close(None)).await?,
        }
        while self.receive(&mut BytesMut::new()).await {}
        Ok(())
    }
}
