//! Chooses the worker of each room, and finds the room that has killed a worker.
//!
//! After a hang, the room that was running gets a worker of its own. After a full memory it does too, and the others are
//! split in halves, since any of them may have filled it. Only a room that then kills its own worker is aborted.

use std::collections::VecDeque;
use std::num::NonZero;
use std::sync::Arc;

use linkstead::raw::RemoteError;
use linkstead::settings::Size;
use parking_lot::Mutex;

use super::supervisor::{self, START_TIME_MAX, TICK_TIME_MAX};
use super::worker::{Cause, Death, Lane, Place, Worker};
use crate::settings::Settings;

/// A worker takes further rooms up to this part of its time.
const LOAD_TO_ADMIT: f64 = 0.5;
/// Above this part, its rooms move if another worker admits them.
const LOAD_TO_LEAVE: f64 = 0.75;
/// A death makes all rooms of a worker recover at once.
const ROOMS_TO_ADMIT: usize = 256;
/// Further suspects share these workers.
const SUSPECT_WORKERS_MAX: usize = 16;
/// The oldest suspect is forgotten first.
const SUSPECTS_MAX: usize = 4_096;

#[derive(Clone)]
pub(crate) struct Options {
    pub memory_bytes_max: u64,
    /// A mistake aborts its room, so that a test fails.
    pub is_test: bool,
    /// With a debugger, one worker has all rooms, and no limit on its time.
    pub inspect_port: Option<u16>,
}

/// The workers of a process. They end with it.
pub(crate) struct Pool {
    pub(super) options: Mutex<Options>,
    /// The most workers for cheap rooms, and also for slow ones.
    cores: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    workers: Vec<Arc<Worker>>,
    last_id: u64,
    /// The lane of each room by its key.
    suspects: VecDeque<(u64, Lane)>,
}

/// A room that needs a worker.
#[derive(Clone, Copy)]
pub(super) struct Applicant {
    pub key: u64,
    pub version: u32,
    pub load: f64,
    pub is_slow: bool,
}

impl Default for Pool {
    fn default() -> Self {
        let options = Options {
            memory_bytes_max: Settings::default().room_memory_max.0,
            is_test: false,
            inspect_port: None,
        };
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self { options: Mutex::new(options), cores, state: Mutex::default() }
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.state.get_mut().workers.iter().for_each(|worker| worker.end(Cause::Unneeded));
    }
}

impl Pool {
    /// Applies to later workers. That of a debugger starts now, so that a breakpoint can precede the first room.
    pub fn configure(&self, options: Options) {
        *self.options.lock() = options;
        self.inspected(&mut self.state.lock());
    }

    pub(super) fn place(&self, room: Applicant) -> Place {
        let mut state = self.state.lock();
        loop {
            let lane = state.lane_of(room);
            let worker =
                self.inspected(&mut state).or_else(|| self.with_capacity(&mut state, lane, room.load));
            let worker =
                worker.or_else(|| state.least_loaded(lane)).unwrap_or_else(|| self.add(&mut state, lane));
            // It may have just ended.
            if let Some(place) = worker.admit(room.key, room.version, room.load) {
                return place;
            }
        }
    }

    /// Returns a place in a better worker than `current`, if there is one.
    pub(super) fn better_place(&self, room: Applicant, current: &Worker) -> Option<Place> {
        if room.is_slow && current.lane == Lane::Shared {
            return Some(self.place(room));
        }

        let is_crowded = {
            let state = current.state.lock();
            state.rooms.len() > 1 && state.load() > LOAD_TO_LEAVE
        };
        if !is_crowded || is_for_suspects(current.lane) {
            return None;
        }
        let worker = self.with_capacity(&mut self.state.lock(), current.lane, room.load)?;
        worker.admit(room.key, room.version, room.load)
    }

    /// Returns the error of one room of a dead worker, and notes where that room runs next.
    pub(super) fn blame(&self, key: u64, worker: &Worker, death: &Death) -> RemoteError {
        let what = match &death.cause {
            Cause::Hang => format!(
                "has not finished a call within {TICK_TIME_MAX:?}, or its start within {START_TIME_MAX:?}"
            ),
            Cause::Memory => {
                let limit = Size(self.options.lock().memory_bytes_max);
                format!("has filled the {limit} of game.scripts.room_memory_max")
            }
            Cause::Exit(why) => return RemoteError::Process(format!("its Node process has failed: {why}")),
            Cause::Unneeded => return RemoteError::Process("its Node process was stopped".to_owned()),
        };
        if worker.lane == Lane::Alone(key) && death.keys.len() == 1 {
            return RemoteError::Limit(format!("the room {what}, also in a Node process of its own"));
        }

        if let Some(lane) = suspect_lane(key, worker.id, death) {
            let suspects = &mut self.state.lock().suspects;
            suspects.retain(|(other, _)| *other != key);
            suspects.push_front((key, lane));
            suspects.truncate(SUSPECTS_MAX);
        }
        RemoteError::Process(format!("a room in its Node process {what}"))
    }

