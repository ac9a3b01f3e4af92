//! Revokes a player's Sign in with Apple authorization. It exchanges a fresh authorization code for a token and revokes
//! that at once, so no token is stored.

use std::collections::BTreeMap;
use std::fmt;
use tokio::time::Instant;

use jsonwebtoken::{Algorithm, EncodingKey, Header};
use linkstead::Result;
use linkstead::crates::node::clock::unix_seconds;
use linkstead::crates::node::jwt;
use linkstead::routes::http::header::CONTENT_TYPE;
use linkstead::routes::http::{Method, Request, StatusCode};
use serde_json::{Value, json};

use super::endpoint::encode;
use super::{Endpoint, invalid_setting, required, wrong_credential};
use crate::common::responses::describe;
use crate::common::throttle::LogLimit;

const CODE_BYTES_MAX: usize = 512;
const CLIENT_SECRET_SECONDS: u64 = 300;

/// The key with which [`OpenId::revocation`](super::OpenId::revocation) calls Apple's REST API.
pub struct AppleRevocation {
    team_id: String,
    key_id: String,
    key: EncodingKey,
    /// By Services ID.
    redirect_uris: BTreeMap<String, String>,
    endpoint: Endpoint,
    log: LogLimit,
}

impl fmt::Debug for AppleRevocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AppleRevocation").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}

impl AppleRevocation {
    /// `private_key` is the text of the `.p8` file of a key that has Sign in with Apple enabled.
    ///
    /// # Errors
    ///
    /// An ID is empty, the key is not a P-256 key in PKCS #8, or the system has no root certificates.
    pub fn new(team_id: &str, key_id: &str, private_key: &str) -> Result<Self> {
        let invalid_key =
            || invalid_setting("the Sign in with Apple key is invalid; pass the text of its .p8 file");
        let revocation = Self {
            team_id: required("Apple's team ID", team_id)?,
            key_id: required("the ID of the Sign in with Apple key", key_id)?,
            key: EncodingKey::from_ec_pem(private_key.as_bytes()).map_err(|_| invalid_key())?,
            redirect_uris: BTreeMap::new(),
            endpoint: Endpoint::new("https://appleid.apple.com/auth")?,
            log: LogLimit::default(),
        };
        revocation.client_secret("").map_err(|_| invalid_key())?;
        Ok(revocation)
    }

    /// Sets the redirect URI with which a website or an Android app requests its codes.
    #[must_use]
    pub fn redirect_uri(mut self, services_id: &str, uri: &str) -> Self {
        self.redirect_uris.insert(services_id.to_owned(), uri.to_owned());
        self
    }

    /// Replaces the URL before `/token` and `/revoke`.
    #[must_use]
    pub fn endpoint(self, endpoint: Endpoint) -> Self {
        Self { endpoint, ..self }
    }

    pub(super) async fn revoke(&self, client_id: &str, code: &str) -> Result<()> {
        if !(1..=CODE_BYTES_MAX).contains(&code.len()) {
            return Err(wrong_credential(format_args!(
                "an authorization code has 1 to {CODE_BYTES_MAX} bytes"
            )));
        }

        let mut exchange = vec![("grant_type", "authorization_code"), ("code", code)];
        exchange.extend(self.redirect_uris.get(client_id).map(|uri| ("redirect_uri", uri.as_str())));
        let reply = self.post("/token", client_id, &exchange).await?;
        let reply: Value = serde_json::from_slice(&reply).unwrap_or_default();
        let missing = || self.endpoint.unavailable("the response has no refresh token");
        let token = reply["refresh_token"].as_str().ok_or_else(missing)?;

        let revocation = [("token", token), ("token_type_hint", "refresh_token")];
        self.post("/revoke", client_id, &revocation).await.map(drop)
    }

    async fn post(&self, path: &str, client_id: &str, parameters: &[(&str, &str)]) -> Result<Vec<u8>> {
        let secret = self.client_secret(client_id).map_err(|why| self.endpoint.unavailable(why))?;
        let client = encode(&[("client_id", client_id), ("client_secret", &secret)]);
        let form = format!("{client}&{}", encode(parameters));
        let request =
            Request::builder().method(Method::POST).header(CONTENT_TYPE, "application/x-www-form-urlencoded");

        let response = self.endpoint.request(request, path, form).await;
        let response = response.map_err(|why| self.endpoint.unavailable(why))?;
        if response.status().is_success() {
            return Ok(response.into_body());
        }

        let secrets: Vec<_> =
            [&*secret].into_iter().chain(parameters.iter().map(|(_, value)| *value)).collect();
        let reason = describe(&response, &secrets);
        if response.status() != StatusCode::BAD_REQUEST {
            return Err(self.endpoint.unavailable(reason));
        }

        let why = "the authorization code is used or expired, or the team ID, key or redirect URI is wrong";
        if let Some(refused) = self.log.count(Instant::now()) {
            tracing::warn!(refused, path, reason, "failed to revoke an authorization at Apple: {why}");
        }
        Err(wrong_credential(why))
    }

    fn client_secret(&self, client_id: &str) -> jsonwebtoken::errors::Result<String> {
        let now = unix_seconds();
        let claims = json!({
            "iss": self.team_id, "sub": client_id, "aud": "https://appleid.apple.com",
            "iat": now, "exp": now + CLIENT_SECRET_SECONDS,
        });
        let mut header = Header::new(Algorithm::ES256);
        header.kid = Some(self.key_id.clone());
        jwt::encode(&header, &claims, &self.key)
    }
}
