//! The errors of starting an instance and of calling an agent.

use agent::{Cause, Failure};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kind of a [`CallError`]. The function has not run unless it is `Failed` or `OutcomeUnknown`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ErrorKind {
    NotFound,
    Invalid,
    Conflict,
    /// The function returned an error.
    Failed,
    /// No agent that offers the function has a live owner.
    NoLiveAgent,
    /// The owner is alive according to its lease, but the call did not reach the agent.
    AgentUnreachable,
    /// The agent has moved to another instance.
    NotOwner,
    Busy,
    StoreUnavailable,
    /// The function may have run. A retry is safe only with the same idempotency key.
    #[serde(other)]
    OutcomeUnknown,
}

/// The reason that a call or a query failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct CallError {
    pub kind: ErrorKind,
    pub message: String,
    /// The function's error code; 0 if there is none.
    pub code: i32,
}

impl CallError {
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), code: 0 }
    }

    /// Returns the name of the kind in the HTTP API.
    pub fn name(&self) -> &'static str {
        self.describe().0
    }

    pub fn http_status(&self) -> u16 {
        self.describe().1
    }

    fn describe(&self) -> (&'static str, u16) {
        match self.kind {
            ErrorKind::NotFound => ("not_found", 404),
            ErrorKind::Invalid => ("invalid", 400),
            ErrorKind::Conflict => ("conflict", 409),
            ErrorKind::Failed => ("failed", 422),
            ErrorKind::NoLiveAgent => ("no_live_agent", 503),
            ErrorKind::AgentUnreachable => ("agent_unreachable", 503),
            ErrorKind::NotOwner => ("not_owner", 503),
            ErrorKind::Busy => ("busy", 503),
            ErrorKind::StoreUnavailable => ("store_unavailable", 503),
            ErrorKind::OutcomeUnknown => ("outcome_unknown", 504),
        }
    }
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        let kind = match failure.cause {
            Cause::InvalidArguments => ErrorKind::Invalid,
            Cause::NotFound => ErrorKind::NotFound,
            Cause::Busy => ErrorKind::Busy,
            Cause::OutcomeUnknown => ErrorKind::OutcomeUnknown,
            _ => ErrorKind::Failed,
        };
        Self { kind, message: failure.message, code: failure.code }
    }
}

impl From<control_store::Error> for CallError {
    fn from(error: control_store::Error) -> Self {
        let invalid = matches!(error, control_store::Error::Limit(_));
        Self::new(if invalid { ErrorKind::Invalid } else { ErrorKind::StoreUnavailable }, error.to_string())
    }
}
