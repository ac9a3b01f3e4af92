//! Decoded states, and the baselines that later deltas may refer to.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use prost::{DecodeError, Message};

use super::delta::{self, Entities};
use super::message::{BASELINE_AGE_MAX, State};
use super::timed::TimedState;

/// The part of a match that this client may see after one tick.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MatchState {
    /// The number of the match's owner. A newer epoch may repeat ticks.
    pub epoch: u64,
    /// The tick, from 1.
    pub tick: u64,
    /// The tick is not durable yet, so a crash may undo it.
    pub predicted: bool,
    /// The encoded entities by id.
    pub entities: Entities,
    /// The sequence number of this player's last input that the state includes, accepted or rejected.
    pub processed: u64,
    /// The clock of an event-driven match when the state was sent; otherwise zero.
    pub elapsed: Duration,
}

impl MatchState {
    /// Decodes one entity. Returns `None` if the state has none with this id.
    pub fn entity<E: Message + Default>(&self, id: u32) -> Option<Result<E, DecodeError>> {
        self.entities.get(id).map(E::decode)
    }

    /// Decodes all entities, by ascending id.
    ///
    /// # Errors
    ///
    /// Fails if one is not an `E`.
    pub fn decode<E: Message + Default>(&self) -> Result<Vec<(u32, E)>, DecodeError> {
        self.entities.iter().map(|(id, bytes)| Ok((id, E::decode(bytes)?))).collect()
    }
}

/// The recent states of one epoch, oldest first.
#[derive(Debug, Default)]
pub(super) struct Baselines(VecDeque<Arc<MatchState>>);

impl Baselines {
    pub fn newest(&self) -> Option<&Arc<MatchState>> {
        self.0.back()
    }

    /// Returns the epoch and tick of the newest state, or zeros.
    pub fn position(&self) -> (u64, u64) {
        self.newest().map_or((0, 0), |state| (state.epoch, state.tick))
    }

    /// Replaces the newest state's time.
    pub fn set_elapsed(&mut self, elapsed: Duration) {
        if let Some(newest) = self.0.back_mut() {
            Arc::make_mut(newest).elapsed = elapsed;
        }
    }

    /// Adds a state that follows the newest. Returns false if its baseline is missing or its delta is malformed.
    pub fn add(&mut self, timed: &TimedState) -> bool {
        let TimedState { ref state, processed, elapsed_ms, .. } = *timed;
        let State { epoch, tick, age, predicted, .. } = *state;
        let baseline = |old: &&Arc<MatchState>| old.epoch == epoch && tick.checked_sub(age) == Some(old.tick);
        let (old, oldest) = match self.0.iter().find(baseline) {
            _ if age == 0 => (&Entities::default(), 0),
            Some(old) => (&old.entities, old.tick),
            None => return false,
        };
        let Ok(entities) = delta::apply(old, &state.changes) else { return false };
        // The server's baseline only moves forwards.
        let oldest = oldest.max(tick.saturating_sub(BASELINE_AGE_MAX));
        while self.0.front().is_some_and(|old| old.epoch != epoch || old.tick < oldest) {
            self.0.pop_front();
        }
        let elapsed = Duration::from_millis(elapsed_ms);
        self.0.push_back(Arc::new(MatchState { epoch, tick, predicted, entities, processed, elapsed }));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_usable_baselines_are_retained() {
        let mut baselines = Baselines::default();
        let mut add = |epoch, tick, age| {
            (baselines.add(&State { epoch, tick, age, ..State::default() }.into()), baselines.0.len())
        };
        assert!((1..=200).all(|tick| add(1, tick, 0).0));
        assert_eq!(add(1, 201, BASELINE_AGE_MAX), (true, 65));
        assert_eq!(add(1, 202, 2), (true, 3));
        assert_eq!(add(1, 203, 4), (false, 3));
        assert_eq!(add(1, 203, u64::MAX), (false, 3));
        assert_eq!(add(2, 203, 1), (false, 3));
        assert_eq!(add(2, 150, 0), (true, 1));
    }
}
