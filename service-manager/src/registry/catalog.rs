//! Core: the service registry, its subscriptions and their deltas. It knows sessions only by number and
//! validates nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use base::{Epoch, Generation, Mono, NodeId};
use node::discovery::{Instance, NodeInfo, Service};
use wire::directory::{self as msg, from_directory::Kind as From};

use super::Action;
use super::delta_limiter::{DeltaLimiter, Key};

/// The services of one node by name.
pub(super) type Set = BTreeMap<String, msg::Service>;

/// The subscribers of one name or prefix.
#[derive(Debug, Default)]
struct Subscribers {
    /// Each subscriber with the last revision sent to it.
    sent: BTreeMap<Generation, u64>,
    pace: DeltaLimiter,
}

#[derive(Debug, Default)]
pub(super) struct Catalog {
    /// The approximate size limit of a message.
    page_bytes: usize,
    revision: u64,
    offers: BTreeMap<NodeId, (Epoch, Set)>,
    /// The nodes that offer each name: an index of `offers`.
    names: BTreeMap<String, BTreeSet<NodeId>>,
    follows: BTreeMap<String, Subscribers>,
    /// The subscriptions with changes deferred to the next tick.
    deferred: BTreeSet<String>,
    /// Services whose address can't be dialled.
    unreachable: BTreeMap<NodeId, BTreeSet<String>>,
}

/// Whether a subscription is a prefix.
fn is_prefix(pattern: &str) -> bool {
    pattern.ends_with('/')
}

/// All subscriptions that match `name`.
pub(super) fn patterns(name: &str) -> impl Iterator<Item = &str> {
    let prefixes = name.match_indices('/').map(|(at, _)| &name[..=at]).filter(|prefix| *prefix != "/");
    ["/", name].into_iter().chain(prefixes)
}

impl Catalog {
    pub fn new(page_bytes: usize) -> Self {
        Self { page_bytes, ..Self::default() }
    }

    pub fn revision(&self) -> u64 {
        self.revision
    }

    pub fn services(&self) -> usize {
        self.offers.values().map(|(_, set)| set.len()).sum()
    }

    pub fn set(&self, node: &NodeId) -> Option<&Set> {
        self.offers.get(node).map(|(_, set)| set)
    }

    /// All nodes with their services.
    pub fn nodes(&self) -> Vec<NodeInfo> {
        let all = self.offers.iter().flat_map(|(node, (epoch, set))| {
            set.values().map(|service| {
                let service = Service::from(service.clone());
                let unreachable = self.is_unreachable(node, &service.name);
                let instance = Instance { node: node.clone(), epoch: *epoch, service, unreachable };
                (instance.key(), instance)
            })
        });
        node::discovery::by_node(&all.collect())
    }

    /// Replaces the services of `node` and notifies the subscribers. An empty set removes the node.
    pub fn replace(&mut self, now: Mono, node: &NodeId, epoch: Epoch, new: Set, actions: &mut Vec<Action>) {
        let (old_epoch, old) = self.offers.remove(node).unwrap_or_default();
        if let Some(names) = self.unreachable.get_mut(node) {
            // A changed address is no longer marked unreachable.
            let address = |set: &Set, name: &str| set.get(name).map(|service| service.address.clone());
            let same = |name: &String| new.contains_key(name) && address(&old, name) == address(&new, name);
            names.retain(|name| same(name));
            if names.is_empty() {
                self.unreachable.remove(node);
            }
        }
        let changed = |name: &String, service| old_epoch != epoch || old.get(name) != Some(service);
        let mut sent: Vec<String> = new
            .iter()
            .filter(|(name, service)| changed(name, *service))
            .map(|(name, _)| name.clone())
            .collect();
        for name in old.keys().filter(|name| !new.contains_key(*name)) {
            self.unlist(name, node);
            sent.push(name.clone());
        }
        for name in new.keys() {
            self.names.entry(name.clone()).or_default().insert(node.clone());
        }
        if !new.is_empty() {
            self.offers.insert(node.clone(), (epoch, new));
        }
        if !sent.is_empty() {
            self.revision += 1;
            self.publish(now, node, &sent, actions);
        }
    }

