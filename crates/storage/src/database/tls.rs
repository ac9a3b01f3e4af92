//! The TLS parameters of a database URL, with the meaning that libpq and the MySQL clients give them. The
//! drivers perform the handshake.

use std::path::Path;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::settings::DatabaseKind;
use super::url::{Host, Parameter};

/// Maximum size of a certificate or key file.
const FILE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The `sslmode`, from weakest to strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Disable,
    /// Plaintext first, then TLS.
    Allow,
    /// TLS first, then plaintext.
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// The TLS parameters as given. No file has been read yet.
#[derive(Default)]
pub(super) struct TlsParameters {
    /// Whether a host is beyond this machine.
    is_remote: bool,
    mode: Option<Mode>,
    /// The mode that `require_ssl=true` stands for, if a parameter lowers it.
    lowered: Option<Mode>,
    require_ssl: bool,
    roots: Option<String>,
    certificate: Option<String>,
    key: Option<String>,
}

/// How to secure a connection.
pub(super) struct Tls {
    pub mode: Mode,
    /// The server's certificate must chain to one of these. If empty, any certificate is accepted.
    pub roots: Vec<CertificateDer<'static>>,
    pub identity: Option<Identity>,
}

/// A client certificate and its key, as validated PEM.
pub(super) struct Identity {
    pub chain: Vec<u8>,
    pub key: Vec<u8>,
}

impl TlsParameters {
    pub fn new(hosts: &[Host]) -> Self {
        Self { is_remote: !hosts.iter().all(Host::is_local), ..Self::default() }
    }

    /// Records a parameter. Returns false if it does not concern TLS.
    pub fn take(&mut self, parameter: &Parameter, kind: DatabaseKind) -> Result<bool, String> {
        let path = || Some(parameter.value.clone()).filter(|path| !path.is_empty());
        let mut lower = |to: Mode| self.lowered = Some(self.lowered.map_or(to, |before| before.min(to)));
        match parameter.key.as_str() {
            "sslrootcert" | "sslca" => self.roots = path(),
            "sslcert" => self.certificate = path(),
            "sslkey" => self.key = path(),
            "sslpassword" => return Err(parameter.refused("is not supported; decrypt the key file")),
            "requiressl" if parameter.flag()? => self.require_ssl = true,
            "verifyca" | "verifyservercertificate" if !parameter.flag()? => lower(Mode::Require),
            "verifyidentity" if !parameter.flag()? => lower(Mode::VerifyCa),
            "verifyca" | "verifyidentity" | "builtinroots" => drop(parameter.flag()?),
            // The strongest of several parameters applies.
            _ => match mode(parameter, kind)? {
                Some(mode) => self.mode = self.mode.max(Some(mode)),
                None => return Ok(false),
            },
        }
        Ok(true)
    }

    /// Returns the effective mode. `has_ca` is true if the settings have CA certificates.
    pub fn mode(&self, has_ca: bool) -> Result<Mode, String> {
        if self.certificate.is_some() != self.key.is_some() {
            return Err("parameters `sslcert` and `sslkey` must be given together".to_owned());
        }
        if has_ca {
            // Only an explicit `verify-ca` skips the check of the host name.
            return Ok(if self.mode == Some(Mode::VerifyCa) { Mode::VerifyCa } else { Mode::VerifyFull });
        }
        let mode = self.mode.max(self.require_ssl.then(|| self.lowered.unwrap_or(Mode::VerifyFull)));
        match (self.roots.as_deref(), mode) {
            (Some("system"), None | Some(Mode::VerifyFull)) => Ok(Mode::VerifyFull),
            (Some("system"), _) => {
                Err("parameter `sslrootcert` is `system`, which needs `sslmode` to be verify-full".to_owned())
            }
            // A hosted service signs the certificates of all its customers with one CA.
            (Some(_), None) if self.is_remote && self.lowered.is_none() => Ok(Mode::VerifyFull),
            (Some(_), None | Some(Mode::Require)) => Ok(Mode::VerifyCa),
            (_, Some(mode)) => Ok(mode),
            (_, None) if self.is_remote => Ok(self.lowered.unwrap_or(Mode::VerifyFull)),
            (_, None) => Ok(Mode::Prefer),
        }
    }

    /// Reads the files that the parameters name. `ca` takes precedence over `sslrootcert`.
    pub fn load(&self, ca: Option<&[u8]>) -> Result<Tls, String> {
        let mode = self.mode(ca.is_some())?;
        let roots = match (ca, self.roots.as_deref()) {
            (Some(ca), _) => roots("ca_file", ca)?,
            _ if mode == Mode::Disable => return Ok(Tls { mode, roots: Vec::new(), identity: None }),
            (None, Some(path)) if path != "system" => roots("sslrootcert", &read("sslrootcert", path)?)?,
            _ if mode >= Mode::VerifyCa => system_roots()?,
            _ => Vec::new(),
        };
        let identity = self.certificate.as_deref().zip(self.key.as_deref());
        let identity = identity.map(|(chain, key)| Identity::read(chain, key)).transpose()?;
        Ok(Tls { mode, roots, identity })
    }
}

