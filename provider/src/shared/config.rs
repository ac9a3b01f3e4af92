//! The `[provider]` section.

use std::collections::BTreeMap;

use base::{AppVersion, ServerId, Span};
use node::config::{BadSetting, NodeConfig, Preset, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tables::backend::{LocalKind, check_local};

use super::control_config::ControlConfig;
use super::exit_watcher_config::ExitWatcherConfig;
use super::http_config::HttpConfig;
use super::overload::policy::Thresholds;
use super::records_config::{BackendKind, RecordsConfig};
use super::sessions_config::SessionsConfig;

/// Overrides of `[provider]` in the built-in profiles: `low-latency` shortens the lease of match hosts.
pub const PRESETS: &[Preset] = game_program::sources::PRESETS;

/// How a provider serves its modules.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    /// This provider's server id, unique among the cluster's providers.
    pub server_id: u32,
    /// Prefix of this provider's module names in the service manager; selects its set of providers. Ends in
    /// `/`.
    pub prefix: String,
    /// This provider's region; linkds in the same region prefer it. Empty means no preference.
    pub region: String,
    /// The game's version, up to four numbers. Clients with another major version are routed to other
    /// providers.
    pub app_version: String,
    /// Threads that read from linkds and run handlers that finish without waiting; at most 64.
    pub io_workers: usize,
    /// Threads for handlers that wait or run long; 0 means one per core.
    pub workers: usize,
    /// Limit on running and queued requests per session. Beyond it the lowest level gets BUSY;
    /// `critical_plus` requests are counted separately.
    pub in_flight_max: usize,
    /// Intended number of players. Above it linkds prefer other providers, but reject no one.
    pub propose_max_online: u32,
    /// Limit on the logins per second that linkds send to this provider.
    pub max_online_new: u32,
    /// Minimum interval between load reports, except for urgent changes.
    pub load_report_min: Time,
    /// Maximum interval between load reports.
    pub load_report_max: Time,
    /// Thresholds for load shedding.
    pub overload: Overload,
    /// Record storage.
    pub records: RecordsConfig,
    /// Connections to other providers.
    #[cfg(feature = "cluster")]
    pub mesh: mesh::Config,
    /// Start disabled: linkds route no new players here until `undrain` or the game enables the provider.
    pub initially_disabled: bool,
    /// The names of the harms that the release of this folder or build may do; `check-release` lists them.
    pub accept: Vec<String>,
    /// Per-module settings, by module name: `[provider.modules.Rank]`.
    pub modules: BTreeMap<String, ModuleConfig>,
    /// The server for a game's own HTTP routes. A game without routes opens no port.
    pub http: HttpConfig,
    /// Cluster-wide sessions, for a game that enables them.
    pub sessions: SessionsConfig,
    /// Authoritative matches, for a game that has them.
    pub matches: arena::Config,
    /// The connection to the control plane.
    pub control: ControlConfig,
    /// The process that reports this one's exit, so that its players need not wait for its leases.
    pub exit_watcher: ExitWatcherConfig,
}

/// Thresholds for load shedding.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Overload {
    /// Queue delay from which requests of level `sheddable` get BUSY. Reloaded on SIGHUP.
    pub threshold: Time,
    /// Queue delay from which `normal` and then `critical` requests get BUSY, and linkds prefer other providers.
    /// Reloaded on SIGHUP.
    pub overload: Time,
    /// Number of in-flight requests in the provider that counts as overload; half of it counts as threshold.
    /// Reloaded on SIGHUP.
    pub in_flight_max: usize,
    /// Age from which a request or call that has not started gets BUSY, unless it is `critical_plus`; 0 means no
    /// limit. Reloaded on SIGHUP.
    pub request_age_max: Time,
}

/// Settings of one module.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ModuleConfig {
    /// How linkds choose a provider, overriding the module's code. All providers of a module must agree.
    pub choice: Option<Choice>,
}

/// How linkds pick a provider for a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    /// Weighted random, favouring providers with fewer recent requests; the default.
    Request,
    /// By consistent hash of the account.
    HashAccount,
    /// By consistent hash of the role.
    HashRole,
    /// By consistent hash of the client's address.
    HashSource,
    /// Fill one provider before using the next.
    FeedFull,
    /// Weighted random by free capacity.
    Load,
}

impl Choice {
    /// Returns the name used in configuration and on the wire.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::HashAccount => "hash_account",
            Self::HashRole => "hash_role",
            Self::HashSource => "hash_source",
            Self::FeedFull => "feed_full",
            Self::Load => "load",
        }
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            server_id: 1,
            prefix: "module/".to_owned(),
            region: String::new(),
            app_version: "1.0.0.0".to_owned(),
            io_workers: 1,
            workers: 0,
            in_flight_max: 64,
            propose_max_online: 30_000,
            max_online_new: 100,
            load_report_min: Time::secs(1),
            load_report_max: Time::secs(10),
            overload: Overload::default(),
            records: RecordsConfig::default(),
            #[cfg(feature = "cluster")]
            mesh: mesh::Config::default(),
            initially_disabled: false,
            accept: Vec::new(),
            modules: BTreeMap::new(),
            http: HttpConfig::default(),
            sessions: SessionsConfig::default(),
            matches: arena::Config::default(),
            control: ControlConfig::default(),
            exit_watcher: ExitWatcherConfig::default(),
        }
    }
}

