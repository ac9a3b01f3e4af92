//! Further keys of the `[linkd]` section. Programs build [`Config`] and its parts as struct literals, so those
//! cannot gain fields. These types mirror their tables and are read from the same sources.

use std::path::PathBuf;
use std::time::Duration;

use base::{ModuleId, ProtocolId, TypeId};
use node::config::{BadSetting, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::auth::AUTH;

use super::{Config, Net, QuicConfig};

/// Pings are never sent more often, because each pong counts against the client's frame rate.
const PING_INTERVAL_MIN: Duration = Duration::from_millis(250);

/// Further gateway settings. [`Loaded::extra`](node::config::Loaded::extra) reads them, and
/// [`start_with`](crate::start_with) applies them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Extra {
    /// How far one client's send buffer may exceed `out_queue_max` while the client reads. It may grow by a
    /// quarter of this without any read. Beyond either, the client is closed with SLOW_READER.
    pub out_burst_max: Size,
    /// How far all send buffers together may exceed `out_queue_max`, split equally among workers. Beyond it,
    /// the clients that have read nothing for longest are closed.
    pub out_burst_total_max: Size,
    pub websocket: WebSocketExtra,
    /// QUIC and WebTransport for clients.
    pub quic: QuicConfig,
    pub jwt: JwtExtra,
    pub tls: TlsExtra,
    /// Limits the rate of logins and resumes. Clients beyond it wait in order.
    pub login_queue: LoginQueueConfig,
    /// How clients leave when this linkd stops or is drained.
    pub drain: DrainConfig,
    /// The module ID of a Zeze game's own Auth protocol. The default IDs are always accepted too.
    pub auth_module_id: i32,
    /// The protocol ID of a Zeze game's own Auth protocol.
    pub auth_protocol_id: i32,
}

/// The keys of `[linkd.drain]`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct DrainConfig {
    /// Clients that get a reconnect hint or are closed per second. The linkd goes faster if it would otherwise need
    /// more than half of the drain's time; 0 always takes that half.
    pub clients_per_second: u32,
    /// The maximum of the random delay in a reconnect hint.
    pub jitter: Time,
    /// How long after its turn and the jitter a client is still served. Its new requests then get SHUTTING_DOWN.
    pub patience: Time,
}

impl Default for DrainConfig {
    fn default() -> Self {
        Self { clients_per_second: 100, jitter: Time::millis(500), patience: Time::secs(5) }
    }
}

/// The keys of `[linkd.login_queue]`. The rates apply to one linkd, with all its workers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct LoginQueueConfig {
    /// Logins admitted per second; 0 is unlimited.
    pub logins_per_second: u32,
    /// Logins admitted at once after a quiet period.
    pub logins_burst: u32,
    /// Resumes admitted per second; 0 is unlimited. They never wait behind logins.
    pub resumes_per_second: u32,
    /// Resumes admitted at once after a quiet period.
    pub resumes_burst: u32,
    /// Connections that each TCP port accepts per second while resumes are waiting; 0 is unlimited.
    pub accepts_per_second: u32,
    /// Maximum waiting logins, and separately resumes. More are refused with LOGIN_QUEUE_FULL.
    pub waiting_max: usize,
    /// The longest estimated wait for a client that does not understand queue notices. Beyond it, that client
    /// is refused with LOGIN_QUEUE_FULL.
    pub silent_wait_max: Time,
}

impl Default for LoginQueueConfig {
    fn default() -> Self {
        Self {
            logins_per_second: 0,
            logins_burst: 100,
            resumes_per_second: 0,
            resumes_burst: 500,
            accepts_per_second: 0,
            waiting_max: 10_000,
            silent_wait_max: Time::secs(3),
        }
    }
}

impl LoginQueueConfig {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let bursts = [
            ("login_queue.logins_burst", self.logins_burst),
            ("login_queue.resumes_burst", self.resumes_burst),
        ];
        match bursts.into_iter().find(|&(_, burst)| burst == 0) {
            Some((key, _)) => Err(BadSetting::new("linkd", key, "must be at least 1")),
            None => Ok(()),
        }
    }
}

