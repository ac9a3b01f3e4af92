//! The players' WebSockets, and the adapter that runs the Rust client over one. It has no server side.

use std::io;

use anyhow::{Context, Result};
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use net::custom::{CustomNetwork, Pending};
use net::machine::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

use super::player::SharedTally;

const READ_BYTES_MAX: usize = 512;
/// A full pipe blocks its writer.
const PIPE_BYTES_MAX: usize = 64 * 1024;

pub type Socket = WebSocketStream<TcpStream>;

/// Returns settings with a small read buffer, because the library clears all of it before each read.
pub fn config() -> WebSocketConfig {
    WebSocketConfig::default().read_buffer_size(READ_BYTES_MAX)
}

/// A WebSocket that counts its binary messages.
pub struct Counted {
    socket: Socket,
    tally: SharedTally,
}

impl Counted {
    pub async fn open(addr: &str, path: &str, tally: &SharedTally) -> Result<Self> {
        let stream = net::Tcp::dial(addr).await?;
        let url = format!("ws://{addr}/{path}");
        let (socket, _) = tokio_tungstenite::client_async_with_config(url, stream, Some(config())).await?;
        Ok(Self { socket, tally: tally.clone() })
    }

    pub async fn send(&mut self, bytes: Vec<u8>) -> Result<()> {
        self.tally.lock().sent_bytes += bytes.len();
        Ok(self.socket.send(Message::binary(bytes)).await?)
    }

    /// Waits for the next binary message. Cancel-safe.
    pub async fn receive(&mut self) -> Result<Bytes> {
        loop {
            let message = self.socket.next().await.context("the server closed a connection")??;
            let Message::Binary(bytes) = message else { continue };

            let mut tally = self.tally.lock();
            tally.messages += 1;
            tally.received_bytes += bytes.len();
            return Ok(bytes);
        }
    }

    /// Copies in both directions until one side closes.
    async fn relay(mut self, mut pipe: DuplexStream) -> Result<()> {
        let mut buffer = [0; READ_BYTES_MAX];
        loop {
            tokio::select! {
                biased;
                read = pipe.read(&mut buffer) => match read? {
                    0 => return Ok(()),
                    length => self.send(buffer[..length].to_vec()).await?,
                },
                bytes = self.receive() => pipe.write_all(&bytes?).await?,
            }
        }
    }
}

/// A network whose connections are WebSockets. After an error, the client finds its stream closed.
pub struct Dialer(pub SharedTally);

impl CustomNetwork for Dialer {
    fn connect<'a>(&'a self, addr: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let socket = Counted::open(addr, "", &self.0).await.map_err(io::Error::other)?;
            let (stream, pipe) = tokio::io::duplex(PIPE_BYTES_MAX);
            tokio::spawn(socket.relay(pipe));
            Ok(Stream::Simulated(stream))
        })
    }
}
