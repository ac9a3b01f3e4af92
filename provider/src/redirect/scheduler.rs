//! Core: schedules incoming calls from arrival to response. Calls of one lane (a per-key serial queue) run
//! sequentially in arrival order. A duplicate call runs once and is answered twice. A cancelled call is
//! stopped.
//!
//! The scheduler runs nothing itself: it hands out jobs and receives their results.

use std::collections::{BTreeMap, VecDeque};

use base::request::{Seen, Window};
use base::{Epoch, Generation, Mono, NodeId, RequestId};
use wire::code::{self, Code};

use crate::shared::fast_map::FastMap;

/// Limit on pending calls from all callers; further ones are rejected.
pub const CALLS_MAX: usize = 65_536;
/// Limit on calls queued in one lane; further ones are rejected.
pub const LANE_MAX: usize = 1_024;

/// The key of a serial queue: a module and a hash.
pub type Lane = (i32, u32);
/// Identifies a pending call. Never reused, so a late event cannot affect another call.
pub type Ticket = u64;
/// Identifies an incarnation of a calling node. Never reused.
pub type Caller = u64;

/// The destination of a response: the call's connection and its number on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Origin {
    /// The connection's generation.
    pub connection: Generation,
    /// The call's number on it.
    pub call: u64,
}

/// A call as it arrives.
#[derive(Debug)]
pub struct Arrival<J> {
    /// The destination of the response.
    pub origin: Origin,
    /// The calling incarnation.
    pub caller: Caller,
    /// 0 disables deduplication.
    pub request: RequestId,
    /// Digest of the method and arguments.
    pub digest: u64,
    /// `None`: it may overlap with every other.
    pub lane: Option<Lane>,
    /// The work to run.
    pub job: J,
}

/// An input to the scheduler.
#[derive(Debug)]
pub enum Event<J, R> {
    /// A call arrived.
    Arrived(Arrival<J>),
    /// A running job has finished.
    Ended {
        /// The call.
        ticket: Ticket,
        /// Its result.
        result: R,
    },
    /// The caller cancelled the call.
    Cancelled(Origin),
}

/// An output of the scheduler.
#[derive(Debug, PartialEq, Eq)]
pub enum Action<J, R> {
    /// Run the job.
    Run {
        /// The call.
        ticket: Ticket,
        /// The work to run.
        job: J,
    },
    /// Send a result.
    Answer {
        /// The destination of the response.
        origin: Origin,
        /// The call's result.
        result: R,
    },
    /// Reject a call.
    Refuse {
        /// The destination of the response.
        origin: Origin,
        /// The reason.
        code: &'static Code,
    },
    /// Stop a cancelled job. Its end is reported as usual.
    Stop {
        /// The call.
        ticket: Ticket,
    },
}

/// The scheduler of incoming calls. `J` is a job and `R` a result.
#[derive(Debug)]
pub struct CallScheduler<J, R> {
    calls: FastMap<Ticket, Call<J>>,
    /// The next ticket.
    tickets: Ticket,
    callers: BTreeMap<Caller, CallerState<R>>,
    met: Caller,
    origins: FastMap<Origin, Ticket>,
    /// Lanes with a running call, and the calls queued behind it.
    lanes: FastMap<Lane, VecDeque<Ticket>>,
}

#[derive(Debug)]
struct Call<J> {
    origin: Origin,
    caller: Caller,
    request: RequestId,
    digest: u64,
    lane: Option<Lane>,
    /// `None` while it runs.
    job: Option<J>,
    /// The caller cancelled it.
    unwanted: bool,
}

#[derive(Debug)]
struct CallerState<R> {
    node: NodeId,
    epoch: Epoch,
    done: Window<R>,
    here: FastMap<RequestId, Ticket>,
    /// Its pending calls, numbered or not.
    count: usize,
    /// A newer incarnation of the node has connected.
    over: bool,
}

impl<J, R> Default for CallScheduler<J, R> {
    fn default() -> Self {
        Self {
            calls: FastMap::default(),
            tickets: 0,
            callers: BTreeMap::new(),
            met: 0,
            origins: FastMap::default(),
            lanes: FastMap::default(),
        }
    }
}

impl<J, R: Clone> CallScheduler<J, R> {
    /// Returns the id of a node incarnation, or `None` if a newer one is known.
    pub fn caller(&mut self, node: &NodeId, epoch: Epoch) -> Option<Caller> {
        let known = self.callers.iter_mut().find(|(_, known)| known.node == *node && !known.over);
        if let Some((&caller, known)) = known {
            if known.epoch == epoch {
                return Some(caller);
            }
            if known.epoch > epoch {
                return None;
            }
            known.over = true;
            self.forget(caller);
        }
        let caller = self.met;
        self.met += 1;
        let (node, done, here) = (node.clone(), Window::default(), FastMap::default());
        self.callers.insert(caller, CallerState { node, epoch, done, here, count: 0, over: false });
        Some(caller)
    }

    /// Removes a superseded incarnation once it has no pending calls.
    fn forget(&mut self, caller: Caller) {
        if self.callers.get(&caller).is_some_and(|known| known.over && known.count == 0) {
            self.callers.remove(&caller);
        }
    }

    /// Returns the number of pending calls.
    pub fn count(&self) -> usize {
        self.calls.len()
    }

    /// Returns whether a running call was cancelled.
    pub fn is_unwanted(&self, ticket: Ticket) -> bool {
        self.calls.get(&ticket).is_some_and(|call| call.unwanted)
    }

    /// Applies an event and appends the resulting actions.
    pub fn step(&mut self, now: Mono, event: Event<J, R>, actions: &mut Vec<Action<J, R>>) {
        match event {
            Event::Arrived(arrival) => self.arrived(now, arrival, actions),
            Event::Ended { ticket, result } => self.ended(now, ticket, result, actions),
            Event::Cancelled(origin) => self.cancelled(origin, actions),
        }
    }

