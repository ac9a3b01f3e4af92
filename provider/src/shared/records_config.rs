//! The `[provider.records]` section.

use std::path::{Path, PathBuf};

use node::config::{BadSetting, NamedFiles, Size, Time, mask_passwords};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use tables::backend::{BackendError, DatabaseKind, DatabaseSettings, LocalOptions, is_new_local};

/// Where records are stored, and which global cache coordinates access to them.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RecordsConfig {
    /// Storage backend: `postgres`, `mysql` or `mongodb` (a server shared by all providers; use `mysql` for
    /// MariaDB), `redb` or `sled` (local disk, for the providers of one process), or `memory` (lost when the
    /// process exits). With `none`, a game with tables does not start. `dev` and `serve` default to `redb`.
    pub backend: BackendKind,
    /// URL of the database server, such as `postgres://USER@HOST:PORT/DATABASE`, optionally with a
    /// password and parameters such as `sslmode`. Of several comma-separated hosts, the first writable one is
    /// used. The password is printed as `***`.
    #[serde(serialize_with = "masked")]
    pub url: String,
    /// File with the database user's password. It overrides a password in the URL.
    pub password_file: PathBuf,
    /// PEM file with the CA certificates that verify the database server. It makes TLS mandatory. If empty,
    /// the URL's `sslmode` applies, which defaults to `verify-full`, or to `prefer` on this machine.
    pub ca_file: PathBuf,
    /// Number of read connections to the database, at most 64. One more connection writes.
    pub connections: usize,
    /// Timeout of one database statement.
    pub statement_timeout: Time,
    /// Data directory of `sled` or `redb`.
    pub data_dir: PathBuf,
    /// The global cache that grants records to providers: `embedded` (in this process, for a provider that is
    /// the only user of its storage) or `service_manager` (the one listed in the service manager).
    pub global_cache: GlobalCache,
    /// Approximate memory limit of the record cache; above it the least used records are evicted.
    pub cache_max: Size,
    /// Maximum delay before a commit is written, unless a caller waits for it; at most 50 ms.
    pub flush_interval: Time,
    /// Whether `redb` has a write-ahead journal, which makes commits faster. Setting it converts the
    /// directory at the next start. If unset, a directory stays as it is, and a new one has a journal.
    /// Other backends ignore it.
    pub journal: Option<bool>,
    /// Memory of the page cache of `sled` or `redb`, in addition to `cache_max`; at least 1 MiB. If unset, redb uses
    /// 64 MiB and sled up to 384 MiB.
    pub store_cache_max: Option<Size>,
    /// Tables whose commits go to a log on the database server, and whose rows are written later, in addition to
    /// those with `write_back = true`. `_once` is the table of stored replies.
    pub write_back: Vec<String>,
    /// The files that the loader has read, because a pipe can be read only once.
    #[serde(skip)]
    #[doc(hidden)]
    pub files: NamedFiles,
}

/// See [`RecordsConfig::backend`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BackendKind {
    /// No storage, for a game without tables.
    None,
    /// In memory; lost when the process exits.
    Memory,
    /// A local sled database.
    Sled,
    /// A local redb database.
    Redb,
    /// A PostgreSQL server.
    Postgres,
    /// A MariaDB or MySQL server.
    Mysql,
    /// A MongoDB replica set or cluster.
    Mongodb,
}

impl BackendKind {
    /// Returns whether it is a server that several processes can share.
    pub(crate) fn is_server(self) -> bool {
        matches!(self, Self::Postgres | Self::Mysql | Self::Mongodb)
    }
}

/// See [`RecordsConfig::global_cache`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GlobalCache {
    /// A global cache inside this process.
    Embedded,
    /// The global cache listed in the service manager.
    ServiceManager,
}

impl Default for RecordsConfig {
    fn default() -> Self {
        Self {
            backend: BackendKind::None,
            url: String::new(),
            password_file: PathBuf::new(),
            ca_file: PathBuf::new(),
            connections: 4,
            statement_timeout: Time::secs(5),
            data_dir: PathBuf::new(),
            global_cache: GlobalCache::Embedded,
            cache_max: Size(256 * 1024 * 1024),
            flush_interval: Time::millis(20),
            journal: None,
            store_cache_max: None,
            write_back: Vec::new(),
            files: NamedFiles::default(),
        }
    }
}

fn masked<S: Serializer>(url: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&mask_passwords(url))
}

