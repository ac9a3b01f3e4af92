//! The `[control]` section.

mod access;
mod http;
mod production;
mod section;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use base::Span;
use control_store::{DatabaseSettings, RedisOptions, Store};
use node::config::{BadSetting, NamedFiles, Time, mask_passwords};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};

pub use self::access::AccessConfig;
pub use self::http::HttpConfig;
#[doc(hidden)]
pub use self::section::ControlSection;
use crate::start_error::StartError;

/// The control plane, `linkstead control`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Config {
    /// Address for the connections of providers. Any address but loopback needs `[node.tls]`.
    pub agents: SocketAddr,
    /// With `registry.store = "memory"`: the directory for operators, tasks and the audit log. Empty: they are lost
    /// when the process ends.
    pub data_dir: PathBuf,
    /// Time limit of a function that declares none, at most 5m.
    pub call_timeout: Time,
    /// Time limit of one attempt of a task that declares none.
    pub task_timeout: Time,
    /// A task whose provider sends no report for this long has timed out.
    pub task_lease: Time,
    /// How long a finished task and its events are stored. A dead letter stays until it is dismissed.
    pub task_retention: Time,
    /// The store that instances share.
    pub registry: RegistryConfig,
    /// Forwarding between several instances.
    pub cluster: ClusterConfig,
    /// The port of the API and the console.
    pub http: HttpConfig,
    /// Sessions, approvals and rate limits.
    pub access: AccessConfig,
}

/// The kind of the shared store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum StoreKind {
    #[default]
    Memory,
    Db,
    Redis,
}

/// The store of the registry, operators, tasks and the audit log.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct RegistryConfig {
    /// `memory` (embedded, one instance), `db` (PostgreSQL, MariaDB, MySQL or MongoDB) or `redis`. It is never inferred from
    /// another setting.
    pub store: StoreKind,
    /// `postgres://…`, `mysql://…`, `mongodb://…`, `redis://…`, `rediss://…` or `redis+sentinel://HOST,HOST/MASTER_NAME`. Empty with
    /// `db`: `provider.records.url`. The password is printed as `***`.
    #[serde(serialize_with = "masked")]
    pub url: String,
    /// File with the password. It overrides a password in the URL.
    pub password_file: PathBuf,
    /// PEM file with the CA certificates that verify the server. It makes TLS mandatory.
    pub ca_file: PathBuf,
    /// The beginning of the key names in Redis.
    pub key_prefix: String,
    /// The number of Redis replicas that must have a write before it is acknowledged. Unset: 1 with Sentinel or once
    /// the store has had a replica, and otherwise 0.
    pub replicas: Option<u8>,
    /// File with the password of the Sentinels, if it differs from that of Redis.
    pub sentinel_password_file: PathBuf,
    #[serde(skip)]
    files: NamedFiles,
}

/// Membership and forwarding. Instances find each other in the store, so there is no list of peers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ClusterConfig {
    /// Open the mesh port, and forward calls to the instance that has the provider's connection.
    pub enabled: bool,
    /// Address for the connections of other instances. Any address but loopback needs `[node.tls]`.
    pub listen: SocketAddr,
    /// `host:port` at which other instances reach `listen`. Required if `enabled`.
    pub advertise: String,
    /// How often this instance renews its lease.
    pub heartbeat: Time,
    /// An instance that has not renewed its lease for this long is dead. At least three heartbeats.
    pub lease: Time,
    /// The claim on a provider ends if it is not renewed for this long. It is renewed six times as often.
    pub owner_ttl: Time,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            agents: SocketAddr::from(([127, 0, 0, 1], 7752)),
            data_dir: PathBuf::from("control-data"),
            call_timeout: Time::secs(10),
            task_timeout: Time::secs(3_600),
            task_lease: Time::secs(20),
            task_retention: Time::secs(30 * 24 * 3_600),
            registry: RegistryConfig::default(),
            cluster: ClusterConfig::default(),
            http: Default::default(),
            access: Default::default(),
        }
    }
}

impl Default for RegistryConfig {
    fn default() -> Self {
        let (store, url, password_file, ca_file) = Default::default();
        Self {
            store,
            url,
            password_file,
            ca_file,
            key_prefix: "linkstead:control:".to_owned(),
            replicas: None,
            sentinel_password_file: PathBuf::new(),
            files: NamedFiles::default(),
        }
    }
}

impl Default for ClusterConfig {
    fn default() -> Self {
        Self {
            enabled: false,
            listen: SocketAddr::from(([127, 0, 0, 1], 7750)),
            advertise: String::new(),
            heartbeat: Time::secs(5),
            lease: Time::secs(15),
            owner_ttl: Time::secs(180),
        }
    }
}

