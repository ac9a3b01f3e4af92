//! The `[service_manager]` section.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use base::Span;
use node::config::{BadSetting, Preset, RaftConfig, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::registry::{Limits, Settings, Terms};

/// The default port for nodes.
pub const PORT: u16 = 7720;
/// The default port for Raft peers.
pub const RAFT_PORT: u16 = 7721;
/// The default port of the ops HTTP server.
pub const OPS_PORT: u16 = 7700;

/// The built-in profiles `dev` and `low-latency` shorten leases, so that a killed node disappears quickly.
pub const PRESETS: &[Preset] = &[
    Preset {
        profile: "dev",
        values: "[service_manager]\nheartbeat = \"1s\"\nttl = \"3s\"\nwarming = \"0s\"\noffline_linger = \"10s\"\n",
    },
    Preset { profile: "low-latency", values: "[service_manager]\nheartbeat = \"500ms\"\nttl = \"2s\"\n" },
];

/// The service manager: tracks live nodes, their services and their epochs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ServiceManagerConfig {
    /// The address that nodes connect to.
    pub listen: SocketAddr,
    /// Where epochs, claims and IDs are stored. A service manager with certificates does not start without it,
    /// and one with `node.insecure` uses `memory`. `memory`: nowhere; after a restart the nodes register again.
    /// `redb` or `sled`: in `data_dir`; nothing acknowledged is lost in a crash. `raft`: in a Raft group that
    /// survives the loss of any minority; see `[service_manager.raft]`.
    pub store: Option<StoreKind>,
    /// The data directory, exclusive to this process. Required for `redb` and `sled`.
    pub data_dir: PathBuf,
    /// The Raft group, with `store = "raft"`.
    pub raft: RaftConfig,
    /// The nodes' heartbeat interval.
    pub heartbeat: Time,
    /// A node's lease expires after this long without a message. At least three heartbeats.
    pub ttl: Time,
    /// How long after a start the service list may be incomplete, while nodes reconnect. Defaults to `ttl`.
    pub warming: Option<Time>,
    /// How long a node has to respond when a second process claims its ID.
    pub probe: Time,
    /// How long a new connection has to send its hello.
    pub hello: Time,
    /// Maximum sessions; more are refused with LIMIT.
    pub sessions_max: usize,
    /// Maximum subscriptions per session; more are refused with LIMIT.
    pub subscriptions_max: usize,
    /// Maximum services per node; more are refused with LIMIT.
    pub services_max: usize,
    /// Maximum size of a name, address, region or host; larger ones are refused with LIMIT.
    pub name_max: Size,
    /// Maximum size of one service's extras; larger ones are refused with LIMIT.
    pub extra_max: Size,
    /// Maximum total size of one node's services; more is refused with LIMIT.
    pub set_max: Size,
    /// Maximum messages in a session's send buffer. A session that exceeds it is closed and resubscribes.
    pub outbox_max: usize,
    /// Maximum bytes in a session's send buffer, with the same effect. Must hold a full service list.
    pub outbox_bytes_max: Size,
    /// Maximum claims, such as used tickets, at about 250 bytes each. More are refused with BUSY; none is
    /// evicted, so no ticket is used twice.
    pub claims_max: usize,
    /// Maximum duration of a claim; longer ones are refused with LIMIT.
    pub claim_ttl_max: Time,
    /// Maximum named ID sequences; more are refused with LIMIT.
    pub id_names_max: usize,
    /// How long a node that registered an offline ID may be gone before another such node is notified.
    /// It has no effect on a game: providers register none, and their timers and matches move without it.
    pub offline_linger: Time,
    /// Maximum offline IDs (kinds of work to take over) per node; more close its session with LIMIT.
    /// It has no effect on a game.
    pub offline_ids_max: usize,
}

/// Where the service manager stores its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum StoreKind {
    Memory,
    Redb,
    Sled,
    Raft,
}

