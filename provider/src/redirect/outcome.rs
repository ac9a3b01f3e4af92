//! What comes of a call, as it travels.

use base::TypeId;
use bytes::Bytes;
use net::link::Link;
use net::outbox::NotQueued;
use wire::code::{self, Code};
use wire::hello::Refusal;

use crate::shared::common::Common;
use crate::shared::error::{Error, Result};

/// A result as it travels, or why there is none.
pub(super) type Outcome = Result<Bytes, Refusal>;

/// Puts an answer among what is sent with the batch.
pub(super) fn push(link: &Link, call: u64, outcome: &Outcome) -> Result<(), NotQueued> {
    match outcome {
        Ok(bytes) => link.queue_reply(call, bytes),
        Err(refusal) => link.queue_refusal(call, refusal),
    }
}

/// What is asked for, so that one number is never taken for two requests.
pub(super) fn digest(method: TypeId, body: &[u8]) -> u64 {
    base::hash::wide(body) as u64 ^ base::hash::mix(method.0 as u64)
}

/// A refusal with one of the framework's codes.
pub(super) fn refusal(code: &Code, text: impl Into<String>) -> Refusal {
    net::link::refusal(code, text)
}

/// An error as it travels: a game's own code as it is.
pub(super) fn told(common: &Common, method: &str, error: &Error) -> Refusal {
    common.meters.errors.add(1);
    tracing::debug!(method, %error, "a call is refused");
    match error {
        Error::Game { code, text } => Refusal { game: *code, ..refusal(&code::EXCEPTION, text) },
        Error::Framework { code, text } => refusal(code, text),
        Error::Start(_) => refusal(&code::EXCEPTION, error.to_string()),
    }
}
