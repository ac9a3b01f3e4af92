//! Removals that are due because the game clock was advanced. The sweeper counts real time only, and nothing
//! here runs until the game clock differs from the wall clock.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Delayed;
use super::run::PAGE;
use crate::error::Error;

/// Minimum pause between two passes. Later passes find the deadlines that real time reaches.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// A pause is at least this many times as long as the pass before it.
const PAUSE_FACTOR: u32 = 10;

impl Delayed {
    /// Follows the game clock until the future is dropped.
    pub async fn follow_game_clock(self: Arc<Self>) {
        self.game_clock_set.notified().await;
        let Some(clock) = self.cache_handle.game_clock.get() else { return };
        loop {
            let advanced = clock.advanced();
            if !clock.is_advanced() {
                advanced.await;
                continue;
            }
            let began = self.cache_handle.now();
            if let Err(error) = self.remove_due().await {
                tracing::debug!(%error, "failed to remove the records that are due by the game clock; retrying");
            }
            let took = Duration::from(self.cache_handle.now().since(began));
            // Either outcome starts the next pass.
            let _ = tokio::time::timeout(PAUSE_MIN.max(took * PAUSE_FACTOR), advanced).await;
        }
    }

    /// Removes the records whose deadline the advanced game clock has reached.
    pub async fn remove_due(&self) -> Result<(), Error> {
        let Some(clock) = self.cache_handle.game_clock.get().filter(|clock| clock.is_advanced()) else {
            return Ok(());
        };
        let (now, mut from) = (clock.unix_micros(), Bound::Unbounded);
        loop {
            let page = self.due.scan((from, Bound::Unbounded), PAGE).await?;
            let Some((last, _)) = page.last() else { return Ok(()) };
            from = Bound::Excluded(*last);
            for (key, what) in page.iter().filter(|(_, what)| what.is_reached(now)) {
                let removed = self.remove_one(self.row(*key, what), Some(now)).await?;
                self.removed_by_game_clock.fetch_add(u64::from(removed), Ordering::Relaxed);
            }
        }
    }
}
