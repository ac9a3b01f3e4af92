//! Prefers QUIC for each connection, and falls back to TCP.

use std::sync::Arc;
use std::time::Duration;

use net::quic::Dialer;
pub(crate) use net::quic::Unreliable;
use net::{Network, Secured};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::either::Either;

use crate::transport::open_tcp;
use crate::{Client, Error, Options};

/// How long QUIC is tried alone. Its handshake takes three round trips.
const HEAD_START: Duration = Duration::from_secs(1);
/// How long QUIC has no head start after a probe has found a connection silent.
const SUSPICION: Duration = Duration::from_secs(10);

pub(crate) type Stream = Either<Secured<net::machine::Stream>, net::quic::Stream>;

/// These options are stored with [`token`](Options#structfield.token), like those of sessions.
impl Options {
    /// Connects over QUIC, to the UDP port with the same number, so that a lost packet delays neither the states nor
    /// the inputs of a match. If that fails or takes a second, the client also dials TCP, and uses the first to
    /// succeed. Call it after [`tls`](Self::tls), whose settings it takes.
    ///
    /// # Errors
    ///
    /// Fails without TLS settings.
    pub fn quic(self) -> Result<Self, Error> {
        let why = "QUIC is always encrypted; call Options::tls first, or use Options::quic_pinned";
        let dialer = Dialer::new(self.tls.as_ref().ok_or_else(|| Error::BadOptions(why.into()))?);
        self.with_dialer(dialer)
    }

    /// Like [`quic`](Self::quic), for a gateway with a temporary certificate, as in a development cluster. `hash` is
    /// the certificate's SHA-256 hash in hexadecimal. The fallback is plaintext unless [`tls`](Self::tls) is set.
    ///
    /// # Errors
    ///
    /// Fails if `hash` is malformed.
    pub fn quic_pinned(self, hash: &str) -> Result<Self, Error> {
        self.with_dialer(Dialer::pinned(hash.parse().map_err(Error::BadOptions)?))
    }

    /// Dials QUIC at this UDP port of each address, for a load balancer that has a port of its own for UDP.
    pub fn quic_port(mut self, port: u16) -> Self {
        self.login.quic_port = Some(port);
        self
    }

    fn with_dialer(mut self, dialer: std::io::Result<Dialer>) -> Result<Self, Error> {
        self.login.quic = Some(dialer.map_err(|error| Error::BadOptions(error.to_string()))?.into());
        Ok(self)
    }
}

impl Client {
    /// Returns whether the current connection uses QUIC. Each reconnect tries it again.
    pub fn uses_quic(&self) -> bool {
        self.link().is_ok_and(|link| link.unreliable.is_some())
    }
}

/// The results of one client's QUIC dials and probes, which decide how long the next dial waits for QUIC.
#[derive(Debug, Clone, Default)]
pub(crate) struct History(Arc<Mutex<Udp>>);

#[derive(Debug, Clone, Copy, Default)]
enum Udp {
    #[default]
    Unknown,
    Works,
    /// A probe has found the connection silent at this time, and no handshake has succeeded since.
    Silent(Instant),
}

impl History {
    /// Notes that the connection is silent. UDP may be blocked, so the probe's test and the reconnect do not wait for it.
    pub fn suspect(&self) {
        *self.0.lock() = Udp::Silent(Instant::now());
    }

    /// Notes that the connection has ended for another cause than its silence, such as a restart of the gateway.
    pub fn end_suspicion(&self) {
        let mut udp = self.0.lock();
        if matches!(*udp, Udp::Silent(since) if since.elapsed() < SUSPICION) {
            *udp = Udp::Works;
        }
    }

    /// Dials QUIC, and notes a success.
    async fn dial(self, dialer: Arc<Dialer>, addr: String) -> Option<(net::quic::Stream, Unreliable)> {
        let failed = |error: &_| tracing::debug!(target: "client", %error, "failed to use QUIC; using TCP");
        let dialled = dialer.dial(&addr).await.inspect_err(failed).ok()?;
        *self.0.lock() = Udp::Works;
        Some(dialled)
    }
}

pub(crate) async fn open(
    io: &Network,
    options: &Options,
    history: &History,
    addr: &str,
    give_up: Instant,
) -> Result<(Stream, Option<Unreliable>), Error> {
    let tcp = async { Ok((Either::Left(open_tcp(io, options, addr, give_up).await?), None)) };
    let Some(dialer) = &options.login.quic else { return tcp.await };
    let udp_addr = match (options.login.quic_port, addr.rsplit_once(':')) {
        (Some(port), Some((host, _))) => format!("{host}:{port}"),
        _ => addr.to_owned(),
    };
    // Boxed, because most clients never get here.
    let dial = || Box::pin(history.clone().dial(dialer.clone(), udp_addr.clone()));
    let over_quic = |(stream, unreliable)| Ok((Either::Right(stream), Some(unreliable)));
    let head_start =
        || Instant::now() + HEAD_START.min(give_up.saturating_duration_since(Instant::now()) / 2);

    let udp = *history.0.lock();
    if matches!(udp, Udp::Silent(since) if since.elapsed() < SUSPICION) {
        // The task outlasts a lost race, because its result shows whether the next dial should wait for QUIC.
        let quic = tokio::spawn(dial());
        let until = head_start();
        return tokio::select! {
            biased;
            Ok(Some(opened)) = quic => over_quic(opened),
            opened = fail_no_earlier(until, tcp) => opened,
        };
    }

    let mut quic = dial();
    let fallback = match timeout_at(head_start(), &mut quic).await {
        Ok(Some(opened)) => return over_quic(opened),
        Ok(None) => tcp.await?,
        // A refusal over TCP ends the attempt, because a dead gateway is only silent over UDP.
        Err(_) => tokio::select! {
            biased;
            Some(opened) = quic => return over_quic(opened),
            opened = tcp => opened?,
        },
    };

    // A gateway that has just restarted may have missed the first handshake.
    if matches!(udp, Udp::Works)
        && let Ok(Some(opened)) = timeout_at(head_start(), dial()).await
    {
        return over_quic(opened);
    }
    *history.0.lock() = Udp::Unknown;
    Ok(fallback)
}

/// Delays a failure of TCP, so that QUIC has its usual time.
async fn fail_no_earlier<T>(until: Instant, tcp: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let opened = tcp.await;
    if opened.is_err() {
        sleep_until(until).await;
    }
    opened
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The clock stands still, so a dial that waits for the head start never ends.
    #[tokio::test(start_paused = true)]
    async fn dial_after_a_silence_does_not_wait_for_quic() {
        let tcp = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let blocked = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let network = Network::tcp();
        let addr = tcp.local_addr().unwrap().to_string();
        let options = Options::new(&addr, "ann").without_reconnect().quic_pinned(&"0".repeat(64)).unwrap();
        let options = options.quic_port(blocked.local_addr().unwrap().port());
        let history = History::default();
        history.suspect();

        let began = std::time::Instant::now();
        let stopping_the_clock = async {
            while began.elapsed() < Duration::from_secs(30) {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            opened = open(&network, &options, &history, &addr, Instant::now() + 5 * HEAD_START) => {
                assert!(opened.unwrap().1.is_none());
            }
            () = stopping_the_clock => panic!("the dial waits for QUIC"),
        }
    }
}
