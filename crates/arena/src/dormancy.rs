//! Whether a host's loops may stop polling the storage. They may while it has no work and is the only host of its match
//! type, because all new work then comes from its own transactions.

use std::time::Duration;

use net::InOrder;
use tokio::sync::watch;

/// Rounds of the heartbeat without work, after which a host is idle. Every loop has polled again by then.
const IDLE_ROUNDS: u32 = 25;
/// The interval at which the loops of a dormant host still poll.
const POLL_INTERVAL: Duration = Duration::from_secs(300);

/// Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Dormancy(watch::Sender<State>);

#[derive(Default)]
struct State {
    rounds_without_work: u32,
    is_dormant: bool,
}

impl Dormancy {
    /// Notes that the host has work, or may have.
    pub fn wake(&self) {
        self.0.send_if_modified(|state| std::mem::take(state).is_dormant);
    }

    pub fn wake_on_commit(&self, tx: &mut tables::Tx) {
        let dormancy = self.clone();
        tx.on_commit(move || dormancy.wake());
    }

    /// Counts a round of the heartbeat.
    pub fn count_round(&self, is_alone: bool) {
        self.0.send_if_modified(|state| {
            state.rounds_without_work = IDLE_ROUNDS.min(state.rounds_without_work + 1);
            let is_dormant = is_alone && state.rounds_without_work == IDLE_ROUNDS;
            std::mem::replace(&mut state.is_dormant, is_dormant) != is_dormant
        });
    }

    /// Returns whether the host has had no work for a while, whether or not it is alone.
    pub fn is_idle(&self) -> bool {
        self.0.borrow().rounds_without_work == IDLE_ROUNDS
    }

    pub fn is_dormant(&self) -> bool {
        self.0.borrow().is_dormant
    }

    /// Waits until the host is not dormant.
    pub async fn awake(&self) {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|state| !state.is_dormant).in_order().await;
    }

    /// Waits until a loop with this interval must poll again.
    pub fn next_poll(&self, interval: Duration) -> impl Future<Output = ()> + '_ {
        node::ticker::pause(interval, POLL_INTERVAL, self.awake())
    }
}
