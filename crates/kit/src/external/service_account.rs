//! The OAuth access tokens of a Google service account. It calls no API with them.

use std::time::Duration;

use jsonwebtoken::{Algorithm, EncodingKey, Header};
use linkstead::Result;
use linkstead::crates::node::clock::unix_seconds;
use linkstead::crates::node::jwt;
use linkstead::routes::http::header::CONTENT_TYPE;
use linkstead::routes::http::{Method, Request};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use tokio::time::Instant;

use super::Endpoint;
use crate::common::error::misconfigured;
use crate::common::responses::describe;

const GRANT_TYPE: &str = "urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer";
const ASSERTION_SECONDS: u64 = 600;

pub(crate) struct AccessTokens {
    account: ServiceAccount,
    scope: &'static str,
    endpoint: Endpoint,
    /// The access token, and the time to replace it.
    token: Mutex<Option<(String, Instant)>>,
}

#[derive(Deserialize)]
struct ServiceAccount {
    client_email: String,
    private_key: String,
    token_uri: String,
}

#[derive(Deserialize)]
struct Grant {
    access_token: String,
    expires_in: u32,
}

impl AccessTokens {
    /// An error names `caller` as the receiver of the key.
    pub fn new(caller: &str, key_json: &str, scope: &'static str) -> Result<Self> {
        let account = serde_json::from_str::<ServiceAccount>(key_json.trim_start_matches('\u{feff}')).ok();
        let why =
            "the key is not a service account's JSON with client_email, token_uri and an RSA private_key";
        let account =
            account.filter(|it| it.assertion(scope).is_ok()).ok_or_else(|| misconfigured(caller, why))?;
        Ok(Self { endpoint: Endpoint::new(&account.token_uri)?, account, scope, token: Mutex::default() })
    }

    /// Concurrent callers each fetch a token, so that they do not queue up during an outage.
    pub async fn get(&self) -> Result<String, String> {
        if let Some((token, _)) = self.token.lock().as_ref().filter(|(_, until)| Instant::now() < *until) {
            return Ok(token.clone());
        }

        let request =
            Request::builder().method(Method::POST).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let assertion = self.account.assertion(self.scope).map_err(|error| error.to_string())?;
        let form = format!("grant_type={GRANT_TYPE}&assertion={assertion}");
        let response = self.endpoint.request(request, "", form).await?;

        let refused = |_| {
            let why = describe(&response, &[&assertion]);
            format!("{why} without an access token; check the key and the clock")
        };
        let grant: Grant = serde_json::from_slice(response.body()).map_err(refused)?;
        let until = Instant::now() + Duration::from_secs(grant.expires_in.into()) / 2;
        *self.token.lock() = Some((grant.access_token.clone(), until));
        Ok(grant.access_token)
    }

    /// Drops a token after the status 401. A new one would not help against a 403 or a 404.
    pub fn forget(&self) {
        *self.token.lock() = None;
    }
}

impl ServiceAccount {
    fn assertion(&self, scope: &str) -> jsonwebtoken::errors::Result<String> {
        let now = unix_seconds();
        let claims = json!({
            "iss": self.client_email, "scope": scope, "aud": self.token_uri, "iat": now, "exp": now + ASSERTION_SECONDS,
        });
        let key = EncodingKey::from_rsa_pem(self.private_key.as_bytes())?;
        jwt::encode(&Header::new(Algorithm::RS256), &claims, &key)
    }
}
