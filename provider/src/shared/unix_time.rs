//! Times of the game clock in the form that records store.

use std::time::SystemTime;

/// Returns the milliseconds since 1970, or 0 before that.
pub(crate) fn unix_millis(time: SystemTime) -> u64 {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