    fn arrived(&mut self, now: Mono, arrival: Arrival<J>, actions: &mut Vec<Action<J, R>>) {
        let Arrival { origin, caller, request, digest, lane, job } = arrival;
        let refuse = |code| Action::Refuse { origin, code };
        let Some(known) = self.callers.get_mut(&caller) else {
            return actions.push(refuse(&code::STALE_EPOCH));
        };
        let numbered = request.0 > 0;
        let there = known.here.get(&request).filter(|_| numbered).copied();
        if let Some((ticket, call)) = there.and_then(|ticket| Some((ticket, self.calls.get_mut(&ticket)?))) {
            if call.digest != digest {
                return actions.push(refuse(&code::ID_CONFLICT));
            }
            // A retry after the first connection broke: respond on the new connection.
            self.origins.remove(&call.origin);
            (call.origin, call.unwanted) = (origin, false);
            self.origins.insert(origin, ticket);
            return;
        }
        let seen = if numbered { known.done.look(now, request, digest) } else { Seen::New };
        match seen {
            Seen::New => {}
            Seen::Before(result) => {
                return actions.push(Action::Answer { origin, result: result.clone() });
            }
            Seen::Conflict => return actions.push(refuse(&code::ID_CONFLICT)),
            Seen::ResyncRequired => return actions.push(refuse(&code::RESYNC_REQUIRED)),
        }
        let waiting = lane.and_then(|lane| self.lanes.get(&lane));
        if self.calls.len() >= CALLS_MAX || waiting.is_some_and(|waiting| waiting.len() >= LANE_MAX) {
            return actions.push(refuse(&code::BUSY));
        }
        let waits = waiting.is_some();
        let ticket = self.tickets;
        self.tickets += 1;
        if numbered {
            known.here.insert(request, ticket);
        }
        known.count += 1;
        self.origins.insert(origin, ticket);
        let mut call = Call { origin, caller, request, digest, lane, job: Some(job), unwanted: false };
        if let Some(lane) = lane {
            let queue = self.lanes.entry(lane).or_default();
            if waits {
                queue.push_back(ticket);
                self.calls.insert(ticket, call);
                return;
            }
        }
        let job = call.job.take();
        self.calls.insert(ticket, call);
        actions.extend(job.map(|job| Action::Run { ticket, job }));
    }

    fn ended(&mut self, now: Mono, ticket: Ticket, result: R, actions: &mut Vec<Action<J, R>>) {
        let Some(call) = self.calls.remove(&ticket) else { return };
        if let Some(known) = self.callers.get_mut(&call.caller) {
            known.here.remove(&call.request);
            known.count -= 1;
            if !known.over && call.request.0 > 0 {
                known.done.record(now, call.request, call.digest, result.clone());
            }
        }
        self.forget(call.caller);
        self.origins.remove(&call.origin);
        if !call.unwanted {
            actions.push(Action::Answer { origin: call.origin, result });
        }
        if let Some(lane) = call.lane {
            self.next(lane, actions);
        }
    }

    /// Starts the next call of a lane whose running call has ended.
    fn next(&mut self, lane: Lane, actions: &mut Vec<Action<J, R>>) {
        let Some(queue) = self.lanes.get_mut(&lane) else { return };
        let Some(ticket) = queue.pop_front() else {
            self.lanes.remove(&lane);
            return;
        };
        let job = self.calls.get_mut(&ticket).and_then(|call| call.job.take());
        actions.extend(job.map(|job| Action::Run { ticket, job }));
    }

    fn cancelled(&mut self, origin: Origin, actions: &mut Vec<Action<J, R>>) {
        let Some(ticket) = self.origins.remove(&origin) else { return };
        let Some(call) = self.calls.get_mut(&ticket) else { return };
        call.unwanted = true;
        if call.job.is_none() {
            actions.push(Action::Stop { ticket });
            return;
        }
        // It has not started, so it is removed without a response.
        let (caller, request, lane) = (call.caller, call.request, call.lane);
        self.calls.remove(&ticket);
        if let Some(known) = self.callers.get_mut(&caller) {
            known.here.remove(&request);
            known.count -= 1;
        }
        self.forget(caller);
        if let Some(queue) = lane.and_then(|lane| self.lanes.get_mut(&lane)) {
            queue.retain(|waiting| *waiting != ticket);
        }
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        let mut waiting = 0;
        let tickets: BTreeMap<_, _> = self.calls.iter().collect();
        for (&ticket, call) in tickets {
            let known = &self.callers[&call.caller];
            let known = known.here.get(&call.request);
            assert!(
                call.request.0 == 0 || known == Some(&ticket),
                "a call is missing from its caller's entry"
            );
            let there = self.origins.get(&call.origin) == Some(&ticket);
            assert_eq!(
                there, !call.unwanted,
                "{:?} must be indexed exactly while it is not cancelled",
                call.origin
            );
            match call.lane {
                Some(lane) if call.job.is_some() => {
                    let queue = self.lanes.get(&lane);
                    assert!(
                        queue.is_some_and(|queue| queue.contains(&ticket)),
                        "{ticket} is not queued in its lane"
                    );
                    waiting += 1;
                }
                Some(lane) => {
                    assert!(self.lanes.contains_key(&lane), "{ticket} runs without holding its lane")
                }
                None => assert!(call.job.is_none(), "{ticket} is queued without a lane"),
            }
        }
        assert_eq!(waiting, self.lanes.values().map(VecDeque::len).sum::<usize>());
    }
}

#[cfg(test)]
mod tests;