/// Returns the mode that a parameter selects, in the spelling of any common client.
fn mode(parameter: &Parameter, kind: DatabaseKind) -> Result<Option<Mode>, String> {
    let word = parameter.word().replace([' ', '"'], "");
    Ok(Some(match (parameter.key.as_str(), word.as_str()) {
        ("sslmode", "disable" | "disabled") | ("requiressl", _) => Mode::Disable,
        ("sslmode", "allow") => Mode::Allow,
        ("sslmode", "prefer" | "preferred") | ("tls", "preferred") => Mode::Prefer,
        ("sslmode", "require" | "required" | "noverify") | ("tls", "skipverify") => Mode::Require,
        ("sslmode", "verifyca") => Mode::VerifyCa,
        ("sslmode", "verifyfull" | "verifyidentity") => Mode::VerifyFull,
        ("sslmode", _) => {
            return Err(parameter.refused(match kind {
                DatabaseKind::Postgres => "must be disable, allow, prefer, require, verify-ca or verify-full",
                DatabaseKind::Mysql => "must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY",
            }));
        }
        ("sslaccept", "strict") | ("ssl", "{rejectunauthorized:true}") => Mode::VerifyFull,
        ("sslaccept", "acceptinvalidcerts") | ("ssl", "{rejectunauthorized:false}") => Mode::Require,
        ("sslaccept", _) => return Err(parameter.refused("must be strict or accept_invalid_certs")),
        ("verifyservercertificate", _) => Mode::VerifyCa,
        ("ssl" | "tls" | "usessl", _) if !parameter.flag()? => Mode::Disable,
        ("usessl", _) => Mode::Require,
        ("ssl", _) if kind == DatabaseKind::Postgres => Mode::Require,
        ("ssl" | "tls", _) => Mode::VerifyFull,
        _ => return Ok(None),
    }))
}

impl Identity {
    fn read(chain: &str, key: &str) -> Result<Self, String> {
        let identity = Self { chain: read("sslcert", chain)?, key: read("sslkey", key)? };
        let (chain, key) = identity.parsed()?;
        #[allow(
            deprecated,
            reason = "newer rustls prefers post-quantum providers, which need a large C build"
        )]
        let provider = rustls::crypto::ring::default_provider();
        let matched = rustls::sign::CertifiedKey::from_der(chain, key, &provider);
        matched.map_err(|error| format!("sslcert and sslkey are not a usable pair: {error}"))?;
        Ok(identity)
    }

    pub fn parsed(&self) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), String> {
        let key = PrivateKeyDer::from_pem_slice(&self.key);
        let key = key.map_err(|_| "sslkey contains no unencrypted PEM key".to_owned())?;
        Ok((certificates("sslcert", &self.chain)?, key))
    }
}

pub(super) fn read(name: &str, path: &str) -> Result<Vec<u8>, String> {
    let bytes = node::files::read(Path::new(path), FILE_BYTES_MAX);
    Ok(net::pem::normalize(&bytes.map_err(|error| format!("{name} {path} {error}"))?).into_bytes())
}

pub(super) fn certificates(name: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(net::pem::normalize(pem).as_bytes()).collect();
    let all = all.map_err(|error| format!("{name} is not valid PEM: {error}"))?;
    if all.is_empty() { Err(format!("{name} contains no certificate")) } else { Ok(all) }
}

pub(super) fn roots(name: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let (all, mut store) = (certificates(name, pem)?, RootCertStore::empty());
    for certificate in &all {
        store.add(certificate.clone()).map_err(|error| format!("invalid certificate in {name}: {error}"))?;
    }
    Ok(all)
}

/// Reads the system's CA certificates, or those of `SSL_CERT_FILE` and `SSL_CERT_DIR`.
pub(super) fn system_roots() -> Result<Vec<CertificateDer<'static>>, String> {
    let (mut all, mut store) = (rustls_native_certs::load_native_certs().certs, RootCertStore::empty());
    all.retain(|certificate| store.add(certificate.clone()).is_ok());
    if all.is_empty() {
        return Err(
            "the system has no CA certificates; install them, set ca_file or sslrootcert, or choose an sslmode".to_owned()
        );
    }
    Ok(all)
}