impl StoreKind {
    /// The local store backend, if any.
    pub const fn on_disk(self) -> Option<store::Kind> {
        match self {
            StoreKind::Memory | StoreKind::Raft => None,
            StoreKind::Redb => Some(store::Kind::Redb),
            StoreKind::Sled => Some(store::Kind::Sled),
        }
    }

    /// Its name in configuration.
    pub const fn as_str(self) -> &'static str {
        match (self, self.on_disk()) {
            (StoreKind::Raft, _) => "raft",
            (_, Some(kind)) => kind.as_str(),
            (_, None) => "memory",
        }
    }
}

impl Default for ServiceManagerConfig {
    fn default() -> Self {
        Self {
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, PORT)),
            store: None,
            data_dir: PathBuf::new(),
            raft: RaftConfig::default(),
            heartbeat: Time::secs(5),
            ttl: Time::secs(15),
            warming: None,
            probe: Time::secs(1),
            hello: Time::secs(10),
            sessions_max: 10_000,
            subscriptions_max: 1_200,
            services_max: 1_100,
            name_max: Size(256),
            extra_max: Size::kib(4),
            set_max: Size::mib(1),
            outbox_max: 2_048,
            outbox_bytes_max: Size::mib(64),
            claims_max: 1_000_000,
            claim_ttl_max: Time::secs(24 * 3_600),
            id_names_max: 10_000,
            offline_linger: Time::secs(600),
            offline_ids_max: 16,
        }
    }
}

/// The page size of service list snapshots, well below tonic's message limit.
const PAGE_BYTES: usize = 1024 * 1024;
/// A node's services plus a page must fit into a tonic message.
const SET_BYTES_MAX: u64 = 2 * 1024 * 1024;

impl ServiceManagerConfig {
    /// Returns the store in use.
    pub(crate) fn store_kind(&self) -> StoreKind {
        self.store.unwrap_or(StoreKind::Memory)
    }

    /// Validates the settings and returns all errors.
    pub fn check(&self) -> Result<(), Vec<BadSetting>> {
        let mut bad = Vec::new();
        let mut complain = |key, why: String| bad.push(BadSetting::new("service_manager", key, why));
        match (self.store_kind().on_disk(), self.data_dir.as_os_str().is_empty()) {
            (Some(kind), true) => complain("data_dir", format!("store {kind} needs its own data directory")),
            (None, false) => {
                let (dir, store) = (self.data_dir.display(), self.store_kind().as_str());
                let remedy = "set `store = \"redb\"` or remove this key";
                complain("data_dir", format!("{dir} is not used by store {store}; {remedy}"));
            }
            (Some(_), false) | (None, true) => {}
        }
        match (self.store_kind(), self.raft.check()) {
            (StoreKind::Raft, Err((key, why))) => complain(key, why),
            (StoreKind::Memory | StoreKind::Redb | StoreKind::Sled, _)
                if self.raft != RaftConfig::default() =>
            {
                complain(
                    "store",
                    format!(
                        "the raft section has no effect with store {}; set store to raft",
                        self.store_kind().as_str()
                    ),
                );
            }
            _ => {}
        }
        let three = self.heartbeat.span().times(3);
        if self.heartbeat.0.is_zero() || self.ttl.span() < three {
            complain(
                "ttl",
                format!("ttl {} must be at least 3 x heartbeat {} = {three}", self.ttl, self.heartbeat),
            );
        }
        if self.probe.0.is_zero() || self.probe.0 > self.ttl.0 {
            complain("probe", format!("{} must be more than 0s and at most ttl {}", self.probe, self.ttl));
        }
        if self.set_max.0 > SET_BYTES_MAX {
            let why = format!("{} exceeds the message limit of {}", self.set_max, Size(SET_BYTES_MAX));
            complain("set_max", why);
        }
        let counts = [
            ("sessions_max", self.sessions_max),
            ("subscriptions_max", self.subscriptions_max),
            ("services_max", self.services_max),
            ("outbox_max", self.outbox_max),
            ("name_max", self.name_max.bytes()),
            ("set_max", self.set_max.bytes()),
            ("claims_max", self.claims_max),
            ("id_names_max", self.id_names_max),
        ];
        for (key, _) in counts.into_iter().filter(|(_, count)| *count == 0) {
            complain(key, "0 would refuse everything".to_owned());
        }
        if self.outbox_max < self.subscriptions_max {
            let why = format!(
                "{} is too small for the initial snapshots of subscriptions_max {}",
                self.outbox_max, self.subscriptions_max
            );
            complain("outbox_max", why);
        }
        if self.hello.0.is_zero() {
            complain("hello", "0s would close every connection before its hello".to_owned());
        }
        if self.claim_ttl_max.0.is_zero() {
            complain("claim_ttl_max", "0s would refuse every claim".to_owned());
        }
        if bad.is_empty() { Ok(()) } else { Err(bad) }
    }

