//! A client's addresses, account and limits.

use std::time::Duration;

use base::{Secret, hash};
use net::tls::ClientTls;
use wire::session::DEVICE_BYTES_MAX;

use crate::accounts::FirstLogin;
use crate::{Error, Token};

/// The options of a client. Create them with [`Options::new`] and override fields as needed:
///
/// ```
/// use linkstead_client::{Options, Reconnect};
/// let options = Options {
///     token: "secret".into(),
///     reconnect: Some(Reconnect::default()),
///     ..Options::new("10.0.0.1:7710,10.0.0.2:7710", "alice")
/// };
/// # assert_eq!(options.addrs.len(), 2);
/// ```
#[derive(Debug, Clone)]
pub struct Options {
    /// One or more linkds as `host:port`. The account's hash decides which is tried first, so that players spread;
    /// the others follow in order.
    pub addrs: Vec<String>,
    /// 1 to 128 bytes of UTF-8 without control characters. It may be empty if the token names the account; all
    /// such clients try the same address first.
    pub account: String,
    /// The account's credential, as the linkd requires it. Empty for `open` authentication.
    pub token: Token,
    /// The game's version as "a.b.c.d". If empty, providers of any major version serve this client.
    pub app_version: String,
    /// The token from a login queue; usually empty.
    pub queue_token: Secret,
    /// How long dial, handshake and login may take in all, per address. The first connection may wait up to
    /// 15 s more for a name lookup.
    pub connect_timeout: Duration,
    /// The deadline of [`Client::request`](crate::Client::request).
    pub deadline: Duration,
    /// Limit on in-flight requests; further ones get [`Error::Busy`]. A provider allows 64 per session.
    pub in_flight_max: usize,
    /// Capacity of the event queue. While it is full, **the connection is not read**: nothing is lost,
    /// replies wait behind the events, and the linkd disconnects a client that stays blocked. 0 disables
    /// events: they are dropped and counted in [`Stats::ignored`](crate::Stats::ignored).
    pub events_max: usize,
    /// Maximum payload size of an outgoing frame; a larger message fails with [`Error::TooLarge`].
    pub payload_bytes_max: u32,
    /// Size limit of the send buffer; beyond it a request gets [`Error::Busy`].
    pub outbox_bytes_max: usize,
    /// Wait for the linkd's greeting before sending. Turn off for a listener with `handshake = "none"`.
    pub handshake: bool,
    /// Dial again when the connection is lost; `None` ends the client instead.
    pub reconnect: Option<Reconnect>,
    /// TLS settings, as set by [`Options::tls`]; `None` is plaintext. With TLS there is no fallback to
    /// plaintext.
    pub tls: Option<ClientTls>,
    /// Public only so that a literal can end with `..Options::new(…)`.
    #[doc(hidden)]
    pub login: crate::session::Login,
}

/// The reconnect policy: try the next address immediately, then back off exponentially. Each delay is
/// randomized between half and its full length, so that clients do not all return at once.
#[derive(Debug, Clone)]
pub struct Reconnect {
    /// The first backoff delay.
    pub first_wait: Duration,
    /// The maximum backoff delay.
    pub wait_max: Duration,
    /// Consecutive failed attempts before the client gives up; 0 is unlimited.
    pub tries_max: u32,
}

impl Default for Reconnect {
    fn default() -> Self {
        Self { first_wait: Duration::from_millis(200), wait_max: Duration::from_secs(10), tries_max: 0 }
    }
}

impl Options {
    /// Creates default options. `addrs` is one linkd or a comma-separated list.
    pub fn new(addrs: &str, account: impl Into<String>) -> Self {
        Self {
            addrs: addrs
                .split(',')
                .map(|addr| addr.trim().to_owned())
                .filter(|addr| !addr.is_empty())
                .collect(),
            account: account.into(),
            token: Token::default(),
            login: crate::session::Login { resumable: true, ..Default::default() },
            app_version: String::new(),
            queue_token: Secret::default(),
            connect_timeout: Duration::from_secs(10),
            deadline: Duration::from_secs(10),
            in_flight_max: 64,
            events_max: 1024,
            payload_bytes_max: wire::frame::PAYLOAD_BYTES_DEFAULT,
            outbox_bytes_max: 1024 * 1024,
            handshake: true,
            reconnect: Some(Reconnect::default()),
            tls: None,
        }
    }

    /// Enables TLS 1.3. `roots` is PEM text with the only CA certificates to trust. `server_name` is the DNS
    /// name or address that the gateway's certificate must have.
    ///
    /// # Errors
    ///
    /// Fails if either is invalid.
    pub fn tls(mut self, roots: &str, server_name: &str) -> Result<Self, Error> {
        let tls = ClientTls::player(roots.as_bytes(), server_name);
        self.tls = Some(tls.map_err(|error| Error::BadOptions(error.to_string()))?);
        Ok(self)
    }

    /// Sets the login token.
    pub fn token(self, token: impl Into<Token>) -> Self {
        Self { token: token.into(), ..self }
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        let bad = |what: String| Err(Error::BadOptions(what));
        if self.addrs.is_empty() {
            return bad("no address is given; name at least one linkd as host:port".into());
        }
        let is_token_only = self.account.is_empty() && (self.uses_credentials() || !self.token.is_empty());
        if self.login.storage.is_some() && !self.uses_credentials() {
            return bad("a storage needs Options::guest or Options::credential".into());
        }
        if matches!(self.login.first, Some(FirstLogin::SavedOrGuest)) && self.login.storage.is_none() {
            return bad("a guest needs a storage, or the player loses the account; pass a FileStorage, or a MemoryStorage for a bot".into());
        }
        if !is_token_only && let Err(error) = base::Account::new(&self.account) {
            return bad(error.to_string());
        }
        if let Err(error) = self.app_version.parse::<base::AppVersion>() {
            return bad(error.to_string());
        }
        if self.login.device.len() > DEVICE_BYTES_MAX {
            return bad(format!("the device name is longer than {DEVICE_BYTES_MAX} bytes"));
        }
        if self.in_flight_max == 0 {
            return bad("in_flight_max is 0, so no request could ever be sent".into());
        }
        Ok(())
    }

    /// The index of the address to begin with.
    pub(crate) fn first_addr(&self) -> usize {
        (self.seed() % self.addrs.len() as u64) as usize
    }

    /// Returns a number that differs between players, to spread them over addresses and delays.
    pub(crate) fn seed(&self) -> u64 {
        if self.uses_credentials() {
            net::machine::random_number()
        } else {
            hash::bytes(self.account.as_bytes())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_resumes_unless_it_declines() {
        let resumes = |options: Options| (options.reconnect.is_some(), options.login.resumable);
        assert_eq!(resumes(Options::new("a:1", "alice")), (true, true));
        assert_eq!(resumes(Options::new("a:1", "alice").without_reconnect()), (false, false));
    }

    #[test]
    fn invalid_options_are_rejected_before_dialling() {
        let fine = Options::new("a:1, b:2,", "alice");
        assert_eq!(fine.addrs, ["a:1", "b:2"]);
        assert!(fine.check().is_ok());
        for bad in [
            Options::new("", "alice"),
            Options::new("a:1", ""),
            Options::guest("a:1"),
            Options { app_version: "1.x".into(), ..fine.clone() },
            fine.clone().device("x".repeat(DEVICE_BYTES_MAX + 1)),
            Options { in_flight_max: 0, ..fine },
        ] {
            assert!(matches!(bad.check(), Err(Error::BadOptions(_))), "{bad:?}");
        }
    }
}