/// Returns the TLS error inside an I/O error, as opposed to a lost connection.
pub(super) fn cause(error: &std::io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// Describes a failed handshake, with its remedy.
pub(super) fn failure(error: &rustls::Error) -> String {
    let remedy = match error {
        rustls::Error::InvalidCertificate(_) => {
            "set ca_file or sslrootcert to the server's CA, and use a host name that its certificate lists"
        }
        _ => "check the server's TLS settings, and sslcert if it demands a client certificate",
    };
    format!("the TLS handshake failed: {error}; {remedy}")
}

/// The error text for a server without TLS.
pub(super) const NOT_OFFERED: &str = "the server does not offer TLS, which sslmode, ca_file or a host beyond this machine \
    demands; enable TLS on the server, or, on a network that you trust, add sslmode=disable to the URL";

#[cfg(test)]
mod tests {
    use super::super::url::Url;
    use super::*;

    fn mode_of(query: &str, has_ca: bool) -> Result<Mode, String> {
        let mut tls = TlsParameters::default();
        for parameter in Url::parse(&format!("mysql://db/d?{query}"), 1)?.parameters {
            assert!(tls.take(&parameter, DatabaseKind::Mysql)?, "{query}");
        }
        tls.mode(has_ca)
    }

    #[test]
    fn parameters_select_the_mode_of_their_clients() {
        let cases = [
            (Mode::Disable, "sslmode=disable ssl-mode=DISABLED require_ssl=false useSSL=false tls=false"),
            (Mode::Allow, "sslmode=allow"),
            (Mode::Prefer, " sslmode=prefer sslMode=PREFERRED tls=preferred verify_ca=false"),
            (
                Mode::Require,
                "sslmode=require ssl_mode=REQUIRED sslaccept=accept_invalid_certs tls=skip-verify",
            ),
            (Mode::Require, "require_ssl=true&verify_ca=false useSSL=true&requireSSL=false"),
            (Mode::VerifyCa, "sslmode=verify-ca ssl-mode=VERIFY_CA sslmode=require&sslrootcert=f ssl-ca=f"),
            (Mode::VerifyCa, "require_ssl=true&verify_identity=false"),
            (Mode::VerifyFull, "sslmode=verify-full ssl-mode=VERIFY_IDENTITY sslrootcert=system ssl=true"),
            (Mode::VerifyFull, "require_ssl=true sslaccept=strict ssl={\"rejectUnauthorized\":true}"),
            (Mode::VerifyFull, "sslmode=disable&require_ssl=true"),
        ];
        for (mode, queries) in cases {
            for query in queries.split(' ') {
                assert_eq!(mode_of(query, false), Ok(mode), "{query}");
            }
        }
    }

    #[test]
    fn host_beyond_this_machine_is_verified_by_default() {
        let mode_at = |hosts: &str| {
            let url = Url::parse(&format!("postgres://game@{hosts}"), 1).unwrap();
            let mut tls = TlsParameters::new(&url.hosts);
            for parameter in &url.parameters {
                tls.take(parameter, DatabaseKind::Postgres).unwrap();
            }
            tls.mode(false).unwrap()
        };

        for local in ["localhost/d", "127.0.0.2,[::1]/d", "%2Frun%2Fpostgresql/d", "db/d?hostaddr=127.0.0.1"]
        {
            assert_eq!(mode_at(local), Mode::Prefer, "{local}");
        }
        for remote in ["db/d", "10.0.0.5/d", "localhost,db/d", "localhost/d?hostaddr=10.0.0.5"] {
            assert_eq!(mode_at(remote), Mode::VerifyFull, "{remote}");
        }
        assert_eq!(mode_at("db/d?sslmode=disable"), Mode::Disable);

        assert_eq!(mode_at("db/d?sslrootcert=ca"), Mode::VerifyFull);
        for lower in ["localhost/d?", "db/d?sslmode=verify-ca&", "db/d?verify_identity=false&"] {
            assert_eq!(mode_at(&format!("{lower}sslrootcert=ca")), Mode::VerifyCa, "{lower}");
        }
    }

    #[test]
    fn concatenated_ca_files_keep_every_certificate() {
        let file = "\u{feff}-----BEGIN CERTIFICATE-----\r\nAAAA\r\n-----END CERTIFICATE-----\r\n";
        assert_eq!(certificates("ca_file", file.repeat(2).as_bytes()).unwrap().len(), 2);
    }

    #[test]
    fn ca_file_keeps_full_verification() {
        for query in ["", "sslmode=disable", "sslmode=require", "require_ssl=true&verify_identity=false"] {
            assert_eq!(mode_of(query, true), Ok(Mode::VerifyFull), "{query}");
        }
        assert_eq!(mode_of("sslmode=verify-ca", true), Ok(Mode::VerifyCa));
    }
}
