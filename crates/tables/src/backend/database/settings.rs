//! Database connection settings.

use std::time::Duration;

use super::super::error::FailureKind;
use crate::backend::BackendError;

/// A kind of server.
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
        match url.split_once("://")?.0 {
            "postgres" | "postgresql" => Some(Self::Postgres),
            "mysql" | "mariadb" => Some(Self::Mysql),
            _ => None,
        }
    }
}

/// How to connect to a database server.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseSettings {
    /// `postgres://USER@HOST:PORT/DATABASE` or `mysql://…`. With several comma-separated hosts, the first
    /// writable one is used.
    pub url: String,
    /// Overrides the password in the URL.
    pub password: Option<String>,
    /// CA certificates for verifying the server, as PEM. `None` disables TLS.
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

    /// Returns the database kind of the URL.
    ///
    /// # Errors
    ///
    /// Fails if the scheme is unknown.
    pub fn kind(&self) -> Result<DatabaseKind, BackendError> {
        DatabaseKind::of_url(&self.url)
            .ok_or_else(|| bad(&self.url, "the URL must begin with postgres:// or mysql://"))
    }
}

/// Parses the CA certificates of a `ca_file`.
#[cfg(any(feature = "postgres", feature = "mysql"))]
pub(super) fn roots(ca: &[u8]) -> Result<rustls::RootCertStore, String> {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;

    let mut roots = rustls::RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca) {
        let certificate = certificate.map_err(|error| format!("ca_file is not valid PEM: {error}"))?;
        roots.add(certificate).map_err(|error| format!("invalid certificate in ca_file: {error}"))?;
    }
    if roots.is_empty() { Err("ca_file contains no certificate".to_owned()) } else { Ok(roots) }
}

/// Builds the error for an invalid setting.
pub(super) fn bad(url: &str, why: impl std::fmt::Display) -> BackendError {
    let text = format!("cannot use {}: {why}", shown(url));
    BackendError::Database { trouble: FailureKind::Setting, text }
}

/// A URL without its password.
pub(super) fn shown(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return "a URL without ://".to_owned() };
    let end = rest.find('/').unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    // The query string may contain secrets too.
    let path = path.split('?').next().unwrap_or_default();
    let hosts = match authority.rsplit_once('@') {
        Some((user, hosts)) => format!("{}@{hosts}", user.split(':').next().unwrap_or_default()),
        None => authority.to_owned(),
    };
    format!("{scheme}://{hosts}{path}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_never_shown() {
        let cases = [
            ("postgres://game:p:w@a:1,b/d?password=x", "postgres://game@a:1,b/d"),
            ("mysql://game@db/d", "mysql://game@db/d"),
            ("mysql://db", "mysql://db"),
            ("secret", "a URL without ://"),
        ];
        for (url, wanted) in cases {
            assert_eq!(shown(url), wanted);
            let debug = format!("{:?}", DatabaseSettings::new(url));
            assert!(debug.contains(wanted) && !debug.contains("p:w"), "{debug}");
        }
    }
}
