//! The `[linkd]` section.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use base::{ModuleId, ProtocolId, Span, TypeId};
use node::config::{BadSetting, Size, Time};
use node::tls::{Pair, Players};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::auth::AUTH;
use wire::frame::{HEADER_BYTES, PAYLOAD_BYTES_CEILING};

pub use drain::DrainConfig;
pub use listen::Listen;
pub use login_queue::LoginQueueConfig;
pub use modules::Module;
pub use proxy::{Net, ProxyProtocol};
pub use quic::QuicConfig;
#[doc(hidden)]
pub use section::LinkdSection;
pub use websocket::{ForwardedHeader, WebSocket};

use crate::admission::Caps;
pub use crate::auth::config::Auth;
use crate::auth::config::{JwtConfig, TicketConfig};
use crate::router::Bounds;

mod drain;
mod listen;
mod login_queue;
mod modules;
mod production;
mod proxy;
mod quic;
mod section;
mod warnings;
mod websocket;

/// Gateway settings.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    /// Where clients connect.
    pub listen: SocketAddr,
    /// Where clients connect by WebSocket; `off` opens no port.
    pub ws_listen: Listen,
    /// WebSocket upgrade and message limits.
    pub websocket: WebSocket,
    /// Whether a load balancer sends a PROXY header with each client's address. With `required`, connections
    /// without the header are closed. Applies to all client ports.
    pub proxy_protocol: ProxyProtocol,
    /// Trusted load balancers: addresses, or networks such as `10.0.0.0/8`. Connections from others are
    /// closed.
    pub proxy_from: Vec<Net>,
    /// Where providers connect.
    pub provider_listen: SocketAddr,
    /// Worker threads, at most 255. 0 means half the cores, at least 1.
    pub workers: usize,
    /// How clients authenticate; a gateway does not start without it. `module`: the game's own code in a provider,
    /// as in a game with accounts. `ticket`: a signed ticket. `jwt`: a JSON Web Token. `open`: not at all, only on
    /// loopback and for a game without accounts.
    pub auth: Option<Auth>,
    /// Settings for `auth = "ticket"`.
    pub ticket: TicketConfig,
    /// Settings for `auth = "jwt"`.
    pub jwt: JwtConfig,
    /// Maximum concurrent logins waiting for the service manager or a provider. More are refused with BUSY.
    pub auths_max: usize,
    /// With `auth = "module"`, the timeout of the call to the provider. On expiry the login is refused with
    /// TIMEOUT.
    pub auth_call_timeout: Time,
    /// Failed logins per second allowed from one address (one /64 network for IPv6). Further attempts are
    /// refused with TOO_MANY_ATTEMPTS.
    pub auth_failures_per_second: u32,
    /// Burst of failed logins allowed from one address.
    pub auth_failures_burst: u32,
    /// How often key files are reloaded. SIGHUP reloads them immediately.
    pub keys_reload: Time,
    /// Whether linkd starts the handshake. `first` sends the handshake that Zeze clients wait for; `none`
    /// sends nothing, for bare clients.
    pub handshake: Handshake,
    /// Region of this linkd. Providers in the same region are preferred. Empty: no preference.
    pub region: String,
    /// Prefixes under which provider groups register their modules. Connected groups are discovered
    /// automatically; a group listed here is known even while none of its providers is connected.
    pub module_prefixes: Vec<String>,
    /// Per-module restrictions, by module name: `[linkd.modules.Rank]`.
    pub modules: BTreeMap<String, Module>,
    /// Maximum in-flight requests per client; twice as many for `critical_plus`. More are refused with BUSY.
    pub in_flight_max: usize,
    /// The largest payload a client may send; at most 2 MiB.
    pub frame_max: Size,
    /// Send buffer that every client may fill. `out_burst_max` applies beyond it.
    pub out_queue_max: Size,
    /// Maximum client connections.
    pub connections_max: usize,
    /// Maximum client connections from one address (one /64 network for IPv6).
    pub per_address_max: usize,
    /// Maximum connections that have not logged in yet.
    pub unauthed_max: usize,
    /// Time from connect to finish the PROXY header, TLS handshake and WebSocket upgrade.
    pub handshake_timeout: Time,
    /// Time from connect to finish logging in.
    pub auth_timeout: Time,
    /// Time from a frame's first byte to its last.
    pub frame_timeout: Time,
    /// A client that reads nothing for this long while data is queued for it is disconnected.
    pub write_timeout: Time,
    /// Frames per second per client, including keep-alives; 0 is unlimited. Beyond the burst, requests are
    /// refused with BUSY and keep-alives close the connection. Beyond twice the burst, any frame closes it.
    pub frames_per_second: u32,
    /// Burst of frames per client.
    pub frames_burst: u32,
    /// Bytes per second per client; 0 is unlimited. Enforced like the frame rate.
    pub bytes_per_second: Size,
    /// Burst of bytes per client; at least one frame of `frame_max`.
    pub bytes_burst: Size,
    /// Send buffer limit per provider and worker, at most 16 MiB. Above 70 %, sheddable traffic is dropped.
    /// At the limit, requests are refused with BUSY, except `critical_plus` requests.
    pub provider_backlog_max: Size,
    /// Requests per second to one provider, split equally among workers; 0 is unlimited.
    pub provider_requests_per_second: u64,
    /// Egress limit to all clients, split equally among workers; 0 is unlimited. Above 70 %, sheddable
    /// traffic is dropped. At the limit, everything but `critical` and `critical_plus` is dropped. Responses
    /// and keep-alives never are.
    pub out_bytes_per_second: Size,
    /// Maximum broadcasts in progress per worker. More are refused with BUSY.
    pub broadcasts_max: usize,
    /// The largest frame that may be broadcast, header included.
    pub broadcast_max: Size,
    /// A client that sends nothing for this long is disconnected; 0s disables the timeout.
    pub idle_timeout: Time,
    /// The certificate presented to players. If set, the client ports accept only TLS.
    pub tls: Tls,
    /// Allows plaintext client connections beyond loopback. Anyone on the network path can read and modify
    /// their traffic.
    pub insecure_client: bool,
    /// Maximum pending handshakes on the provider port. Further connections are closed.
    pub pending_handshakes_max: usize,
    /// Maximum pending handshakes on the provider port from one address.
    pub pending_handshakes_per_address_max: usize,
    /// How far one client's send buffer may exceed `out_queue_max` while the client reads. It may grow by a
    /// quarter of this without any read. Beyond either, the client is closed with SLOW_READER.
    pub out_burst_max: Size,
    /// How far all send buffers together may exceed `out_queue_max`, split equally among workers. Beyond it,
    /// the clients that have read nothing for longest are closed.
    pub out_burst_total_max: Size,
    /// QUIC and WebTransport for clients.
    pub quic: QuicConfig,
    /// Limits the rate of logins and resumes. Clients beyond it wait in order.
    pub login_queue: LoginQueueConfig,
    /// How clients leave when this linkd stops or is drained.
    pub drain: DrainConfig,
    /// The module ID of a Zeze game's own Auth protocol. The default IDs are always accepted too.
    pub auth_module_id: i32,
    /// The protocol ID of a Zeze game's own Auth protocol.
    pub auth_protocol_id: i32,
}