impl std::fmt::Debug for RecordsConfig {
    /// Masks the password in the URL.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordsConfig")
            .field("backend", &self.backend)
            .field("url", &mask_passwords(&self.url))
            .field("password_file", &self.password_file)
            .field("ca_file", &self.ca_file)
            .field("connections", &self.connections)
            .field("statement_timeout", &self.statement_timeout)
            .field("data_dir", &self.data_dir)
            .field("global_cache", &self.global_cache)
            .field("cache_max", &self.cache_max)
            .field("flush_interval", &self.flush_interval)
            .field("journal", &self.journal)
            .field("store_cache_max", &self.store_cache_max)
            .field("write_back", &self.write_back)
            .finish_non_exhaustive()
    }
}

impl RecordsConfig {
    /// Validates the database settings as far as that is possible without connecting: the URL and its
    /// parameters, the password file, and the certificates. Does nothing for a local backend.
    ///
    /// # Errors
    ///
    /// Returns the setting that would fail the start.
    pub fn check_database(&self) -> Result<(), BadSetting> {
        self.database().map(drop)
    }

    /// Reads and validates the settings of the database server. Returns `None` for a local backend.
    pub(crate) fn database(&self) -> Result<Option<DatabaseSettings>, BadSetting> {
        if !self.backend.is_server() {
            return Ok(None);
        }
        let read_text = |key, path| self.files.text("provider.records", key, path);
        let settings = DatabaseSettings {
            url: self.url.clone(),
            password: read_text("password_file", &self.password_file)?.map(|text| text.trim_end().to_owned()),
            ca: read_text("ca_file", &self.ca_file)?.map(String::into_bytes),
            connections: self.connections,
            timeout: self.statement_timeout.span().into(),
        };
        settings.check().map_err(bad_url)?;
        Ok(Some(settings))
    }

    /// Returns the options for a local store in `dir`. A new one gets a journal, and an existing one keeps its format.
    #[doc(hidden)]
    pub fn local_options(&self, dir: &Path) -> LocalOptions {
        let mut options = LocalOptions::default();
        options.cache_bytes = self.store_cache_max.map(|size| size.0);
        options.journal = self.journal.or_else(|| is_new_local(dir).then_some(true));
        options
    }

    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let bad = |key: &str, why: &str| Err(BadSetting::new("provider", &format!("records.{key}"), why));
        if self.flush_interval.span() > base::Span::millis(50) {
            return bad(
                "flush_interval",
                "must be at most 50ms, because a crash loses the commits of this interval",
            );
        }
        if self.cache_max.0 < 1024 * 1024 {
            return bad("cache_max", "must be at least 1MiB");
        }
        if self.store_cache_max.is_some_and(|size| size.0 < 1024 * 1024) {
            return bad("store_cache_max", "must be at least 1MiB");
        }
        // The framework scans its other tables all the time, or reads them without the record cache.
        if let Some(name) = self.write_back.iter().find(|name| name.starts_with('_') && *name != "_once") {
            return bad(
                "write_back",
                &format!("{name} cannot be deferred; of the framework's tables only _once can"),
            );
        }
        match self.backend {
            BackendKind::None | BackendKind::Memory => Ok(()),
            BackendKind::Sled | BackendKind::Redb if self.data_dir.as_os_str().is_empty() => {
                bad("data_dir", "this backend needs a data directory")
            }
            BackendKind::Sled | BackendKind::Redb => Ok(()),
            BackendKind::Postgres => {
                self.check_server("postgres", DatabaseKind::of_url(&self.url) == Some(DatabaseKind::Postgres))
            }
            BackendKind::Mysql => {
                self.check_server("mysql", DatabaseKind::of_url(&self.url) == Some(DatabaseKind::Mysql))
            }
            BackendKind::Mongodb => {
                self.check_server("mongodb", DatabaseSettings::new(&self.url).is_mongodb())
            }
        }
    }

    fn check_server(&self, name: &str, has_scheme: bool) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting::new("provider", &format!("records.{key}"), why));
        if self.backend != BackendKind::Mongodb && DatabaseSettings::new(&self.url).is_mongodb() {
            return bad("backend", "must be mongodb for this url".to_owned());
        }
        if !has_scheme {
            return bad("url", format!("must have the form {name}://USER@HOST:PORT/DATABASE"));
        }
        // This check reads no file, and the URL's validity depends only on whether there is a CA.
        let ca = (!self.ca_file.as_os_str().is_empty()).then(Vec::new);
        DatabaseSettings { ca, ..DatabaseSettings::new(&self.url) }.check_url().map_err(bad_url)?;
        if self.global_cache == GlobalCache::Embedded {
            let why = format!(
                "{name} is shared between providers and needs the cluster's global cache; set this to \
                 service_manager"
            );
            return bad("global_cache", why);
        }
        if !(1..=64).contains(&self.connections) {
            return bad("connections", "must be 1 to 64".to_owned());
        }
        if !(base::Span::millis(100)..=base::Span::secs(60)).contains(&self.statement_timeout.span()) {
            return bad("statement_timeout", "must be 100ms to 60s".to_owned());
        }
        Ok(())
    }
}

