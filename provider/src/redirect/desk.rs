//! Core: the calls that others make here, from their arrival to their answer. Calls of one lane run one after another in the
//! order in which they came; a call that comes twice is done once and answered twice; who gives a call up has it stopped.
//!
//! It does not run anything itself: a job is handed out when it is its turn, and its result is told.

use std::collections::{BTreeMap, VecDeque};

use base::request::{Seen, Window};
use base::{Epoch, Generation, Mono, NodeId, RequestId};
use wire::code::{self, Code};

use crate::shared::fast_map::FastMap;

/// Calls that are here together, of all callers; the next one is refused.
pub const CALLS_MAX: usize = 65_536;
/// Calls that wait for one lane; the next one is refused.
pub const LANE_MAX: usize = 1_024;

/// What runs one after another: a module and a hash in it.
pub type Lane = (i32, u32);
/// A call that is here. Each has a number of its own, which none gets after it: whoever comes late with one means nobody else.
pub type Ticket = u64;
/// One start of a node that calls; the same.
pub type Caller = u64;

/// Where an answer goes: the connection the call came on, and its number there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Origin {
    pub connection: Generation,
    pub call: u64,
}

/// A call as it arrives.
#[derive(Debug)]
pub struct Arrival<J> {
    pub origin: Origin,
    pub caller: Caller,
    /// 0: it never comes twice, and nothing is remembered of it.
    pub request: RequestId,
    /// Of what is asked for.
    pub digest: u64,
    /// `None`: it may overlap with every other.
    pub lane: Option<Lane>,
    pub job: J,
}

#[derive(Debug)]
pub enum Event<J, R> {
    Arrived(Arrival<J>),
    /// A job that was handed out is over.
    Ended {
        ticket: Ticket,
        result: R,
    },
    /// Whoever waits for it no longer does.
    Cancelled(Origin),
}

#[derive(Debug, PartialEq, Eq)]
pub enum Action<J, R> {
    /// It is its turn.
    Run {
        ticket: Ticket,
        job: J,
    },
    Answer {
        origin: Origin,
        result: R,
    },
    Refuse {
        origin: Origin,
        code: &'static Code,
    },
    /// Nobody wants it any more: it stops, and ends as any other.
    Stop {
        ticket: Ticket,
    },
}

/// See the module. `J`: a job; `R`: a result.
#[derive(Debug)]
pub struct Desk<J, R> {
    calls: FastMap<Ticket, Call<J>>,
    /// Numbers given so far.
    tickets: Ticket,
    callers: BTreeMap<Caller, Known<R>>,
    met: Caller,
    origins: FastMap<Origin, Ticket>,
    /// Lanes in which a call runs, with those that wait for it.
    lanes: FastMap<Lane, VecDeque<Ticket>>,
}

#[derive(Debug)]
struct Call<J> {
    origin: Origin,
    caller: Caller,
    request: RequestId,
    digest: u64,
    lane: Option<Lane>,
    /// `None`: it runs.
    job: Option<J>,
    /// Whoever waits for it no longer does.
    unwanted: bool,
}

#[derive(Debug)]
struct Known<R> {
    node: NodeId,
    epoch: Epoch,
    done: Window<R>,
    here: FastMap<RequestId, Ticket>,
    /// Its calls that are here, numbered or not.
    count: usize,
    /// A later start of the node was met.
    over: bool,
}

impl<J, R> Default for Desk<J, R> {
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

impl<J, R: Clone> Desk<J, R> {
    /// One start of a node, for as long as none that is later is met. `None`: a later one was.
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
        self.callers.insert(caller, Known { node, epoch, done, here, count: 0, over: false });
        Some(caller)
    }

    /// What is known of an earlier start, once nothing of it is here.
    fn forget(&mut self, caller: Caller) {
        if self.callers.get(&caller).is_some_and(|known| known.over && known.count == 0) {
            self.callers.remove(&caller);
        }
    }

    /// Calls that are here.
    pub fn count(&self) -> usize {
        self.calls.len()
    }

    /// Whether nobody waits for a call that runs.
    pub fn is_unwanted(&self, ticket: Ticket) -> bool {
        self.calls.get(&ticket).is_some_and(|call| call.unwanted)
    }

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
            // It was sent again because its first connection broke: the answer goes where somebody waits.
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

    /// The next call of a lane in which none runs any more.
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
        // It has not begun: nothing was done, and nobody hears of it.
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

    /// What always holds between two steps.
    pub fn check(&self) {
        let mut waiting = 0;
        let tickets: BTreeMap<_, _> = self.calls.iter().collect();
        for (&ticket, call) in tickets {
            let known = &self.callers[&call.caller];
            let known = known.here.get(&call.request);
            assert!(call.request.0 == 0 || known == Some(&ticket), "a call that its caller does not know");
            let there = self.origins.get(&call.origin) == Some(&ticket);
            assert_eq!(there, !call.unwanted, "{:?} is wanted and not found, or the reverse", call.origin);
            match call.lane {
                Some(lane) if call.job.is_some() => {
                    let queue = self.lanes.get(&lane);
                    assert!(queue.is_some_and(|queue| queue.contains(&ticket)), "{ticket} waits nowhere");
                    waiting += 1;
                }
                Some(lane) => assert!(self.lanes.contains_key(&lane), "{ticket} runs beside its lane"),
                None => assert!(call.job.is_none(), "{ticket} waits for nothing"),
            }
        }
        assert_eq!(waiting, self.lanes.values().map(VecDeque::len).sum::<usize>());
    }
}

#[cfg(test)]
mod tests;