/// PEM files of the client ports' certificate, reloaded when they change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Tls {
    /// The certificate for this gateway's public name, followed by its intermediates. Empty: no TLS.
    pub cert: PathBuf,
    /// Its private key. Only its owner and group may read the file: mode 0600, 0640 or 0440.
    pub key: PathBuf,
    /// How often the files are checked for changes. SIGHUP triggers a check immediately.
    pub reload_interval: Time,
    /// Rejects clients that support only TLS 1.2. Connections between nodes always use TLS 1.3.
    pub require_tls13: bool,
}

impl Default for Tls {
    fn default() -> Self {
        Self {
            cert: PathBuf::new(),
            key: PathBuf::new(),
            reload_interval: Time::secs(30),
            require_tls13: false,
        }
    }
}

impl Tls {
    pub(crate) fn is_set(&self) -> bool {
        !self.cert.as_os_str().is_empty() || !self.key.as_os_str().is_empty()
    }

    /// Reads the files; `None` when none is named.
    pub fn load(&self) -> Result<Option<Players>, BadSetting> {
        if !self.is_set() {
            return Ok(None);
        }
        let pair = Pair { cert: self.cert.clone(), key: self.key.clone() };
        node::tls::players("linkd.tls", pair, self.reload_interval).map(Some)
    }
}