    /// Marks a service as reachable or unreachable.
    pub fn reached(
        &mut self,
        now: Mono,
        node: &NodeId,
        name: &str,
        unreachable: bool,
        actions: &mut Vec<Action>,
    ) {
        if !self.set(node).is_some_and(|set| set.contains_key(name)) {
            return;
        }
        let names = self.unreachable.entry(node.clone()).or_default();
        if unreachable {
            names.insert(name.to_owned());
        } else {
            names.remove(name);
        }
        if names.is_empty() {
            self.unreachable.remove(node);
        }
        self.revision += 1;
        self.publish(now, node, &[name.to_owned()], actions);
    }

    fn is_unreachable(&self, node: &NodeId, name: &str) -> bool {
        self.unreachable.get(node).is_some_and(|names| names.contains(name))
    }

    fn instance(&self, node: &NodeId, epoch: Epoch, service: &msg::Service) -> msg::Instance {
        let unreachable = self.is_unreachable(node, &service.name);
        msg::Instance {
            node: node.as_str().to_owned(),
            epoch: epoch.0,
            service: Some(service.clone()),
            unreachable,
        }
    }

    fn unlist(&mut self, name: &str, node: &NodeId) {
        if let Some(nodes) = self.names.get_mut(name) {
            nodes.remove(node);
            if nodes.is_empty() {
                self.names.remove(name);
            }
        }
    }

    /// Publishes these services of `node` to the matching subscriptions, at once or, if rate-limited, at the
    /// next tick.
    fn publish(&mut self, now: Mono, node: &NodeId, names: &[String], actions: &mut Vec<Action>) {
        let mut concerned: BTreeMap<String, BTreeSet<Key>> = BTreeMap::new();
        for name in names {
            for pattern in patterns(name).filter(|pattern| self.follows.contains_key(*pattern)) {
                concerned.entry(pattern.to_owned()).or_default().insert((name.clone(), node.clone()));
            }
        }
        for (pattern, keys) in concerned {
            let Some(Subscribers { pace, .. }) = self.follows.get_mut(&pattern) else { continue };
            if pace.allows(now) {
                self.send(&pattern, &keys, actions);
            } else if pace.defer(keys.into_iter()) {
                self.settle(now, &pattern, actions);
                self.deferred.remove(&pattern);
            } else {
                self.deferred.insert(pattern);
            }
        }
    }

    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Publishes the deferred changes.
    pub fn tick(&mut self, now: Mono, actions: &mut Vec<Action>) {
        for pattern in std::mem::take(&mut self.deferred) {
            self.settle(now, &pattern, actions);
        }
    }

    /// Publishes one subscription's deferred changes, in deltas of about `page_bytes`.
    fn settle(&mut self, now: Mono, pattern: &str, actions: &mut Vec<Action>) {
        let Some(followers) = self.follows.get_mut(pattern) else { return };
        let (mut page, mut bytes) = (BTreeSet::new(), 0);
        for key in followers.pace.settle(now) {
            let service = self.set(&key.1).and_then(|set| set.get(&key.0));
            let size = key.1.as_str().len() + service.map_or(key.0.len(), weight);
            if bytes > 0 && bytes + size > self.page_bytes {
                self.revision += 1;
                self.send(pattern, &std::mem::take(&mut page), actions);
                bytes = 0;
            }
            bytes += size;
            page.insert(key);
        }
        self.revision += 1;
        self.send(pattern, &page, actions);
    }

    /// Sends the current state of `keys` to each subscriber.
    fn send(&mut self, pattern: &str, keys: &BTreeSet<Key>, actions: &mut Vec<Action>) {
        let (mut added, mut removed) = (Vec::new(), Vec::new());
        for (name, node) in keys {
            let offer = self.offers.get(node);
            match offer.and_then(|(epoch, set)| Some((*epoch, set.get(name)?))) {
                Some((epoch, service)) => added.push(self.instance(node, epoch, service)),
                None => removed.push(msg::Key { name: name.clone(), node: node.as_str().to_owned() }),
            }
        }
        // Subscribers at the same revision share one message.
        let mut groups: BTreeMap<u64, Vec<Generation>> = BTreeMap::new();
        let followers = self.follows.get_mut(pattern).into_iter().flat_map(|known| &mut known.sent);
        for (session, last) in followers {
            groups.entry(std::mem::replace(last, self.revision)).or_default().push(*session);
        }
        for (previous, sessions) in groups {
            let (name, added, removed) = (pattern.to_owned(), added.clone(), removed.clone());
            let delta = msg::Delta { name, previous, revision: self.revision, added, removed };
            actions.push(Action::SendAll { sessions, message: From::Delta(delta) });
        }
    }

