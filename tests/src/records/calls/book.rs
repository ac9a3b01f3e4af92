//! The observed history of calls: callers, executions and results.

use std::collections::BTreeMap;

use base::Mono;
use mesh::State;

use super::super::messages::ProcessId;
use super::messages::Reply;

/// The result that a caller received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallEnd {
    Done(Reply),
    /// The call was not and will not be executed. Holds the error code.
    NotDone(i32),
    /// The call may have been executed, or may still be.
    Unknown(i32),
    /// The caller cancelled the call.
    GaveUp,
}

/// One call.
#[derive(Debug)]
pub struct Call {
    pub caller: ProcessId,
    /// The call is a transaction and executes exactly once.
    pub kept: bool,
    pub until: Mono,
    /// Transactions that executed it, whether durable yet or not.
    pub runs: Vec<u64>,
    /// Number of executions of a non-transactional method.
    pub begun: u32,
    pub ends: Vec<(Mono, CallEnd)>,
    /// The caller has crashed or exited.
    pub orphan: bool,
}

/// A running call whose provider considers its partition hold valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Executing {
    pub call: u64,
    pub hash: u32,
}

/// One provider's view of one peer.
#[derive(Debug, Clone)]
pub struct Sight {
    pub pid: ProcessId,
    pub state: State,
    /// The peer's advertised services.
    pub offers: Option<String>,
}

/// One provider's view of all peers.
#[derive(Debug, Clone)]
pub struct View {
    pub pid: ProcessId,
    pub sights: Vec<Sight>,
    /// The provider's own services.
    pub offers: String,
    /// The provider has no inbound or outbound calls.
    pub is_quiet: bool,
}

/// All calls and views of a run.
#[derive(Debug, Default)]
pub struct CallHistory {
    pub calls: BTreeMap<u64, Call>,
    /// The call that each transaction executed.
    runs: BTreeMap<u64, u64>,
    /// The running calls of each provider.
    pub executing: BTreeMap<usize, Vec<Executing>>,
    pub views: BTreeMap<usize, View>,
    /// The provider whose view was updated last, and when it last resumed from a pause.
    pub looked: Option<(usize, Mono)>,
    /// Paused or dead providers, and since when.
    gone: BTreeMap<ProcessId, Mono>,
    /// When each provider last resumed.
    resumed: BTreeMap<usize, Mono>,
    /// When each provider's latest dial of a peer succeeded.
    dialled: BTreeMap<(usize, ProcessId), Mono>,
}

impl CallHistory {
    pub fn begun(&mut self, id: u64, caller: ProcessId, kept: bool, until: Mono) {
        let call = Call { caller, kept, until, runs: Vec::new(), begun: 0, ends: Vec::new(), orphan: false };
        self.calls.insert(id, call);
    }

    pub fn executes(&mut self, id: u64) {
        if let Some(call) = self.calls.get_mut(&id) {
            call.begun += 1;
        }
    }

    pub fn committed(&mut self, id: u64, run: u64) {
        self.runs.insert(run, id);
        if let Some(call) = self.calls.get_mut(&id) {
            call.runs.push(run);
        }
    }

    pub fn record_end(&mut self, id: u64, now: Mono, call_end: CallEnd) {
        if let Some(call) = self.calls.get_mut(&id) {
            call.ends.push((now, call_end));
        }
    }

    /// Records a provider's current view.
    pub fn looks(&mut self, view: View) {
        let who = view.pid.who;
        self.looked = Some((who, self.resumed.get(&who).copied().unwrap_or_default()));
        self.views.insert(who, view);
    }

    /// Records that `viewer` has received the hello of `peer`.
    pub fn dialled(&mut self, viewer: usize, peer: ProcessId, now: Mono) {
        self.dialled.insert((viewer, peer), now);
    }

    pub fn dialled_at(&self, viewer: usize, peer: ProcessId) -> Mono {
        self.dialled.get(&(viewer, peer)).copied().unwrap_or_default()
    }

    /// Records that a provider is paused.
    pub fn paused(&mut self, pid: ProcessId, now: Mono) {
        self.gone.insert(pid, now);
    }

    pub fn resumed_at(&mut self, pid: ProcessId, now: Mono) {
        self.gone.remove(&pid);
        self.resumed.insert(pid.who, now);
    }

    pub fn gone_since(&self, pid: ProcessId) -> Option<Mono> {
        self.gone.get(&pid).copied()
    }

    /// Returns whether a provider resumed from a pause at or after `then`.
    pub fn stood_still_after(&self, pid: ProcessId, then: Mono) -> bool {
        self.resumed.get(&pid.who).is_some_and(|resumed| *resumed >= then)
    }

    /// Records that a provider has crashed or exited.
    pub fn gone(&mut self, pid: ProcessId, now: Mono) {
        self.gone.insert(pid, now);
        self.views.remove(&pid.who);
        self.looked = None;
        self.executing.remove(&pid.who);
        for call in self.calls.values_mut().filter(|call| call.caller == pid) {
            call.orphan = true;
        }
    }

    /// Returns the call that a transaction executed.
    pub fn of_run(&self, run: u64) -> Option<u64> {
        self.runs.get(&run).copied()
    }
}
