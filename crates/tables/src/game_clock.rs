//! The time that game rules read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

/// The system's wall clock plus an offset, which a test advances. Clones share the offset. Leases, timeouts
/// and ownership never depend on it.
#[derive(Debug, Clone, Default)]
pub struct GameClock {
    offset_micros: Arc<AtomicU64>,
}

impl GameClock {
    /// Returns the game time.
    pub fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_micros(self.unix_micros())
    }

    /// Moves the game time forward.
    pub fn advance(&self, by: Duration) {
        let by = u64::try_from(by.as_micros()).unwrap_or(u64::MAX);
        self.offset_micros.update(Ordering::SeqCst, Ordering::SeqCst, |offset| offset.saturating_add(by));
    }

    pub(crate) fn unix_micros(&self) -> u64 {
        node::clock::unix_micros().saturating_add(self.offset_micros.load(Ordering::SeqCst))
    }
}
