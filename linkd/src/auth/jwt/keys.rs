//! Verification keys, from the files in `linkd.jwt.keys` and from a JSON Web Key Set (RFC 7517). No error
//! quotes a key.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm as Alg, DecodingKey};
use net::pem::{self, PublicKey};
use node::files;
use serde_json::Value;

use crate::auth::config::{Algorithm, JwtKey};

/// Larger than any reasonable PEM key.
const FILE_BYTES_MAX: usize = 64 * 1024;
/// A shorter secret can be guessed.
const SECRET_BYTES_MIN: usize = 32;
/// The sizes of an RSA modulus that can be verified.
const RSA_BITS: std::ops::RangeInclusive<usize> = 2_048..=8_192;
/// Maximum keys in a key set.
const SET_KEYS_MAX: usize = 256;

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
    Ok((readings.into_iter().map(DecodingKey::from_secret).collect(), warning))
}

/// Parses a key set. Keys for encryption or of unknown types are skipped, but one key must be usable.
pub fn parse_set(bytes: &[u8]) -> Result<Vec<Key>, String> {
    let set: Value = serde_json::from_str(&pem::text(bytes)).map_err(|error| match pem::describe(bytes) {
        Some(found) if found != "JSON" => format!("it holds {found}, not a JSON Web Key Set"),
        _ => format!("it is not JSON: {error}"),
    })?;
    let Some(members) = set["keys"].as_array() else {
        return Err(match set.get("jwks_uri") {
            Some(_) => "it is an OpenID discovery document; use the URL in its \"jwks_uri\"".into(),
            None => "it has no list \"keys\", so it is not a JSON Web Key Set".into(),
        });
    };
    if members.len() > SET_KEYS_MAX {
        return Err(format!("it has more than {SET_KEYS_MAX} keys"));
    }
    let (mut keys, mut skipped) = (Vec::new(), "its list of keys is empty");
    for member in members {
        match parse_member(member) {
            Ok((key, algorithms)) => keys.extend(algorithms.into_iter().map(|algorithm| Key {
                kid: member["kid"].as_str().unwrap_or("").to_owned(),
                algorithm,
                key: key.clone(),
            })),
            Err(why) => skipped = why,
        }
    }
    if keys.is_empty() { Err(format!("it has no key that can verify a token: {skipped}")) } else { Ok(keys) }
}

/// Returns a key and its algorithms: the one in `alg`, or else all of its type.
fn parse_member(jwk: &Value) -> Result<(DecodingKey, Vec<Alg>), &'static str> {
    let verifies = jwk["key_ops"].as_array().is_none_or(|ops| ops.iter().any(|op| op == "verify"));
    if !verifies || jwk["use"].as_str().is_some_and(|purpose| purpose != "sig") {
        return Err("a key is not meant for signatures");
    }
    if jwk.get("d").is_some() || jwk["kty"] == "oct" {
        return Err("a key is private or a shared secret; publish only public keys");
    }
    let damaged = "a key is incomplete or damaged";
    let bytes = |name: &str| {
        let text = jwk[name].as_str().ok_or(damaged)?;
        URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).map_err(|_| damaged)
    };
    let sized =
        |name, len| bytes(name).and_then(|bytes| (bytes.len() == len).then_some(bytes).ok_or(damaged));
    let point = |len| {
        Ok::<_, &str>(DecodingKey::from_ec_der(&[vec![4], sized("x", len)?, sized("y", len)?].concat()))
    };
    let (key, mut algorithms) = match (jwk["kty"].as_str(), jwk["crv"].as_str()) {
        (Some("RSA"), _) => {
            // Some issuers write a sign byte, which the verifier rejects.
            let unsigned = |name| {
                bytes(name).map(|bytes| bytes.into_iter().skip_while(|&byte| byte == 0).collect::<Vec<_>>())
            };
            let (n, e) = (unsigned("n")?, unsigned("e")?);
            if !RSA_BITS.contains(&(n.len() * 8)) {
                return Err("an RSA key does not have 2048 to 8192 bits");
            }
            let algorithms = vec![Alg::RS256, Alg::RS384, Alg::RS512, Alg::PS256, Alg::PS384, Alg::PS512];
            (DecodingKey::from_rsa_raw_components(&n, &e), algorithms)
        }
        (Some("EC"), Some("P-256")) => (point(32)?, vec![Alg::ES256]),
        (Some("EC"), Some("P-384")) => (point(48)?, vec![Alg::ES384]),
        (Some("OKP"), Some("Ed25519")) => (DecodingKey::from_ed_der(&sized("x", 32)?), vec![Alg::EdDSA]),
        _ => return Err("a key is not RSA, P-256, P-384 or Ed25519"),
    };
    if let Some(named) = jwk["alg"].as_str() {
        algorithms.retain(|algorithm| named.parse().ok() == Some(*algorithm));
    }
    if algorithms.is_empty() {
        Err("the \"alg\" of a key does not fit its type")
    } else {
        Ok((key, algorithms))
    }
}
