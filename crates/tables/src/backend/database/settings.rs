//! Where a database is, and how it is reached.

use std::time::Duration;

use super::super::error::Trouble;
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

    /// Of a URL.
    pub fn of_url(url: &str) -> Option<Self> {
        match url.split_once("://")?.0 {
            "postgres" | "postgresql" => Some(Self::Postgres),
            "mysql" | "mariadb" => Some(Self::Mysql),
            _ => None,
        }
    }
}

/// See the module.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseSettings {
    /// `postgres://USER@HOST:PORT/DATABASE` or `mysql://…`; several hosts with a comma between them, of which the first that
    /// takes writes is used.
    pub url: String,
    /// In the place of one in the URL.
    pub password: Option<String>,
    /// The authorities that the server's certificate is believed from, as PEM; `None`: nothing is encrypted.
    pub ca: Option<Vec<u8>>,
    /// Connections for reading; one more writes.
    pub connections: usize,
    /// How long one statement may take.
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

    /// Which server the URL names.
    ///
    /// Errors: it names none that is known.
    pub fn kind(&self) -> Result<DatabaseKind, BackendError> {
        DatabaseKind::of_url(&self.url)
            .ok_or_else(|| bad(&self.url, "it begins with postgres:// or mysql://"))
    }
}

/// The authorities of a `ca_file`.
#[cfg(any(feature = "postgres", feature = "mysql"))]
pub(super) fn roots(ca: &[u8]) -> Result<rustls::RootCertStore, String> {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;

    let mut roots = rustls::RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca) {
        let certificate = certificate.map_err(|error| format!("its ca_file is no PEM: {error}"))?;
        roots.add(certificate).map_err(|error| format!("a certificate of its ca_file: {error}"))?;
    }
    if roots.is_empty() { Err("its ca_file has no certificate".to_owned()) } else { Ok(roots) }
}

/// A setting that can't be used.
pub(super) fn bad(url: &str, why: impl std::fmt::Display) -> BackendError {
    let text = format!("{} can't be used: {why}", shown(url));
    BackendError::Database { trouble: Trouble::Setting, text }
}

/// A URL without its password.
pub(super) fn shown(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return "a URL without ://".to_owned() };
    let end = rest.find('/').unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    // What stands behind `?` may be a secret too.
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
