//! Observes the other providers and the gateways, and lists this provider's state at the service manager. The peers
//! are the providers of its first module.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Mono, NodeId, Span};
use node::{Directory, Instance, Service, Services};

use super::cuts::{self, Reports};
use super::standing::{Cut, Listed, Peer, Since, Surroundings};
use crate::runtime::building::parts::Parts;
use crate::runtime::serving::discovery::{EXTRA_UNAVAILABLE, LINKD, WITH_RECORDS, WITHOUT_RECORDS};

/// Metadata key for the nodes that a provider does not reach, separated by spaces. Release 0.1.3 lacks it.
const EXTRA_UNREACHED: &str = "unreached";
/// The value of [`EXTRA_UNAVAILABLE`] for a provider that is only cut off.
const CUT_OFF: &str = "cut_off";
/// Keeps a report within the service manager's limit for metadata.
const REPORT_BYTES_MAX: usize = 2_048;
const INTERVAL: Span = Span::millis(250);
/// A node that restarts is reached again within this time, and so changes no listing.
const REPORTED_AFTER: Span = Span::secs(1);
/// Longer than the providers take to reconnect to a restarted service manager.
const UNLISTED_AFTER: Span = Span::secs(10);

pub(super) struct Peers {
    parts: Arc<Parts>,
    services: Vec<Service>,
    /// Otherwise no other provider can take over its work.
    shares_records: bool,
    due: Mono,
    has_peers: bool,
    seen: Surroundings,
    providers: Arc<Services>,
    /// Since when each node has not been reached.
    unreached: BTreeMap<NodeId, Mono>,
    report: String,
    unlisted_alone: Since,
    links: Links,
    /// The state and the metadata that were last registered.
    registered: Option<(Option<Listed>, BTreeMap<String, String>)>,
}

impl Peers {
    pub fn new(parts: Arc<Parts>, services: Vec<Service>, shares_records: bool) -> Self {
        Self {
            parts,
            services,
            shares_records,
            due: Mono::ZERO,
            has_peers: false,
            seen: Surroundings::default(),
            providers: Arc::default(),
            unreached: BTreeMap::new(),
            report: String::new(),
            unlisted_alone: Since::default(),
            links: Links::default(),
            registered: None,
        }
    }

    pub fn observe(&mut self, now: Mono) -> &Surroundings {
        let parts = self.parts.clone();
        if let (Some(service_manager), Some(service)) = (&parts.common.service_manager, self.services.first())
            && now >= self.due
        {
            self.due = now + INTERVAL;
            let providers = service_manager.subscribe(&service.name).borrow().clone();
            self.has_peers = providers.values().any(|other| other.node != parts.common.identity.node);
            self.seen = self.look(now, service_manager, &providers);
            if self.shares_records {
                self.providers = providers;
            }
        }
        &self.seen
    }

    /// Returns the providers as last observed, if this one shares its records.
    pub fn providers(&self) -> &Services {
        &self.providers
    }

    /// Returns when the next observation is due, if there are other providers.
    pub fn next_due(&self) -> Option<Mono> {
        self.has_peers.then_some(self.due)
    }

    fn look(&mut self, now: Mono, service_manager: &Directory, providers: &Services) -> Surroundings {
        let parts = self.parts.clone();
        let own = &parts.common.identity.node;
        let answers = Links::answers(&parts);
        let others = || providers.values().filter(|other| other.node != *own);
        let is_healthy = |other: &&Instance| !other.service.extra.contains_key(EXTRA_UNAVAILABLE);
        let is_silent = |other: &&Instance| answers.get(&other.node) == Some(&false);

        let is_connected = service_manager.connected();
        let unlisted = self.links.exchange_unlisted(&parts, !is_connected);
        let is_listed = |other: &Instance| {
            let reports = other.service.extra.contains_key(EXTRA_UNREACHED);
            reports && answers.get(&other.node) == Some(&true) && !unlisted.contains(&other.node)
        };
        let is_alone = !is_connected && others().filter(is_healthy).any(is_listed);
        let is_unlisted = self.unlisted_alone.has_held(now, is_alone, UNLISTED_AFTER);
        if !is_connected {
            let cause = "it has lost the service manager, which other providers reach; check the network";
            let cut = is_unlisted.then(|| Cut { cause: cause.to_owned(), is_confirmed: true });
            return Surroundings { peer: Peer::None, cut };
        }

        let linkds = service_manager.subscribe(LINKD).borrow().clone();
        let conns = parts.gateways.conns.all();
        let is_lost = |linkd: &&Instance| {
            !conns.iter().any(|conn| conn.link.peer.node == linkd.node && conn.is_introduced())
        };
        self.update_report(now, linkds.values().filter(is_lost).chain(others().filter(is_silent)));

        let rank = |other: &Instance| if is_silent(&other) { Peer::Silent } else { Peer::Healthy };
        let linkds = linkds.values().map(|linkd| linkd.node.as_str()).collect();
        Surroundings {
            peer: others().filter(is_healthy).map(rank).max().unwrap_or_default(),
            cut: cuts::find(own.as_str(), reports(providers), &linkds),
        }
    }

