//! One provider's RPC state: its peers, its connections, and its outbound and inbound calls.

use std::collections::BTreeMap;

use base::{Epoch, Generation, Mono, NodeId, Span};
use linkstead::sim::{CallScheduler, Members, Number, Numbers, RetryState, Ticket};
use mesh::peers::{Peers, Rules, Slot};
use tables::cache::waiter::Waiter;
use tables::{Hold, sim};

use super::super::cache_server::node;
use super::super::messages::ProcessId;
use super::HEARTBEAT;
use super::book::{Executing, Sight, View};
use super::messages::Outcome;
use super::wires::{Side, WireId};

/// One end of a connection.
#[derive(Debug)]
pub struct Conn {
    pub generation: Generation,
    pub side: Side,
    pub peer: ProcessId,
    /// The slot that was dialled, until the handshake completes.
    pub dialling: Option<Slot>,
    /// The calling incarnation.
    pub caller: Option<linkstead::sim::Caller>,
}

/// The state of an outbound call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// Not sent yet.
    New,
    /// Sent under this number on this connection; `None` is the local scheduler.
    Sent(Option<WireId>, u64),
}

/// An outbound call.
pub struct Asking {
    pub hash: u32,
    pub tries: RetryState,
    /// The call number, assigned when it is first sent to another provider.
    pub number: Option<u64>,
    /// The transaction number.
    pub once: Option<Number>,
    pub until: Mono,
    pub state: State,
}

/// An inbound call, as the scheduler stores it.
#[derive(Debug, Clone, Copy)]
pub struct Job {
    pub id: u64,
    pub hash: u32,
    pub once: u64,
    /// The caller.
    pub from: ProcessId,
    pub until: Mono,
    pub elsewhere: bool,
}

/// The stage of a running call.
pub enum Stage {
    /// Acquiring its partition.
    Holding { wants: sim::Wants, waiter: std::sync::Arc<Waiter> },
    /// Waiting for the provider's lease.
    Lease,
    /// Waiting to retry a denied acquire.
    Denied,
    /// Running while the hold is valid. A transaction also has a worker.
    Working { hold: Hold, worker: Option<usize> },
}

/// A call that the scheduler has started.
pub struct Run {
    pub job: Job,
    pub stage: Stage,
    /// A poll is already scheduled.
    pub called: bool,
}

/// One provider's RPC state.
pub struct RpcRuntime {
    pub peers: Peers,
    pub members: Members,
    /// Version of the last service list received.
    pub listed: u64,
    pub desk: CallScheduler<Job, Outcome>,
    pub numbers: Numbers,
    pub conns: BTreeMap<WireId, Conn>,
    pub generations: u64,
    pub asking: BTreeMap<u64, Asking>,
    /// Maps a connection and call number to the call.
    pub waiting: BTreeMap<(Option<WireId>, u64), u64>,
    pub sent: u64,
    pub runs: BTreeMap<Ticket, Run>,
    /// The next tick of `peers`.
    pub tick: Option<Mono>,
    /// Version of the advertised services.
    pub version: u64,
    /// The view of the peers may have changed.
    pub looks: bool,
}

impl RpcRuntime {
    pub fn new(pid: ProcessId) -> Self {
        let (node, epoch) = (node(pid.who), Epoch(pid.life));
        Self {
            peers: Peers::new(Rules { node, epoch, heartbeat: HEARTBEAT, lazy: false }),
            members: Members::default(),
            listed: 0,
            desk: CallScheduler::default(),
            numbers: Numbers::default(),
            conns: BTreeMap::new(),
            // 0 is reserved for local calls.
            generations: 1,
            asking: BTreeMap::new(),
            waiting: BTreeMap::new(),
            sent: 0,
            runs: BTreeMap::new(),
            tick: None,
            version: 1,
            looks: false,
        }
    }

    pub fn generation(&mut self) -> Generation {
        self.generations += 1;
        Generation(self.generations)
    }

    pub fn wire(&self, generation: Generation) -> Option<WireId> {
        self.conns.iter().find(|(_, conn)| conn.generation == generation).map(|(wire, _)| *wire)
    }

    /// Returns the connection on which a provider can be called.
    pub fn reach(&self, who: usize, now: Mono) -> Option<(WireId, ProcessId)> {
        let node = node(who);
        let (peers, _) = self.peers.show(now);
        let peer = peers.into_iter().find(|peer| peer.node == node && peer.state.is_live())?;
        let wire = self.wire(peer.generation?)?;
        Some((wire, self.conns.get(&wire)?.peer))
    }

    /// Returns the running calls whose hold is locally valid.
    pub fn executing(&self) -> Vec<Executing> {
        let working = |run: &&Run| matches!(&run.stage, Stage::Working { hold, .. } if hold.stands());
        let runs = self.runs.values().filter(working);
        runs.map(|run| Executing { call: run.job.id, hash: run.job.hash }).collect()
    }

    /// Calls whose wait may be over.
    pub fn ready(&mut self, leased: bool) -> Vec<Ticket> {
        let ready = |run: &Run| match &run.stage {
            Stage::Holding { waiter, .. } => waiter.outcome().is_some(),
            Stage::Lease => leased,
            Stage::Denied | Stage::Working { .. } => false,
        };
        let mut tickets = Vec::new();
        for (ticket, run) in self.runs.iter_mut().filter(|(_, run)| !run.called) {
            if ready(run) {
                run.called = true;
                tickets.push(*ticket);
            }
        }
        tickets
    }

    /// Returns this provider's view of its peers.
    pub fn view(&self, pid: ProcessId, now: Mono) -> View {
        let sight = |peer: mesh::peers::ShownPeer| Sight {
            pid: ProcessId { who: who(&peer.node), life: peer.epoch.0 },
            state: peer.state,
            offers: peer.names.and_then(|names| names.first().cloned()),
        };
        let sights = self.peers.show(now).0.into_iter().map(sight).collect();
        View { pid, sights, offers: self.offers(pid), is_quiet: self.is_quiet() }
    }

    /// Returns this provider's advertised services.
    pub fn offers(&self, pid: ProcessId) -> String {
        format!("{}/{}", pid.life, self.version)
    }

    pub fn is_quiet(&self) -> bool {
        self.asking.is_empty() && self.runs.is_empty() && self.desk.count() == 0
    }
}

/// Returns the provider index of a node ID.
fn who(node: &NodeId) -> usize {
    node.as_str().trim_start_matches('p').parse().unwrap_or(usize::MAX)
}

/// Maximum time for the providers' ownership views to converge.
pub const AGREE: Span = Span::millis(50);
