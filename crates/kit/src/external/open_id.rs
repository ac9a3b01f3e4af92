//! Verifies OpenID Connect ID tokens. The client runs the authorisation flow; this only checks its result.

use std::sync::Arc;
use tokio::time::Instant;

use jsonwebtoken::{DecodingKey, Validation};
use linkstead::Result;
use linkstead::authentication::Credential;
use linkstead::crates::node::clock::unix_seconds;
use linkstead::crates::node::jwks::Material;
use linkstead::crates::node::jwt;
use ring::digest::{SHA256, digest};
use serde_json::Value;

use super::key_cache::KeyCache;
use super::{AppleRevocation, Endpoint, invalid_setting, required, subject, wrong_credential};
use crate::accounts::{AccountError, Verifier};
use crate::common::throttle::LogLimit;

const TOKEN_BYTES_MAX: usize = 8 * 1024;
/// The tolerated difference between the issuer's clock and the provider's.
const LEEWAY_SECONDS: f64 = 60.0;

/// Verifies the ID tokens of one issuer. A credential's `secret` is the token, and its `code` the [`Nonce`]. The
/// subject is the claim `sub`, which is unique only per issuer, so each issuer has a verifier of its own.
#[derive(Debug)]
pub struct OpenId {
    /// The spellings of the issuer.
    issuers: Vec<String>,
    /// The issuer as the protection of stored data names it.
    pin: String,
    audiences: Vec<String>,
    nonce: Nonce,
    keys: Arc<KeyCache>,
    revocation: Option<Box<AppleRevocation>>,
    log: LogLimit,
}

/// How a token's claim `nonce` must relate to the credential's `code`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Nonce {
    /// The claim is the SHA-256 of the code in hexadecimal, so a leaked token alone does not log in.
    Sha256,
    /// The claim equals the code. This detects a mix-up in the client, but the token reveals the code.
    Plain,
    /// The issuer has no nonces, or the client's sign-in SDK cannot set one.
    Unchecked,
}

impl OpenId {
    /// Accepts the tokens of `issuer` for any of `audiences`, with [`Nonce::Sha256`]. `keys` is the `jwks_uri` of the
    /// issuer's discovery document.
    ///
    /// # Errors
    ///
    /// The issuer or an audience is empty, or there is no audience.
    pub fn new(issuer: &str, audiences: &[impl AsRef<str>], keys: Endpoint) -> Result<Self> {
        if audiences.is_empty() {
            return Err(invalid_setting("it has no audience; list the game's client IDs"));
        }
        Ok(Self {
            issuers: vec![required("the issuer", issuer)?],
            pin: format!("issuer {issuer}"),
            audiences: audiences
                .iter()
                .map(|one| required("an audience", one.as_ref()))
                .collect::<Result<_>>()?,
            nonce: Nonce::Sha256,
            keys: KeyCache::new(keys),
            revocation: None,
            log: LogLimit::default(),
        })
    }

    /// Sign in with Apple, for these bundle IDs and Services IDs.
    ///
    /// # Errors
    ///
    /// Same as [`new`](Self::new) and [`Endpoint::new`].
    pub fn apple(client_ids: &[impl AsRef<str>]) -> Result<Self> {
        let keys = Endpoint::new("https://appleid.apple.com/auth/keys")?;
        Ok(Self { pin: "Apple".to_owned(), ..Self::new("https://appleid.apple.com", client_ids, keys)? })
    }

    /// Sign in with Google, for these OAuth client IDs.
    ///
    /// # Errors
    ///
    /// Same as [`new`](Self::new) and [`Endpoint::new`].
    pub fn google(client_ids: &[impl AsRef<str>]) -> Result<Self> {
        let keys = Endpoint::new("https://www.googleapis.com/oauth2/v3/certs")?;
        let mut verifier = Self::new("https://accounts.google.com", client_ids, keys)?;
        verifier.issuers.push("accounts.google.com".to_owned());
        Ok(Self { pin: "Google".to_owned(), ..verifier })
    }

    /// Firebase Authentication, for one project. Its tokens have no nonce.
    ///
    /// # Errors
    ///
    /// Same as [`new`](Self::new) and [`Endpoint::new`].
    pub fn firebase(project_id: &str) -> Result<Self> {
        let project_id = required("the project ID", project_id)?;
        let issuer = format!("https://securetoken.google.com/{project_id}");
        let url = "https://www.googleapis.com/service_accounts/v1/jwk/securetoken@system.gserviceaccount.com";
        let verifier = Self::new(&issuer, &[&project_id], Endpoint::new(url)?)?.nonce(Nonce::Unchecked);
        Ok(Self { pin: format!("project {project_id}"), ..verifier })
    }

    /// Sets how the nonce is checked.
    #[must_use]
    pub fn nonce(self, nonce: Nonce) -> Self {
        Self { nonce, ..self }
    }

    /// Replaces the URL of the key set.
    #[must_use]
    pub fn endpoint(self, keys: Endpoint) -> Self {
        Self { keys: KeyCache::new(keys), ..self }
    }

    /// Enables `Accounts.revoke_authorization` for Sign in with Apple.
    #[must_use]
    pub fn revocation(self, revocation: AppleRevocation) -> Self {
        Self { revocation: Some(Box::new(revocation)), ..self }
    }

