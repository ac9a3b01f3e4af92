//! The mesh thread's state outside the core, and the execution of the core's actions.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

use base::generation::Generations;
use base::{Epoch, Generation, Mono, NodeId, Span};
use net::link::Link;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::mesh::{self, Table};

use crate::handle::Hub;
use crate::meters::Metrics;
use crate::peers::{Action, Event, Slot, State};
use crate::snapshot::{PeerView, Snapshot, Traffic};

/// How long the loop sleeps at most.
const NOTHING_DUE: Span = Span::secs(60);

/// A node that stops or restarts is briefly unreachable, so that is a warning only after this long.
const ABSENCE_EXPECTED: std::time::Duration = std::time::Duration::from_secs(5);

/// The state of the mesh thread.
pub(super) struct Shell {
    pub hub: Arc<Hub>,
    own: RefCell<ConnectionState>,
    /// Wakes the loop for new dials or an earlier tick.
    wake: Notify,
    /// Until when the loop sleeps.
    asleep: Cell<Mono>,
}

#[derive(Default)]
struct ConnectionState {
    generations: Generations,
    /// The open connections.
    links: BTreeMap<Generation, Open>,
    dials: Vec<(Slot, String)>,
    traffic: BTreeMap<NodeId, Arc<Traffic>>,
    /// This node's last published table.
    version: u64,
    table: Vec<u8>,
}

struct Open {
    link: Arc<Link>,
    close: CancellationToken,
}

impl Shell {
    pub fn new(hub: Arc<Hub>) -> Self {
        let shell = Self { hub, own: RefCell::default(), wake: Notify::new(), asleep: Cell::new(Mono::ZERO) };
        shell.publish();
        shell
    }

    /// A number for a new connection.
    pub fn begin(&self) -> Generation {
        self.own.borrow_mut().generations.begin()
    }

    /// Registers an established connection. The token is cancelled when it must end.
    pub fn open(&self, link: &Link) -> CancellationToken {
        let (close, link) = (CancellationToken::new(), Arc::new(link.clone()));
        let open = Open { link: link.clone(), close: close.clone() };
        self.own.borrow_mut().links.insert(link.generation, open);
        close
    }

    /// A connection is over.
    pub fn closed(&self, generation: Generation) {
        self.own.borrow_mut().links.remove(&generation);
        self.step(Event::Closed { generation });
    }

    /// Messages to and from `node`.
    pub fn traffic(&self, node: &NodeId) -> Arc<Traffic> {
        self.own.borrow_mut().traffic.entry(node.clone()).or_default().clone()
    }

    /// Steps the core and performs its actions.
    pub fn step(&self, event: Event) {
        let mut actions = Vec::new();
        let endpoints = matches!(event, Event::Listed(_) | Event::Wanted { .. });
        let is_heartbeat = matches!(event, Event::Beat { .. } | Event::Echo { .. });
        {
            let mut peers = self.hub.peers.lock();
            peers.step(self.hub.clock.now(), event, &mut actions);
            if cfg!(debug_assertions) {
                peers.check();
            }
            // `due` visits every node, and a heartbeat makes it earlier only by changing a node's state.
            let is_routine =
                is_heartbeat && !actions.iter().any(|action| matches!(action, Action::Changed { .. }));
            if !is_routine && peers.due().is_some_and(|due| due < self.asleep.get()) {
                self.wake.notify_one();
            }
        }
        let seen = |action: &Action| {
            matches!(action, Action::Changed { .. } | Action::Offers { .. } | Action::NotReached { .. })
        };
        if endpoints || actions.iter().any(seen) {
            // Publish before closing anything, so that a woken caller sees the new state.
            self.show();
        }
        actions.into_iter().for_each(|action| self.perform(action));
    }

    /// Logs a failed dial, and warns later if the address is still listed and unreachable.
    fn not_reached(&self, address: String) {
        tracing::info!(%address, "failed to reach a mesh node at this address; retrying");
        let hub = self.hub.clone();
        tokio::spawn(self.hub.stop.clone().run_until_cancelled_owned(async move {
            tokio::time::sleep(ABSENCE_EXPECTED).await;
            if hub.peers.lock().is_failing(&address) {
                tracing::warn!(%address, "failed to reach a mesh node at this address; retrying");
            }
        }));
    }

