//! Core: admits nodes and assigns epochs. A node keeps its ID as long as it responds to probes. Its own
//! reconnect takes over without a probe, as does a newer epoch if the holder's is known only from its own hello.

use base::lease::GrantedLease;
use base::{Epoch, Generation, Mono, NodeId, Span};
use net::hello::Role;
use node::discovery::{EXTRA_HOST, EXTRA_ROLE, NODE_SERVICE};
use wire::code;
use wire::directory::{self as msg, from_directory::Kind as From};

use super::catalog::Set;
use super::ids::IDENTITY;
use super::limits::{self, EPOCH_MAX, PROTO, Refusal};
use super::save::Save;
use super::{Action, Cause, Directory, Last, Node, Probe, Session, Stage, close, refuse};

/// Epochs remembered per allowed session. Beyond that the oldest departed node is forgotten, and could return
/// with its old epoch.
const EPOCHS_PER_SESSION: usize = 4;
/// Epochs reserved above that of a global cache node, which uses one for each Raft leadership.
const LEADS_PER_START: u64 = 1 << 16;
/// The margin above a reported epoch, for epochs issued before the restart that no node has reported yet.
const UNSEEN: u64 = 1 << 20;

impl Directory {
    pub(super) fn hello(
        &mut self,
        now: Mono,
        session: Generation,
        hello: msg::Hello,
        actions: &mut Vec<Action>,
    ) {
        let Some(node) = self.validate(now, session, &hello, actions) else { return };
        let claimed = Epoch(hello.epoch);
        let is_foreign = self.is_foreign(now, &node, claimed);
        if !is_foreign {
            self.learn_epoch(now, hello.epoch.max(hello.epoch_seen_max), actions);
        }

        let Some(holder) = self.nodes.get(&node) else {
            return self.admit(now, session, node, hello, actions);
        };
        let alive = holder.connected && !holder.lease.expired(now);
        // A reconnect, or a newer incarnation than the one admitted first after a restart without a store.
        let newer = claimed.is_given() && claimed >= holder.epoch && !is_foreign;
        if newer || !alive {
            return self.admit(now, session, node, hello, actions);
        }
        if holder.probe.is_some() {
            let refusal = duplicate(&node, &holder.host, &hello.host);
            actions.push(Action::Count(Cause::Duplicate));
            close(session, &refusal, actions);
            return self.closed(now, session, actions);
        }
        self.probe(now, session, node, hello, actions);
    }

    /// Returns whether a claimed epoch is above the last one that was issued to a live node. It then comes from another
    /// service manager, so it does not show that the claimant is newer.
    fn is_foreign(&self, now: Mono, node: &NodeId, claimed: Epoch) -> bool {
        let is_alive =
            self.nodes.get(node).is_some_and(|holder| holder.connected && !holder.lease.expired(now));
        is_alive && self.epochs.get(node).is_some_and(|last| !last.is_reported && claimed.0 > last.epoch)
    }

    /// Returns the node of a valid hello, and otherwise refuses the session.
    fn validate(
        &mut self,
        now: Mono,
        session: Generation,
        hello: &msg::Hello,
        actions: &mut Vec<Action>,
    ) -> Option<NodeId> {
        let checked = limits::hello(hello, &self.settings.cluster, &self.settings.limits);
        if let Err(refusal) = &checked {
            refuse(session, refusal, actions);
            self.closed(now, session, actions);
        }
        checked.ok()
    }

    /// Removes an incarnation whose process has exited. Any other incarnation of the node stays.
    pub(super) fn exited(
        &mut self,
        now: Mono,
        session: Generation,
        hello: msg::Hello,
        actions: &mut Vec<Action>,
    ) {
        let hello = msg::Hello { proto: PROTO, ..hello };
        let Some(node) = self.validate(now, session, &hello, actions) else { return };

        let is_current = self.nodes.get(&node).is_some_and(|holder| holder.epoch == Epoch(hello.epoch));
        if let Some(owner) = self.nodes.owner(&node).filter(|_| is_current) {
            actions.push(Action::Count(Cause::Expired));
            if self.forget_session(owner).is_some() {
                actions.push(Action::Close { session: owner });
            }
            self.drop_node(now, &node, owner, actions);
            self.admit_waiting(now, &node, actions);
        }

        close(session, &Refusal::new(code::STALE_EPOCH, "the incarnation has no session any more"), actions);
        self.closed(now, session, actions);
    }

