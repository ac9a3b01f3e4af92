//! Refuses a push that a linkd would drop, so that its sender learns of that before it commits.

use std::sync::atomic::Ordering;

use wire::code;
use wire::frame::{HEADER_BYTES, PAYLOAD_BYTES_CEILING};

use super::state::Gateways;
use crate::shared::error::Error;
use crate::shared::metrics::Drop;

/// A client frame with its header.
const FRAME_BYTES_MAX: usize = HEADER_BYTES + PAYLOAD_BYTES_CEILING as usize;

/// A push whose frame exceeds a limit.
#[derive(Debug, thiserror::Error)]
#[error("failed to send a push: its frame has {bytes} bytes, and {limit} is {bytes_max}; send it in parts")]
pub(crate) struct TooLarge {
    bytes: usize,
    limit: &'static str,
    bytes_max: usize,
}

impl TooLarge {
    /// Fails a transaction whose code gets no result of the push.
    pub fn refuse(self, tx: &mut tables::Tx) {
        let why = self.log();
        tx.refuse_unsendable(why);
    }

    /// Logs and counts the pushes of a call that returns no error.
    pub fn discard(self, gateways: &Gateways, pushes: usize) {
        self.log();
        gateways.common.metrics.dropped_many(Drop::PushTooLarge, pushes as u64);
    }

    /// A client gets only the code, and the log of a failed request omits this one.
    fn log(self) -> String {
        tracing::warn!("{self}");
        self.to_string()
    }
}

impl From<TooLarge> for Error {
    fn from(error: TooLarge) -> Self {
        Self::framework(&code::LIMIT, error.log())
    }
}

/// Checks a push to single sessions, whose encoded message has this length.
pub(crate) fn check_push(message_bytes: usize) -> Result<(), TooLarge> {
    check(message_bytes, "the limit", FRAME_BYTES_MAX)
}

/// Checks a broadcast or a publish against the smallest limit that a connected linkd has reported.
pub(crate) fn check_broadcast(gateways: &Gateways, message_bytes: usize) -> Result<(), TooLarge> {
    for conn in gateways.conns.announced() {
        let bytes_max = conn.broadcast_bytes_max.load(Ordering::Relaxed);
        if bytes_max > 0 {
            check(message_bytes, "linkd.broadcast_max", bytes_max as usize)?;
        }
    }
    check_push(message_bytes)
}

fn check(message_bytes: usize, limit: &'static str, bytes_max: usize) -> Result<(), TooLarge> {
    // The payload of a push has a head of one byte.
    let bytes = HEADER_BYTES + 1 + message_bytes;
    if bytes > bytes_max { Err(TooLarge { bytes, limit, bytes_max }) } else { Ok(()) }
}
