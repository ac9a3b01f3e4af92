//! A host's reply delay, which decides its share of sent states and whether it takes new matches. The delay is that
//! of its ticks plus that of the path to the players. `host/congestion.rs` takes the samples.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use node::lock::Mutex;
use tokio::time::Instant;

use super::Shared;

/// The share of states, in percent, at which none is skipped.
pub(crate) const ALL_STATES: u32 = 100;

pub(crate) struct Load {
    /// The time that messages spend in queues between the matches and their players.
    pub path_delay: Mutex<Duration>,
    /// The percentage of the ticks whose states a viewer receives.
    pub state_share: AtomicU32,
    /// Busy threads or queues on the path make this host skip at least half of its states.
    pub is_saturated: AtomicBool,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            path_delay: Mutex::default(),
            state_share: AtomicU32::new(ALL_STATES),
            is_saturated: AtomicBool::new(false),
        }
    }
}

impl Shared {
    /// Returns the time by which a quarter of the replies are late, beyond the wait for their tick.
    pub fn reply_delay(&self) -> Duration {
        let now = Instant::now();
        let ticks = self.matches.lock().values().filter_map(|inbox| inbox.tick_delay(now)).collect();
        upper_quartile(ticks, 1) + *self.load.path_delay.lock()
    }

    pub fn state_share(&self) -> u32 {
        self.load.state_share.load(Ordering::Relaxed)
    }
}

/// Returns the delay that a quarter of `delays` reach, and at least `count_min` of them. That must not be 0.
pub(crate) fn upper_quartile(mut delays: Vec<Duration>, count_min: usize) -> Duration {
    let rank = delays.len().checked_sub(delays.len().div_ceil(4).max(count_min));
    rank.map_or(Duration::ZERO, |rank| *delays.select_nth_unstable(rank).1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quartile_needs_a_quarter_and_the_minimum_count() {
        let quartile =
            |count, min| upper_quartile((1..=count).map(Duration::from_secs).collect(), min).as_secs();
        assert_eq!(
            [quartile(0, 1), quartile(4, 1), quartile(5, 1), quartile(8, 5), quartile(4, 5)],
            [0, 4, 4, 4, 0]
        );
    }
}
