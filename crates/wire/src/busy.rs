//! The body of a BUSY reply: how long the client should wait before it retries.
//!
//! Clients that ignore the body of a failed reply use the code's default delay.

use std::time::Duration;

use bytes::BufMut;

use crate::tagged::{Reader, Value, Writer};

/// The longest retry time that is sent or accepted.
pub const RETRY_MAX: Duration = Duration::from_secs(60);

const RETRY_MS_FIELD: u32 = 2;

/// Hides the fields that follow from Zeze's decoders. They read `01` as the start of a parent bean and `00` as the end
/// of the bean, and ignore the rest. The [`Reader`] of every SDK skips the five bytes as a float with the id 0.
const BEAN_END: [u8; 5] = [1, 0, 0, 0, 0];

/// Encodes the body. The time is sent in milliseconds, from 1 ms to [`RETRY_MAX`].
pub fn encode_retry(after: Duration, out: &mut impl BufMut) {
    let mut writer = Writer::new(out);
    writer.integer(RETRY_MS_FIELD, after.min(RETRY_MAX).as_millis().max(1) as i64);
    writer.end();
}

/// Like [`encode_retry`], for a request whose client may decode the body as the result bean. That client reads a bean
/// without fields, and [`decode_retry`] returns the time.
pub fn encode_retry_after_bean(after: Duration, out: &mut impl BufMut) {
    out.put_slice(&BEAN_END);
    encode_retry(after, out);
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
    fn retry_time_is_found_after_an_empty_bean() {
        let mut body = Vec::new();
        encode_retry_after_bean(Duration::from_millis(250), &mut body);

        assert_eq!(body, [1, 0, 0, 0, 0, 0x20, 0x40, 0xfa, 0]);
        assert_eq!(decode_retry(&body), Some(Duration::from_millis(250)));
    }

    #[test]
    fn empty_or_malformed_body_has_no_retry_time() {
        for body in [&[][..], &[0], &[0x20], &[0x20, 0xff, 0]] {
            assert_eq!(decode_retry(body), None);
        }
    }
}
