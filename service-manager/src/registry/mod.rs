//! Core: the service manager's state machine. It admits nodes, assigns epochs, tracks leases, and sends
//! subscribers every change once and in order.
//!
//! A node's state belongs to the session (generation) that created it. Only that session, lease expiry or a
//! newer incarnation removes it, so a late close of an old session has no effect.

mod admission;
mod catalog;
mod claims;
mod delta_limiter;
mod event;
mod ids;
mod limits;
mod loads;
mod offline;
mod reach;
mod save;

use std::collections::{BTreeMap, BTreeSet};

use base::generation::Owned;
use base::lease::GrantedLease;
use base::{Epoch, Generation, Mono, NodeId, Span};
use node::discovery::{NODE_SERVICE, NodeInfo};
use wire::code::{self, Code};
use wire::directory::{self as msg, from_directory::Kind as From, to_directory::Kind as To};

use catalog::{Catalog, Set};
use claims::Claims;
pub use event::{Action, Cause, Event, Settings, Status};
pub use ids::COUNT_MAX as IDS_COUNT_MAX;
pub(crate) use ids::IDENTITY;
use ids::Ids;
pub use limits::{EPOCH_MAX, Limits, PROTO, Refusal, Terms};
use loads::Loads;
use offline::Offline;
pub use reach::DIALLING_MAX;
use reach::Reachability;
pub use save::Save;

/// A gap between ticks of more than the lease divided by this means that the process itself was paused.
const PAUSES_PER_TTL: u64 = 3;
/// Ticks are frequent while a deadline is this near, however long the leases are.
const IDLE_TIME_MAX: Span = Span::secs(4);

/// The service manager's state machine.
#[derive(Debug)]
pub struct Directory {
    settings: Settings,
    /// The end of the warm-up, during which nodes may still reconnect.
    warm_at: Option<Mono>,
    sessions: BTreeMap<Generation, Session>,
    /// Each node is owned by its current or last session.
    nodes: Owned<NodeId, Node>,
    catalog: Catalog,
    claims: Claims,
    ids: Ids,
    loads: Loads,
    offline: Offline,
    reach: Reachability,
    /// The highest epoch issued or reported.
    epoch_max: u64,
    /// The last epoch of each node ID, including departed nodes.
    epochs: BTreeMap<NodeId, Last>,
    probes: u64,
    /// The cluster's identity, unless one is saved.
    new_identity: Option<u64>,
    /// The time of the last tick.
    ticked: Mono,
}

#[derive(Debug)]
struct Session {
    opened: Mono,
    /// It comes from this machine.
    loopback: bool,
    stage: Stage,
    follows: BTreeSet<String>,
}

#[derive(Debug)]
enum Stage {
    /// Awaiting its hello.
    AwaitingHello,
    /// Awaiting the probe of the node ID's current holder.
    Waiting {
        node: NodeId,
        hello: msg::Hello,
    },
    Admitted {
        node: NodeId,
    },
}

#[derive(Debug)]
struct Node {
    epoch: Epoch,
    host: String,
    lease: GrantedLease,
    /// Whether its session is open. A disconnected node stays until its lease expires.
    connected: bool,
    probe: Option<Probe>,
}

/// The last epoch of a node id.
#[derive(Debug, Clone, Copy)]
struct Last {
    epoch: u64,
    /// Issued by this incarnation of the service manager, not reported by the node.
    given_here: bool,
    /// Known only from the node's hello, so an earlier service manager may have issued a later one.
    is_reported: bool,
}

/// A liveness check, started because another instance claims the node ID.
#[derive(Debug)]
struct Probe {
    nonce: u64,
    candidate: Generation,
    until: Mono,
}

impl Directory {
    pub fn new(settings: Settings, now: Mono) -> Self {
        let warming = settings.terms.warming;
        Self {
            warm_at: (warming.0 > 0).then(|| now + warming),
            epoch_max: settings.epoch_start.min(EPOCH_MAX),
            catalog: Catalog::new(settings.limits.page_bytes),
            settings,
            sessions: BTreeMap::new(),
            nodes: Owned::default(),
            claims: Claims::default(),
            ids: Ids::default(),
            loads: Loads::default(),
            offline: Offline::default(),
            reach: Reachability::default(),
            epochs: BTreeMap::new(),
            probes: 0,
            new_identity: None,
            ticked: now,
        }
    }

