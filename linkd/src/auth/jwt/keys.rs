//! Verification keys, from the files in `linkd.jwt.keys` and from a JSON Web Key Set (RFC 7517). No error
//! quotes a key.

use jsonwebtoken::{Algorithm as Alg, DecodingKey};
use net::pem::{self, PublicKey};
use node::files;
use node::jwks::{self, Material, RSA_BITS};

use crate::auth::config::{Algorithm, JwtKey};

/// Larger than any reasonable PEM key.
const FILE_BYTES_MAX: usize = 64 * 1024;
/// A shorter secret can be guessed.
const SECRET_BYTES_MIN: usize = 32;

/// A key, and one algorithm that it may be used with.
pub struct Key {
    pub kid: String,
    pub algorithm: Alg,
    pub key: DecodingKey,
}

/// The keys of the configured files.
#[derive(Default)]
pub struct Loaded {
    pub keys: Vec<Key>,
    pub warnings: Vec<String>,
}

/// Reads key files. A well-formed key that can verify no token is only a warning if another key can.
pub fn load(files: &[JwtKey]) -> Result<Loaded, String> {
    let mut loaded = Loaded::default();
    for file in files {
        let at = |why: String| format!("{}: {why}", file.file.display());
        let (keys, warning) = read(file).map_err(at)?;
        let algorithm = match file.algorithm {
            Algorithm::EdDSA => Alg::EdDSA,
            Algorithm::ES256 => Alg::ES256,
            Algorithm::RS256 => Alg::RS256,
            Algorithm::HS256 => Alg::HS256,
        };
        loaded.keys.extend(keys.into_iter().map(|key| Key { kid: file.kid.clone(), algorithm, key }));
        loaded.warnings.extend(warning.map(at));
    }
    match loaded.warnings.first() {
        Some(why) if loaded.keys.is_empty() => Err(why.clone()),
        _ => Ok(loaded),
    }
}

/// Returns the keys in a file, and a warning about them.
fn read(file: &JwtKey) -> Result<(Vec<DecodingKey>, Option<String>), String> {
    if file.algorithm == Algorithm::HS256 {
        let secret = files::read_secret(&file.file, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
        return secrets(secret.expose());
    }
    let bytes = files::read(&file.file, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
    let found = match (file.algorithm, PublicKey::from_pem(&bytes)) {
        (Algorithm::RS256, Some(PublicKey::Rsa { der, bits })) if RSA_BITS.contains(&bits) => {
            return Ok((vec![DecodingKey::from_rsa_der(&der)], None));
        }
        (Algorithm::ES256, Some(PublicKey::P256(point))) => {
            return Ok((vec![DecodingKey::from_ec_der(&point)], None));
        }
        (Algorithm::EdDSA, Some(PublicKey::Ed25519(key))) => {
            return Ok((vec![DecodingKey::from_ed_der(&key)], None));
        }
        (_, Some(PublicKey::Rsa { bits, .. })) if RSA_BITS.contains(&bits) => {
            "an RSA key; set algorithm = \"RS256\""
        }
        (_, Some(PublicKey::Rsa { .. })) => "an RSA key that does not have 2048 to 8192 bits",
        (_, Some(PublicKey::P256(_))) => "a P-256 key; set algorithm = \"ES256\"",
        (_, Some(PublicKey::Ed25519(_))) => "an Ed25519 key; set algorithm = \"EdDSA\"",
        (_, Some(PublicKey::Other(kind))) => kind,
        _ => match pem::describe(&bytes) {
            Some("a private key") => "a private key; extract the public key with `openssl pkey -pubout`",
            Some("a public key" | "a certificate") => "a damaged key",
            Some("JSON") => "JSON; name a key set in linkd.jwt.jwks_file",
            other => other.unwrap_or("other text"),
        },
    };
    let why = format!("it holds no public key of {:?} in PEM, but {found}", file.algorithm);
    let well_formed = match file.algorithm {
        Algorithm::ES256 => DecodingKey::from_ec_pem(&bytes),
        Algorithm::RS256 => DecodingKey::from_rsa_pem(&bytes),
        Algorithm::EdDSA | Algorithm::HS256 => DecodingKey::from_ed_pem(&bytes),
    };
    if well_formed.is_ok() { Ok((Vec::new(), Some(why))) } else { Err(why) }
}

/// A secret that starts with a byte order mark has two readings: the issuer may use the file's text or its
/// bytes. Both are accepted.
fn secrets(file: &[u8]) -> Result<(Vec<DecodingKey>, Option<String>), String> {
    let text = pem::text(file);
    let mut readings = vec![file.trim_ascii_end()];
    if !text.contains(char::REPLACEMENT_CHARACTER) {
        readings.push(text.trim_ascii_end().as_bytes());
    }
    readings.dedup();
    readings.retain(|secret| secret.len() >= SECRET_BYTES_MIN);
    if readings.is_empty() {
        return Err(format!("a secret of HS256 needs at least {SECRET_BYTES_MIN} bytes"));
    }
    let warning = pem::describe(file).filter(|_| text.contains("-----BEGIN ")).map(|found| {
        format!("it holds {found}, which HS256 uses as a shared secret; set the algorithm of that key")
    });
    let keys: Result<_, _> = readings.into_iter().map(DecodingKey::from_secret).collect();
    Ok((keys.map_err(|error| error.to_string())?, warning))
}

/// Parses a key set.
pub fn parse_set(bytes: &[u8]) -> Result<Vec<Key>, String> {
    let convert = |member: jwks::Key| {
        let key = match &member.material {
            Material::Rsa { modulus, exponent } => DecodingKey::from_rsa_raw_components(modulus, exponent),
            Material::Ecdsa(point) => DecodingKey::from_ec_der(point),
            Material::Ed25519(point) => DecodingKey::from_ed_der(point),
            _ => return None,
        };
        Some(Key { kid: member.kid, algorithm: member.algorithm.parse().ok()?, key })
    };
    Ok(jwks::parse(bytes)?.into_iter().filter_map(convert).collect())
}
