//! The time that game rules read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// The system's wall clock plus an offset, which a test advances. Clones share the offset. Leases, timeouts
/// and ownership never depend on it.
#[derive(Debug, Clone, Default)]
pub struct GameClock {
    offset_micros: Arc<AtomicU64>,
    advanced: Arc<Notify>,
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
        self.advanced.notify_waiters();
    }

    /// Returns how far the game time is ahead of the wall clock.
    #[doc(hidden)]
    pub fn offset(&self) -> Duration {
        Duration::from_micros(self.offset_micros.load(Ordering::SeqCst))
    }

    /// Returns whether the game time is ahead of the wall clock.
    pub(crate) fn is_advanced(&self) -> bool {
        self.offset_micros.load(Ordering::SeqCst) > 0
    }

    /// Completes at the first [`advance`](Self::advance) after this call.
    #[doc(hidden)]
    pub fn advanced(&self) -> Notified<'_> {
        self.advanced.notified()
    }

    pub(crate) fn unix_micros(&self) -> u64 {
        node::clock::unix_micros().saturating_add(self.offset_micros.load(Ordering::SeqCst))
    }
}
