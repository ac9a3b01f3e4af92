//! Opens the one WebTransport session of an HTTP/3 connection. Any path is accepted, and other requests are not.

use std::io;

use base::error::chain;
use quinn::{Connection, RecvStream, SendStream};
use tungstenite::http::StatusCode;
use web_transport_proto::{
    Capsule, ConnectRequest, ConnectResponse, Frame, Http3CapsuleReader, Settings, StreamUni, VarInt,
};

use super::Refused;
use super::server::Prefixes;
use crate::ws::Origins;

/// A browser ends the session if one of these streams closes.
pub(super) struct Session {
    _control: SendStream,
    _response: SendStream,
    request: RecvStream,
}

impl Session {
    /// The client's own control streams stay unread: the gateway uses no optional feature of HTTP/3.
    pub async fn accept(connection: &Connection, origins: &Origins) -> Result<Self, Refused> {
        let mut control = connection.open_uni().await.map_err(io::Error::from)?;
        let mut settings = Settings::default();
        settings.enable_webtransport(1);
        settings.write(&mut control).await.map_err(|error| io::Error::other(chain(&error)))?;
        let (mut response, mut request) = connection.accept_bi().await.map_err(io::Error::from)?;
        let admitted = match ConnectRequest::read(&mut request).await {
            Ok(connect) => origins.admit(&connect.headers).map_err(|why| why.to_string()),
            Err(error) => Err(format!("not a WebTransport request: {}", chain(&error))),
        };
        let status = if admitted.is_ok() { StatusCode::OK } else { StatusCode::FORBIDDEN };
        ConnectResponse::new(status)
            .write(&mut response)
            .await
            .map_err(|error| io::Error::other(chain(&error)))?;
        admitted.map_err(Refused::Request)?;
        Ok(Self { _control: control, _response: response, request })
    }

    pub fn prefixes() -> Prefixes {
        // The session is the connection's first request, so its ID is 0.
        let id = VarInt::from_u32(0);
        let mut prefixes = Prefixes::default();
        Frame::WEBTRANSPORT.encode(&mut prefixes.reliable);
        id.encode(&mut prefixes.reliable);
        StreamUni::WEBTRANSPORT.encode(&mut prefixes.frame_stream);
        id.encode(&mut prefixes.frame_stream);
        id.encode(&mut prefixes.datagram);
        prefixes
    }

    /// Waits until the client closes the session or the connection.
    pub async fn closed(self) {
        let mut capsules = Http3CapsuleReader::new(self.request);
        while let Ok(Some(capsule)) = capsules.read().await {
            if matches!(capsule, Capsule::CloseWebTransportSession { .. }) {
                break;
            }
            tokio::task::consume_budget().await;
        }
    }
}
