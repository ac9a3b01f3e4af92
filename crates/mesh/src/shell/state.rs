//! What the thread holds beside the core, and how it does what the core says.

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

use crate::board::{Board, Seen, Traffic};
use crate::handle::Hub;
use crate::meters::Meters;
use crate::peers::{Action, Event, Slot, State};

/// How long the loop sleeps at most.
const NOTHING_DUE: Span = Span::secs(60);

/// The thread's own.
pub(super) struct Shell {
    pub hub: Arc<Hub>,
    own: RefCell<Own>,
    /// The loop has to look: there are new dials, or a tick is due earlier.
    look: Notify,
    /// Until when the loop sleeps.
    asleep: Cell<Mono>,
}

#[derive(Default)]
struct Own {
    generations: Generations,
    /// Connections that are not over.
    links: BTreeMap<Generation, Open>,
    dials: Vec<(Slot, String)>,
    traffic: BTreeMap<NodeId, Arc<Traffic>>,
    /// Our table as it was published last.
    version: u64,
    table: Vec<u8>,
}

struct Open {
    link: Arc<Link>,
    close: CancellationToken,
}

impl Shell {
    pub fn new(hub: Arc<Hub>) -> Self {
        let shell = Self { hub, own: RefCell::default(), look: Notify::new(), asleep: Cell::new(Mono::ZERO) };
        shell.publish();
        shell
    }

    /// A number for a new connection.
    pub fn begin(&self) -> Generation {
        self.own.borrow_mut().generations.begin()
    }

    /// A connection stands. The token is cancelled when it is to end.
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

    /// What happened goes to the core, and what it says is done.
    pub fn step(&self, event: Event) {
        let mut actions = Vec::new();
        let places = matches!(event, Event::Listed(_) | Event::Wanted { .. });
        {
            let mut peers = self.hub.peers.lock();
            peers.step(self.hub.clock.now(), event, &mut actions);
            if cfg!(debug_assertions) {
                peers.check();
            }
            if peers.due().is_some_and(|due| due < self.asleep.get()) {
                self.look.notify_one();
            }
        }
        let seen = |action: &Action| {
            matches!(action, Action::Changed { .. } | Action::Offers { .. } | Action::NotReached { .. })
        };
        if places || actions.iter().any(seen) {
            // Before anything is closed: who then looks finds what is true by now.
            self.show();
        }
        actions.into_iter().for_each(|action| self.perform(action));
    }

    fn perform(&self, action: Action) {
        match action {
            Action::Dial { slot, address } => {
                self.own.borrow_mut().dials.push((slot, address));
                self.look.notify_one();
            }
            Action::Close { generation, code, why } => {
                if let Some(open) = self.own.borrow().links.get(&generation) {
                    open.link.goodbye(code, why);
                    // Nobody waits for what can't come any more.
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
                    // The next beat asks for it again.
                    Meters::dropped("table");
                }
            }
            Action::Changed { node, from, to } => {
                if to == State::Online && self.connections(&node) > 1 && from != State::Suspect {
                    self.hub.meters.reconnects.increment(1);
                }
                tracing::info!(%node, from = from.as_str(), to = to.as_str(), "a node of the mesh changed its state");
            }
            Action::Offers { .. } => {}
            Action::NotReached { address } => {
                tracing::warn!(%address, "no node answers here so far; it is dialled again and again");
            }
            Action::SameNode { address, node } => {
                tracing::warn!(%address, %node, "this address is of a node that has a connection already; it is left");
            }
            Action::Ourselves { address } => {
                tracing::info!(%address, "this address is this node's own; it is left")
            }
            Action::OtherNode { address, listed, is } => {
                tracing::warn!(%address, %listed, %is, "another node answers than the one that is listed");
            }
            Action::Ignored(why) => Meters::ignored(why),
        }
    }

    fn connections(&self, node: &NodeId) -> u64 {
        self.hub.peers.lock().connections(node)
    }

    fn notice(&self, generation: Generation, kind: wire::node::Kind, head: &[u8], body: &[u8]) {
        if let Some(open) = self.own.borrow().links.get(&generation)
            && open.link.notice(kind, head, body).is_err()
        {
            // A beat that is not sent is one that is not answered.
            Meters::dropped("beat");
        }
    }

    /// Reads anew what this node offers, and tells everybody.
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

    /// Puts what the core knows where everybody can look.
    fn show(&self) {
        let (shown, removed, unknown_places) = {
            let peers = self.hub.peers.lock();
            let (nodes, places) = peers.show(self.hub.clock.now());
            let removed: Vec<NodeId> = peers.removed().cloned().collect();
            self.hub.meters.not_online.set(peers.not_online() as f64);
            self.hub.meters.callers.set(peers.callers() as f64);
            (nodes, removed, places.iter().any(|place| !place.ourselves && !place.failed))
        };
        let mut board = Board { unknown_places, ..Board::default() };
        let mut own = self.own.borrow_mut();
        let Own { links, traffic, .. } = &mut *own;
        traffic.retain(|node, _| shown.iter().any(|peer| peer.node == *node));
        for node in removed {
            let epoch = Epoch::NONE;
            let seen = Seen {
                state: State::Removed,
                epoch,
                failed: false,
                link: None,
                names: None,
                traffic: Arc::default(),
            };
            board.nodes.insert(node, seen);
        }
        for peer in shown {
            let link =
                peer.generation.and_then(|generation| links.get(&generation)).map(|open| open.link.clone());
            let traffic = traffic.entry(peer.node.clone()).or_default().clone();
            let seen = Seen {
                state: peer.state,
                epoch: peer.epoch,
                failed: peer.failed,
                link,
                names: peer.names,
                traffic,
            };
            board.nodes.insert(peer.node, seen);
        }
        let online = board.nodes.values().filter(|seen| seen.state == State::Online).count();
        self.hub.meters.online.set(online as f64);
        self.hub.board.store(Arc::new(board));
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

    /// Waits until something happened on a connection that the loop has to look at.
    pub async fn looked_for(&self) {
        self.look.notified().await;
    }

    /// Tells everybody that this node stops.
    pub fn goodbye(&self) {
        for open in self.own.borrow().links.values() {
            open.link.goodbye(&code::SHUTTING_DOWN, "this node stops");
            open.link.calls.close();
            open.close.cancel();
        }
    }

    /// Nobody is there any more.
    pub fn end(&self) {
        self.hub.board.store(Arc::default());
        self.hub.changes.send_modify(|count| *count += 1);
        let meters = &self.hub.meters;
        for gauge in [&meters.online, &meters.not_online, &meters.callers] {
            gauge.set(0.0);
        }
    }
}
