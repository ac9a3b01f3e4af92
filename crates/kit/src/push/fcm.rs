//! The sender for the HTTP v1 API of Firebase Cloud Messaging. It sends to single tokens, and not to topics.

use std::time::Duration;

use linkstead::Result;
use linkstead::crates::node::clock::unix_seconds;
use linkstead::routes::http::header::{AUTHORIZATION, CONTENT_TYPE};
use linkstead::routes::http::{Method, Request, Response, StatusCode};
use serde_json::{Value, json};

use super::store::hash;
use super::{Delivery, Notification, SendError, Sender};
use crate::common::error::{ensure, misconfigured};
use crate::common::responses::describe;
use crate::external::Endpoint;
use crate::external::service_account::AccessTokens;

const SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";
const TIMEOUT: Duration = Duration::from_secs(10);
/// FCM asks for at least a minute after an exceeded quota, which the whole project shares.
const QUOTA_PAUSE: Duration = Duration::from_secs(60);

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
    fn failure(&self, response: &Response<Vec<u8>>, secrets: &[&str]) -> SendError {
        let status = response.status();
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let error = &body["error"];
        let code = items(&error["details"]).find_map(|it| it["errorCode"].as_str()).unwrap_or_default();
        let why = format!("FCM returned {}", describe(response, secrets));

        match (code, status) {
            ("UNREGISTERED", _) => SendError::InvalidToken,
            (_, StatusCode::BAD_REQUEST) if concerns_token(error) => SendError::InvalidToken,
            (_, StatusCode::BAD_REQUEST) => SendError::Refused(why),
            // The token stays, because a server with the wrong project would otherwise remove all tokens.
            ("SENDER_ID_MISMATCH", _) => {
                SendError::Refused(format!("{why}; the token is from another Firebase project"))
            }
            ("THIRD_PARTY_AUTH_ERROR", _) => {
                SendError::Refused(format!("{why}; the Firebase project has no valid APNs or web push key"))
            }
            (_, StatusCode::UNAUTHORIZED) => {
                self.tokens.forget();
                self.unavailable(why)
            }
            (_, StatusCode::FORBIDDEN | StatusCode::NOT_FOUND) => {
                self.unavailable(format!("{why}; check the project ID and the service account's permissions"))
            }
            (_, StatusCode::TOO_MANY_REQUESTS) => {
                self.endpoint.pause.extend(QUOTA_PAUSE);
                self.unavailable(why)
            }
            _ => self.unavailable(why),
        }
    }

    fn unavailable(&self, why: String) -> SendError {
        SendError::Unavailable { why, retry_after: self.endpoint.pause.remaining() }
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
        let response = response.map_err(|why| self.unavailable(why))?;
        if response.status().is_success() {
            return Ok(());
        }
        Err(self.failure(&response, &[&token, &delivery.token]))
    }
}

fn message(Delivery { token, key, notification, life, .. }: &Delivery) -> Value {
    let Notification { title, body, data, sound, link, channel, badge_count } = notification;
    let seconds = life.as_secs();
    // A collapse ID has at most 64 bytes.
    let apns =
        json!({ "apns-collapse-id": hash(key), "apns-expiration": (unix_seconds() + seconds).to_string() });
    let mut message = json!({
        "token": token,
        "notification": { "title": title, "body": body },
        "data": { "key": key, "data": data },
        "android": { "ttl": format!("{seconds}s"), "notification": { "tag": key } },
        "apns": { "headers": apns },
        "webpush": { "headers": { "TTL": seconds.to_string() }, "notification": { "tag": key } },
    });

    if !sound.is_empty() {
        message["android"]["notification"]["sound"] = json!(sound);
        message["apns"]["payload"]["aps"]["sound"] = json!(sound);
    }
    if !channel.is_empty() {
        message["android"]["notification"]["channel_id"] = json!(channel);
    }
    if let Some(badge) = badge_count {
        // FCM's field is signed.
        let badge = i32::try_from(*badge).unwrap_or(i32::MAX);
        message["android"]["notification"]["notification_count"] = json!(badge);
        message["apns"]["payload"]["aps"]["badge"] = json!(badge);
    }
    if !link.is_empty() {
        message["data"]["link"] = json!(link);
    }
    // FCM requires HTTPS in this field.
    if link.starts_with("https://") {
        message["webpush"]["fcm_options"]["link"] = json!(link);
    }
    json!({ "message": message })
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
