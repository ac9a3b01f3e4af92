//! The sender for the HTTP v1 API of Firebase Cloud Messaging. It sends to single tokens, and not to topics.

use std::time::Duration;

use linkstead::Result;
use linkstead::crates::node::clock::unix_seconds;
use linkstead::routes::http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER};
use linkstead::routes::http::{Method, Request, Response, StatusCode};
use serde_json::{Value, json};

use super::store::hash;
use super::{Delivery, SendError, Sender};
use crate::common::error::{ensure, misconfigured};
use crate::external::Endpoint;
use crate::external::service_account::AccessTokens;

const SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";
const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends through Firebase Cloud Messaging, which reaches Android, iOS and browsers.
///
/// ```no_run
/// use linkstead_kit::Kit;
/// use linkstead_kit::push::Fcm;
///
/// fn kit(key_json: String) -> Kit {
///     Kit::new().push(move |_| Fcm::new("my-project", &key_json))
/// }
/// ```
pub struct Fcm {
    endpoint: Endpoint,
    path: String,
    tokens: AccessTokens,
}

impl Fcm {
    /// Takes the ID of the Firebase project, and the content of a service account's JSON key.
    ///
    /// # Errors
    ///
    /// The ID or the key is malformed, or the system has no root certificates.
    pub fn new(project: &str, key_json: &str) -> Result<Self> {
        let is_plain = project.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.:".contains(&byte));
        let why = "the first argument is not the ID of a Firebase project, such as \"my-project\"";
        ensure(is_plain && !project.is_empty(), misconfigured("Fcm::new", why))?;

        Ok(Self {
            tokens: AccessTokens::new("Fcm::new", key_json, SCOPE)?,
            endpoint: Endpoint::new("https://fcm.googleapis.com")?.timeout(TIMEOUT),
            path: format!("/v1/projects/{project}/messages:send"),
        })
    }

    /// Replaces `https://fcm.googleapis.com`.
    #[must_use]
    pub fn endpoint(self, endpoint: Endpoint) -> Self {
        Self { endpoint, ..self }
    }

    /// Only the body shows that a token is dead: a wrong project or URL also gets the status 404.
    fn failure(&self, response: &Response<Vec<u8>>) -> SendError {
        let status = response.status();
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let error = &body["error"];
        let code = items(&error["details"]).find_map(|it| it["errorCode"].as_str()).unwrap_or_default();

        match (code, status) {
            ("UNREGISTERED", _) => SendError::InvalidToken,
            (_, StatusCode::BAD_REQUEST) if concerns_token(error) => SendError::InvalidToken,
            (_, StatusCode::BAD_REQUEST) => SendError::Refused(format!("FCM returned HTTP {status}")),
            // The token stays, because a server with the wrong project would otherwise remove all tokens.
            ("SENDER_ID_MISMATCH", _) => {
                SendError::Refused("the token is from another Firebase project".into())
            }
            ("THIRD_PARTY_AUTH_ERROR", _) => {
                SendError::Refused("the Firebase project has no valid APNs or web push key".into())
            }
            (_, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::NOT_FOUND) => {
                self.tokens.forget();
                SendError::unavailable(format!(
                    "FCM returned HTTP {status}; check the project ID and the service account's permissions"
                ))
            }
            _ => {
                let seconds =
                    response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse().ok());
                let retry_after = Duration::from_secs(seconds.unwrap_or(0));
                SendError::Unavailable { why: format!("FCM returned HTTP {status}"), retry_after }
            }
        }
    }
}

impl Sender for Fcm {
    async fn send(&self, delivery: &Delivery) -> Result<(), SendError> {
        let token = self.tokens.get().await.map_err(SendError::unavailable)?;
        let request = Request::builder()
            .method(Method::POST)
            .header(AUTHORIZATION, format!("Bearer {token}"))
            .header(CONTENT_TYPE, "application/json");

        let response = self.endpoint.request(request, &self.path, message(delivery).to_string()).await;
        let response = response.map_err(SendError::unavailable)?;
        if response.status().is_success() { Ok(()) } else { Err(self.failure(&response)) }
    }
}

fn message(Delivery { token, key, notification, life, .. }: &Delivery) -> Value {
    let seconds = life.as_secs();
    // A collapse ID has at most 64 bytes.
    let apns =
        json!({ "apns-collapse-id": hash(key), "apns-expiration": (unix_seconds() + seconds).to_string() });
    json!({ "message": {
        "token": token,
        "notification": { "title": notification.title, "body": notification.body },
        "data": { "key": key, "data": notification.data },
        "android": { "ttl": format!("{seconds}s"), "notification": { "tag": key } },
        "apns": { "headers": apns },
        "webpush": { "headers": { "TTL": seconds.to_string() }, "notification": { "tag": key } },
    } })
}

/// `INVALID_ARGUMENT` also reports a fault in the message. The field is not always named.
fn concerns_token(error: &Value) -> bool {
    let mut violations = items(&error["details"]).flat_map(|it| items(&it["fieldViolations"]));
    violations.any(|it| it["field"] == "message.token")
        || error["message"].as_str().is_some_and(|text| text.starts_with("The registration token is not"))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
