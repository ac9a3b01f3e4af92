//! A player's schedule of inputs and its validation of states, which are the same for every server.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::bots::Random;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::connection::{Connection, State};
use super::game::{Pawn, STEPS};

/// It varies, so that a player's inputs do not all fall into the same phase of a tick.
const INPUT_GAP: Range<Duration> = Duration::from_millis(180)..Duration::from_millis(220);
/// The floor sends its first state when all players have joined.
const FIRST_STATE_TIMEOUT: Duration = Duration::from_secs(30);
const INPUT_TIMEOUT: Duration = Duration::from_secs(5);

pub type SharedTally = Arc<Mutex<Tally>>;

/// The counts of all players. Bytes are the payloads of WebSocket messages.
#[derive(Default)]
pub struct Tally {
    pub states: u64,
    pub inputs: u64,
    /// The received WebSocket messages.
    pub messages: u64,
    pub received_bytes: usize,
    pub sent_bytes: usize,
    /// For each input, the time from when it was due until the first state that has it.
    pub latencies: Vec<Duration>,
}

/// An input that no state has shown yet.
struct Pending {
    due: Instant,
    heading: u8,
}

/// Plays until `stop` is cancelled and a state has shown the last input. Fails at a wrong or missing state.
pub async fn play(
    mut connection: Connection,
    mut random: Random,
    tally: SharedTally,
    stop: CancellationToken,
) -> Result<()> {
    let first = timeout(FIRST_STATE_TIMEOUT, connection.receive()).await;
    let mut last = first.context("timed out waiting for the first state")??;
    let mut pending = VecDeque::<Pending>::new();
    let mut due = Instant::now() + random.duration(&(Duration::ZERO..INPUT_GAP.end));

    while !stop.is_cancelled() || !pending.is_empty() {
        if let Ok(state) = timeout_at(due, connection.receive()).await {
            let state = state?;
            check_succession(&last, &state)?;
            let latencies = confirm(&mut pending, last.own, state.own)?;

            let mut tally = tally.lock();
            tally.states += state.received - last.received;
            tally.latencies.extend(latencies);
            last = state;
            continue;
        }

        let is_lost = pending.front().is_some_and(|input| input.due.elapsed() > INPUT_TIMEOUT);
        ensure!(!is_lost, "no state has shown an input within {INPUT_TIMEOUT:?}");

        if !stop.is_cancelled() {
            let heading = random.below(STEPS.len() as u64) as u8;
            connection.send(heading).await?;
            pending.push_back(Pending { due, heading });
            tally.lock().inputs += 1;
        }
        due += random.duration(&INPUT_GAP);
    }
    Ok(())
}

/// Validates that no tick has had two states, and that every pawn has made the step of its heading. A late match
/// skips states, which the trial limits.
fn check_succession(last: &State, next: &State) -> Result<()> {
    let states = next.received - last.received;
    ensure!(
        next.tick >= last.tick + states,
        "a state is repeated: {states} arrived from tick {} to tick {}",
        last.tick,
        next.tick
    );

    // The headings of the states that were skipped are unknown.
    if next.tick > last.tick + 1 {
        return Ok(());
    }

    for (old, new) in last.pawns.iter().zip(&next.pawns) {
        let expected = Pawn { x: old.x, y: old.y, ..*new }.moved();
        ensure!(*new == expected, "tick {} has {new:?} in place of {expected:?}", next.tick);
    }
    Ok(())
}

/// Removes the inputs that the player's pawn newly shows, and returns their latencies.
fn confirm(pending: &mut VecDeque<Pending>, old: Pawn, new: Pawn) -> Result<Vec<Duration>> {
    let applied = new.inputs.checked_sub(old.inputs).context("a state has undone an input")? as usize;
    ensure!(applied <= pending.len(), "a state has more inputs than the player has sent");

    let heading = pending.range(..applied).last().map_or(old.heading, |input| input.heading.into());
    ensure!(new.heading == heading, "a state has the heading {} in place of {heading}", new.heading);

    Ok(pending.drain(..applied).map(|input| input.due.elapsed()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_states_and_missing_moves_are_errors() {
        let state = |tick, received, pawn| State { tick, received, own: pawn, pawns: vec![pawn] };
        let pawn = Pawn::default();
        let last = state(7, 1, pawn);

        assert!(check_succession(&last, &state(8, 2, pawn.moved())).is_ok());
        assert!(check_succession(&last, &state(7, 2, pawn)).is_err());
        assert!(check_succession(&last, &state(8, 2, pawn)).is_err());
    }

    #[test]
    fn wrong_and_repeated_inputs_are_errors() {
        let latencies = |heading, inputs| {
            let mut pending = VecDeque::from([Pending { due: Instant::now(), heading: 2 }]);
            confirm(&mut pending, Pawn::default(), Pawn { heading, inputs, ..Pawn::default() })
        };

        assert_eq!(latencies(2, 1).unwrap().len(), 1);
        assert!(latencies(3, 1).is_err());
        assert!(latencies(2, 2).is_err());
    }
}
