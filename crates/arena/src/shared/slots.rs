//! The host's loop: the matches of a slot tick at one instant, commit together, and send together.
//!
//! Each match still simulates in a task of its own. Further threads therefore join in only while a round has work left,
//! and a match that blocks its thread holds no other one back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use node::lock::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

use super::Shared;
use crate::storage::Pending;

/// The phase of each slot, in quarters of a period. Further slots spread the load of the storage and the gateways.
const PHASES: [u64; 4] = [0, 2, 1, 3];
/// A smaller match costs the storage as much.
const SEATS_MIN: usize = 8;
/// A match with costly rules counts as more seats, so that a slot of the default size simulates for about 5 ms.
const COST_PER_SEAT: Duration = Duration::from_micros(8);
/// A round waits this long for its matches, both before and after the commit. The later ones go on alone.
const WAIT_MAX: Duration = Duration::from_millis(5);

#[derive(Default)]
pub(super) struct Slots(Mutex<[Slot; PHASES.len()]>);

#[derive(Default)]
struct Slot {
    seats: usize,
    /// The next round for each period. The matches of a type have several after a release has changed its tick rate.
    next: BTreeMap<Duration, Arc<Round>>,
}

/// A match's place in a slot.
pub(crate) struct Place {
    shared: Arc<Shared>,
    period: Duration,
    slot: usize,
    seats: usize,
}

/// One tick of a slot.
struct Round {
    shared: Arc<Shared>,
    due: Instant,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    phase: Phase,
    /// Each with whether it is slow.
    waiting: Vec<(oneshot::Sender<Option<Turn>>, bool)>,
    simulating: usize,
    writes: Vec<Pending>,
    /// The matches that have added a write, and have not sent yet.
    committing: usize,
}

#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    #[default]
    Waiting,
    Simulating,
    Committing,
    Ended,
}

/// A match's part in a round. The match queues its messages, and they are sent after it has dropped this.
pub(crate) struct Turn {
    round: Arc<Round>,
    has_write: bool,
}

impl Shared {
    pub fn take_place(self: &Arc<Self>, period: Duration, seats: usize) -> Place {
        let seats = seats.max(SEATS_MIN);
        let mut slots = self.slots.0.lock();
        let slot = best_slot(&*slots, seats, self.config.slot_seats as usize);

        slots[slot].seats += seats;
        Place { shared: self.clone(), period, slot, seats }
    }

    /// Returns the next instant with this phase.
    pub fn next_tick(&self, period: Duration, phase: u64) -> Instant {
        let now = Instant::now();
        let offset = period * (phase % PHASES.len() as u64) as u32 / PHASES.len() as u32;
        let into_period =
            (now.saturating_duration_since(self.origin) + offset).as_nanos() % period.as_nanos();
        now + period - Duration::from_nanos(into_period as u64)
    }

    /// Returns the number of whole periods from this host's start to an instant.
    pub fn periods_until(&self, period: Duration, due: Instant) -> u64 {
        (due.saturating_duration_since(self.origin).as_nanos() / period.as_nanos()) as u64
    }
}

/// Returns the first slot with room, or else the emptiest.
fn best_slot(slots: &[Slot], seats: usize, seats_max: usize) -> usize {
    let with_room = slots.iter().position(|it| it.seats + seats <= seats_max);
    with_room.or_else(|| (0..slots.len()).min_by_key(|at| slots[*at].seats)).unwrap_or_default()
}

impl Place {
    /// Counts the match by the cost of its ticks, and moves it from an overfull slot to one that is clearly emptier.
    pub fn weigh(&mut self, seats: usize, cost: Duration) {
        let seats_max = self.shared.config.slot_seats as usize;
        let by_cost = (cost.as_micros() / COST_PER_SEAT.as_micros()).min(seats_max as u128) as usize;
        let seats = seats.max(SEATS_MIN).max(by_cost);

        let mut slots = self.shared.slots.0.lock();
        slots[self.slot].seats -= std::mem::replace(&mut self.seats, seats);
        let others = slots[self.slot].seats;
        let best = best_slot(&*slots, seats, seats_max);
        if others + seats > seats_max && slots[best].seats + seats / 2 < others {
            self.slot = best;
        }
        slots[self.slot].seats += seats;
    }