/// Whether linkd starts the handshake on a client connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Handshake {
    First,
    None,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            listen: ([127, 0, 0, 1], 7710).into(),
            ws_listen: Listen::At(([127, 0, 0, 1], 7711).into()),
            websocket: WebSocket::default(),
            proxy_protocol: ProxyProtocol::Off,
            proxy_from: Vec::new(),
            provider_listen: ([127, 0, 0, 1], 7712).into(),
            workers: 0,
            auth: None,
            ticket: TicketConfig::default(),
            jwt: JwtConfig::default(),
            auths_max: 1_024,
            auth_call_timeout: Time::secs(5),
            auth_failures_per_second: 10,
            auth_failures_burst: 20,
            keys_reload: Time::secs(30),
            handshake: Handshake::First,
            region: String::new(),
            module_prefixes: vec!["module/".into()],
            modules: BTreeMap::new(),
            in_flight_max: 1_024,
            frame_max: Size(64 * 1024),
            out_queue_max: Size(256 * 1024),
            connections_max: 50_000,
            per_address_max: 200,
            unauthed_max: 2_000,
            handshake_timeout: Time::secs(5),
            auth_timeout: Time::secs(10),
            frame_timeout: Time::secs(10),
            write_timeout: Time::secs(10),
            frames_per_second: 200,
            frames_burst: 400,
            bytes_per_second: Size::kib(256),
            bytes_burst: Size::mib(1),
            provider_backlog_max: Size::mib(8),
            provider_requests_per_second: 0,
            out_bytes_per_second: Size(0),
            broadcasts_max: 16,
            broadcast_max: Size::kib(64),
            idle_timeout: Time::secs(180),
            tls: Tls::default(),
            insecure_client: false,
            pending_handshakes_max: 1_024,
            pending_handshakes_per_address_max: 256,
            out_burst_max: Size::mib(32),
            out_burst_total_max: Size::mib(512),
            quic: QuicConfig::default(),
            login_queue: LoginQueueConfig::default(),
            drain: DrainConfig::default(),
            auth_module_id: AUTH.module().0,
            auth_protocol_id: AUTH.protocol().0,
        }
    }
}

impl Config {
    /// Validates the settings. The error names the key.
    pub fn check(&self) -> Result<(), BadSetting> {
        let bad = |key, why: String| Err(BadSetting::new("linkd", key, why));
        self.check_client_ports()?;
        let limits = [
            ("pending_handshakes_max", self.pending_handshakes_max),
            ("pending_handshakes_per_address_max", self.pending_handshakes_per_address_max),
            ("connections_max", self.connections_max),
            ("per_address_max", self.per_address_max),
            ("unauthed_max", self.unauthed_max),
        ];
        if let Some((key, _)) = limits.into_iter().find(|(_, limit)| *limit == 0) {
            return bad(key, "a limit of 0 would reject every connection".into());
        }
        self.check_auth()?;
        if self.frame_max.0 == 0 || self.frame_max.0 > u64::from(PAYLOAD_BYTES_CEILING) {
            return bad(
                "frame_max",
                format!("must be between 1 B and {}", Size(PAYLOAD_BYTES_CEILING.into())),
            );
        }
        if self.out_queue_max.0 < 1024 {
            return bad("out_queue_max", "must be at least 1 KiB".into());
        }
        if self.workers > 255 {
            return bad("workers", "a link sid has 8 bits for the worker, so at most 255".into());
        }
        if self.proxy_protocol == ProxyProtocol::Required && self.proxy_from.is_empty() {
            return bad(
                "proxy_from",
                "proxy_protocol is required, so list the trusted load balancers".into(),
            );
        }
        self.check_guards()?;
        self.check_auth_ids()?;
        self.login_queue.check()?;
        self.check_modules()?;
        self.websocket.check(&self.ws_listen, self.frame_max)?;
        self.quic.check(self)?;
        let timeouts = [
            ("handshake_timeout", self.handshake_timeout),
            ("write_timeout", self.write_timeout),
            ("auth_timeout", self.auth_timeout),
            ("frame_timeout", self.frame_timeout),
        ];
        for (key, timeout) in timeouts {
            if timeout.span() == Span::ZERO {
                return bad(key, "must be greater than 0s".into());
            }
        }
        Ok(())
    }