    /// Gives the cluster an identity, unless the saved state has one. It is saved before a node learns it.
    pub fn propose_identity(&mut self, identity: u64) {
        self.new_identity = Some(identity);
    }

    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        match event {
            Event::Opened { session, loopback } => self.opened(now, session, loopback, actions),
            Event::Said { session, message } => self.said(now, session, message, actions),
            Event::Closed { session } => self.closed(now, session, actions),
            Event::Dialled { node, name, address, failed } => {
                self.dialled(now, &node, (&name, &address), failed, actions);
            }
            Event::Tick => self.tick(now, actions),
        }
        if !self.settings.remembers {
            actions.retain(|action| !matches!(action, Action::Save(_)));
        }
    }

    pub fn status(&self) -> Status {
        Status {
            revision: self.catalog.revision(),
            warming: self.warm_at.is_some(),
            nodes: self.nodes.len(),
            sessions: self.sessions.len(),
            services: self.catalog.services(),
            claims: self.claims.len(),
            unreachable: self.reach.unreachable(),
            left: self.offline.left(),
            epoch_max: Epoch(self.epoch_max),
        }
    }

    /// All nodes with their services, for operators.
    pub fn nodes(&self) -> Vec<NodeInfo> {
        self.catalog.nodes()
    }

    fn opened(&mut self, now: Mono, session: Generation, loopback: bool, actions: &mut Vec<Action>) {
        if self.sessions.len() >= self.settings.limits.sessions {
            let text = format!(
                "the service manager has reached its limit of {} sessions",
                self.settings.limits.sessions
            );
            refuse(session, &Refusal::new(code::LIMIT, text), actions);
            return;
        }
        let (stage, follows) = (Stage::AwaitingHello, BTreeSet::new());
        self.sessions.insert(session, Session { opened: now, loopback, stage, follows });
    }

    fn said(&mut self, now: Mono, session: Generation, message: To, actions: &mut Vec<Action>) {
        // Messages of a closed session may still arrive.
        let Some(known) = self.sessions.get(&session) else { return };
        let node = match (&known.stage, message) {
            (Stage::AwaitingHello, To::Hello(hello)) if hello.proto == node::discovery::PROTO_EXITED => {
                return self.exited(now, session, hello, actions);
            }
            (Stage::AwaitingHello, To::Hello(hello)) => return self.hello(now, session, hello, actions),
            (Stage::Waiting { .. } | Stage::AwaitingHello, To::Bye(_)) => {
                actions.push(Action::Close { session });
                return self.closed(now, session, actions);
            }
            (Stage::Admitted { .. }, To::Hello(_)) | (Stage::AwaitingHello | Stage::Waiting { .. }, _) => {
                let refusal = Refusal::new(code::PROTOCOL_ORDER, "hello must be sent first, and only once");
                refuse(session, &refusal, actions);
                return self.closed(now, session, actions);
            }
            (Stage::Admitted { node }, message) => (node.clone(), message),
        };
        self.served(now, session, node, actions);
    }

    /// Handles a message of an admitted session. Any message renews the lease.
    fn served(
        &mut self,
        now: Mono,
        session: Generation,
        (node, message): (NodeId, To),
        actions: &mut Vec<Action>,
    ) {
        if let Some(alive) = self.nodes.get_mut(&node) {
            alive.lease.renew(now);
        }
        match message {
            To::Register(register) => self.register(now, session, &node, register, actions),
            To::Subscribe(subscribe) => self.subscribe(session, subscribe, actions),
            To::Unsubscribe(unsubscribe) => {
                self.catalog.unfollow(session, &unsubscribe.name);
                self.loads.unobserve(session, &unsubscribe.name);
                if let Some(known) = self.sessions.get_mut(&session) {
                    known.follows.remove(&unsubscribe.name);
                }
            }
            To::Heartbeat(beat) => actions.push(Action::send(session, From::Heartbeat(beat))),
            To::Pong(pong) => self.answered(&node, pong.nonce, actions),
            To::Claim(claim) => self.claim(now, session, &node, claim, actions),
            To::Load(load) => self.loaded(session, &node, load),
            To::OfflineIds(ids) => self.name_offline(now, session, &node, ids, actions),
            To::OfflineTaken(answer) => self.offline_answered(now, &node, answer, actions),
            To::AllocateIds(wanted) => self.allocate(session, &node, &wanted, actions),
            To::Bye(_) => {
                actions.push(Action::Count(Cause::Left));
                actions.push(Action::Close { session });
                self.forget_session(session);
                self.drop_node(now, &node, session, actions);
                self.admit_waiting(now, &node, actions);
            }
            To::Hello(_) => {}
        }
    }

    fn register(
        &mut self,
        now: Mono,
        session: Generation,
        node: &NodeId,
        register: msg::Register,
        actions: &mut Vec<Action>,
    ) {
        let seq = register.seq;
        let mut answer = msg::Registered { seq, ..Default::default() };
        // Check ownership before the content.
        let checked = match self.nodes.owner(node) == Some(session) {
            true => limits::set(register.services, &self.settings.limits),
            false => Err(Refusal::new(code::STALE_EPOCH, "another session has replaced this one")),
        };
        match checked {
            Ok(mut set) => {
                let own = self.catalog.set(node).and_then(|old| old.get(NODE_SERVICE)).cloned();
                set.extend(own.map(|service| (NODE_SERVICE.to_owned(), service)));
                let epoch = self.nodes.get(node).map(|node| node.epoch).unwrap_or_default();
                self.catalog.replace(now, node, epoch, set, actions);
                self.loads.offers_changed(node);
                self.try_addresses(now, node, actions);
            }
            Err(refusal) => {
                actions.push(Action::Count(Cause::Refused));
                answer.code = refusal.code.number;
                answer.text = refusal.text;
            }
        }
        answer.revision = self.catalog.revision();
        actions.push(Action::send(session, From::Registered(answer)));
    }

    fn claim(
        &mut self,
        now: Mono,
        session: Generation,
        node: &NodeId,
        claim: msg::Claim,
        actions: &mut Vec<Action>,
    ) {
        // Claims of a superseded session are refused.
        let forgot = self.warm_at.is_some() && !self.settings.remembers;
        let claimed = match self.nodes.owner(node) == Some(session) {
            true => self.claims.claim(now, node, &claim, forgot, &self.settings.limits),
            false => Err(Refusal::new(code::STALE_EPOCH, "another session has replaced this one")),
        };
        let mut answer = msg::Claimed { seq: claim.seq, ..Default::default() };
        match claimed {
            Ok(save) => actions.extend(save.map(Action::save)),
            Err(refusal) => {
                let taken = refusal.code == code::TAKEN;
                actions.push(Action::Count(if taken { Cause::Taken } else { Cause::Refused }));
                answer.code = refusal.code.number;
                answer.retry_after_ms = refusal.retry_after_ms();
                answer.text = refusal.text;
            }
        }
        // A replaying node expects no responses and could not read them meanwhile.
        if answer.code != 0 || !claim.replay {
            actions.push(Action::send(session, From::Claimed(answer)));
        }
    }

    fn allocate(
        &mut self,
        session: Generation,
        node: &NodeId,
        wanted: &msg::AllocateIds,
        actions: &mut Vec<Action>,
    ) {
        let allocated = match self.nodes.owner(node) == Some(session) {
            _ if !self.settings.remembers => {
                let text = "the service manager has no persistent store and could allocate IDs twice; set \
                     service_manager.store";
                Err(Refusal::new(code::NO_STORE, text))
            }
            true => self.ids.allocate(&wanted.name, wanted.count, &self.settings.limits),
            false => Err(Refusal::new(code::STALE_EPOCH, "another session has replaced this one")),
        };
        let mut answer = msg::AllocatedIds { seq: wanted.seq, ..Default::default() };
        match allocated {
            Ok(first) => {
                let (name, next) = (wanted.name.clone(), self.ids.next(&wanted.name));
                actions.push(Action::save(Save::Ids { name, next }));
                answer.first = first;
            }
            Err(refusal) => {
                actions.push(Action::Count(Cause::Refused));
                answer.code = refusal.code.number;
                answer.text = refusal.text;
            }
        }
        actions.push(Action::send(session, From::AllocatedIds(answer)));
    }

    fn subscribe(&mut self, session: Generation, wanted: msg::Subscribe, actions: &mut Vec<Action>) {
        let msg::Subscribe { name, loads } = wanted;
        let limits = &self.settings.limits;
        let Some(known) = self.sessions.get_mut(&session) else { return };
        let mut allowed = limits::pattern(&name, limits);
        if known.follows.len() >= limits.subscriptions && !known.follows.contains(&name) {
            let text = format!("a session may have at most {} subscriptions", limits.subscriptions);
            allowed = Err(Refusal::new(code::LIMIT, text));
        }
        match allowed {
            Ok(()) => {
                self.catalog.follow(session, &name, self.warm_at.is_some(), actions);
                known.follows.insert(name.clone());
                match loads {
                    true => self.observe(session, &name, actions),
                    false => self.loads.unobserve(session, &name),
                }
            }
            Err(Refusal { code: Code { number, .. }, text, .. }) => {
                actions.push(Action::Count(Cause::Refused));
                let refused = msg::Snapshot { name, code: number, text, ..Default::default() };
                actions.push(Action::send(session, From::Snapshot(refused)));
            }
        }
    }

    /// Handles a closed session. Its node stays until the lease expires, unless another instance is waiting
    /// for the ID.
    fn closed(&mut self, now: Mono, session: Generation, actions: &mut Vec<Action>) {
        let Some(known) = self.forget_session(session) else { return };
        match known.stage {
            Stage::AwaitingHello => {}
            Stage::Waiting { node, .. } => {
                if let Some(holder) = self.nodes.get_mut(&node) {
                    holder.probe.take_if(|probe| probe.candidate == session);
                }
            }
            Stage::Admitted { node } => {
                let owns = self.nodes.owner(&node) == Some(session);
                if let Some(holder) = self.nodes.get_mut(&node).filter(|_| owns) {
                    holder.connected = false;
                    if holder.probe.is_some() {
                        self.admit_waiting(now, &node, actions);
                    }
                }
            }
        }
    }

    fn forget_session(&mut self, session: Generation) -> Option<Session> {
        let known = self.sessions.remove(&session)?;
        for name in &known.follows {
            self.catalog.unfollow(session, name);
        }
        self.loads.session_gone(session);
        Some(known)
    }

    /// Removes a node and its services, if `owner` still owns it.
    fn drop_node(&mut self, now: Mono, node: &NodeId, owner: Generation, actions: &mut Vec<Action>) {
        if let Some(gone) = self.nodes.remove(node, owner) {
            self.gone_offline(now, node, gone.epoch, actions);
            self.loads.node_gone(node);
            self.reach.node_gone(node);
            self.claims.node_gone(node, |save| actions.push(Action::save(save)));
            self.catalog.replace(now, node, Epoch::NONE, Set::new(), actions);
        }
    }

    /// Returns a time after a tick in which further ticks have no work, unless another event comes. It may be zero.
    pub(crate) fn idle_time(&self, now: Mono) -> Span {
        // A longer gap between two ticks could count as a pause of the process.
        let span = Span(self.settings.terms.ttl.0 / PAUSES_PER_TTL / 2).min(IDLE_TIME_MAX);
        let until = now + span;

        let deadlines =
            [self.warm_at, self.claims.next_due(), self.offline.next_due(), self.reach.next_due()];
        let has_work = deadlines.into_iter().flatten().any(|due| due <= until)
            || self.catalog.has_deferred()
            || self.sessions.values().any(|session| matches!(session.stage, Stage::AwaitingHello))
            || self.nodes.iter().any(|(_, _, node)| node.probe.is_some() || node.lease.expired(until));
        if has_work { Span::ZERO } else { span }
    }

    fn tick(&mut self, now: Mono, actions: &mut Vec<Action>) {
        self.handle_pause(now);
        // First, because Warm and loads refer to the published list.
        self.catalog.tick(now, actions);
        self.claims.tick(now, |save| actions.push(Action::save(save)));
        self.spread_loads(actions);
        self.hand_over(now, actions);
        self.dial_due(now, actions);
        let hello = self.settings.terms.hello;
        let mute = |session: &Session| {
            matches!(session.stage, Stage::AwaitingHello) && now.since(session.opened) >= hello
        };
        let late: Vec<Generation> =
            self.sessions.iter().filter(|(_, session)| mute(session)).map(|(&session, _)| session).collect();
        for session in late {
            refuse(session, &Refusal::new(code::TIMEOUT, format!("no hello within {hello}")), actions);
            self.forget_session(session);
        }
        let expired: Vec<(NodeId, Generation)> = self
            .nodes
            .iter()
            .filter(|(_, _, node)| node.lease.expired(now))
            .map(|(node, owner, _)| (node.clone(), owner))
            .collect();
        for (node, owner) in expired {
            self.expire(now, &node, owner, actions);
        }
        let silent: Vec<NodeId> = self
            .nodes
            .iter()
            .filter(|(_, _, node)| node.probe.as_ref().is_some_and(|probe| now >= probe.until))
            .map(|(node, ..)| node.clone())
            .collect();
        for node in silent {
            self.admit_waiting(now, &node, actions);
        }
        if self.warm_at.is_some_and(|at| now >= at) {
            self.warm_at = None;
            // Drop the claims of nodes that have not returned since the restart.
            let absent = self.claims.owners().filter(|node| self.nodes.get(node).is_none());
            for node in absent.cloned().collect::<Vec<_>>() {
                self.claims.node_gone(&node, |save| actions.push(Action::save(save)));
            }
            let warm = msg::Warm { revision: self.catalog.revision() };
            let admitted = |session: &Session| matches!(session.stage, Stage::Admitted { .. });
            let sessions = self.sessions.iter().filter(|(_, session)| admitted(session));
            let sessions: Vec<_> = sessions.map(|(&session, _)| session).collect();
            if !sessions.is_empty() {
                actions.push(Action::SendAll { sessions, message: From::Warm(warm) });
            }
        }
    }

    /// After this process was paused, restarts all leases, probes and the warm-up, since it could receive
    /// nothing meanwhile.
    fn handle_pause(&mut self, now: Mono) {
        let terms = self.settings.terms;
        let paused = now.since(self.ticked) >= Span(terms.ttl.0 / PAUSES_PER_TTL);
        self.ticked = now;
        if !paused {
            return;
        }
        self.warm_at = self.warm_at.map(|_| now + terms.warming);
        let all: Vec<NodeId> = self.nodes.iter().map(|(node, ..)| node.clone()).collect();
        for node in all {
            if let Some(node) = self.nodes.get_mut(&node) {
                node.lease.renew(now);
                if let Some(probe) = &mut node.probe {
                    probe.until = now + terms.probe;
                }
            }
        }
    }

    fn expire(&mut self, now: Mono, node: &NodeId, owner: Generation, actions: &mut Vec<Action>) {
        actions.push(Action::Count(Cause::Expired));
        if self.sessions.contains_key(&owner) {
            let text =
                format!("the lease of node {node} expired: no message for {}", self.settings.terms.ttl);
            close(owner, &Refusal::new(code::TIMEOUT, text), actions);
            self.forget_session(owner);
        }
        self.drop_node(now, node, owner, actions);
        self.admit_waiting(now, node, actions);
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        self.catalog.check();
        self.claims.check(&self.settings.limits);
        let is_node = |node: &NodeId| self.nodes.get(node).is_some();
        self.loads.check(is_node);
        self.offline.check(is_node);
        self.reach.check();
        let mut speaking = 0;
        for (node, owner, state) in self.nodes.iter() {
            assert!(
                state.epoch.is_given() && state.epoch.0 <= self.epoch_max,
                "{node} has an epoch that was never issued"
            );
            assert_eq!(
                self.epochs.get(node).map(|last| last.epoch),
                Some(state.epoch.0),
                "{node}: its last epoch is not remembered"
            );
            let listed = self.catalog.set(node).is_some_and(|set| set.contains_key(NODE_SERVICE));
            assert!(listed, "{node} is admitted but not listed");
            let speaks =
                |session: &Session| matches!(&session.stage, Stage::Admitted { node: own } if own == node);
            let session = self.sessions.get(&owner);
            assert_eq!(
                state.connected,
                session.is_some_and(speaks),
                "{node}: the connected flag disagrees with its session"
            );
            speaking += usize::from(state.connected);
            if let Some(probe) = &state.probe {
                let waits = |session: &Session| matches!(&session.stage, Stage::Waiting { node: id, .. } if id == node);
                assert!(
                    self.sessions.get(&probe.candidate).is_some_and(waits),
                    "{node}: its probe has no waiting session"
                );
            }
        }
        let admitted = |session: &&Session| matches!(session.stage, Stage::Admitted { .. });
        let all = self.sessions.values().filter(admitted).count();
        assert_eq!(all, speaking, "two sessions own one node");
        for (&session, known) in &self.sessions {
            if let Stage::Waiting { node, .. } = &known.stage {
                let probe = self.nodes.get(node).and_then(|holder| holder.probe.as_ref());
                let asked = probe.is_some_and(|probe| probe.candidate == session);
                assert!(asked, "{session} waits for {node} without a probe");
            }
            let sent = known.follows.iter().all(|name| self.catalog.follows(session, name));
            assert!(self.loads.observes(session).all(|name| known.follows.contains(name)));
            assert!(sent && known.follows.len() <= self.settings.limits.subscriptions);
        }
        assert!(self.sessions.len() <= self.settings.limits.sessions);
    }
}

fn refuse(session: Generation, refusal: &Refusal, actions: &mut Vec<Action>) {
    actions.push(Action::Count(Cause::Refused));
    close(session, refusal, actions);
}

fn close(session: Generation, refusal: &Refusal, actions: &mut Vec<Action>) {
    actions.push(Action::send(session, From::Refused(refusal.message())));
    actions.push(Action::Close { session });
}

#[cfg(test)]
mod tests;