    fn perform(&self, action: Action) {
        match action {
            Action::Dial { slot, address } => {
                self.own.borrow_mut().dials.push((slot, address));
                self.wake.notify_one();
            }
            Action::Close { generation, code, why } => {
                if let Some(open) = self.own.borrow().links.get(&generation) {
                    open.link.goodbye(code, why);
                    // Fail the calls whose replies can no longer arrive.
                    open.link.calls.close();
                    open.close.cancel();
                }
            }
            Action::Beat { generation, beat } => {
                self.hub.meters.beats.increment(1);
                self.notice(generation, mesh::BEAT, &beat.encode(), &[]);
            }
            Action::Echo { generation, echo } => self.notice(generation, mesh::ECHO, &echo.encode(), &[]),
            Action::SendTable { generation } => {
                let own = self.own.borrow();
                let head = Table { epoch: self.hub.env.epoch.0, version: own.version }.encode();
                if let Some(open) = own.links.get(&generation)
                    && open.link.notice(mesh::TABLE, &head, &own.table).is_err()
                {
                    // The next heartbeat requests it again.
                    Metrics::dropped("table");
                }
            }
            Action::Changed { node, from, to } => {
                if to == State::Online && self.connections(&node) > 1 && from != State::Suspect {
                    self.hub.meters.reconnects.increment(1);
                }
                tracing::info!(%node, from = from.as_str(), to = to.as_str(), "a mesh node changed state");
            }
            Action::Offers { .. } => {}
            Action::NotReached { address } => self.not_reached(address),
            Action::SameNode { address, node } => {
                tracing::warn!(%address, %node, "this address belongs to an already connected node; skipping it");
            }
            Action::Ourselves { address } => {
                tracing::info!(%address, "this address is this node's own; skipping it")
            }
            Action::OtherNode { address, listed, is } => {
                tracing::warn!(%address, %listed, %is, "an unexpected node answered at a listed address; closing the connection");
            }
            Action::Ignored(why) => Metrics::ignored(why),
        }
    }

    fn connections(&self, node: &NodeId) -> u64 {
        self.hub.peers.lock().connections(node)
    }

    fn notice(&self, generation: Generation, kind: wire::node::Kind, head: &[u8], body: &[u8]) {
        if let Some(open) = self.own.borrow().links.get(&generation)
            && open.link.notice(kind, head, body).is_err()
        {
            // A dropped heartbeat simply goes unacknowledged.
            Metrics::dropped("beat");
        }
    }

    /// Rebuilds this node's service table and sends it to all peers.
    pub fn publish(&self) {
        let (version, names) = self.hub.services.names();
        let mut table = Vec::new();
        names.iter().for_each(|name| mesh::push_name(&mut table, name));
        {
            let mut own = self.own.borrow_mut();
            (own.version, own.table) = (version, table);
        }
        self.step(Event::Published { version });
        self.hub.changes.send_modify(|count| *count += 1);
    }

    /// Publishes a snapshot of the core's state for other threads.
    fn show(&self) {
        let (shown, removed, unknown_endpoints) = {
            let peers = self.hub.peers.lock();
            let (nodes, endpoints) = peers.show(self.hub.clock.now());
            let removed: Vec<NodeId> = peers.removed().cloned().collect();
            self.hub.meters.not_online.set(peers.not_online() as f64);
            self.hub.meters.callers.set(peers.callers() as f64);
            (nodes, removed, endpoints.iter().any(|endpoint| !endpoint.ourselves && !endpoint.failed))
        };
        let mut snapshot = Snapshot { unknown_endpoints, ..Snapshot::default() };
        let mut own = self.own.borrow_mut();
        let ConnectionState { links, traffic, .. } = &mut *own;
        traffic.retain(|node, _| shown.binary_search_by(|peer| peer.node.cmp(node)).is_ok());
        for node in removed {
            let epoch = Epoch::NONE;
            let seen = PeerView {
                state: State::Removed,
                epoch,
                failed: false,
                link: None,
                names: None,
                traffic: Arc::default(),
            };
            snapshot.nodes.insert(node, seen);
        }
        for peer in shown {
            let link =
                peer.generation.and_then(|generation| links.get(&generation)).map(|open| open.link.clone());
            let traffic = traffic.entry(peer.node.clone()).or_default().clone();
            let seen = PeerView {
                state: peer.state,
                epoch: peer.epoch,
                failed: peer.failed,
                link,
                names: peer.names,
                traffic,
            };
            snapshot.nodes.insert(peer.node, seen);
        }
        let online = snapshot.nodes.values().filter(|seen| seen.state == State::Online).count();
        self.hub.meters.online.set(online as f64);
        self.hub.snapshot.store(Arc::new(snapshot));
        drop(own);
        self.hub.changes.send_modify(|count| *count += 1);
    }

    /// When the next tick is due: the loop sleeps until then.
    pub fn due(&self) -> Instant {
        let clock = &self.hub.clock;
        let due = self.hub.peers.lock().due().unwrap_or_else(|| clock.now() + NOTHING_DUE);
        self.asleep.set(due);
        clock.instant(due)
    }

    pub fn take_dials(&self) -> Vec<(Slot, String)> {
        std::mem::take(&mut self.own.borrow_mut().dials)
    }

    /// Waits until a connection task wakes the loop.
    pub async fn woken(&self) {
        self.wake.notified().await;
    }

    /// Notifies all peers that this node is stopping.
    pub fn goodbye(&self) {
        for open in self.own.borrow().links.values() {
            open.link.goodbye(&code::SHUTTING_DOWN, "this node is stopping");
            open.link.calls.close();
            open.close.cancel();
        }
    }

    /// Clears the snapshot and the gauges.
    pub fn end(&self) {
        self.hub.snapshot.store(Arc::default());
        self.hub.changes.send_modify(|count| *count += 1);
        let meters = &self.hub.meters;
        for gauge in [&meters.online, &meters.not_online, &meters.callers] {
            gauge.set(0.0);
        }
    }
}
