//! Samples the delay between a host and its players, and thins out the states while replies are late. A state costs
//! a gateway one write per viewer, so states are most of its load.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use node::lock::Mutex;
use tokio::time::Instant;
use wire::arena::message::BASELINE_AGE_MAX;

use super::{Connection, Shared};
use crate::config::duration;
use crate::shared::load::{ALL_STATES, upper_quartile};
use crate::view::Viewer;

/// A client acknowledges a state about this often.
const INTERVAL: Duration = Duration::from_millis(250);
/// The lag of fewer players is ignored, because their own networks may cause it. The states of fewer viewers cost too
/// little to be worth skipping.
const PLAYERS_MIN: usize = 100;
/// A gateway delay counts once this many probes in a row have met it, so that one stalled gateway of several does not.
const PROBES: usize = 8;
/// Clients can feign lag, so it counts only up to this multiple of the longest delay of a probe.
const LAG_PER_PROBE_MAX: u32 = 8;
/// States are thinned out from this fraction of `tick_delay_max`.
const THINNING_DIVISOR: u32 = 4;
/// The percentage points that the share of states regains per interval.
const SHARE_STEP: u32 = 3;
/// Long enough for the share to rise from its minimum to a half.
const QUEUED_SAMPLES: u32 = 16;

pub(crate) async fn watch(shared: Arc<Shared>) {
    let limit = duration(shared.config.tick_delay_max);
    let gap_max = duration(shared.config.state_gap_max);
    let mut period = shared.game.timing.period();
    let mut thinning = Thinning::new(period, gap_max);
    let mut probes = Probes::default();
    let mut previous_lag = Duration::ZERO;
    for round in 0..u64::MAX {
        let due = Instant::now() + INTERVAL;
        tokio::time::sleep_until(due).await;
        // This task waits for a thread as a tick does, but not for the storage.
        let thread_delay = due.elapsed();
        let mut members: Vec<_> = shared.inboxes().iter().flat_map(|(_, inbox)| inbox.members()).collect();
        members.retain(|member| !member.is_closed.load(Ordering::Relaxed));
        let players = members.iter().filter(|member| member.viewer != Viewer::Spectator);
        let lag = upper_quartile(players.map(|player| player.lag.lock().take()).collect(), PLAYERS_MIN);
        // A single stall must not close the host.
        let lasting_lag = lag.min(std::mem::replace(&mut previous_lag, lag));
        let confirmed_lag = lasting_lag.min(probes.longest_delay() * LAG_PER_PROBE_MAX);
        // A shorter delay may be due to the different distances of the gateways.
        let gateway_delay = Some(probes.delay()).filter(|delay| *delay > limit).unwrap_or_default();
        let path_delay = confirmed_lag.max(gateway_delay);
        *shared.load.path_delay.lock() = path_delay;
        match (base::hash::mix(round) as usize).checked_rem(members.len()) {
            Some(chosen) => probes.send(&shared, &members[chosen].connection, limit),
            None => probes = Probes::default(),
        }
        let current_period = shared.allocator.limits().game.timing.period();
        if current_period != std::mem::replace(&mut period, current_period) {
            thinning = Thinning::new(period, gap_max);
        }
        let delay = shared.reply_delay();
        let threshold = limit / THINNING_DIVISOR;
        thinning.update(match members.len() >= PLAYERS_MIN && delay > threshold {
            false => Replies::OnTime,
            true if path_delay + thread_delay > threshold / 4 => Replies::Queued,
            true => Replies::SlowTicks,
        });
        shared.load.state_share.store(thinning.share, Ordering::Relaxed);
        shared.load.is_saturated.store(thinning.is_saturated(), Ordering::Relaxed);
        shared.stats.reply_delay.set(delay);

        if members.is_empty() && delay.is_zero() && thinning.share == ALL_STATES {
            shared.until_hosting().await;
        }
    }
}

/// Round trips to the gateways of randomly chosen viewers.
#[derive(Default)]
struct Probes {
    /// Oldest first.
    latest: VecDeque<Arc<Probe>>,
    /// The shortest round trip so far. It is due to distance, not to load.
    round_trip_min: Arc<Mutex<Option<Duration>>>,
}

struct Probe {
    began: Instant,
    took: OnceLock<Duration>,
}

impl Probe {
    fn elapsed(&self) -> Duration {
        self.took.get().copied().unwrap_or(self.began.elapsed())
    }
}

