//! The bytes of the `State` messages that players receive, and of full states of the same ticks.

use std::sync::Arc;

use anyhow::{Result, ensure};
use linkstead::client::arena::message::State;
use linkstead::client::arena::{MatchClient, MatchState, delta};
use prost::Message;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::Options;
use super::players::Watch;
use super::trial::{Setup, Trial};
use crate::records::Storage;

const WORKLOAD: &str = "deltas";
const MATCHES: u32 = 20;
const RATIO_MAX: f64 = 0.2;

/// One player's sample of states.
#[derive(Default)]
pub struct Sizes {
    /// The client's count of states and of their bytes at the previous call.
    previous: (u64, u64),
    sample: Sample,
}

#[derive(Default)]
struct Sample {
    states: u64,
    received_bytes: u64,
    full_bytes: u64,
}

impl Sizes {
    /// Adds a state if it is the only one since the previous call, because only then is its size known.
    pub fn add(&mut self, game: &MatchClient, state: &Arc<MatchState>) {
        let stats = game.stats();
        let now = (stats.full_states + stats.delta_states, stats.full_bytes + stats.delta_bytes);
        let previous = std::mem::replace(&mut self.previous, now);
        if now.0 == previous.0 + 1 && game.state().is_some_and(|newest| Arc::ptr_eq(&newest, state)) {
            self.sample.states += 1;
            self.sample.received_bytes += now.1 - previous.1;
            self.sample.full_bytes += full_bytes(game.match_id(), state);
        }
    }
}

/// Returns the size of the message that a player without a baseline would have received.
fn full_bytes(match_id: u64, state: &MatchState) -> u64 {
    let MatchState { epoch, tick, predicted, .. } = *state;
    let mut changes = Vec::new();
    delta::encode(std::iter::empty(), state.entities.iter(), &mut changes);
    State { match_id, epoch, tick, predicted, changes: changes.into(), ..State::default() }.encoded_len()
        as u64
}

pub async fn run(options: &Options) -> Result<()> {
    let setup =
        Setup { storage: Storage::Redb, hosts: 1, watch: Watch::Sizes, ..Setup::new(options, MATCHES) };
    let trial = Trial::start(options, setup).await?;
    let (_warm_up, began) = (take(&trial), Instant::now());
    sleep(options.seconds).await;
    let (Sample { states, received_bytes, full_bytes }, period) = (take(&trial), began..Instant::now());
    ensure!(states > 0, "failed to sample a state: the players are overloaded; lower --matches");
    let ratio = received_bytes as f64 / full_bytes as f64;
    let figures = json!({
        "delta_ratio": ratio,
        "sampled_states": states,
        "received_bytes_per_state": received_bytes / states,
        "full_bytes_per_state": full_bytes / states,
    });
    let outcome = trial.finish().await?;
    outcome.print(options, [WORKLOAD, setup.commit], outcome.inputs(&period)?, figures)?;
    options.at_most(WORKLOAD, "delta_ratio", ratio, RATIO_MAX);
    Ok(())
}

/// Returns the sum of the players' samples, and empties them.
fn take(trial: &Trial) -> Sample {
    let mut sum = Sample::default();
    for player in &trial.players.all {
        let sample = std::mem::take(&mut player.log.lock().sizes.sample);
        sum.states += sample.states;
        sum.received_bytes += sample.received_bytes;
        sum.full_bytes += sample.full_bytes;
    }
    sum
}
