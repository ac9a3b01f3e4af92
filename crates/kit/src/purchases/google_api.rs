//! Requests to the Google Play Developer API, with the access token of a service account.

use std::fmt::Display;

use linkstead::prelude::*;
use linkstead::routes::http::header::AUTHORIZATION;
use linkstead::routes::http::{Method, Request, StatusCode};
use serde::de::DeserializeOwned;

use super::{PurchaseError, invalid};
use crate::common::responses::describe;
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
        let token = self.tokens.get().await.map_err(unavailable)?;
        let request = Request::builder().method(method).header(AUTHORIZATION, format!("Bearer {token}"));
        let response = self.endpoint.request(request, path, String::new()).await.map_err(unavailable)?;
        let status = response.status();
        if status.is_success() {
            return Ok(response.into_body());
        }

        if status == StatusCode::UNAUTHORIZED {
            self.tokens.forget();
        }
        let why = describe(&response, &[&token]);
        Err(match status {
            StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND | StatusCode::GONE => {
                invalid(format_args!("Google Play returned {why}"))
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                unavailable(format_args!("{why}; check the service account's permissions and quota"))
            }
            _ => unavailable(why),
        })
    }
}

pub(super) fn unavailable(why: impl Display) -> Error {
    tracing::warn!("failed to query Google Play: {why}; purchases are delayed until a retry succeeds");
    Error::detailed(&PurchaseError::StoreUnavailable, why)
}
