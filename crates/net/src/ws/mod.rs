//! WebSocket binary messages as a byte stream, so that a session is the same on every transport.
//!
//! | module | purpose |
//! |---|---|
//! | [`upgrade`](mod@upgrade) | the HTTP upgrade request |
//! | [`forwarded`] | the client's address behind HTTP proxies |
//! | [`decode`] | the client's frames, decoded in place |
//! | [`stream`] | [`WebSocket`]: reads and writes bytes |
//!
//! `tungstenite` parses the upgrade. Frames are decoded here, because its reader keeps a buffer of the
//! largest message per connection. Message boundaries have no meaning for the byte stream.

pub mod decode;
pub mod forwarded;
pub mod stream;
pub mod upgrade;

pub use decode::Violation;
pub use stream::{PingWatch, WebSocket, violation};
pub use upgrade::{Origins, Refused};

use tokio::io::{AsyncRead, AsyncWrite};

/// Accepts a client's WebSocket upgrade. The caller enforces the deadline. On a rejection the client has
/// received an HTTP error and the stream is closed.
pub async fn accept<S>(
    mut stream: S,
    origins: &Origins,
    message_bytes_max: u64,
) -> Result<WebSocket<S>, Refused>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    upgrade::upgrade(&mut stream, origins).await?;
    Ok(WebSocket::new(stream, message_bytes_max))
}
