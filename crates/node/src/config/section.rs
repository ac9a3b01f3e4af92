//! The `[node]` section, which every process has.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::problem::BadSetting;
use super::source::Preset;
use super::units::Time;
use crate::lifecycle::Budgets;

/// The built-in profiles' values for `[node]`: `dev` stops and reconnects without delays, and `low-latency`
/// reconnects sooner.
pub const PRESETS: &[Preset] = &[
    Preset {
        profile: "dev",
        values: "[node.stop]\npropagation = \"0s\"\n[node.reconnect]\nfirst = \"10ms\"\nmax = \"200ms\"\n",
    },
    Preset { profile: "low-latency", values: "[node.reconnect]\nfirst = \"50ms\"\nmax = \"500ms\"\n" },
];

/// The identity and lifecycle of this process.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct NodeConfig {
    /// This node's name, unique in the cluster: 1 to 128 letters, digits, '.', '_' and '-'. Empty: the role's name and
    /// a 1, such as linkd-1.
    pub id: String,
    /// The cluster's name. Nodes of different clusters reject each other.
    pub cluster: String,
    /// The `[profile.NAME]` table that overrides the files. Built in are `dev`, which removes delays, and
    /// `low-latency`, which shortens leases so that a crashed provider blocks its records for under 3 s.
    pub profile: String,
    /// Addresses of the service managers.
    // A provider of 0.1.3 sends the other name to its exit watcher. The loader refuses it.
    #[serde(alias = "directory")]
    #[schemars(extend("format" = "peers"))]
    pub service_manager: Vec<String>,
    /// The host name or address that this node advertises to others.
    pub host: String,
    /// Connect nodes in plaintext, without authentication. The node then listens on and dials loopback only.
    /// Exactly one of this and `[node.tls]` must be set.
    pub insecure: bool,
    /// Certificates for mutual TLS between nodes; `linkstead cert` creates them.
    pub tls: NodeTls,
    /// How long the supervisor waits before it kills a stopping process. The `node.stop` timeouts must fit
    /// within it.
    pub grace: Time,
    /// Timeouts of the stages of a graceful stop.
    pub stop: Stop,
    /// Backoff between attempts to reach the service manager.
    pub reconnect: Reconnect,
    /// Address of the ops HTTP port: probes, metrics, status. Not set: the role's default port on loopback. Any
    /// other address needs `[node.tls]`, and callers from other machines need a certificate.
    pub ops: Option<SocketAddr>,
    /// Logging.
    pub log: Log,
    /// Address of a read-only port for other machines, such as `0.0.0.0:7792`. It serves `/livez`, `/readyz`,
    /// `/metrics` and the gRPC health service, in plaintext and without authentication. Not set: no such port.
    pub probes: Option<SocketAddr>,
    /// Export of sampled traces. It needs a build with the feature `otlp`.
    pub tracing: Tracing,
    /// Detection of a process that hangs.
    pub watchdog: Watchdog,
}

/// Detection of a process that hangs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Watchdog {
    /// How long a thread may make no progress before it is logged and liveness fails; at least 1s. 0s: no checks.
    pub timeout: Time,
    /// Also fail liveness when the game's code blocks a thread. A match that loops then restarts one host after
    /// another.
    pub include_game_code: bool,
}

impl Default for Watchdog {
    fn default() -> Self {
        Self { timeout: Time::secs(30), include_game_code: false }
    }
}

impl Watchdog {
    /// Returns why the timeout is unusable, if it is.
    pub(crate) fn refuse_timeout(&self) -> Option<&'static str> {
        let is_short = !self.timeout.0.is_zero() && self.timeout.0.as_secs() == 0;
        is_short
            .then_some("less than 1s would restart a busy node; use a value such as 30s, or 0s for no checks")
    }
}

/// Export of sampled traces.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Tracing {
    /// The URL of an OTLP/HTTP collector, such as `http://127.0.0.1:4318`; `/v1/traces` is added if it has no path.
    /// Empty: this process exports no spans and starts no traces.
    pub endpoint: String,
    /// The share of requests, logins, timers and match ticks for which this node starts a trace, 0 to 1.
    pub sample_ratio: f64,
    /// The CA certificates of an `https` endpoint. Empty: those of the operating system.
    pub ca: PathBuf,
}

impl Default for Tracing {
    fn default() -> Self {
        Self { endpoint: String::new(), sample_ratio: 0.001, ca: PathBuf::new() }
    }
}

/// A node's certificate files, in PEM format. They are reloaded when they change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct NodeTls {
    /// A directory written by `linkstead cert`: ca.pem, ID.pem and ID.key, where ID is this node's id. Empty:
    /// not set.
    pub dir: PathBuf,
    /// The trusted CA certificates, instead of ca.pem in `dir`. Empty: not set.
    pub ca: PathBuf,
    /// This node's certificate and any intermediate certificates, instead of ID.pem in `dir`. Empty: not set.
    pub cert: PathBuf,
    /// The certificate's private key, instead of ID.key in `dir`. Only its owner and group may read the file:
    /// mode 0600, 0640 or 0440. Empty: not set.
    pub key: PathBuf,
    /// How often the files are checked for changes. SIGHUP triggers a check immediately.
    pub reload_interval: Time,
}

