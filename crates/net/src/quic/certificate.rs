//! Trust in a certificate by its hash, for a gateway without a CA. Browsers offer the same as
//! `serverCertificateHashes`.

use std::fmt;
use std::str::FromStr;

use ring::digest::{SHA256, digest};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, PeerIncompatible, SignatureScheme};

use crate::tls::provider;

/// The SHA-256 hash of a certificate's DER bytes. Its text is 64 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CertificateHash([u8; 32]);

impl CertificateHash {
    fn of(certificate: &[u8]) -> Self {
        let mut hash = [0; 32];
        hash.copy_from_slice(digest(&SHA256, certificate).as_ref());
        Self(hash)
    }
}

impl fmt::Display for CertificateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl FromStr for CertificateHash {
    type Err = String;

    /// Also accepts the colons that `openssl x509 -fingerprint` prints.
    fn from_str(text: &str) -> Result<Self, String> {
        let digits: Option<Vec<u32>> =
            text.trim().chars().filter(|it| *it != ':').map(|it| it.to_digit(16)).collect();
        let Some(digits) = digits.filter(|digits| digits.len() == 64) else {
            return Err(format!("{text:?} is not a SHA-256 hash of 64 hexadecimal digits"));
        };
        Ok(Self(std::array::from_fn(|at| (digits[2 * at] * 16 + digits[2 * at + 1]) as u8)))
    }
}

impl ServerCertVerifier for CertificateHash {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if Self::of(certificate) != *self {
            return Err(CertificateError::UnknownIssuer.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls13RequiredForQuic.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = provider().signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, certificate, signed, &algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// Creates a self-signed P-256 certificate that is valid for 13 days from an hour before `now`, which is the time
/// since 1970. Browsers accept a hash only for a certificate of at most 14 days.
///
/// # Errors
///
/// Fails if the system has no source of random numbers.
#[cfg(feature = "quic-server")]
pub fn temporary_certificate(
    now: std::time::Duration,
) -> std::io::Result<(crate::ServerTls, CertificateHash)> {
    use std::time::Duration;

    let create = || -> Result<_, Box<dyn std::error::Error + Send + Sync>> {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let mut params = rcgen::CertificateParams::new(["localhost".to_owned()])?;
        params.not_before = rcgen::date_time_ymd(1970, 1, 1) + now - Duration::from_hours(1);
        params.not_after = params.not_before + Duration::from_hours(13 * 24);
        let certificate = params.self_signed(&key)?;
        let material =
            crate::tls::Material::players(certificate.pem().as_bytes(), key.serialize_pem().as_bytes())?;
        Ok((crate::ServerTls::temporary(&material)?, CertificateHash::of(certificate.der())))
    };
    create().map_err(|error| std::io::Error::other(format!("failed to create a certificate: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_parses_as_tools_print_it() {
        let hash = CertificateHash::of(b"abc");
        assert!(hash.to_string().starts_with("ba7816bf"));
        let openssl = hash.0.map(|byte| format!("{byte:02X}")).join(":");
        assert_eq!(format!("{openssl}\n").parse(), Ok(hash));
        assert_eq!(hash.to_string().parse(), Ok(hash));
        for bad in ["", "ba78", &"g".repeat(64)] {
            assert!(bad.parse::<CertificateHash>().is_err());
        }
    }
}
