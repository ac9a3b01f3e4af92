//! The encoded outcome of a call.

use base::TypeId;
use bytes::Bytes;
use net::link::Link;
use net::outbox::NotQueued;
use wire::code::{self, Code};
use wire::hello::Refusal;

use crate::shared::common::Common;
use crate::shared::error::{Error, Result};

/// An encoded result, or a refusal.
pub(super) type Outcome = Result<Bytes, Refusal>;

/// Queues a response without flushing.
pub(super) fn push(link: &Link, call: u64, outcome: &Outcome) -> Result<(), NotQueued> {
    match outcome {
        Ok(bytes) => link.queue_reply(call, bytes),
        Err(refusal) => link.queue_refusal(call, refusal),
    }
}

/// Hashes method and arguments, to detect one request id used for two different requests.
pub(super) fn digest(method: TypeId, body: &[u8]) -> u64 {
    base::hash::wide(body) as u64 ^ base::hash::mix(method.0 as u64)
}

/// A refusal with one of the framework's codes.
pub(super) fn refusal(code: &Code, text: impl Into<String>) -> Refusal {
    net::link::refusal(code, text)
}

/// Converts an error to a refusal. A game's code is preserved.
pub(super) fn to_refusal(common: &Common, method: &str, error: &Error) -> Refusal {
    common.metrics.errors.add(1);
    tracing::debug!(method, %error, "redirect call failed");
    match error {
        Error::Game { code, text } => Refusal { game: *code, ..refusal(&code::EXCEPTION, text) },
        Error::Framework { code, text } => refusal(code, text),
        Error::Start(_) => refusal(&code::EXCEPTION, error.to_string()),
    }
}
