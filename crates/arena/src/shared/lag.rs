//! Estimates how long one player's messages wait in queues, from the states that it acknowledges. That covers the
//! provider's queues, the gateway and the network in both directions, and needs no clock at the client.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// Further unacknowledged states are not timed, which only lowers the estimate.
const STATES_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct Lag {
    /// The tick and the send time of each unacknowledged state.
    sent: VecDeque<(u64, Instant)>,
    /// The shortest round trip so far. It is due to distance, not to load.
    round_trip_min: Option<Duration>,
    latest: Duration,
}

impl Lag {
    pub fn sent(&mut self, now: Instant, tick: u64) {
        if self.sent.len() < STATES_MAX {
            self.sent.push_back((tick, now));
        }
    }

    /// Notes a message that the client sent while the state of `tick` was its newest.
    pub fn acknowledged(&mut self, now: Instant, tick: u64) {
        while let Some((_, at)) = self.sent.pop_front_if(|(sent, _)| *sent <= tick) {
            let round_trip = now.saturating_duration_since(at);
            self.round_trip_min = Some(self.round_trip_min.map_or(round_trip, |min| min.min(round_trip)));
        }
        // The next state had not arrived yet, so a round trip takes at least its age.
        let age = self.sent.front().map_or(Duration::ZERO, |(_, at)| now.saturating_duration_since(*at));
        self.latest = age.saturating_sub(self.round_trip_min.unwrap_or(age));
    }

    /// Returns the estimate, or zero if there was no message since the last call.
    pub fn take(&mut self) -> Duration {
        std::mem::take(&mut self.latest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// States leave every 50 ms, and the unloaded round trip takes 300 ms.
    #[test]
    fn queueing_counts_but_distance_does_not() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let mut lag = Lag::default();
        (1..=40).for_each(|tick| lag.sent(at(tick * 50), tick));
        let estimates = [(340, 0), (350, 1), (549, 4), (1_000, 5), (2_300, 40)].map(|(millis, tick)| {
            lag.acknowledged(at(millis), tick);
            lag.take().as_millis()
        });
        assert_eq!(estimates, [0, 0, 0, 400, 0]);
    }
}
