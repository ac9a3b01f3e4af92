//! One interface to TCP, TLS, WebSocket and QUIC connections.

use std::io::ErrorKind;

use anyhow::Result;
use bytes::BytesMut;
use futures_util::{SinkExt, StreamExt};
use net::tls::Material;
use net::ws::Origins;
use net::{ServerTls, quic};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

use crate::PATIENCE;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Transport {
    Tcp,
    Tls,
    Ws,
    Quic,
}

/// Returns the TLS settings for `localhost`, and the certificate of their new CA in PEM.
pub(crate) fn server_tls() -> Result<(ServerTls, String)> {
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::CommonName, "conformance CA");
    let ca = rcgen::CertifiedIssuer::self_signed(
        params,
        rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?,
    )?;
    let (key, mut params) = (
        rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?,
        rcgen::CertificateParams::new(["localhost".to_owned()])?,
    );
    params.distinguished_name.push(rcgen::DnType::CommonName, "localhost");
    let certificate = params.signed_by(&key, &ca)?.pem();
    let material = Material::players(certificate.as_bytes(), key.serialize_pem().as_bytes())?;
    Ok((ServerTls::players(&material)?, ca.pem()))
}

/// The proxy's port.
pub(crate) struct Listener {
    /// With QUIC it accepts nothing, so that an SDK cannot pass by falling back.
    tcp: TcpListener,
    quic: Option<quic::Listener>,
}

/// A connection before its handshakes.
pub(crate) enum Incoming {
    Tcp(TcpStream),
    Quic(Box<quic::Incoming>),
}

impl Listener {
    pub async fn bind(transport: Transport, tls: &ServerTls) -> Result<Self> {
        loop {
            let tcp = TcpListener::bind("127.0.0.1:0").await?;
            let addr = tcp.local_addr()?;
            match (transport == Transport::Quic).then(|| quic::Listener::bind(addr, tls)).transpose() {
                Err(error) if error.kind() == ErrorKind::AddrInUse => {}
                quic => return Ok(Self { tcp, quic: quic? }),
            }
        }
    }

    pub fn port(&self) -> Result<u16> {
        Ok(self.tcp.local_addr()?.port())
    }

    pub async fn accept(&self) -> Option<Incoming> {
        Some(match &self.quic {
            Some(quic) => Incoming::Quic(Box::new(quic.accept().await?)),
            None => Incoming::Tcp(self.tcp.accept().await.ok()?.0),
        })
    }
}

/// The proxy's settings for both of its sides.
#[derive(Clone)]
pub(crate) struct Sides {
    pub transport: Transport,
    pub tls: ServerTls,
    /// Set if the transport is QUIC.
    pub dialer: Option<quic::Dialer>,
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(crate) enum Connection {
    Stream(Box<dyn Stream>),
    WebSocket(Box<WebSocketStream<TcpStream>>),
}

impl Connection {
    pub async fn accept(incoming: Incoming, sides: &Sides) -> Result<Self> {
        let socket = match incoming {
            Incoming::Tcp(socket) => socket,
            Incoming::Quic(incoming) => {
                return Ok(Self::Stream(Box::new(incoming.accept(&Origins::Any).await?)));
            }
        };
        socket.set_nodelay(true)?;
        Ok(match sides.transport {
            Transport::Tcp | Transport::Quic => Self::Stream(Box::new(socket)),
            Transport::Tls => Self::Stream(Box::new(sides.tls.accept(socket, PATIENCE).await?)),
            Transport::Ws => Self::WebSocket(Box::new(tokio_tungstenite::accept_async(socket).await?)),
        })
    }

    /// Connects to a gateway. TLS ends at the proxy, because a test cluster serves plaintext.
    pub async fn dial(addr: &str, sides: &Sides) -> Result<Self> {
        if let Some(dialer) = &sides.dialer {
            return Ok(Self::Stream(Box::new(dialer.dial(addr).await?.0)));
        }
        let socket = TcpStream::connect(addr).await?;
        socket.set_nodelay(true)?;
        if sides.transport != Transport::Ws {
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