    pub fn phase(&self) -> u64 {
        PHASES[self.slot]
    }

    /// Waits for a tick. An overdue match gets no turn, and neither does a slow one, which starts after the others.
    pub async fn await_turn(&self, due: Instant, is_slow: bool) -> Option<Turn> {
        if due <= Instant::now() {
            // Nothing else makes it wait, and the tasks that it has woken, such as the committer, wait for its thread.
            tokio::task::yield_now().await;
            return None;
        }

        let (sender, turn) = oneshot::channel();
        {
            let round = self.round_at(due);
            let mut state = round.state.lock();
            if state.phase != Phase::Waiting {
                return None;
            }
            state.waiting.push((sender, is_slow));
        }
        turn.await.ok().flatten()
    }

    fn round_at(&self, due: Instant) -> Arc<Round> {
        let mut slots = self.shared.slots.0.lock();
        let next = &mut slots[self.slot].next;
        if let Some(round) = next.get(&self.period).filter(|round| round.due == due) {
            return round.clone();
        }

        let shared = self.shared.clone();
        let round = Arc::new(Round { shared, due, state: Mutex::default(), changed: Notify::new() });
        let earlier = next.insert(self.period, round.clone());
        drop(slots);
        drop(earlier);

        self.shared.spawn(round.clone().run());
        round
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut slots = self.shared.slots.0.lock();
        let slot = &mut slots[self.slot];
        slot.seats -= self.seats;

        // The round would keep the host alive.
        let last = (slot.seats == 0).then(|| std::mem::take(&mut slot.next));
        drop(slots);
        drop(last);
    }
}

impl Round {
    async fn run(self: Arc<Self>) {
        sleep_until(self.due).await;
        let slow = self.start_matches();
        let _ = timeout(WAIT_MAX, self.until(|state| state.simulating == 0)).await;

        let (writes, committing) = {
            let mut state = self.state.lock();
            state.phase = Phase::Committing;
            (std::mem::take(&mut state.writes), state.committing)
        };
        self.shared.env.flush();
        if !writes.is_empty() {
            self.shared.store.storage.submit(writes).await;
        }
        // Without its sender, a match goes on alone.
        drop(slow);

        if committing > 0 {
            self.until(|state| state.committing < committing).await;
            let _ = timeout(WAIT_MAX, self.until(|state| state.committing == 0)).await;
            self.state.lock().phase = Phase::Ended;
            self.shared.env.flush();
        }
    }

    /// Returns the senders of the slow matches.
    fn start_matches(self: &Arc<Self>) -> Vec<oneshot::Sender<Option<Turn>>> {
        let mut state = self.state.lock();
        let (slow, fast): (Vec<_>, Vec<_>) = state.waiting.drain(..).partition(|(_, is_slow)| *is_slow);
        state.phase = Phase::Simulating;
        state.simulating = fast.len();
        drop(state);

        for (sender, _) in fast {
            // The match may have been stopped.
            drop(sender.send(Some(Turn { round: self.clone(), has_write: false })));
        }
        slow.into_iter().map(|(sender, _)| sender).collect()
    }

    async fn until(&self, holds: impl Fn(&State) -> bool) {
        while !holds(&self.state.lock()) {
            self.changed.notified().await;
        }
    }
}

impl Turn {
    /// Adds a write to the round's commit, or returns it if that has begun.
    pub fn add(&mut self, write: Pending) -> Option<Pending> {
        let mut state = self.round.state.lock();
        if state.phase != Phase::Simulating || self.has_write {
            return Some(write);
        }

        self.has_write = true;
        state.writes.push(write);
        state.committing += 1;
        state.simulating -= 1;
        if state.simulating == 0 {
            self.round.changed.notify_one();
        }
        None
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.round.state.lock();
        let (count, last_phase) = match self.has_write {
            true => (&mut state.committing, Phase::Committing),
            false => (&mut state.simulating, Phase::Simulating),
        };
        *count -= 1;
        let is_awaited = *count == 0 || self.has_write;
        let is_late = state.phase > last_phase;
        drop(state);

        if is_late {
            self.round.shared.env.flush();
        } else if is_awaited {
            self.round.changed.notify_one();
        }
    }
}