impl Config {
    /// Validates everything that needs no connection.
    ///
    /// # Errors
    ///
    /// Returns the first invalid setting.
    pub fn check(&self) -> Result<(), BadSetting> {
        self.check_cluster()?;
        self.http.check()?;
        self.access.check()?;
        if self.cluster.enabled && self.registry.store == StoreKind::Memory {
            let why = "is \"memory\", which several instances cannot share; set it to \"db\" or \"redis\"";
            return Err(BadSetting::new("control", "registry.store", why));
        }
        self.registry.redis_options()?;
        self.registry.settings().map(drop)
    }

    /// Validates the settings that apply whichever store is used.
    pub(crate) fn check_cluster(&self) -> Result<(), BadSetting> {
        let ClusterConfig { enabled, advertise, heartbeat, lease, owner_ttl, .. } = &self.cluster;
        let (day, millis) = (Span::secs(24 * 3_600), Span::millis);
        let ranges = [
            ("call_timeout", self.call_timeout, millis(1)..=Span::secs(300), "1ms to 5m"),
            ("task_timeout", self.task_timeout, millis(1)..=day.times(7), "1ms to 7 days"),
            ("task_lease", self.task_lease, millis(1_000)..=day, "1s to 24h"),
            ("task_retention", self.task_retention, millis(1)..=day.times(3_650), "1ms to 3650 days"),
            ("cluster.heartbeat", *heartbeat, millis(50)..=Span::secs(60), "50ms to 1m"),
            ("cluster.lease", *lease, heartbeat.span().times(3)..=day, "three heartbeats to 24h"),
            ("cluster.owner_ttl", *owner_ttl, lease.span()..=day, "cluster.lease to 24h"),
        ];
        if let Some((key, .., range)) =
            ranges.iter().find(|(_, time, range, _)| !range.contains(&time.span()))
        {
            return Err(BadSetting::new("control", key, format!("must be from {range}")));
        }
        let host =
            advertise.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map(|(host, _)| host);
        if *enabled
            && (matches!(host, None | Some("" | "0.0.0.0" | "[::]")) || advertise.contains(['/', ' ']))
        {
            let why = format!(
                "is {advertise:?}; set it to the host:port that other instances dial, without a scheme or a wildcard"
            );
            return Err(BadSetting::new("control", "cluster.advertise", why));
        }
        Ok(())
    }

    /// Returns the valid settings that are probably mistakes.
    pub fn warnings(&self) -> Vec<String> {
        let warning = match self.registry.store {
            StoreKind::Memory => {
                "control.registry.store is \"memory\", which supports one instance only; for several, set it to \"db\" \
                 or \"redis\""
            }
            _ if !self.cluster.enabled => {
                "control.cluster.enabled is false, so this instance cannot reach the providers of other instances"
            }
            _ => return Vec::new(),
        };
        vec![warning.to_owned()]
    }

    /// Opens the configured store.
    ///
    /// # Errors
    ///
    /// A setting is invalid, or the store is unavailable.
    pub async fn open_store(&self) -> Result<Store, StartError> {
        Ok(match (self.registry.store, self.registry.settings()?) {
            (StoreKind::Redis, Some(settings)) => {
                Store::redis_with(&settings, &self.registry.key_prefix, &self.registry.redis_options()?)
                    .await?
            }
            (_, Some(settings)) => Store::database(&settings).await?,
            (_, None) if self.data_dir.as_os_str().is_empty() => Store::memory()?,
            (_, None) => Store::embedded(&self.data_dir).await?,
        })
    }
}

impl RegistryConfig {
    fn read_text(&self, key: &str, path: &Path) -> Result<Option<String>, BadSetting> {
        self.files.text("control.registry", key, path)
    }

    fn redis_options(&self) -> Result<RedisOptions, BadSetting> {
        if self.store != StoreKind::Redis && self.replicas.is_some_and(|count| count > 0) {
            let why = "applies only to Redis; a database waits for the standbys that its own settings name";
            return Err(BadSetting::new("control", "registry.replicas", why));
        }
        let mut options = RedisOptions::default();
        options.replicas = self.replicas;
        options.sentinel_password = self
            .read_text("sentinel_password_file", &self.sentinel_password_file)?
            .map(|text| text.trim_end().to_owned());
        Ok(options)
    }