    fn inspected(&self, state: &mut State) -> Option<Arc<Worker>> {
        self.options.lock().inspect_port?;
        state.forget_ended();
        Some(state.workers.first().cloned().unwrap_or_else(|| self.add(state, Lane::Shared)))
    }

    /// Returns a worker that is not busy, which may be a new one.
    fn with_capacity(&self, state: &mut State, lane: Lane, load: f64) -> Option<Arc<Worker>> {
        state.forget_ended();
        let memory_bytes_max = self.options.lock().memory_bytes_max;
        let admits = |worker: &&Arc<Worker>| {
            let it = worker.state.lock();
            let has_time = it.load() + load <= LOAD_TO_ADMIT && it.rooms.len() < ROOMS_TO_ADMIT;
            it.rooms.is_empty()
                || is_for_suspects(lane)
                || has_time && it.resident_bytes < memory_bytes_max / 2
        };
        if let Some(worker) = state.workers.iter().filter(|it| it.lane == lane).find(admits) {
            return Some(worker.clone());
        }

        let count_max = if is_for_suspects(lane) { SUSPECT_WORKERS_MAX } else { self.cores };
        (state.of_class(lane).count() < count_max).then(|| self.add(state, lane))
    }

    fn add(&self, state: &mut State, lane: Lane) -> Arc<Worker> {
        state.last_id += 1;
        let worker = Arc::new(Worker::new(state.last_id, lane));
        supervisor::start(&worker, self.options.lock().clone());
        state.workers.push(worker.clone());
        worker
    }
}

impl State {
    fn forget_ended(&mut self) {
        self.workers.retain(|worker| worker.state.lock().ending.is_none());
    }

    fn lane_of(&self, room: Applicant) -> Lane {
        match self.suspects.iter().find(|(key, _)| *key == room.key) {
            Some((_, lane)) => *lane,
            None if room.is_slow => Lane::Slow,
            None => Lane::Shared,
        }
    }

    /// Returns the workers that share a limit with those of this lane.
    fn of_class(&self, lane: Lane) -> impl Iterator<Item = &Arc<Worker>> {
        self.workers
            .iter()
            .filter(move |it| it.lane == lane || is_for_suspects(it.lane) && is_for_suspects(lane))
    }

    fn least_loaded(&self, lane: Lane) -> Option<Arc<Worker>> {
        let burden = |worker: &&Arc<Worker>| {
            let state = worker.state.lock();
            // A room that has just started has no load yet.
            (state.load() * 1_000.0) as usize + state.rooms.len()
        };
        self.of_class(lane).min_by_key(burden).cloned()
    }
}

fn is_for_suspects(lane: Lane) -> bool {
    matches!(lane, Lane::Half(_) | Lane::Alone(_))
}

/// Returns `None` for a room that cannot have caused the death.
fn suspect_lane(key: u64, worker_id: u64, death: &Death) -> Option<Lane> {
    if death.running == Some(key) {
        return Some(Lane::Alone(key));
    }
    if death.cause == Cause::Hang {
        return None;
    }

    let others: Vec<_> = death.keys.iter().filter(|it| Some(**it) != death.running).collect();
    if others.len() <= 2 {
        return Some(Lane::Alone(key));
    }
    let half = others.iter().position(|it| **it == key).unwrap_or(0) % 2;
    Some(Lane::Half(2 * worker_id + half as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn death(cause: Cause, running: Option<u64>, keys: &[u64]) -> Death {
        Death { cause, running, keys: keys.iter().copied().collect() }
    }

    #[test]
    fn deaths_narrow_the_suspects_down() {
        let lanes =
            |death: Death| death.keys.iter().map(|key| suspect_lane(*key, 5, &death)).collect::<Vec<_>>();
        assert_eq!(lanes(death(Cause::Hang, Some(2), &[1, 2])), [None, Some(Lane::Alone(2))]);

        let split = [Lane::Half(10), Lane::Alone(2), Lane::Half(11), Lane::Half(10)];
        assert_eq!(lanes(death(Cause::Memory, Some(2), &[1, 2, 3, 4])), split.map(Some));
        assert_eq!(lanes(death(Cause::Memory, None, &[1, 4])), [Lane::Alone(1), Lane::Alone(4)].map(Some));
    }

    #[test]
    fn only_a_suspect_that_was_alone_is_aborted() {
        let pool = Pool::default();
        let is_aborted = |lane, cause, keys| {
            let error = pool.blame(1, &Worker::new(1, lane), &death(cause, Some(1), keys));
            matches!(error, RemoteError::Limit(_))
        };

        assert!(is_aborted(Lane::Alone(1), Cause::Memory, &[1]));
        assert!(!is_aborted(Lane::Shared, Cause::Hang, &[1]));
        assert!(!is_aborted(Lane::Alone(1), Cause::Hang, &[1, 2]));
        assert!(!is_aborted(Lane::Alone(1), Cause::Exit("killed".to_owned()), &[1]));
    }
}