    /// Handles an epoch reported by a node. After a restart without a store and with the clock set back, the
    /// epochs issued so far may repeat earlier ones. Their holders are disconnected and rejoin for a larger
    /// one, but only while warming up.
    fn learn_epoch(&mut self, now: Mono, seen: u64, actions: &mut Vec<Action>) {
        if seen <= self.epoch_max {
            return;
        }
        // Vary the margin, so that two incarnations that see the same epoch do not issue the same next one.
        let unseen = UNSEEN + self.settings.epoch_start % UNSEEN;
        self.epoch_max = seen.saturating_add(unseen).min(EPOCH_MAX);
        actions.push(Action::save(Save::EpochMax { epoch: self.epoch_max }));
        if self.warm_at.is_none() {
            return;
        }
        let mut doubtful = Vec::new();
        for (node, last) in self.epochs.iter_mut().filter(|(_, last)| last.given_here) {
            last.epoch = self.epoch_max;
            actions.push(Action::save(Save::Epoch { node: node.clone(), epoch: last.epoch }));
            doubtful.push(node.clone());
        }
        for node in doubtful {
            let Some(owner) = self.nodes.owner(&node) else { continue };
            actions.push(Action::Count(Cause::Superseded));
            if self.nodes.get(&node).is_some_and(|holder| holder.connected) {
                let text = format!(
                    "the service manager has restarted and gave node {node} too small an epoch; join \
                         again"
                );
                close(owner, &Refusal::new(code::STALE_EPOCH, text), actions);
                self.forget_session(owner);
            }
            self.drop_node(now, &node, owner, actions);
            self.admit_waiting(now, &node, actions);
        }
    }

    /// Probes the current holder of the node ID while the new incarnation waits.
    fn probe(
        &mut self,
        now: Mono,
        candidate: Generation,
        node: NodeId,
        hello: msg::Hello,
        actions: &mut Vec<Action>,
    ) {
        let until = now + self.settings.terms.probe;
        self.probes += 1;
        let nonce = self.probes;
        let Some(owner) = self.nodes.owner(&node) else { return };
        if let Some(holder) = self.nodes.get_mut(&node) {
            holder.probe = Some(Probe { nonce, candidate, until });
            actions.push(Action::send(owner, From::Ping(msg::Ping { nonce })));
        }
        if let Some(session) = self.sessions.get_mut(&candidate) {
            session.stage = Stage::Waiting { node, hello };
        }
    }

    /// The holder has responded, so the waiting incarnation is refused.
    pub(super) fn answered(&mut self, node: &NodeId, nonce: u64, actions: &mut Vec<Action>) {
        let Some(holder) = self.nodes.get_mut(node) else { return };
        let Some(probe) = holder.probe.take_if(|probe| probe.nonce == nonce) else { return };
        let host = holder.host.clone();
        self.refuse_waiting(node, probe.candidate, &host, actions);
    }

    fn refuse_waiting(
        &mut self,
        node: &NodeId,
        candidate: Generation,
        host: &str,
        actions: &mut Vec<Action>,
    ) {
        let waiting = self.forget_session(candidate).map(|session| session.stage);
        if let Some(Stage::Waiting { hello, .. }) = waiting {
            actions.push(Action::Count(Cause::Duplicate));
            close(candidate, &duplicate(node, host, &hello.host), actions);
        }
    }

    /// Admits the incarnation that was waiting for `node`, now that the ID is free.
    pub(super) fn admit_waiting(&mut self, now: Mono, node: &NodeId, actions: &mut Vec<Action>) {
        let waits = |session: &Session| matches!(&session.stage, Stage::Waiting { node: wanted, .. } if wanted == node);
        let Some((&candidate, session)) = self.sessions.iter_mut().find(|(_, session)| waits(session)) else {
            return;
        };
        if let Stage::Waiting { node, hello } = std::mem::replace(&mut session.stage, Stage::AwaitingHello) {
            self.learn_epoch(now, hello.epoch.max(hello.epoch_seen_max), actions);
            self.admit(now, candidate, node, hello, actions);
        }
    }

    /// Returns the cluster's identity, and saves it at its first use.
    fn identity(&mut self, actions: &mut Vec<Action>) -> u64 {
        if self.ids.identity().is_none()
            && let Some(next) = self.new_identity
        {
            self.ids.restore(IDENTITY.to_owned(), next);
            actions.push(Action::save(Save::Ids { name: IDENTITY.to_owned(), next }));
        }
        self.ids.identity().unwrap_or(0)
    }