    /// Returns the connection settings, or `None` for the embedded store.
    fn settings(&self) -> Result<Option<DatabaseSettings>, BadSetting> {
        let bad = |why: &str| BadSetting::new("control", "registry.url", why);
        let mut settings = DatabaseSettings::new(self.url.trim());
        settings.password =
            self.read_text("password_file", &self.password_file)?.map(|text| text.trim_end().to_owned());
        settings.ca = self.read_text("ca_file", &self.ca_file)?.map(String::into_bytes);
        match (self.store, settings.url.split_once("://").map(|(scheme, _)| scheme)) {
            (StoreKind::Memory, _) if settings.url.is_empty() => return Ok(None),
            (StoreKind::Memory, _) => {
                return Err(bad(
                    "is set, but control.registry.store is \"memory\"; set that to \"db\" or \"redis\"",
                ));
            }
            (StoreKind::Db, _) if settings.url.is_empty() => {
                return Err(bad("is not set; store \"db\" needs it or provider.records.url"));
            }
            (StoreKind::Db, _) => settings.check().map_err(|error| bad(&error.to_string()))?,
            (StoreKind::Redis, Some("redis" | "redis+sentinel")) if settings.ca.is_some() => {
                return Err(bad(
                    "must begin with rediss:// or rediss+sentinel:// because control.registry.ca_file is set",
                ));
            }
            (
                StoreKind::Redis,
                Some("redis" | "rediss" | "redis+unix" | "redis+sentinel" | "rediss+sentinel"),
            ) => {
                Store::check_redis(&settings).map_err(|why| bad(&why))?;
            }
            (StoreKind::Redis, _) => {
                return Err(bad("store \"redis\" needs a URL such as redis://HOST:6379"));
            }
        }
        Ok(Some(settings))
    }
}

impl std::fmt::Debug for RegistryConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let url = mask_passwords(&self.url);
        f.debug_struct("RegistryConfig")
            .field("store", &self.store)
            .field("url", &url)
            .finish_non_exhaustive()
    }
}

fn masked<S: Serializer>(url: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&mask_passwords(url))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn config(settings: Value) -> Config {
        serde_json::from_value(settings).unwrap()
    }

    /// Holds: H-50, H-57.
    #[test]
    fn invalid_settings_are_rejected_by_key() {
        let redis = json!({"store": "redis", "url": "redis://cache"});
        let cases = [
            (json!({"registry": {"store": "redis"}}), "control.registry.url: store \"redis\" needs a URL"),
            (json!({"registry": {"store": "db"}}), "control.registry.url: is not set"),
            (json!({"registry": {"store": "db", "url": "redis://cache"}}), "control.registry.url: "),
            (json!({"registry": {"url": "postgres://db/game"}}), "control.registry.url: is set, but"),
            (json!({"registry": redis, "cluster": {"enabled": true}}), "control.cluster.advertise: "),
            (
                json!({"cluster": {"enabled": true, "advertise": "0.0.0.0:7750"}}),
                "control.cluster.advertise: ",
            ),
            (json!({"cluster": {"enabled": true, "advertise": "a:7750"}}), "control.registry.store: "),
            (
                json!({"cluster": {"enabled": true, "advertise": "http://a:7750"}}),
                "control.cluster.advertise: ",
            ),
            (
                json!({"registry": {"store": "redis", "url": "redis://cache/abc"}}),
                "control.registry.url: is not a valid",
            ),
            (json!({"registry": {"replicas": 1}}), "control.registry.replicas: "),
            (json!({"cluster": {"lease": "14s"}}), "control.cluster.lease: "),
        ];
        for (settings, beginning) in cases {
            let error = config(settings).check().unwrap_err().to_string();
            assert!(error.starts_with(beginning), "{error}");
        }
        let several = config(json!({"registry": redis, "cluster": {"enabled": true, "advertise": "a:7750"}}));
        assert_eq!((several.check(), several.warnings()), (Ok(()), Vec::new()));
        assert!(Config::default().warnings()[0].contains("one instance only"));
    }

    #[test]
    fn sentinel_urls_are_validated() {
        let check = |rest| {
            config(json!({"registry": {"store": "redis", "url": format!("redis+sentinel://{rest}")}})).check()
        };
        for rest in ["a/main", "gm:s3cret@a:1,[::1],[::1]:2/main/3"] {
            assert_eq!(check(rest), Ok(()));
        }
        for rest in ["a", "a/", "/main", "a,,b/main", ":s3cret@a:x/main", "a/main/x", "a/main?db=1"] {
            let error = check(rest).unwrap_err().to_string();
            assert!(error.contains("MASTER_NAME") && !error.contains("s3cret"), "{error}");
        }
    }

    #[test]
    fn password_is_never_printed() {
        let config = config(json!({"registry": {"store": "redis", "url": "redis://:s3cret@cache"}}));
        assert!(!format!("{config:?} {}", json!(config)).contains("s3cret"));
    }
}