/// Further keys of `[linkd.websocket]`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct WebSocketExtra {
    /// HTTP proxies that pass on each client's address in `X-Forwarded-For` or `Forwarded`: addresses, or
    /// networks such as `10.0.0.0/8`. These headers are ignored from other peers.
    pub trusted_proxies: Vec<Net>,
    /// The header that the trusted proxies write. `auto` uses the one that is present, and neither if both
    /// are present and disagree.
    pub forwarded_header: ForwardedHeader,
    /// How often each client is pinged, so that proxies keep an idle connection open. At most a third of
    /// `linkd.idle_timeout` is used; 0s disables pings.
    pub ping_interval: Time,
    /// With an empty `origins`, allow only the pages of the browser's own machine. That is always so with
    /// `linkd.auth = "open"`, and under `dev`.
    pub local_pages_only: bool,
}

/// The HTTP header that holds a client's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ForwardedHeader {
    Auto,
    #[serde(rename = "x-forwarded-for", alias = "x_forwarded_for")]
    XForwardedFor,
    Forwarded,
}

/// Further keys of `[linkd.jwt]`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct JwtExtra {
    /// Accepted values of the `aud` claim, in addition to `audience`. A token needs one of them.
    pub audiences: Vec<String>,
    /// Accepted values of the `iss` claim, in addition to `issuer`. They share all keys and account names.
    pub issuers: Vec<String>,
    /// A file with a JSON Web Key Set (JWKS), used in addition to `keys`. It is reloaded every
    /// `linkd.keys_reload`, on SIGHUP, and when a token has an unknown `kid`. Empty: not set.
    pub jwks_file: PathBuf,
    /// The `https` or `http` URL of a JWKS, instead of `jwks_file`. It is reloaded in the same way. Empty:
    /// not set.
    pub jwks_url: String,
    /// The CA certificates to trust for `jwks_url`, in PEM. Empty: those of the operating system.
    pub jwks_ca_file: PathBuf,
}

/// Further keys of `[linkd.tls]`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct TlsExtra {
    /// Rejects clients that support only TLS 1.2. Connections between nodes always use TLS 1.3.
    pub require_tls13: bool,
}

impl Default for Extra {
    fn default() -> Self {
        Self {
            out_burst_max: Size::mib(32),
            out_burst_total_max: Size::mib(512),
            websocket: WebSocketExtra::default(),
            quic: QuicConfig::default(),
            jwt: JwtExtra::default(),
            tls: TlsExtra::default(),
            login_queue: LoginQueueConfig::default(),
            drain: DrainConfig::default(),
            auth_module_id: AUTH.module().0,
            auth_protocol_id: AUTH.protocol().0,
        }
    }
}

impl Extra {
    /// Returns the configured IDs of Auth.
    pub(crate) fn auth_alias(&self) -> TypeId {
        TypeId::new(ModuleId(self.auth_module_id), ProtocolId(self.auth_protocol_id))
    }

    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        if self.auth_module_id <= 0 || ModuleId::BUILT_IN.contains(&self.auth_module_id) {
            let why = "must be positive and outside the framework's range of 11000 to 11999";
            return Err(BadSetting::new("linkd", "auth_module_id", why));
        }
        self.login_queue.check()
    }
}

impl Default for WebSocketExtra {
    fn default() -> Self {
        let (trusted_proxies, forwarded_header) = (Vec::new(), ForwardedHeader::Auto);
        Self { trusted_proxies, forwarded_header, ping_interval: Time::secs(20), local_pages_only: false }
    }
}

impl WebSocketExtra {
    /// Returns the ping interval in effect. A client can then miss one ping and still not be idle.
    pub(crate) fn ping_every(&self, config: &Config) -> Option<Duration> {
        let idle = Some(config.idle_timeout.0).filter(|idle| !idle.is_zero()).unwrap_or(Duration::MAX);
        let interval = self.ping_interval.0;
        (!interval.is_zero()).then(|| interval.min(idle / 3).max(PING_INTERVAL_MIN))
    }
}

impl JwtExtra {
    pub(crate) fn has_jwks(&self) -> bool {
        !self.jwks_url.is_empty() || !self.jwks_file.as_os_str().is_empty()
    }
}

impl From<ForwardedHeader> for net::ws::forwarded::Header {
    fn from(header: ForwardedHeader) -> Self {
        match header {
            ForwardedHeader::Auto => Self::Either,
            ForwardedHeader::XForwardedFor => Self::XForwardedFor,
            ForwardedHeader::Forwarded => Self::Forwarded,
        }
    }
}
