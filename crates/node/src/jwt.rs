//! Signs and verifies JSON Web Tokens with ring, which TLS already needs. The library's own backends would add
//! a large C build or a second implementation of RSA. Callers choose the keys and check the claims.

use jsonwebtoken::crypto::{CryptoProvider, JwtSigner, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::{ErrorKind, Result};
use jsonwebtoken::signature::{Error, Signer, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind, EncodingKey, Header, Validation};
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{
    self, EcdsaKeyPair, Ed25519KeyPair, RsaKeyPair, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde_json::Value;

static RING: CryptoProvider = CryptoProvider {
    signer_factory: |algorithm, key| Ok(Box::new(Keyed { algorithm: *algorithm, key: key.clone() })),
    verifier_factory: |algorithm, key| {
        // Otherwise a public key could serve as a shared secret.
        if key.family() != algorithm.family() {
            return Err(ErrorKind::InvalidAlgorithm.into());
        }
        Ok(Box::new(Keyed { algorithm: *algorithm, key: key.clone() }))
    },
    key_utils: KeyUtils::new_unimplemented(),
};

/// Returns a signed token.
///
/// # Errors
/// The key does not fit the header's algorithm.
#[expect(clippy::disallowed_methods, reason = "the backend is chosen first")]
pub fn encode(header: &Header, claims: &Value, key: &EncodingKey) -> Result<String> {
    choose_backend();
    jsonwebtoken::encode(header, claims, key)
}

/// Returns the claims of a token.
///
/// # Errors
/// The token is malformed, has another key's signature, or fails the validation.
#[expect(clippy::disallowed_methods, reason = "the backend is chosen first")]
pub fn decode(token: &str, key: &DecodingKey, validation: &Validation) -> Result<Value> {
    choose_backend();
    Ok(jsonwebtoken::decode(token, key, validation)?.claims)
}

/// A process has one backend, so a game that has chosen its own keeps it.
fn choose_backend() {
    if CryptoProvider::try_get_default().is_none() {
        // This fails only if another thread has just installed one.
        let _ = RING.install_default();
    }
}

struct Keyed<K> {
    algorithm: Algorithm,
    key: K,
}

impl JwtSigner for Keyed<EncodingKey> {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}

impl JwtVerifier for Keyed<DecodingKey> {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}

impl Signer<Vec<u8>> for Keyed<EncodingKey> {
    fn try_sign(&self, message: &[u8]) -> std::result::Result<Vec<u8>, Error> {
        sign(self.algorithm, self.key.as_bytes(), message).ok_or_else(Error::new)
    }
}

impl Verifier<Vec<u8>> for Keyed<DecodingKey> {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> std::result::Result<(), Error> {
        verify(self.algorithm, self.key.kind(), message, signature).ok_or_else(Error::new)
    }
}

/// Returns `None` if the key is damaged or the algorithm is not supported.
fn sign(algorithm: Algorithm, key: &[u8], message: &[u8]) -> Option<Vec<u8>> {
    let random = SystemRandom::new();
    let with_secret = |hash| Some(hmac::sign(&hmac::Key::new(hash, key), message).as_ref().to_vec());
    let with_curve = |curve| {
        let pair = EcdsaKeyPair::from_pkcs8(curve, key, &random).ok()?;
        Some(pair.sign(&random, message).ok()?.as_ref().to_vec())
    };
    let with_rsa = |padding: &'static dyn signature::RsaEncoding| {
        let pair = RsaKeyPair::from_der(key).ok()?;
        let mut signature = vec![0; pair.public().modulus_len()];
        pair.sign(padding, &random, message, &mut signature).ok().map(|()| signature)
    };

    match algorithm {
        Algorithm::HS256 => with_secret(hmac::HMAC_SHA256),
        Algorithm::HS384 => with_secret(hmac::HMAC_SHA384),
        Algorithm::HS512 => with_secret(hmac::HMAC_SHA512),
        Algorithm::ES256 => with_curve(&signature::ECDSA_P256_SHA256_FIXED_SIGNING),
        Algorithm::ES384 => with_curve(&signature::ECDSA_P384_SHA384_FIXED_SIGNING),
        Algorithm::RS256 => with_rsa(&signature::RSA_PKCS1_SHA256),
        Algorithm::RS384 => with_rsa(&signature::RSA_PKCS1_SHA384),
        Algorithm::RS512 => with_rsa(&signature::RSA_PKCS1_SHA512),
        Algorithm::PS256 => with_rsa(&signature::RSA_PSS_SHA256),
        Algorithm::PS384 => with_rsa(&signature::RSA_PSS_SHA384),
        Algorithm::PS512 => with_rsa(&signature::RSA_PSS_SHA512),
        Algorithm::EdDSA => {
            Some(Ed25519KeyPair::from_pkcs8_maybe_unchecked(key).ok()?.sign(message).as_ref().to_vec())
        }
        _ => None,
    }
}

/// Returns `Some` only if the signature is valid.
fn verify(algorithm: Algorithm, key: &DecodingKeyKind, message: &[u8], signed: &[u8]) -> Option<()> {
    let bytes = match key {
        DecodingKeyKind::SecretOrDer(bytes) => Some(bytes.as_slice()),
        DecodingKeyKind::RsaModulusExponent { .. } => None,
    };
    let with_secret = |hash| hmac::verify(&hmac::Key::new(hash, bytes?), message, signed).ok();
    let with_public_key = |scheme: &'static dyn signature::VerificationAlgorithm| {
        UnparsedPublicKey::new(scheme, bytes?).verify(message, signed).ok()
    };
    let with_rsa = |scheme: &'static signature::RsaParameters| match key {
        DecodingKeyKind::SecretOrDer(_) => with_public_key(scheme),
        DecodingKeyKind::RsaModulusExponent { n, e } => {
            RsaPublicKeyComponents { n, e }.verify(scheme, message, signed).ok()
        }
    };

    match algorithm {
        Algorithm::HS256 => with_secret(hmac::HMAC_SHA256),
        Algorithm::HS384 => with_secret(hmac::HMAC_SHA384),
        Algorithm::HS512 => with_secret(hmac::HMAC_SHA512),
        Algorithm::ES256 => with_public_key(&signature::ECDSA_P256_SHA256_FIXED),
        Algorithm::ES384 => with_public_key(&signature::ECDSA_P384_SHA384_FIXED),
        Algorithm::RS256 => with_rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        Algorithm::RS384 => with_rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        Algorithm::RS512 => with_rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        Algorithm::PS256 => with_rsa(&signature::RSA_PSS_2048_8192_SHA256),
        Algorithm::PS384 => with_rsa(&signature::RSA_PSS_2048_8192_SHA384),
        Algorithm::PS512 => with_rsa(&signature::RSA_PSS_2048_8192_SHA512),
        Algorithm::EdDSA => with_public_key(&signature::ED25519),
        _ => None,
    }
}
