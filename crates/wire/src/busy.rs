//! The body of a BUSY reply: how long the client should wait before it retries.
//!
//! Clients that ignore the body of a failed reply use the code's default delay.

use std::time::Duration;

use bytes::BufMut;

use crate::tagged::{Reader, Value, Writer};

/// The longest retry time that is sent or accepted.
pub const RETRY_MAX: Duration = Duration::from_secs(60);

const RETRY_MS_FIELD: u32 = 2;

/// Encodes the body. The time is sent in milliseconds, from 1 ms to [`RETRY_MAX`].
pub fn encode_retry(after: Duration, out: &mut impl BufMut) {
    let mut writer = Writer::new(out);
    writer.integer(RETRY_MS_FIELD, after.min(RETRY_MAX).as_millis().max(1) as i64);
    writer.end();
}

/// Returns the retry time in the body of a failed reply, if it has one.
pub fn decode_retry(body: &[u8]) -> Option<Duration> {
    let mut reader = Reader::new(body);
    while let Some(field) = reader.field().ok()? {
        if let (RETRY_MS_FIELD, Value::Integer(ms @ 1..)) = field {
            return Some(Duration::from_millis(ms.unsigned_abs()).min(RETRY_MAX));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_time_round_trips_within_its_limits() {
        for (sent, received) in [(0, 1), (250, 250), (u64::MAX, 60_000)] {
            let mut body = Vec::new();
            encode_retry(Duration::from_millis(sent), &mut body);
            assert_eq!(decode_retry(&body), Some(Duration::from_millis(received)));
        }
    }

    #[test]
    fn empty_or_malformed_body_has_no_retry_time() {
        for body in [&[][..], &[0], &[0x20], &[0x20, 0xff, 0]] {
            assert_eq!(decode_retry(body), None);
        }
    }
}