fn bad_url(error: BackendError) -> BadSetting {
    let why = match error {
        BackendError::Database { text, .. } => text,
        other => other.to_string(),
    };
    BadSetting::new("provider", "records.url", why)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<RecordsConfig, String> {
        let config: RecordsConfig = toml::from_str(text).map_err(|error| error.to_string())?;
        config.check().map_err(|bad| format!("{}: {}", bad.key, bad.why))?;
        Ok(config)
    }

    /// An empty file is equivalent to no file.
    #[test]
    fn empty_section_gives_the_defaults() {
        assert_eq!(read(""), Ok(RecordsConfig::default()));
    }

    fn server(url: &str) -> RecordsConfig {
        read(&format!("backend = \"postgres\"\nglobal_cache = \"service_manager\"\nurl = {url:?}")).unwrap()
    }

    #[test]
    fn password_in_the_url_is_accepted_and_masked() {
        for url in ["postgres://game:a/plum@db/game", "postgres://game@db/game?password=plum"] {
            let config = server(url);
            assert_eq!(config.database().unwrap().unwrap().url, url);
            let (toml, json) = (toml::to_string(&config).unwrap(), serde_json::to_string(&config).unwrap());
            for text in [toml, json, format!("{config:?}")] {
                assert!(text.contains("***") && !text.contains("plum"), "{text}");
            }
        }
    }

    #[test]
    fn unusable_files_fail_the_database_check() {
        let good = server("postgres://game@db/game");
        assert_eq!(good.check_database(), Ok(()));
        let not_pem = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
        let cases = [
            (RecordsConfig { password_file: "not-there".into(), ..good.clone() }, "password_file: not-there"),
            (RecordsConfig { ca_file: "not-there".into(), ..good.clone() }, "ca_file: not-there"),
            (RecordsConfig { ca_file: not_pem, ..good }, "ca_file contains no certificate"),
            (server("postgres://game@db/game?sslrootcert=not-there"), "sslrootcert not-there"),
        ];
        for (config, words) in cases {
            let error = config.check_database().unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }

    #[test]
    fn invalid_settings_are_rejected_with_a_remedy() {
        let server = "backend = \"postgres\"\nurl = \"postgres://game@db/game\"\n";
        let cases = [
            ("flush_interval = \"1m\"", "at most 50ms"),
            ("cache_max = \"1KiB\"", "at least 1MiB"),
            ("backend = \"sled\"", "needs a data directory"),
            ("backend = \"oracle\"", "unknown variant `oracle`"),
            // There is one global cache; keys are not spread over a list whose order would matter.
            ("global_cache = [\"a:7730\", \"b:7730\"]", "wanted string"),
            ("backend = \"postgres\"", "postgres://USER@HOST:PORT/DATABASE"),
            ("backend = \"mysql\"\nurl = \"postgres://game@db/game\"", "mysql://USER@HOST:PORT/DATABASE"),
            (
                "backend = \"postgres\"\nurl = \"postgres://game:secret@db/game?colour=blue\"",
                "parameter `colour` is not supported",
            ),
            (server, "needs the cluster's global cache; set this to service_manager"),
            (&format!("{server}global_cache = \"service_manager\"\nconnections = 0"), "1 to 64"),
            (
                &format!("{server}global_cache = \"service_manager\"\nstatement_timeout = \"1ms\""),
                "100ms to 60s",
            ),
        ];
        for (text, words) in cases {
            let error = read(text).unwrap_err();
            assert!(error.contains(words) && !error.contains("secret"), "{text}: {error}");
        }
        read(&format!("{server}global_cache = \"service_manager\"")).unwrap();
        let pair = server.replace("@db/", "@db-1:5432,db-2/");
        read(&format!(
            "{pair}global_cache = \"service_manager\"\nconnections = 64\nstatement_timeout = \"60s\""
        ))
        .unwrap();
    }
}
