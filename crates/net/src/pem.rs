//! Key files as editors and tools write them: with a byte order mark, in UTF-16, indented, or with any line
//! ending. It also identifies a file's content, so that an error can name a wrong kind of key without quoting
//! the file.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Certificate};
use x509_parser::public_key::RSAPublicKey;

const BOM: char = '\u{feff}';

/// Decodes a text file: UTF-8, or UTF-16 with a byte order mark. The mark is removed.
pub fn text(bytes: &[u8]) -> String {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().map(|&pair| unit(pair)).collect::<Vec<_>>())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).trim_start_matches(BOM).to_owned(),
    }
}

/// Rewrites PEM in the form that strict parsers accept. Text around the sections stays, and parsers skip it.
pub fn normalize(bytes: &[u8]) -> String {
    // Concatenated files have a mark in front of each part, and may lack the newline between two parts.
    let text = text(bytes).replace(BOM, "").replace("----------BEGIN ", "-----\n-----BEGIN ");
    let lines = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Describes the content of a key or certificate file, with the remedy if a conversion helps. Returns `None`
/// for unknown text.
pub fn describe(bytes: &[u8]) -> Option<&'static str> {
    let text = normalize(bytes);
    let label = |end: &str| {
        let mut labels =
            text.lines().filter_map(|line| line.strip_prefix("-----BEGIN ")?.strip_suffix("-----"));
        labels.any(|label| label.ends_with(end))
    };
    Some(match () {
        () if text.is_empty() => "nothing",
        () if text.starts_with(['{', '[']) => "JSON",
        () if text.contains("-----\\n") => "PEM with \\n in place of its line breaks",
        () if label("ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") => {
            "an encrypted private key (decrypt it with `openssl pkey`)"
        }
        () if label("OPENSSH PRIVATE KEY") => "an OpenSSH private key",
        () if label("PRIVATE KEY") => "a private key",
        () if label("PUBLIC KEY") => "a public key",
        () if label("CERTIFICATE REQUEST") => "a certificate signing request",
        () if label("TRUSTED CERTIFICATE") => {
            "a certificate with trust settings (convert it with `openssl x509`)"
        }
        () if label("CERTIFICATE") => "a certificate",
        () if label("PKCS7") => "a PKCS #7 bundle (convert it with `openssl pkcs7 -print_certs`)",
        () if label("PARAMETERS") => "key parameters",
        () if text.contains("linkstead ticket private key") => "a private ticket key",
        () if text.contains("linkstead ticket public key") => "a public ticket key",
        () if text.starts_with("ssh-") || text.starts_with("ecdsa-sha2-") => "an OpenSSH public key",
        () if bytes.starts_with(b"\x30") && std::str::from_utf8(bytes).is_err() => {
            "binary DER or PKCS #12 data (convert it to PEM with `openssl`)"
        }
        () => return None,
    })
}

/// A public key, in the encoding that signature verification takes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum PublicKey {
    /// An `RSAPublicKey` of PKCS #1 in DER, and the size of its modulus.
    Rsa {
        der: Vec<u8>,
        bits: usize,
    },
    /// A point on the curve P-256.
    P256(Vec<u8>),
    Ed25519(Vec<u8>),
    /// A key of another type, such as "a P-384 key".
    Other(&'static str),
}

impl PublicKey {
    /// Returns the first public key in a PEM file, or else the key of its first certificate.
    pub fn from_pem(bytes: &[u8]) -> Option<Self> {
        let text = normalize(bytes);
        if let Ok(der) = SubjectPublicKeyInfoDer::from_pem_slice(text.as_bytes()) {
            return Self::of(&SubjectPublicKeyInfo::from_der(&der).ok()?.1);
        }
        // The parser does not know the label of PKCS #1, and it decodes a section without validating it.
        let relabelled = text.replace(" RSA PUBLIC KEY-----", " PUBLIC KEY-----");
        if let Ok(der) = SubjectPublicKeyInfoDer::from_pem_slice(relabelled.as_bytes()) {
            return Self::rsa(&der);
        }
        let der = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
        Self::of(X509Certificate::from_der(&der).ok()?.1.public_key())
    }

    fn of(info: &SubjectPublicKeyInfo<'_>) -> Option<Self> {
        let key = info.subject_public_key.data.to_vec();
        let curve = info.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
        let curve = curve.map(|curve| curve.to_id_string());
        Some(match (info.algorithm.algorithm.to_id_string().as_str(), curve.as_deref()) {
            ("1.2.840.113549.1.1.1", _) => return Self::rsa(&key),
            ("1.3.101.112", _) => Self::Ed25519(key),
            ("1.3.101.113", _) => Self::Other("an Ed448 key"),
            ("1.2.840.10045.2.1", _) if key.first() != Some(&4) => {
                Self::Other("a compressed elliptic-curve key")
            }
            // A curve may be given by its parameters instead of its name.
            ("1.2.840.10045.2.1", Some("1.2.840.10045.3.1.7") | None) if key.len() == 65 => Self::P256(key),
            (_, Some("1.3.132.0.34")) => Self::Other("a P-384 key"),
            (_, Some("1.3.132.0.35")) => Self::Other("a P-521 key"),
            (_, Some("1.3.132.0.10")) => Self::Other("a secp256k1 key"),
            _ => Self::Other("a key of an unsupported type"),
        })
    }

    fn rsa(der: &[u8]) -> Option<Self> {
        let (_, key) = RSAPublicKey::from_der(der).ok()?;
        let bits = key.modulus.iter().skip_while(|&&byte| byte == 0).count() * 8;
        Some(Self::Rsa { der: der.to_vec(), bits })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_key_is_read_from_a_key_or_a_certificate() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let cert = rcgen::CertificateParams::default().self_signed(&key).unwrap();
        for pem in [key.public_key_pem(), cert.pem()] {
            assert_eq!(
                PublicKey::from_pem(pem.as_bytes()),
                Some(PublicKey::P256(key.public_key_raw().into()))
            );
        }
        assert_eq!(PublicKey::from_pem(key.serialize_pem().as_bytes()), None);
        let larger = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap().public_key_pem();
        assert_eq!(PublicKey::from_pem(larger.as_bytes()), Some(PublicKey::Other("a P-384 key")));
    }

    #[test]
    fn commented_out_section_stays_disabled() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem();
        let disabled: String = key.lines().map(|line| format!("# {line}\n")).collect();
        assert_eq!(PublicKey::from_pem(disabled.as_bytes()), None);
    }
}