    /// Adds or resets a subscriber, and sends it a snapshot of `pattern` in pages of about `page_bytes`.
    pub fn follow(&mut self, session: Generation, pattern: &str, warming: bool, actions: &mut Vec<Action>) {
        self.follows.entry(pattern.to_owned()).or_default().sent.insert(session, self.revision);
        let mut page = self.page(pattern, warming);
        let mut bytes = 0;
        for (name, node) in self.under(pattern) {
            let Some((epoch, set)) = self.offers.get(node) else { continue };
            let Some(service) = set.get(name) else { continue };
            let size = weight(service) + node.as_str().len();
            if bytes > 0 && bytes + size > self.page_bytes {
                let full = std::mem::replace(&mut page, self.page(pattern, warming));
                actions.push(Action::send(session, From::Snapshot(msg::Snapshot { more: true, ..full })));
                bytes = 0;
            }
            bytes += size;
            page.instances.push(self.instance(node, *epoch, service));
        }
        actions.push(Action::send(session, From::Snapshot(page)));
    }

    fn page(&self, pattern: &str, warming: bool) -> msg::Snapshot {
        msg::Snapshot { name: pattern.to_owned(), revision: self.revision, warming, ..Default::default() }
    }

    fn under<'a>(&'a self, pattern: &'a str) -> impl Iterator<Item = (&'a str, &'a NodeId)> {
        let first = if pattern == "/" { "" } else { pattern };
        let falls_under =
            move |name: &str| if is_prefix(pattern) { name.starts_with(first) } else { name == pattern };
        let listed = self
            .names
            .range::<str, _>((Bound::Included(first), Bound::Unbounded))
            .take_while(move |(name, _)| falls_under(name));
        listed.flat_map(|(name, nodes)| nodes.iter().map(move |node| (name.as_str(), node)))
    }

    pub fn unfollow(&mut self, session: Generation, pattern: &str) {
        if let Some(followers) = self.follows.get_mut(pattern) {
            followers.sent.remove(&session);
            if followers.sent.is_empty() {
                self.follows.remove(pattern);
                self.deferred.remove(pattern);
            }
        }
    }

    pub fn check(&self) {
        let listed: usize = self.names.values().map(BTreeSet::len).sum();
        assert_eq!(listed, self.services(), "names and offers disagree");
        for (node, (epoch, set)) in &self.offers {
            assert!(epoch.is_given() && !set.is_empty(), "{node} is listed without epoch or service");
            let whole = set.iter().all(|(name, service)| {
                *name == service.name && self.names.get(name).is_some_and(|nodes| nodes.contains(node))
            });
            assert!(whole, "a service of {node} is not listed under its name");
        }
        for (node, names) in &self.unreachable {
            let offered = self.set(node).is_some_and(|set| names.iter().all(|name| set.contains_key(name)));
            assert!(offered, "an unregistered service of {node} is marked unreachable");
        }
        let known = self.deferred.iter().all(|pattern| self.follows.contains_key(pattern));
        assert!(known, "a name without subscribers has deferred changes");
        for (pattern, followers) in &self.follows {
            assert!(!followers.sent.is_empty(), "{pattern} is retained without subscribers");
            assert!(
                followers.sent.values().all(|last| *last <= self.revision),
                "{pattern}: a subscriber is ahead of the revision"
            );
            let has_deferred = followers.pace.has_deferred();
            assert_eq!(
                has_deferred,
                self.deferred.contains(pattern),
                "{pattern}: the index of deferred changes is wrong"
            );
        }
    }

    pub fn follows(&self, session: Generation, pattern: &str) -> bool {
        self.follows.get(pattern).is_some_and(|followers| followers.sent.contains_key(&session))
    }
}

/// The approximate wire size of a service.
pub(super) fn weight(service: &msg::Service) -> usize {
    let extra: usize = service.extra.iter().map(|extra| extra.key.len() + extra.value.len() + 8).sum();
    service.name.len() + service.address.len() + service.region.len() + extra + 48
}
