//! One Node process as its rooms see it: they send requests, and get the replies or the cause of its death.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::{Condvar, Mutex};
use prost::Message;
use tokio::sync::oneshot;

use super::protocol::{Reply, Request};
use super::version::Version;

pub(super) struct Worker {
    pub id: u64,
    pub lane: Lane,
    pub state: Mutex<State>,
    pub is_profiled: AtomicBool,
    /// Notifies the writer of a request, and of the death.
    pub has_requests: Condvar,
    /// Notifies the supervisor of `State::ending`.
    pub is_ending: Condvar,
}

/// The rooms that may share a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Shared,
    /// Their ticks would delay cheap ones.
    Slow,
    /// One half of the rooms of a worker that has run out of memory.
    Half(u64),
    /// The room with this key is suspected of a death.
    Alone(u64),
}

#[derive(Default)]
pub(super) struct State {
    /// The frames that are not written yet. Each room has at most one request, and one more that closes it.
    pub unwritten: Vec<u8>,
    /// The first one is running.
    pub unanswered: VecDeque<Unanswered>,
    /// The supervisor's checks since the last reply.
    pub silent_checks: u32,
    pub resident_bytes: u64,
    /// Why the supervisor must end the process.
    pub ending: Option<Cause>,
    pub death: Option<Death>,
    pub rooms: BTreeMap<u32, Tenant>,
    versions: BTreeSet<u32>,
    last_room: u32,
}

pub(super) struct Unanswered {
    room: u32,
    pub is_start: bool,
    pub reply: oneshot::Sender<Reply>,
}

pub(super) struct Tenant {
    key: u64,
    version: u32,
    /// The part of the worker's time that it takes.
    load: f64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cause {
    Hang,
    Memory,
    /// It has exited, was killed from outside, or has failed to start.
    Exit(String),
    /// It has no rooms, or its provider stops.
    Unneeded,
}

#[derive(Debug, Clone)]
pub(super) struct Death {
    pub cause: Cause,
    /// The key of the room that was running.
    pub running: Option<u64>,
    /// The keys of all its rooms.
    pub keys: BTreeSet<u64>,
}

/// A room's place in a worker. Dropping it closes the room.
pub(super) struct Place {
    pub worker: Arc<Worker>,
    room: u32,
}

impl Worker {
    pub fn new(id: u64, lane: Lane) -> Self {
        Self {
            id,
            lane,
            state: Mutex::default(),
            is_profiled: AtomicBool::new(false),
            has_requests: Condvar::new(),
            is_ending: Condvar::new(),
        }
    }

    /// Returns `None` if the worker is ending.
    pub fn admit(self: &Arc<Self>, key: u64, version: u32, load: f64) -> Option<Place> {
        let mut state = self.state.lock();
        if state.ending.is_some() {
            return None;
        }

        state.last_room += 1;
        let room = state.last_room;
        state.rooms.insert(room, Tenant { key, version, load });
        Some(Place { worker: self.clone(), room })
    }

    /// Only the first cause counts.
    pub fn end(&self, cause: Cause) {
        self.state.lock().ending.get_or_insert(cause);
        self.is_ending.notify_one();
    }

    /// Fails all requests, after the process has ended.
    pub fn record_death(&self, cause: Cause) -> Death {
        let mut state = self.state.lock();
        let running = state.unanswered.front().and_then(|it| state.rooms.get(&it.room)).map(|it| it.key);
        let death = Death { cause, running, keys: state.rooms.values().map(|it| it.key).collect() };

        state.ending.get_or_insert(Cause::Unneeded);
        state.death = Some(death.clone());
        state.unanswered.clear();
        self.has_requests.notify_one();
        death
    }

    pub async fn call(&self, request: &Request) -> Result<Reply, Death> {
        let reply = self.send(&mut self.state.lock(), request);
        self.receive(reply).await
    }

    async fn receive(&self, reply: oneshot::Receiver<Reply>) -> Result<Reply, Death> {
        reply.await.map_err(|_| self.state.lock().death.clone().expect("only a death drops a request"))
    }

    fn send(&self, state: &mut State, request: &Request) -> oneshot::Receiver<Reply> {
        let (reply, receiver) = oneshot::channel();
        if state.death.is_some() {
            return receiver;
        }

        if state.unanswered.is_empty() {
            state.silent_checks = 0;
        }
        state.unanswered.push_back(Unanswered {
            room: request.room,
            is_start: request.start.is_some(),
            reply,
        });
        state.unwritten.extend(u32::try_from(request.encoded_len()).unwrap_or(u32::MAX).to_le_bytes());
        request.encode_raw(&mut state.unwritten);
        self.has_requests.notify_one();
        receiver
    }
}

impl State {
    pub fn load(&self) -> f64 {
        self.rooms.values().map(|it| it.load).sum()
    }
}

impl Place {
    /// Sends a request with `start`, together with its version if the worker lacks that.
    pub async fn start(&self, mut request: Request, version: &Version) -> Result<Reply, Death> {
        let reply = {
            let state = &mut *self.worker.state.lock();
            if state.versions.insert(version.load.version) {
                let is_unused = |id: &u32| state.rooms.values().all(|room| room.version != *id);
                for unload in state.versions.extract_if(.., is_unused).collect::<Vec<_>>() {
                    drop(self.worker.send(state, &Request { unload, ..Request::default() }));
                }
                request.load = Some(Box::new(version.load.clone()));
            }
            self.worker.send(state, &Request { room: self.room, ..request })
        };
        self.worker.receive(reply).await
    }

    pub async fn call(&self, request: Request) -> Result<Reply, Death> {
        self.worker.call(&Request { room: self.room, ..request }).await
    }

    pub fn set_load(&self, load: f64) {
        self.worker.state.lock().rooms.entry(self.room).and_modify(|tenant| tenant.load = load);
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.worker.state.lock();
        state.rooms.remove(&self.room);
        drop(self.worker.send(&mut state, &Request { room: self.room, close: true, ..Request::default() }));
    }
}