    /// Returns the claims of a valid token.
    pub(crate) async fn claims(&self, token: &str, code: &str) -> Result<Value> {
        let claims = self.signed_claims(token).await?;
        self.check_claims(&claims).map_err(wrong_credential)?;
        self.check_nonce(&claims, code).map(|()| claims)
    }

    /// Returns the claims of a player's token. The refusal of one that the issuer has signed is logged, since it often
    /// means that the game's settings do not fit its client.
    async fn player_claims(&self, credential: &Credential) -> Result<Value> {
        let claims = self.signed_claims(&credential.secret).await?;
        let checked = self.check_claims(&claims).map_err(wrong_credential);
        let Err(error) = checked.and_then(|()| self.check_nonce(&claims, &credential.code)) else {
            return Ok(claims);
        };

        if let Some(refused) = self.log.count(Instant::now()) {
            tracing::warn!(
                refused,
                verifier = credential.method,
                "refused an ID token with a valid signature: {error}; if this recurs, check the verifier's settings"
            );
        }
        Err(error)
    }

    /// Returns the claims of a token that the issuer has signed. The key determines the allowed algorithms.
    async fn signed_claims(&self, token: &str) -> Result<Value> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(wrong_credential(format_args!("the token has more than {TOKEN_BYTES_MAX} bytes")));
        }
        let header =
            jsonwebtoken::decode_header(token).map_err(|_| wrong_credential("the token is malformed"))?;
        let keys = self.keys.find(header.kid.as_deref().unwrap_or_default()).await?;
        // The library skips claims of an unexpected type, so `check_claims` checks all of them.
        let mut signature_only = Validation::new(header.alg);
        signature_only.required_spec_claims.clear();
        signature_only.validate_exp = false;
        signature_only.validate_aud = false;
        keys.iter()
            .filter(|key| key.algorithm.parse().ok() == Some(header.alg))
            .find_map(|key| jwt::decode(token, &decoding_key(&key.material)?, &signature_only).ok())
            .ok_or_else(|| wrong_credential("the token's signature is invalid"))
    }

    fn check_claims(&self, claims: &Value) -> Result<(), &'static str> {
        let now = unix_seconds() as f64;
        let is_past = |time: &Value| time.as_f64().is_some_and(|time| time <= now + LEEWAY_SECONDS);
        if !self.issuers.iter().any(|issuer| claims["iss"] == *issuer) {
            Err("the token is from another issuer")
        } else if !self.has_audience(claims) {
            Err("the token is for another audience")
        } else if claims["exp"].as_f64().is_none_or(|end| end + LEEWAY_SECONDS < now) {
            Err("the token has expired")
        } else if !["iat", "nbf", "auth_time"].iter().filter_map(|name| claims.get(name)).all(is_past) {
            Err("the token is not valid yet")
        } else {
            Ok(())
        }
    }

    /// A token that also names a foreign audience must have been issued to the game.
    fn has_audience(&self, claims: &Value) -> bool {
        let is_ours = |value: &Value| self.audiences.iter().any(|audience| value == audience);
        match &claims["aud"] {
            Value::Array(all) => {
                all.iter().any(is_ours) && (all.iter().all(is_ours) || is_ours(&claims["azp"]))
            }
            one => is_ours(one),
        }
    }

    fn check_nonce(&self, claims: &Value, code: &str) -> Result<()> {
        if self.has_nonce(claims, code) {
            Ok(())
        } else if code.is_empty() || claims["nonce"].is_null() {
            Err(AccountError::NonceMissing.into())
        } else {
            Err(wrong_credential("the token's nonce does not match the credential's code"))
        }
    }

    fn has_nonce(&self, claims: &Value, code: &str) -> bool {
        match (self.nonce, claims["nonce"].as_str()) {
            (Nonce::Unchecked, _) => true,
            // Apple marks the tokens of platforms that cannot pass a nonce.
            (_, None) => claims["nonce_supported"] == false,
            _ if code.is_empty() => false,
            (Nonce::Plain, Some(nonce)) => nonce == code,
            (Nonce::Sha256, Some(nonce)) => {
                nonce.eq_ignore_ascii_case(&hex::encode(digest(&SHA256, code.as_bytes())))
            }
        }
    }
}

impl Verifier for OpenId {
    fn pin(&self) -> String {
        self.pin.clone()
    }

    async fn verify(&self, credential: &Credential) -> Result<String> {
        let claims = self.player_claims(credential).await?;
        subject(&claims["sub"]).ok_or_else(|| wrong_credential("the token has no valid subject"))
    }

    async fn revoke_authorization(&self, credential: &Credential) -> Result<()> {
        let revocation = self.revocation.as_ref().ok_or(AccountError::RevocationUnsupported)?;
        let claims = self.player_claims(credential).await?;
        let client_id =
            claims["aud"].as_str().ok_or_else(|| wrong_credential("the token has several audiences"))?;
        revocation.revoke(client_id, &credential.name).await
    }
}

fn decoding_key(material: &Material) -> Option<DecodingKey> {
    match material {
        Material::Rsa { modulus, exponent } => Some(DecodingKey::from_rsa_raw_components(modulus, exponent)),
        Material::Ecdsa(point) => Some(DecodingKey::from_ec_der(point)),
        Material::Ed25519(point) => Some(DecodingKey::from_ed_der(point)),
        _ => None,
    }
}