    /// The core's settings. `epoch_start` is the wall clock in microseconds.
    pub fn settings(&self, cluster: &str, epoch_start: u64) -> Settings {
        let terms = Terms {
            heartbeat: self.heartbeat.span(),
            ttl: self.ttl.span(),
            warming: self.warming.map_or(self.ttl.span(), Time::span),
            probe: self.probe.span(),
            hello: Span::from(self.hello.0),
            offline_linger: self.offline_linger.span(),
        };
        let limits = Limits {
            sessions: self.sessions_max,
            subscriptions: self.subscriptions_max,
            services: self.services_max,
            name_bytes: self.name_max.bytes(),
            extra_bytes: self.extra_max.bytes(),
            set_bytes: self.set_max.bytes(),
            page_bytes: PAGE_BYTES,
            claims: self.claims_max,
            claim_ttl: self.claim_ttl_max.span(),
            id_names: self.id_names_max,
            offline_ids: self.offline_ids_max,
        };
        let remembers = self.store_kind() != StoreKind::Memory;
        Settings { cluster: cluster.to_owned(), terms, limits, epoch_start, remembers }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complaints(change: impl FnOnce(&mut ServiceManagerConfig)) -> String {
        let mut config = ServiceManagerConfig::default();
        change(&mut config);
        config.check().unwrap_err().iter().map(|bad| format!("{bad}\n")).collect()
    }

    /// Holds: BI-111.
    #[test]
    fn invalid_timers_and_stores_are_rejected() {
        assert_eq!(ServiceManagerConfig::default().check(), Ok(()));
        let timers = complaints(|config| config.ttl = Time::secs(14));
        assert_eq!(timers, "service_manager.ttl: ttl 14s must be at least 3 x heartbeat 5s = 15s\n");
        let store = complaints(|config| config.store = Some(StoreKind::Sled));
        assert_eq!(store, "service_manager.data_dir: store sled needs its own data directory\n");
        let alone = complaints(|config| config.raft.members = vec!["a=h:1".to_owned()]);
        assert_eq!(
            alone,
            "service_manager.store: the raft section has no effect with store memory; set store to raft\n"
        );
        let unused = complaints(|config| config.data_dir = "/var/lib/x".into());
        assert_eq!(
            unused,
            "service_manager.data_dir: /var/lib/x is not used by store memory; set `store = \"redb\"` or remove this key\n"
        );
        let both = complaints(|config| {
            config.services_max = 0;
            config.outbox_max = 10;
        });
        assert_eq!(both.lines().count(), 2, "{both}");
    }

    #[test]
    fn dev_preset_is_valid() {
        #[derive(Default, Serialize, Deserialize, JsonSchema)]
        #[serde(default)]
        struct Root {
            node: node::config::NodeConfig,
            service_manager: ServiceManagerConfig,
        }
        let mut presets = node::config::PRESETS.to_vec();
        presets.extend_from_slice(PRESETS);
        let profile = Some("dev".to_owned());
        let sources = node::config::Sources { profile, presets, ..Default::default() };
        let root: Root = node::config::load(&sources).unwrap().config;
        assert_eq!(root.service_manager.check(), Ok(()));
        assert_eq!(root.service_manager.settings("c", 1).terms.warming, Span::ZERO);
        assert_eq!(root.node.budgets().propagation, Span::ZERO);
    }
}
