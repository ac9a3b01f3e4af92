//! QUIC and WebTransport between a client and a gateway, as a byte stream of frames. The code above it sees
//! neither packets nor datagrams.
//!
//! The gateway opens one reliable stream. Once the client has marked a protocol as unreliable, the gateway sends
//! that protocol's one-way frames outside the stream, and the client repeats its own bytes in datagrams. A lost
//! packet then delays nothing for a round trip.
//!
//! | module | purpose |
//! |---|---|
//! | `client` | dials, and serves a client's side |
//! | `listener`, `webtransport` | address validation and the handshakes |
//! | `server` | serves a gateway's side |
//! | `repeat` | delivers each repeated byte once |
//! | `reset` | ends the connections of an earlier process |
//! | `split` | finds the boundaries of frames |
//! | `stream` | the [`Stream`] in front of a connection's task |
//! | `certificate` | trust by a certificate's hash |

mod certificate;
mod client;
#[cfg(feature = "quic-server")]
mod listener;
mod repeat;
#[cfg(feature = "quic-server")]
mod reset;
#[cfg(feature = "quic-server")]
mod server;
mod split;
mod stream;
#[cfg(test)]
#[cfg(feature = "quic-server")]
mod tests;
#[cfg(feature = "quic-server")]
mod webtransport;

use std::time::Duration;

pub use certificate::CertificateHash;
#[cfg(feature = "quic-server")]
pub use certificate::temporary_certificate;
pub use client::{Dialer, Unreliable};
#[cfg(feature = "quic-server")]
pub use listener::{Incoming, Listener, Refused};
use quinn::{TransportConfig, VarInt};
pub use stream::Stream;

/// The application protocol of plain QUIC. Browsers use HTTP/3.
const ALPN: &[u8] = b"linkstead";
/// UDP has no close, so this is how long the connection of a dead peer lasts.
const IDLE_TIMEOUT_MS: u32 = 30_000;
/// Also keeps the mapping of a NAT.
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// A lost handshake packet is repeated after three times this. The default would outlast a client's fallback.
const INITIAL_RTT: Duration = Duration::from_millis(100);
/// Unacknowledged bytes of one connection.
const SEND_WINDOW_BYTES: u64 = 512 * 1024;
/// Unreliable frames that may be in streams of their own at once.
const FRAME_STREAMS_MAX: u8 = 8;
/// Beyond it, the oldest unsent datagram is dropped. A longer queue would only make states older.
const DATAGRAM_QUEUE_BYTES: usize = 8 * 1024;

/// Returns the settings of both sides. `window_bytes` limits the unread bytes of streams, and those of datagrams.
fn transport(window_bytes: u32) -> TransportConfig {
    let mut config = TransportConfig::default();
    config
        .max_idle_timeout(Some(VarInt::from_u32(IDLE_TIMEOUT_MS).into()))
        .keep_alive_interval(Some(PING_INTERVAL))
        .initial_rtt(INITIAL_RTT)
        .max_concurrent_bidi_streams(1_u8.into())
        .max_concurrent_uni_streams(FRAME_STREAMS_MAX.into())
        .stream_receive_window(window_bytes.into())
        .receive_window(window_bytes.into())
        .send_window(SEND_WINDOW_BYTES)
        .send_fairness(false)
        .datagram_receive_buffer_size(Some(window_bytes as usize))
        .datagram_send_buffer_size(DATAGRAM_QUEUE_BYTES);
    config
}