    fn check_client_ports(&self) -> Result<(), BadSetting> {
        let bad = |key, why: String| Err(BadSetting::new("linkd", key, why));
        let beyond = |addr: &SocketAddr| !addr.ip().is_loopback();
        if let (Some(Auth::Open), Some(addr)) = (self.auth, self.client_ports().find(beyond)) {
            return bad(
                "auth",
                format!("auth = \"open\" does not authenticate clients, so it can't listen on {}", addr.ip()),
            );
        }
        if let Some(addr) = self.clear_beyond_loopback().filter(|_| !self.insecure_client) {
            let why = format!(
                "players beyond loopback ({}) need TLS: set linkd.tls.cert and linkd.tls.key, or set \
                     linkd.insecure_client = true to let anyone on the network path read and modify their \
                     traffic",
                addr.ip()
            );
            return bad("insecure_client", why);
        }
        for (key, path) in [("tls.cert", &self.tls.cert), ("tls.key", &self.tls.key)] {
            if self.tls.is_set() && path.as_os_str().is_empty() {
                return bad(key, "set both the certificate and the key".into());
            }
        }
        Ok(())
    }

    fn check_auth_ids(&self) -> Result<(), BadSetting> {
        if self.auth_module_id <= 0 || ModuleId::BUILT_IN.contains(&self.auth_module_id) {
            let why = "must be positive and outside the framework's range of 11000 to 11999";
            return Err(BadSetting::new("linkd", "auth_module_id", why));
        }
        Ok(())
    }

    /// Returns the configured IDs of Auth.
    pub(crate) fn auth_alias(&self) -> TypeId {
        TypeId::new(ModuleId(self.auth_module_id), ProtocolId(self.auth_protocol_id))
    }

    fn check_guards(&self) -> Result<(), BadSetting> {
        let bad = |key, why: String| Err(BadSetting::new("linkd", key, why));
        if self.frames_per_second > 0 && self.frames_burst == 0 {
            return bad("frames_burst", "a burst of 0 closes at the first frame".into());
        }
        if self.bytes_per_second.0 > 0 && self.bytes_burst.0 < self.frame_max.0 + HEADER_BYTES as u64 {
            let why = format!("must hold a frame of linkd.frame_max ({}) and its header", self.frame_max);
            return bad("bytes_burst", why);
        }
        let backlog = Size::kib(64).0..=net::link::OUTBOX_BYTES_MAX as u64;
        if !backlog.contains(&self.provider_backlog_max.0) {
            return bad("provider_backlog_max", "must be between 64 KiB and 16 MiB".into());
        }
        if self.broadcasts_max == 0 {
            return bad("broadcasts_max", "0 refuses every broadcast".into());
        }
        if self.broadcast_max.0 > u64::from(PAYLOAD_BYTES_CEILING) {
            return bad("broadcast_max", format!("must be at most {}", Size(PAYLOAD_BYTES_CEILING.into())));
        }
        Ok(())
    }

    /// Returns each worker's share of the per-provider limits.
    pub fn bounds(&self) -> Bounds {
        let share = self.provider_requests_per_second.div_ceil(self.worker_count() as u64);
        Bounds { backlog_bytes_max: self.provider_backlog_max.0, requests_per_second_max: share }
    }