impl Probes {
    /// Sends a probe, unless the last one is younger than `spacing`. An unanswered one has then exceeded that.
    fn send(&mut self, shared: &Arc<Shared>, through: &Connection, spacing: Duration) {
        if self.latest.back().is_some_and(|last| last.began.elapsed() < spacing) {
            return;
        }
        let known = self.round_trip();
        if self.latest.len() == PROBES {
            self.latest.pop_front();
        }
        let probe = Arc::new(Probe { began: Instant::now(), took: OnceLock::new() });
        self.latest.push_back(probe.clone());
        let host = shared.clone();
        let round_trip_min = self.round_trip_min.clone();
        let connections = vec![through.clone()];
        shared.spawn(async move {
            // The query waits behind the states and the inputs of its link. On a full link it fails at once, which
            // must not count as a recovery.
            let has_failed = !host.env.absent(connections).await.is_empty();
            let took = probe.began.elapsed();
            if !has_failed {
                let mut min = round_trip_min.lock();
                *min = Some(min.map_or(took, |min| min.min(took)));
            }
            probe.took.get_or_init(|| if has_failed { took.max(known) } else { took });
        });
    }

    /// Returns the delay that all the latest probes have met.
    fn delay(&self) -> Duration {
        self.round_trip().saturating_sub(self.round_trip_min.lock().unwrap_or_default())
    }

    fn longest_delay(&self) -> Duration {
        let longest = self.latest.iter().map(|probe| probe.elapsed()).max().unwrap_or_default();
        longest.saturating_sub(self.round_trip_min.lock().unwrap_or_default())
    }

    /// Returns the shortest of the latest round trips. The newest probe counts only once it is answered.
    fn round_trip(&self) -> Duration {
        let Some(newest) = self.latest.get(PROBES - 1) else { return Duration::ZERO };
        let older = self.latest.range(..PROBES - 1).map(|probe| probe.elapsed());
        older.chain(newest.took.get().copied()).min().unwrap_or_default()
    }
}

/// Whether replies are late, and why.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replies {
    OnTime,
    /// A slow storage causes this at any load.
    SlowTicks,
    /// They wait for a thread, or between the host and its players.
    Queued,
}

/// The share of states: it falls by a factor, and rises in steps.
struct Thinning {
    share: u32,
    share_min: u32,
    was_late: bool,
    /// The samples for which queued replies still count as the cause of the thinning.
    queued_samples: u32,
}

impl Thinning {
    fn new(period: Duration, gap_max: Duration) -> Self {
        // A longer gap would outlast the baselines, and full states would replace the deltas.
        let ticks = (gap_max.as_nanos() / period.as_nanos()).clamp(1, (BASELINE_AGE_MAX / 8).into());
        let share_min = ALL_STATES.div_ceil(ticks as u32);
        Self { share: ALL_STATES, share_min, was_late: false, queued_samples: 0 }
    }

    fn update(&mut self, replies: Replies) {
        let was_late = std::mem::replace(&mut self.was_late, replies != Replies::OnTime);
        if replies == Replies::OnTime {
            self.share = (self.share + SHARE_STEP).min(ALL_STATES);
        } else if was_late || self.share < ALL_STATES {
            self.share = (self.share * 3 / 4).max(self.share_min);
        }
        self.queued_samples = match replies {
            Replies::Queued => QUEUED_SAMPLES,
            Replies::OnTime | Replies::SlowTicks => self.queued_samples.saturating_sub(1),
        };
    }

    /// Returns whether more matches would use up the reserve. Thinning hides the delay until then.
    fn is_saturated(&self) -> bool {
        self.share <= ALL_STATES / 2 && self.queued_samples > 0
    }
}

#[cfg(test)]
mod tests {
    use super::Replies::{OnTime, Queued, SlowTicks};
    use super::*;

    /// Returns the share and the saturation after each run of equal samples.
    fn after<const N: usize>(gap_max_ms: u64, runs: [(u32, Replies); N]) -> [(u32, bool); N] {
        let mut thinning = Thinning::new(Duration::from_millis(50), Duration::from_millis(gap_max_ms));
        runs.map(|(count, replies)| {
            (0..count).for_each(|_| thinning.update(replies));
            (thinning.share, thinning.is_saturated())
        })
    }

    #[test]
    fn lasting_queues_thin_states_and_then_saturate() {
        assert_eq!(
            after(200, [(1, Queued), (1, Queued), (9, Queued), (1, OnTime), (24, OnTime)]),
            [(100, false), (75, false), (25, true), (28, true), (100, false)]
        );
    }

    #[test]
    fn slow_storage_alone_does_not_saturate() {
        assert_eq!(
            after(200, [(9, SlowTicks), (1, Queued), (20, SlowTicks)]).map(|it| it.1),
            [false, true, false]
        );
    }

    #[test]
    fn gap_of_zero_keeps_every_state() {
        assert_eq!(after(0, [(9, Queued)]), [(100, false)]);
    }
}
