//! The `[provider.records]` section.

use std::path::PathBuf;

use node::config::{BadSetting, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tables::backend::DatabaseKind;

/// Where records are stored, and which global cache coordinates access to them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RecordsConfig {
    /// Storage backend: `memory` (lost when the process exits), `sled` or `redb` (local disk, for the
    /// providers of one process), `postgres` or `mysql` (a server shared by all providers; use `mysql` for
    /// MariaDB).
    pub backend: BackendKind,
    /// URL of the `postgres` or `mysql` server: `postgres://USER@HOST:PORT/DATABASE`. Of several
    /// comma-separated hosts, the first writable one is used.
    pub url: String,
    /// File with the database user's password. Empty means no password.
    pub password_file: PathBuf,
    /// PEM file with the CA certificates that verify the database server. Empty means an unencrypted
    /// connection.
    pub ca_file: PathBuf,
    /// Number of read connections to the database, at most 64. One more connection writes.
    pub connections: usize,
    /// Timeout of one database statement.
    pub statement_timeout: Time,
    /// Data directory of `sled` or `redb`.
    pub data_dir: PathBuf,
    /// The global cache that grants records to providers: `embedded` (in this process, for a provider that is
    /// the only user of its storage) or `service_manager` (the one listed in the service manager; also
    /// spelled `directory`).
    #[serde(alias = "global_cache")]
    #[schemars(extend("x-alias" = "global_cache"))]
    pub arbiter: Arbiter,
    /// Approximate memory limit of the record cache; above it the least used records are evicted.
    pub cache_max: Size,
    /// Maximum delay before a commit is written, unless a caller waits for it; at most 50 ms.
    pub flush_interval: Time,
}

/// See [`RecordsConfig::backend`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BackendKind {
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
}

/// See [`RecordsConfig::arbiter`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Arbiter {
    /// A global cache inside this process.
    Embedded,
    /// The global cache listed in the service manager.
    #[serde(alias = "service_manager", alias = "service-manager")]
    Directory,
}

impl Default for RecordsConfig {
    fn default() -> Self {
        Self {
            backend: BackendKind::Memory,
            url: String::new(),
            password_file: PathBuf::new(),
            ca_file: PathBuf::new(),
            connections: 4,
            statement_timeout: Time::secs(5),
            data_dir: PathBuf::new(),
            arbiter: Arbiter::Embedded,
            cache_max: Size(256 * 1024 * 1024),
            flush_interval: Time::millis(20),
        }
    }
}

impl RecordsConfig {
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
        match self.backend {
            BackendKind::Memory => Ok(()),
            BackendKind::Sled | BackendKind::Redb if self.data_dir.as_os_str().is_empty() => {
                bad("data_dir", "this backend needs a data directory")
            }
            BackendKind::Sled | BackendKind::Redb => Ok(()),
            BackendKind::Postgres => self.check_server(DatabaseKind::Postgres),
            BackendKind::Mysql => self.check_server(DatabaseKind::Mysql),
        }
    }

    fn check_server(&self, kind: DatabaseKind) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting::new("provider", &format!("records.{key}"), why));
        let name = kind.as_str();
        if DatabaseKind::of_url(&self.url) != Some(kind) {
            return bad("url", format!("must have the form {name}://USER@HOST:PORT/DATABASE"));
        }
        let authority = self.url.split("://").nth(1).and_then(|rest| rest.split('/').next());
        if authority
            .and_then(|authority| authority.rsplit_once('@'))
            .is_some_and(|(user, _)| user.contains(':'))
        {
            return bad(
                "url",
                "must not contain a password; put it in the file named by password_file".to_owned(),
            );
        }
        if self.arbiter == Arbiter::Embedded {
            let why = format!(
                "{name} is shared between providers and needs the cluster's global cache; set this to \
                     service_manager"
            );
            return bad("arbiter", why);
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

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<RecordsConfig, String> {
        let config: RecordsConfig = toml::from_str(text).map_err(|error| error.to_string())?;
        config.check().map_err(|bad| format!("{}: {}", bad.key, bad.why))?;
        Ok(config)
    }

    /// An empty file is equivalent to no file.
    ///
    /// Holds: A48.
    #[test]
    fn empty_section_gives_the_defaults() {
        assert_eq!(read(""), Ok(RecordsConfig::default()));
    }

    #[test]
    fn global_cache_aliases_are_accepted() {
        for key in ["arbiter", "global_cache"] {
            for value in ["directory", "service_manager", "service-manager"] {
                assert_eq!(read(&format!("{key} = {value:?}")).unwrap().arbiter, Arbiter::Directory);
            }
        }
    }

    /// Holds: A33, A47.
    #[test]
    fn invalid_settings_are_rejected_with_a_remedy() {
        let server = "backend = \"postgres\"\nurl = \"postgres://game@db/game\"\n";
        let cases = [
            ("flush_interval = \"1m\"", "at most 50ms"),
            ("cache_max = \"1KiB\"", "at least 1MiB"),
            ("backend = \"sled\"", "needs a data directory"),
            ("backend = \"oracle\"", "unknown variant `oracle`"),
            // There is one global cache; keys are not spread over a list whose order would matter.
            ("arbiter = [\"a:7730\", \"b:7730\"]", "wanted string"),
            ("backend = \"postgres\"", "postgres://USER@HOST:PORT/DATABASE"),
            ("backend = \"mysql\"\nurl = \"postgres://game@db/game\"", "mysql://USER@HOST:PORT/DATABASE"),
            (
                "backend = \"postgres\"\nurl = \"postgres://game:secret@db/game\"",
                "must not contain a password",
            ),
            (server, "needs the cluster's global cache; set this to service_manager"),
            (&format!("{server}arbiter = \"directory\"\nconnections = 0"), "1 to 64"),
            (&format!("{server}arbiter = \"directory\"\nstatement_timeout = \"1ms\""), "100ms to 60s"),
        ];
        for (text, words) in cases {
            let error = read(text).unwrap_err();
            assert!(error.contains(words) && !error.contains("secret"), "{text}: {error}");
        }
        read(&format!("{server}arbiter = \"directory\"")).unwrap();
        let pair = server.replace("@db/", "@db-1:5432,db-2/");
        read(&format!("{pair}arbiter = \"directory\"\nconnections = 64\nstatement_timeout = \"60s\""))
            .unwrap();
    }
}