    /// Where clients may connect.
    pub(crate) fn client_ports(&self) -> impl Iterator<Item = SocketAddr> {
        std::iter::once(self.listen).chain(self.ws_listen.addr())
    }

    /// Returns a plaintext client port that is reachable beyond loopback, if any.
    pub(crate) fn clear_beyond_loopback(&self) -> Option<SocketAddr> {
        let beyond = |addr: &SocketAddr| !addr.ip().to_canonical().is_loopback();
        self.client_ports().find(beyond).filter(|_| !self.tls.is_set())
    }

    pub(crate) fn caps(&self) -> Caps {
        let (connections_max, per_address_max) = (self.connections_max, self.per_address_max);
        Caps { connections_max, per_address_max, unauthed_max: self.unauthed_max }
    }

    /// The number of workers that `workers` means on this machine.
    pub fn worker_count(&self) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, |n| n.get());
        if self.workers == 0 { (cores / 2).max(1) } else { self.workers }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn players_beyond_loopback_need_tls_on_every_port() {
        let far: SocketAddr = ([0, 0, 0, 0], 7711).into();
        let config = |change: fn(&mut Config, SocketAddr)| {
            let mut config = Config::default();
            change(&mut config, far);
            config
        };
        assert_eq!(Config::default().clear_beyond_loopback(), None);
        assert_eq!(config(|c, far| c.listen = far).clear_beyond_loopback(), Some(far));
        let mut websocket = config(|c, far| c.ws_listen = Listen::At(far));
        assert_eq!(websocket.clear_beyond_loopback(), Some(far));
        websocket.tls.cert = "a.pem".into();
        assert_eq!(websocket.clear_beyond_loopback(), None);
    }

    #[test]
    fn invalid_settings_are_rejected_by_key() {
        let refused = |change: fn(&mut Config)| {
            let mut config = Config::default();
            change(&mut config);
            config.check().unwrap_err().to_string()
        };
        assert_eq!(Config::default().check(), Ok(()));
        let open =
            Config { auth: Some(Auth::Open), listen: ([0, 0, 0, 0], 7710).into(), ..Config::default() };
        assert_eq!(open.check().unwrap_err().key, "linkd.auth");
        assert!(refused(|c| c.frame_max = Size(3 << 20)).starts_with("linkd.frame_max: "));
        assert!(refused(|c| c.workers = 256).starts_with("linkd.workers: "));
        assert!(refused(|c| c.unauthed_max = 0).starts_with("linkd.unauthed_max: "));
        assert!(refused(|c| c.tls.cert = "a.pem".into()).starts_with("linkd.tls.key: "));
        assert!(refused(|c| c.in_flight_max = 0).starts_with("linkd.in_flight_max: "));
        assert!(refused(|c| c.module_prefixes = vec!["".into()]).starts_with("linkd.module_prefixes: "));
        let of_nobody = |c: &mut Config| drop(c.modules.insert("Rank".into(), Module::default()));
        assert!(refused(of_nobody).starts_with("linkd.modules.Rank.providers: "));
        let odd = Module { providers: vec!["*-game".into()] };
        let mut config = Config::default();
        config.modules.insert("Rank".into(), odd);
        assert!(config.check().is_err_and(|bad| bad.to_string().contains("only at its end")));
        assert!(refused(|c| c.pending_handshakes_max = 0).starts_with("linkd.pending_handshakes_max: "));
        let mut local = Config::default();
        local.quic.enabled = true;
        let public = Config { listen: ([0, 0, 0, 0], 7710).into(), ..local.clone() };
        assert!(public.quic.check(&public).unwrap_err().to_string().starts_with("linkd.quic.enabled: "));
        assert_eq!(local.check().is_ok(), cfg!(feature = "quic"));
        assert!(
            refused(|c| c.login_queue.resumes_burst = 0).starts_with("linkd.login_queue.resumes_burst: ")
        );
        for auth_module_id in [-1, 0, 11_000, 11_999] {
            let bad = Config { auth_module_id, ..Config::default() }.check();
            assert!(bad.unwrap_err().to_string().starts_with("linkd.auth_module_id: "));
        }
    }
}
