//! Database connection settings.

use std::time::Duration;

use node::config::mask_passwords;

use super::super::error::FailureKind;
use crate::BackendError;

/// A kind of SQL server. See also [`DatabaseSettings::is_mongodb`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DatabaseKind {
    Postgres,
    /// MariaDB or MySQL.
    Mysql,
}

impl DatabaseKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Postgres => "postgres",
            Self::Mysql => "mysql",
        }
    }

    /// Returns the kind that the URL's scheme selects.
    pub fn of_url(url: &str) -> Option<Self> {
        match url.split_once("://")?.0.trim_start().to_ascii_lowercase().as_str() {
            "postgres" | "postgresql" => Some(Self::Postgres),
            "mysql" | "mariadb" => Some(Self::Mysql),
            _ => None,
        }
    }
}

/// How to connect to a database server.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseSettings {
    /// `postgres://USER:PASSWORD@HOST:PORT/DATABASE?sslmode=…`, `mysql://…` or `mongodb://…`. With several
    /// comma-separated hosts, a writable one is used.
    pub url: String,
    /// Overrides the password in the URL.
    pub password: Option<String>,
    /// CA certificates for verifying the server, as PEM. They make TLS mandatory. With `None`, the URL's
    /// `sslmode` applies, which defaults to `verify-full` beyond this machine.
    pub ca: Option<Vec<u8>>,
    /// Number of read connections. One more connection is used for writes.
    pub connections: usize,
    /// Statement timeout.
    pub timeout: Duration,
}

impl std::fmt::Debug for DatabaseSettings {
    /// Without the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DatabaseSettings").field("url", &shown(&self.url)).finish_non_exhaustive()
    }
}

impl DatabaseSettings {
    pub fn new(url: &str) -> Self {
        let (url, timeout) = (url.to_owned(), Duration::from_secs(5));
        Self { url, password: None, ca: None, connections: 4, timeout }
    }

    /// Whether the URL begins with `mongodb://` or `mongodb+srv://`.
    pub fn is_mongodb(&self) -> bool {
        let url = self.url.trim_start().to_ascii_lowercase();
        url.starts_with("mongodb://") || url.starts_with("mongodb+srv://")
    }

    /// Returns the kind of SQL server that the URL names.
    ///
    /// # Errors
    ///
    /// Fails if the scheme is unknown, or that of MongoDB.
    pub fn kind(&self) -> Result<DatabaseKind, BackendError> {
        DatabaseKind::of_url(&self.url)
            .ok_or_else(|| bad(&self.url, "the URL of a database begins with postgres:// or mysql:// for SQL, and with mongodb:// for MongoDB"))
    }

    /// Validates the URL and its parameters, without reading a file or connecting.
    ///
    /// # Errors
    ///
    /// Fails with [`FailureKind::Setting`], naming the parameter that is refused.
    pub fn check_url(&self) -> Result<(), BackendError> {
        if self.is_mongodb() {
            #[cfg(feature = "mongodb")]
            super::mongodb::Options::parse(self).map_err(|why| bad(&self.url, why))?;
            return Ok(());
        }
        match self.kind()? {
            #[cfg(feature = "postgres")]
            DatabaseKind::Postgres => {
                super::postgres::Options::parse(self).map(drop).map_err(|why| bad(&self.url, why))
            }
            #[cfg(feature = "mysql")]
            DatabaseKind::Mysql => {
                super::mysql::Options::parse(self).map(drop).map_err(|why| bad(&self.url, why))
            }
            // `check` reports the missing feature.
            #[cfg(not(all(feature = "postgres", feature = "mysql")))]
            _ => Ok(()),
        }
    }

    /// Validates everything that does not need a connection: the URL, the certificates and their files.
    ///
    /// # Errors
    ///
    /// Fails with [`FailureKind::Setting`], as [`Database::open`](super::Database::open) would.
    pub fn check(&self) -> Result<(), BackendError> {
        if self.is_mongodb() {
            #[cfg(feature = "mongodb")]
            return super::mongodb::Mongodb::new(self).map(drop);
            #[cfg(not(feature = "mongodb"))]
            return Err(self.not_built("mongodb"));
        }
        match self.kind()? {
            #[cfg(feature = "postgres")]
            DatabaseKind::Postgres => super::postgres::Postgres::new(self).map(drop),
            #[cfg(feature = "mysql")]
            DatabaseKind::Mysql => super::mysql::Mysql::new(self).map(drop),
            #[cfg(not(all(feature = "postgres", feature = "mysql")))]
            other => Err(self.not_built(other.as_str())),
        }
    }