impl Default for Overload {
    fn default() -> Self {
        Self {
            threshold: Time::millis(20),
            overload: Time::millis(40),
            in_flight_max: 65_536,
            request_age_max: Time::secs(0),
        }
    }
}

impl Overload {
    /// Returns the thresholds of `dev` and of tests, at which a pause of a shared machine sheds no request.
    pub fn for_shared_machine() -> Self {
        Self { threshold: Time::secs(2), overload: Time::secs(4), ..Self::default() }
    }

    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let bad = |key, why| Err(BadSetting::new("provider", key, why));
        if self.in_flight_max == 0 {
            return bad("overload.in_flight_max", "0 would refuse every request");
        }
        if self.threshold > self.overload {
            return bad("overload.threshold", "must not be longer than overload.overload");
        }
        Ok(())
    }

    pub(crate) fn thresholds(&self) -> Thresholds {
        Thresholds {
            threshold: self.threshold.span(),
            overload: self.overload.span(),
            in_flight_max: self.in_flight_max,
            request_age_max: Some(self.request_age_max.span()).filter(|max| *max != Span::ZERO),
        }
    }
}

impl Config {
    /// Validates the settings. An error names the key.
    pub fn check(&self) -> Result<(), BadSetting> {
        self.errors().next().map_or(Ok(()), Err)
    }

    /// Returns the first invalid key of the section itself and of each subsection.
    pub(crate) fn errors(&self) -> impl Iterator<Item = BadSetting> {
        let checked = [
            self.check_own_keys(),
            self.records.check(),
            #[cfg(feature = "cluster")]
            self.mesh.check("provider.mesh"),
            self.overload.check(),
            self.http.check(),
            self.sessions.check(),
            self.matches.check(),
            self.exit_watcher.check(),
        ];
        checked.into_iter().filter_map(Result::err)
    }

    fn check_own_keys(&self) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting::new("provider", key, why));
        if let Err(error) = self.app_version.parse::<AppVersion>() {
            return bad("app_version", error.to_string());
        }
        if !self.prefix.ends_with('/') || self.prefix.len() > 200 {
            return bad("prefix", "must end in / and be at most 200 bytes".into());
        }
        if !(1..=64).contains(&self.io_workers) {
            return bad("io_workers", "must be 1 to 64".into());
        }
        if self.in_flight_max == 0 {
            return bad("in_flight_max", "0 would refuse every request".into());
        }
        if self.load_report_min.span() < Span::millis(100) {
            return bad("load_report_min", "must be at least 100ms".into());
        }
        if self.load_report_max < self.load_report_min {
            return bad("load_report_max", "must not be shorter than load_report_min".into());
        }
        Ok(())
    }

    /// Returns the settings that pass [`check`](Self::check), but with which a provider cannot start on this
    /// machine and with this `[node]` section. Changes no file.
    pub fn check_start(&self, node: &NodeConfig) -> Vec<BadSetting> {
        let dir = &self.records.data_dir;
        let kind = match self.records.backend {
            BackendKind::Sled => Some(LocalKind::Sled),
            BackendKind::Redb => Some(LocalKind::Redb),
            _ => None,
        };
        let data_dir = kind.and_then(|kind| {
            let other_store = || Some(check_local(kind, dir).err()?.to_string());
            node::startup::refuse_data_dir(dir).or_else(other_store)
        });
        let mesh = self.mesh_listen().and_then(|addr| node.refuse_beyond_loopback(addr));
        let found = [("records.data_dir", data_dir), ("mesh.listen", mesh)];
        let found = found.into_iter().filter_map(|(key, why)| Some(BadSetting::new("provider", key, why?)));
        found.chain(self.records.database().err()).collect()
    }

    #[doc(hidden)]
    pub fn mesh_listen(&self) -> Option<std::net::SocketAddr> {
        #[cfg(feature = "cluster")]
        return self.mesh.listen;
        #[cfg(not(feature = "cluster"))]
        None
    }

    /// Returns `server_id` as a typed id.
    pub fn server_id(&self) -> ServerId {
        ServerId(self.server_id)
    }

    /// Returns the parsed `app_version`, or 0.0.0.0 if it is invalid, which [`check`](Self::check) rejects.
    pub fn version(&self) -> AppVersion {
        self.app_version.parse().unwrap_or_default()
    }

    /// The number of pool threads that `workers` means on this machine.
    pub fn worker_count(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, |n| n.get());
        if self.workers == 0 { cores() } else { self.workers }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_six_choices_are_accepted() {
        let choice = |name: &str| serde_json::from_value::<Choice>(name.into());
        let names = ["request", "load", "feed_full", "hash_account", "hash_role", "hash_source"];
        assert_eq!(names.map(|name| choice(name).unwrap().as_str()), names);
        for wrong in ["", "Request", "round_robin", "ChoiceTypeLoad"] {
            assert!(choice(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn invalid_settings_are_rejected_by_key() {
        let refused = |change: fn(&mut Config)| {
            let mut config = Config::default();
            change(&mut config);
            config.check().unwrap_err().to_string()
        };
        assert_eq!(Config::default().check(), Ok(()));
        assert!(refused(|c| c.app_version = "1.x".into()).starts_with("provider.app_version: "));
        assert!(refused(|c| c.io_workers = 0).starts_with("provider.io_workers: "));
        assert!(refused(|c| c.load_report_max = Time::millis(500)).starts_with("provider.load_report_max: "));
        assert!(
            refused(|c| c.overload.threshold = Time::secs(9)).starts_with("provider.overload.threshold: ")
        );
    }
}
