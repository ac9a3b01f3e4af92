//! Opens the byte stream to a gateway over TCP, with TLS if it is configured.

use net::tls::Cause;
use net::{Network, Secured};
use tokio::time::{Instant, timeout_at};

#[cfg(feature = "quic")]
pub(crate) use crate::quic::{History, Stream, Unreliable, open};
use crate::{Error, Options};

#[cfg(not(feature = "quic"))]
pub(crate) type Stream = Secured<net::machine::Stream>;

/// Without QUIC, every frame is reliable.
#[cfg(not(feature = "quic"))]
#[derive(Debug)]
pub(crate) enum Unreliable {}

#[cfg(not(feature = "quic"))]
impl Unreliable {
    pub fn mark(&self, _: base::TypeId) {
        match *self {}
    }
}

/// Without QUIC, there is no choice of transports.
#[cfg(not(feature = "quic"))]
#[derive(Debug, Default)]
pub(crate) struct History {}

#[cfg(not(feature = "quic"))]
impl History {
    pub fn suspect(&self) {}

    pub fn end_suspicion(&self) {}
}

#[cfg(not(feature = "quic"))]
pub(crate) async fn open(
    io: &Network,
    options: &Options,
    _: &History,
    addr: &str,
    give_up: Instant,
) -> Result<(Stream, Option<Unreliable>), Error> {
    Ok((open_tcp(io, options, addr, give_up).await?, None))
}

pub(crate) async fn open_tcp(
    io: &Network,
    options: &Options,
    addr: &str,
    give_up: Instant,
) -> Result<Secured<net::machine::Stream>, Error> {
    let late = || Error::ConnectTimeout { addr: addr.to_owned(), within: options.connect_timeout };
    let stream = timeout_at(give_up, io.connect(addr)).await.map_err(|_| late())?;
    let stream =
        stream.map_err(|error| Error::Unreachable { addr: addr.to_owned(), reason: error.to_string() })?;
    let Some(tls) = &options.tls else { return Ok(Secured::Plain(stream)) };
    let left = give_up.saturating_duration_since(Instant::now());
    tls.connect(stream, left).await.map_err(|error| {
        let remedy = match error.cause {
            Cause::Deadline => return late(),
            Cause::UnknownAuthority => "; give the client the certificate of the linkd's CA",
            Cause::NotTls => "; check the port and whether the linkd uses TLS",
            _ => "",
        };
        Error::Unproven { addr: addr.to_owned(), reason: format!("{error}{remedy}") }
    })
}
