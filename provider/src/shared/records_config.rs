//! `[provider.records]` as it is configured.

use std::path::PathBuf;

use node::config::{BadSetting, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tables::backend::DatabaseKind;

/// Where records are kept, and who says who may hold them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RecordsConfig {
    /// Where records are kept: `memory` (lost with the process), `sled` or `redb` (on this machine's disk, for the providers
    /// of one process), `postgres` or `mysql` (a server that the providers of all machines share; MariaDB is `mysql`).
    pub backend: BackendKind,
    /// Where the server of `postgres` or `mysql` is: `postgres://USER@HOST:PORT/DATABASE`. Of several hosts with commas
    /// between them the first that takes writes is used.
    pub url: String,
    /// The file with the user's password at that server. Empty: it asks for none.
    pub password_file: PathBuf,
    /// The file with the authorities that the server's certificate is believed from, as PEM. Empty: what is said to it is
    /// not encrypted.
    pub ca_file: PathBuf,
    /// Connections to the server that read; one more writes. At most 64.
    pub connections: usize,
    /// How long one statement may take there.
    pub statement_timeout: Time,
    /// The folder of `sled` or `redb`.
    pub data_dir: PathBuf,
    /// Who says which provider may hold a record: `embedded` (this process itself, for a provider that is alone with its
    /// storage) or `directory` (the arbiter that the directory lists).
    pub arbiter: Arbiter,
    /// What records may take of memory, about, before those that are used least leave it.
    pub cache_max: Size,
    /// How long a commit may wait to be written, unless somebody waits for it; at most 50 ms.
    pub flush_interval: Time,
}

/// See [`RecordsConfig::backend`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BackendKind {
    Memory,
    Sled,
    Redb,
    Postgres,
    Mysql,
}

/// See [`RecordsConfig::arbiter`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Arbiter {
    Embedded,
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
            return bad("flush_interval", "at most 50ms: it is what a crash may cost");
        }
        if self.cache_max.0 < 1024 * 1024 {
            return bad("cache_max", "at least 1MiB");
        }
        match self.backend {
            BackendKind::Memory => Ok(()),
            BackendKind::Sled | BackendKind::Redb if self.data_dir.as_os_str().is_empty() => {
                bad("data_dir", "the records need a folder")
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
            return bad("url", format!("the server of the records is {name}://USER@HOST:PORT/DATABASE"));
        }
        let authority = self.url.split("://").nth(1).and_then(|rest| rest.split('/').next());
        if authority
            .and_then(|authority| authority.rsplit_once('@'))
            .is_some_and(|(user, _)| user.contains(':'))
        {
            return bad("url", "a password stands in a file, which password_file names".to_owned());
        }
        if self.arbiter == Arbiter::Embedded {
            let why = format!(
                "{name} is shared by providers, which the arbiter of the directory keeps apart: directory"
            );
            return bad("arbiter", why);
        }
        if !(1..=64).contains(&self.connections) {
            return bad("connections", "1 to 64".to_owned());
        }
        if !(base::Span::millis(100)..=base::Span::secs(60)).contains(&self.statement_timeout.span()) {
            return bad("statement_timeout", "100ms to 60s".to_owned());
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

    /// What is in force does not depend on whether there is a file that says nothing.
    ///
    /// Holds: A48.
    #[test]
    fn who_says_nothing_has_the_defaults() {
        assert_eq!(read(""), Ok(RecordsConfig::default()));
    }

    /// Holds: A33, A47.
    #[test]
    fn what_can_not_be_is_refused_with_the_way_out() {
        let server = "backend = \"postgres\"\nurl = \"postgres://game@db/game\"\n";
        let cases = [
            ("flush_interval = \"1m\"", "at most 50ms"),
            ("cache_max = \"1KiB\"", "at least 1MiB"),
            ("backend = \"sled\"", "the records need a folder"),
            ("backend = \"oracle\"", "unknown variant `oracle`"),
            // One arbiter; keys are not spread over a list whose order would count.
            ("arbiter = [\"a:7730\", \"b:7730\"]", "wanted string"),
            ("backend = \"postgres\"", "postgres://USER@HOST:PORT/DATABASE"),
            ("backend = \"mysql\"\nurl = \"postgres://game@db/game\"", "mysql://USER@HOST:PORT/DATABASE"),
            (
                "backend = \"postgres\"\nurl = \"postgres://game:secret@db/game\"",
                "a password stands in a file",
            ),
            (server, "which the arbiter of the directory keeps apart: directory"),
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