    #[cfg(not(all(feature = "postgres", feature = "mysql", feature = "mongodb")))]
    pub(super) fn not_built(&self, feature: &str) -> BackendError {
        bad(&self.url, format!("this program was built without the feature `{feature}`"))
    }
}

/// Builds the error for an invalid setting.
pub(super) fn bad(url: &str, why: impl std::fmt::Display) -> BackendError {
    let text = format!("cannot use {}: {why}", shown(url));
    BackendError::Database { trouble: FailureKind::Setting, text }
}

/// A URL without its password and parameters.
pub(super) fn shown(url: &str) -> String {
    if !url.contains("://") {
        return "a URL without ://".to_owned();
    }
    mask_passwords(url).split('?').next().unwrap_or_default().replace(":***@", "@")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_never_shown() {
        let cases = [
            ("postgres://game:p:w@a:1,b/d?password=x", "postgres://game@a:1,b/d"),
            ("mysql://game@db/d", "mysql://game@db/d"),
            ("postgres://game:p:w/x?y@db/d", "postgres://game@db/d"),
            ("mysql://db", "mysql://db"),
            ("secret", "a URL without ://"),
        ];
        for (url, wanted) in cases {
            assert_eq!(shown(url), wanted);
            let debug = format!("{:?}", DatabaseSettings::new(url));
            assert!(debug.contains(wanted) && !debug.contains("p:w"), "{debug}");
        }
    }

    #[cfg(all(feature = "postgres", feature = "mysql"))]
    #[test]
    fn urls_of_hosted_databases_are_accepted() {
        for url in [
            "postgresql://u:p@ep-1.neon.example/d?sslmode=require&channel_binding=require&options=endpoint%3Dep-1",
            "postgres://postgres.ref:p@pooler.example:5432/postgres?sslmode=require&supa=base-pooler.x",
            "postgres://u:p@rds.example/d?sslmode=verify-full&sslrootcert=global-bundle.pem",
            "postgres://u:p@/d?host=/cloudsql/project:region:instance",
            "postgres://u:p@10.0.0.1/d?sslmode=verify-ca&sslrootcert=ca&sslcert=c&sslkey=k",
            "POSTGRES://u@a,b/d?target_session_attrs=read-write&connect_timeout=10&application_name=game",
            "postgresql://u:p@psdb.example/d?sslmode=verify-full&sslrootcert=system&sslnegotiation=direct",
            "mysql://u:p@db.example:25060/d?ssl-mode=REQUIRED&charset=utf8mb4",
            "mysql://u:p@psdb.example/d?sslaccept=strict",
            "mysql://u:p@psdb.example/d?ssl={\"rejectUnauthorized\":true}",
            "mysql://u:p@db.example/d?reconnect=true",
            "mariadb://u@db/d?compression=fast&pool_min=200&pool_max=300&max_allowed_packet=4194304",
        ] {
            assert_eq!(DatabaseSettings::new(url).check_url(), Ok(()), "{url}");
        }
    }

    #[cfg(all(feature = "postgres", feature = "mysql"))]
    #[test]
    fn refused_parameter_is_named() {
        let both = ["colour=blue", "sslmode=maybe", "sslpassword=plum", "sslcert=c", "connect_timeout=x"];
        let postgres = ["pgbouncer=true", "target_session_attrs=standby", "gssencmode=require"];
        let files = ["sslrootcert=not-there", "sslrootcert=system&sslmode=require"];
        let cases = [
            ("postgres", [&both[..], &postgres, &files].concat()),
            ("mysql", [&both[..], &["compression=x", "ssl-mode=x"], &files].concat()),
        ];
        for (scheme, queries) in cases {
            for query in queries {
                let error = DatabaseSettings::new(&format!("{scheme}://game:plum@db/d?{query}")).check();
                let Err(BackendError::Database { trouble: FailureKind::Setting, text }) = error else {
                    panic!("{query}: {error:?}");
                };
                assert!(text.contains(query.split('=').next().unwrap()) && !text.contains("plum"), "{text}");
            }
        }
    }
}
