//! Requests to the Google Play Developer API, with the access token of a service account.

use std::fmt::Display;

use linkstead::prelude::*;
use linkstead::routes::http::header::AUTHORIZATION;
use linkstead::routes::http::{Method, Request, StatusCode};
use serde::de::DeserializeOwned;

use super::{PurchaseError, invalid};
use crate::external::Endpoint;
use crate::external::service_account::AccessTokens;

const SCOPE: &str = "https://www.googleapis.com/auth/androidpublisher";

pub(super) struct Api {
    pub endpoint: Endpoint,
    tokens: AccessTokens,
}

impl Api {
    pub fn new(key_json: &str) -> Result<Self> {
        let tokens = AccessTokens::new("GooglePlay::new", key_json, SCOPE)?;
        Ok(Self { endpoint: Endpoint::new("https://androidpublisher.googleapis.com")?, tokens })
    }

    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let body = self.send(Method::GET, path).await?;
        serde_json::from_slice(&body).map_err(|_| unavailable("the response is not the expected JSON"))
    }

    pub async fn send(&self, method: Method, path: &str) -> Result<Vec<u8>> {
        let request = Request::builder()
            .method(method)
            .header(AUTHORIZATION, format!("Bearer {}", self.tokens.get().await.map_err(unavailable)?));
        let (status, body) = self.endpoint.send(request, path, String::new()).await.map_err(unavailable)?;
        match status {
            _ if status.is_success() => Ok(body),
            StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND | StatusCode::GONE => {
                Err(invalid(format_args!("Google Play returned HTTP {status}")))
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                self.tokens.forget();
                Err(unavailable(format_args!(
                    "HTTP {status}; check the service account's permissions and quota"
                )))
            }
            _ => Err(unavailable(format_args!("HTTP {status}"))),
        }
    }
}

pub(super) fn unavailable(why: impl Display) -> Error {
    tracing::warn!("failed to query Google Play: {why}; purchases are delayed until a retry succeeds");
    Error::detailed(&PurchaseError::StoreUnavailable, why)
}
