//! The error of an API request, with its HTTP status.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::CallError;

/// The body of every error response.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Error")]
pub(crate) struct ApiError {
    /// A stable name, such as `forbidden` or `no_live_agent`.
    pub error: String,
    pub message: String,
    /// The error code that the function returned; otherwise 0.
    pub code: i32,
    #[serde(skip)]
    pub status: u16,
    #[serde(skip)]
    pub retry_after_seconds: u64,
}

pub(crate) type Result<T, E = ApiError> = std::result::Result<T, E>;

impl ApiError {
    pub fn new(status: u16, error: &str, message: impl AsRef<str>) -> Self {
        // A message may quote the request.
        let message = agent::protocol::truncated(message.as_ref(), agent::protocol::MESSAGE_BYTES_MAX);
        Self { error: error.to_owned(), message: message.to_owned(), code: 0, status, retry_after_seconds: 0 }
    }

    pub fn invalid(message: impl AsRef<str>) -> Self {
        Self::new(400, "invalid", message)
    }

    pub fn bad_credentials(message: impl AsRef<str>) -> Self {
        Self::new(401, "bad_credentials", message)
    }

    pub fn forbidden(message: impl AsRef<str>) -> Self {
        Self::new(403, "forbidden", message)
    }

    pub fn not_found(kind: &str, name: &str) -> Self {
        Self::new(404, "not_found", format!("there is no {kind} {name:?}"))
    }

    pub fn conflict(message: impl AsRef<str>) -> Self {
        Self::new(409, "conflict", message)
    }

    pub fn rate_limited(cause: &str, seconds: u64) -> Self {
        let error = Self::new(429, "rate_limited", format!("{cause}; retry in {seconds} s"));
        Self { retry_after_seconds: seconds, ..error }
    }

    pub fn busy(cause: &str) -> Self {
        Self::new(503, "busy", format!("{cause}; retry later"))
    }
}

impl From<control_store::Error> for ApiError {
    fn from(error: control_store::Error) -> Self {
        Self::new(503, "store_unavailable", error.to_string())
    }
}

impl From<CallError> for ApiError {
    fn from(error: CallError) -> Self {
        Self { code: error.code, ..Self::new(error.http_status(), error.name(), &error.message) }
    }
}