    /// Assigns the node ID to this session.
    fn admit(
        &mut self,
        now: Mono,
        session: Generation,
        node: NodeId,
        hello: msg::Hello,
        actions: &mut Vec<Action>,
    ) {
        let epoch = self.give_epoch(&node, hello.epoch, actions);
        if hello.role == Role::Arbiter.as_str() {
            self.reserve_epochs(epoch, actions);
        }
        let before = self.nodes.get(&node).map(|holder| holder.epoch);
        let resumed = before == Some(epoch);
        // Refuse any other candidate for the ID.
        let loser = self.nodes.get_mut(&node).and_then(|holder| holder.probe.take());
        if let Some(probe) = loser.filter(|probe| probe.candidate != session) {
            self.refuse_waiting(&node, probe.candidate, &hello.host, actions);
        }
        self.supersede(&node, actions);
        let lease = GrantedLease::new(now, self.settings.terms.ttl);
        let host = hello.host.clone();
        self.nodes.insert(node.clone(), session, Node { epoch, host, lease, connected: true, probe: None });
        if let Some(known) = self.sessions.get_mut(&session) {
            known.stage = Stage::Admitted { node: node.clone() };
        }
        let millis = |span: Span| u32::try_from(span.as_millis()).unwrap_or(u32::MAX);
        let welcome = msg::Welcome {
            epoch: epoch.0,
            revision: self.catalog.revision(),
            heartbeat_ms: millis(self.settings.terms.heartbeat),
            ttl_ms: millis(self.settings.terms.ttl),
            warming: self.warm_at.is_some(),
            proto: PROTO,
            identity: self.identity(actions),
            is_lasting: self.settings.remembers,
        };
        actions.push(Action::Count(if resumed { Cause::Resumed } else { Cause::Admitted }));
        actions.push(Action::send(session, From::Welcome(welcome)));
        if let Some(before) = before.filter(|_| !resumed) {
            self.gone_offline(now, &node, before, actions);
            self.loads.node_gone(&node);
            self.reach.node_gone(&node);
        }
        // A node that returns with its epoch keeps its claims, even across a service manager restart.
        if !resumed && epoch.0 != hello.epoch {
            self.claims.node_gone(&node, |save| actions.push(Action::save(save)));
        }
        // A session resumed within the lease keeps its services; a new incarnation starts without any.
        let mut set = if resumed { self.catalog.set(&node).cloned().unwrap_or_default() } else { Set::new() };
        set.insert(NODE_SERVICE.to_owned(), node_service(&hello));
        self.catalog.replace(now, &node, epoch, set, actions);
    }

    /// Reserves the epochs that a global cache node uses for its leaderships.
    fn reserve_epochs(&mut self, epoch: Epoch, actions: &mut Vec<Action>) {
        let counted = epoch.0.saturating_add(LEADS_PER_START).min(EPOCH_MAX);
        if counted > self.epoch_max {
            self.epoch_max = counted;
            actions.push(Action::save(Save::EpochMax { epoch: counted }));
        }
    }

    /// Returns the claimed epoch if it is valid and not superseded, or else a new one.
    fn give_epoch(&mut self, node: &NodeId, claimed: u64, actions: &mut Vec<Action>) -> Epoch {
        let last = self.epochs.get(node).map_or(0, |last| last.epoch);
        let known = claimed > 0 && claimed >= last;
        let epoch = if known { claimed } else { self.epoch_max + 1 };
        self.epoch_max = self.epoch_max.max(epoch);
        // A returning epoch keeps its origin.
        let current = match self.epochs.get(node) {
            Some(before) if before.epoch == epoch => *before,
            _ => Last { epoch, given_here: !known, is_reported: known },
        };
        if last != epoch {
            actions.push(Action::save(Save::Epoch { node: node.clone(), epoch }));
        }
        self.epochs.insert(node.clone(), current);
        if self.epochs.len() > self.settings.limits.sessions * EPOCHS_PER_SESSION {
            let gone = self.epochs.iter().filter(|(node, _)| self.nodes.get(node).is_none());
            if let Some(oldest) = gone.min_by_key(|(_, last)| last.epoch).map(|(node, _)| node.clone()) {
                self.epochs.remove(&oldest);
                actions.push(Action::save(Save::ForgetEpoch { node: oldest }));
                actions.push(Action::save(Save::EpochMax { epoch: self.epoch_max }));
            }
        }
        Epoch(epoch)
    }

    /// Closes the session that held `node`.
    fn supersede(&mut self, node: &NodeId, actions: &mut Vec<Action>) {
        let Some(owner) = self.nodes.owner(node) else { return };
        if self.nodes.get(node).is_some_and(|holder| holder.connected) {
            actions.push(Action::Count(Cause::Superseded));
            let text = format!("another session of node {node} has replaced this one");
            close(owner, &Refusal::new(code::STALE_EPOCH, text), actions);
            self.forget_session(owner);
        }
    }
}

/// The built-in service entry that describes a node.
fn node_service(hello: &msg::Hello) -> msg::Service {
    let extra = |key: &str, value: &str| msg::Extra { key: key.to_owned(), value: value.to_owned() };
    msg::Service {
        name: NODE_SERVICE.to_owned(),
        address: hello.ops_address.clone(),
        extra: vec![extra(EXTRA_HOST, &hello.host), extra(EXTRA_ROLE, &hello.role)],
        ..Default::default()
    }
}

fn duplicate(node: &NodeId, first: &str, second: &str) -> Refusal {
    let text = format!("node {node} is alive on {first}; a second instance on {second} is refused");
    Refusal { code: code::DUPLICATE_NODE, text, other_host: first.to_owned() }
}