/// Timeouts of the stages of a stop. Their sum must be below `node.grace`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Stop {
    /// How long the node keeps serving after it reports not ready, so that load balancers and peers notice.
    pub propagation: Time,
    /// Time for in-flight requests to finish.
    pub drain: Time,
    /// Time to flush state that must survive the process.
    pub save: Time,
    /// Time to close listeners and connections.
    pub close: Time,
}

/// Exponential backoff from `first` to `max`, with jitter.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Reconnect {
    /// The first delay.
    pub first: Time,
    /// The maximum delay.
    pub max: Time,
}

/// Logging.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Log {
    /// A level (`off`, `error`, `warn`, `info`, `debug` or `trace`), or directives such as `info,linkd=debug`.
    pub level: String,
    /// One line of text, or one object of JSON, for each event. `dev` and tests use text by default.
    pub format: LogFormat,
}

/// The form of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    Text,
    #[default]
    Json,
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            id: String::new(),
            cluster: "linkstead".to_owned(),
            profile: String::new(),
            service_manager: vec!["127.0.0.1:7720".to_owned()],
            host: "127.0.0.1".to_owned(),
            insecure: false,
            tls: NodeTls::default(),
            grace: Time::secs(30),
            stop: Stop::default(),
            reconnect: Reconnect::default(),
            ops: None,
            log: Log::default(),
            probes: None,
            tracing: Tracing::default(),
            watchdog: Watchdog::default(),
        }
    }
}

impl Default for NodeTls {
    fn default() -> Self {
        let (dir, ca, cert, key) = Default::default();
        Self { dir, ca, cert, key, reload_interval: Time::secs(30) }
    }
}

impl NodeTls {
    /// Whether any file is named.
    pub fn is_set(&self) -> bool {
        [&self.dir, &self.ca, &self.cert, &self.key].iter().any(|path| !path.as_os_str().is_empty())
    }

    /// Returns the CA, certificate and key files of node `id`, or an error if one is not configured.
    pub fn files(&self, id: &str) -> Result<[PathBuf; 3], BadSetting> {
        let file = |key, own: &Path, name: String| match (own.as_os_str(), self.dir.as_os_str()) {
            (own, _) if !own.is_empty() => Ok(PathBuf::from(own)),
            (_, dir) if !dir.is_empty() => Ok(self.dir.join(name)),
            _ => Err(BadSetting::new("node.tls", key, "no file is configured; set this key or node.tls.dir")),
        };
        Ok([
            file("ca", &self.ca, "ca.pem".to_owned())?,
            file("cert", &self.cert, format!("{id}.pem"))?,
            file("key", &self.key, format!("{id}.key"))?,
        ])
    }
}

impl Default for Stop {
    fn default() -> Self {
        let (propagation, drain) = (Time::secs(5), Time::secs(15));
        Self { propagation, drain, save: Time::secs(5), close: Time::secs(2) }
    }
}

impl Default for Reconnect {
    fn default() -> Self {
        Self { first: Time::millis(200), max: Time::secs(5) }
    }
}

impl Default for Log {
    fn default() -> Self {
        Self { level: "info".to_owned(), format: LogFormat::Json }
    }
}

impl NodeConfig {
    /// The stop's budgets, with the grace they must fit in.
    pub fn budgets(&self) -> Budgets {
        let Stop { propagation, drain, save, close } = self.stop;
        Budgets {
            propagation: propagation.span(),
            close: close.span(),
            drain: drain.span(),
            save: save.span(),
            grace: self.grace.span(),
        }
    }

    /// Returns the reason this node may not listen on `addr`: without certificates, peers are not
    /// authenticated.
    pub fn refuse_beyond_loopback(&self, addr: SocketAddr) -> Option<String> {
        let beyond = !addr.ip().to_canonical().is_loopback() && !self.tls.is_set();
        beyond.then(|| {
            format!(
                "{} is not a loopback address, so nodes must authenticate with mutual TLS; set node.tls.dir",
                addr.ip()
            )
        })
    }

    /// Returns the reason the ops port may not listen on `addr`: without certificates, callers are not
    /// authenticated.
    pub fn refuse_ops(&self, addr: SocketAddr) -> Option<String> {
        self.refuse_beyond_loopback(addr).map(|_| {
            format!(
                "{} is not a loopback address, so operators must authenticate with mutual TLS; set node.tls.dir, or \
                 use node.probes for health checks and metrics",
                addr.ip()
            )
        })
    }

    /// Returns the reconnect backoff, with jitter seeded by this node's name.
    pub fn backoff(&self, node: &base::NodeId) -> net::dial::Backoff {
        let seed = base::hash::bytes(node.as_str().as_bytes());
        net::dial::Backoff::new(self.reconnect.first.0, self.reconnect.max.0, seed)
    }

    /// Where the ops HTTP listens: as configured, or on loopback at the role's own port.
    pub fn ops_or(&self, port: u16) -> SocketAddr {
        self.ops.unwrap_or(SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port))
    }
}