    fn update_report<'a>(&mut self, now: Mono, unreached: impl Iterator<Item = &'a Instance>) {
        let since = |it: &Instance| (it.node.clone(), self.unreached.get(&it.node).copied().unwrap_or(now));
        self.unreached = unreached.map(since).collect();

        self.report.clear();
        for (node, _) in self.unreached.iter().filter(|(_, since)| now.since(**since) >= REPORTED_AFTER) {
            if self.report.len() < REPORT_BYTES_MAX {
                self.report.extend([node.as_str(), " "]);
            }
        }
    }

    /// Registers the provider's services again, if its state, its report or `extras` have changed.
    pub fn list(&mut self, state: Option<Listed>, mut extras: BTreeMap<String, String>) {
        let Some(service_manager) = &self.parts.common.service_manager else { return };
        extras.insert(EXTRA_UNREACHED.to_owned(), self.report.trim_end().to_owned());
        if self.registered.as_ref().is_some_and(|(last, listed)| *last == state && *listed == extras) {
            return;
        }
        self.registered = Some((state, extras.clone()));

        let mut services = self.services.clone();
        if let Some(state) = state {
            let value = match state {
                Listed::Sick => WITHOUT_RECORDS,
                Listed::Waiting => WITH_RECORDS,
                Listed::CutOff => CUT_OFF,
            };
            for service in &mut services {
                service.extra.insert(EXTRA_UNAVAILABLE.to_owned(), value.to_owned());
            }
        }
        if let Some(first) = services.first_mut().filter(|_| self.shares_records) {
            first.extra.extend(extras);
        }
        self.parts.listing.register(service_manager, services);
    }
}

/// Leaves out the providers that have given way for another reason than a cut.
fn reports(providers: &Services) -> Reports<'_> {
    let reports = providers.values().filter_map(|provider| {
        let extra = &provider.service.extra;
        let has_records = extra.get(EXTRA_UNAVAILABLE).is_none_or(|value| value == CUT_OFF);
        let report = extra.get(EXTRA_UNREACHED).filter(|_| has_records)?;
        Some((provider.node.as_str(), report.split_whitespace().collect::<BTreeSet<_>>()))
    });
    reports.collect()
}

/// This provider's links in the mesh.
#[derive(Default)]
struct Links {
    #[cfg(feature = "cluster")]
    unlisted: Option<mesh::Registration>,
}

#[cfg(feature = "cluster")]
impl Links {
    /// Returns for each node that has been dialled whether it answers.
    fn answers(parts: &Parts) -> BTreeMap<NodeId, bool> {
        let is_eager = parts.common.config.mesh.dial == mesh::Dial::Eager;
        let nodes = parts.offered.mesh().map(mesh::Mesh::nodes).unwrap_or_default();
        let dialled = nodes.into_iter().filter(|node| is_eager || node.state != mesh::State::Connecting);
        dialled.map(|node| (node.node, node.state == mesh::State::Online)).collect()
    }

    /// Shows the others whether this provider has lost the service manager, and returns those that have.
    fn exchange_unlisted(&mut self, parts: &Parts, is_unlisted: bool) -> Vec<NodeId> {
        const SERVICE: &str = "_without_service_manager";
        let Some(mesh) = parts.offered.mesh().filter(|_| is_unlisted) else {
            self.unlisted = None;
            return Vec::new();
        };

        if self.unlisted.is_none() {
            self.unlisted = mesh.services().register(SERVICE, mesh::Service::new()).ok();
        }
        mesh.query(SERVICE)
    }
}

#[cfg(not(feature = "cluster"))]
impl Links {
    fn answers(_: &Parts) -> BTreeMap<NodeId, bool> {
        BTreeMap::new()
    }

    #[expect(clippy::unused_self, reason = "it has the signature of the version with a mesh")]
    fn exchange_unlisted(&mut self, _: &Parts, _: bool) -> Vec<NodeId> {
        Vec::new()
    }
}
