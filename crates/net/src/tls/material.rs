//! Certificates and keys parsed from PEM. The key never appears in `Debug` output or in an error.

use std::fmt;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::Identity;
use crate::pem;

/// Unusable certificates or key. The message names the part that must be replaced.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MaterialError {
    #[error("it contains no {what} in PEM format")]
    Missing { what: &'static str },
    #[error("failed to parse the {what}: {why}")]
    Unreadable { what: &'static str, why: String },
    #[error("the certificate and the key can't be used together: {0}")]
    Unusable(String),
    #[error("{0}")]
    Identity(String),
}

/// One side's certificate chain, key and trusted CAs.
pub struct Material {
    /// The trusted CAs; empty if peers are not verified.
    pub(super) roots: RootCertStore,
    /// This side's certificate, then any intermediate certificates.
    pub(super) chain: Vec<CertificateDer<'static>>,
    pub(super) key: PrivateKeyDer<'static>,
    not_before: i64,
    not_after: i64,
}

impl fmt::Debug for Material {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Material").field("chain", &self.chain.len()).field("key", &"***").finish()
    }
}

impl Material {
    /// For a players' port: the chain and its key.
    pub fn players(cert: &[u8], key: &[u8]) -> Result<Self, MaterialError> {
        Self::read(RootCertStore::empty(), cert, key)
    }

    /// Parses a node's trusted CAs, chain and key. `ca` may hold several CAs, so that one can be rotated
    /// without a gap.
    pub fn node(ca: &[u8], cert: &[u8], key: &[u8]) -> Result<Self, MaterialError> {
        let material = Self::read(roots(ca)?, cert, key)?;
        material.identity()?;
        Ok(material)
    }

    fn read(roots: RootCertStore, cert: &[u8], key: &[u8]) -> Result<Self, MaterialError> {
        let chain = certificates(cert, "certificate")?;
        let key = private_key(key)?;
        let unreadable = |why: String| MaterialError::Unreadable { what: "certificate", why };
        let first = chain.first().ok_or(MaterialError::Missing { what: "certificate" })?;
        let (_, parsed) = X509Certificate::from_der(first).map_err(|error| unreadable(error.to_string()))?;
        let validity = parsed.validity();
        let (not_before, not_after) = (validity.not_before.timestamp(), validity.not_after.timestamp());
        Ok(Self { roots, chain, key, not_before, not_after })
    }

    /// Returns the node identity in the certificate.
    pub fn identity(&self) -> Result<Identity, MaterialError> {
        let first = self.chain.first().ok_or(MaterialError::Missing { what: "certificate" })?;
        Identity::of_certificate(first).map_err(MaterialError::Identity)
    }

    /// Returns the start and end of the certificate's validity, in Unix seconds.
    pub fn validity(&self) -> (i64, i64) {
        (self.not_before, self.not_after)
    }
}

/// Parses the CA certificates in a PEM text.
pub(super) fn roots(pem: &[u8]) -> Result<RootCertStore, MaterialError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(pem, "CA certificate")? {
        roots
            .add(certificate)
            .map_err(|error| MaterialError::Unreadable { what: "CA certificate", why: error.to_string() })?;
    }
    Ok(roots)
}

/// Loads the root certificates of the operating system.
pub(super) fn system_roots() -> Result<RootCertStore, MaterialError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        let why = "none are installed; install the package ca-certificates, or name a CA file".to_owned();
        return Err(MaterialError::Unreadable { what: "system's root certificates", why });
    }
    Ok(roots)
}

fn certificates(file: &[u8], what: &'static str) -> Result<Vec<CertificateDer<'static>>, MaterialError> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem::normalize(file).as_bytes()).collect();
    match read {
        Ok(read) if read.is_empty() => Err(absent(file, what)),
        Ok(read) => Ok(read),
        Err(_) => Err(malformed(file, what)),
    }
}

fn private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, MaterialError> {
    let what = "private key";
    let key =
        PrivateKeyDer::from_pem_slice(pem::normalize(file).as_bytes()).map_err(|error| match error {
            rustls::pki_types::pem::Error::NoItemsFound => absent(file, what),
            _ => malformed(file, what),
        })?;
    if super::ends::provider().key_provider.load_private_key(key.clone_key()).is_err() {
        let why = "it is damaged or of an unsupported type; use ECDSA P-256 or P-384, Ed25519, or RSA of 2048 \
                   to 4096 bits";
        return Err(MaterialError::Unreadable { what, why: why.to_owned() });
    }
    Ok(key)
}

/// The error for a file without a section of the wanted kind.
fn absent(file: &[u8], what: &'static str) -> MaterialError {
    match pem::describe(file) {
        Some(found) if !file.is_empty() => {
            MaterialError::Unreadable { what, why: format!("the file contains {found} instead") }
        }
        _ => MaterialError::Missing { what },
    }
}

/// The error for a section that does not parse. The parser's own text could quote the file.
fn malformed(file: &[u8], what: &'static str) -> MaterialError {
    let why = match pem::describe(file) {
        Some(found) => format!("invalid PEM in a file that contains {found}"),
        None => "invalid PEM".to_owned(),
    };
    MaterialError::Unreadable { what, why }
}
