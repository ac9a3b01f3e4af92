//! Service discovery: registers each module with the service manager, and finds linkds and other providers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{NodeId, ServerId};
use net::InOrder;
use node::lock::Mutex;
use node::{Directory, Instance, Service, Services};
use tokio::sync::watch;

use crate::gateway::dial_plan::Linkd;
use crate::redirect::{Members, Offer, Redirects};
use crate::shared::config::Config;
use crate::shared::descriptor::Descriptor;
use crate::shared::lock_order;
use crate::shared::subscription::follow;

/// The service that linkds offer.
pub(crate) const LINKD: &str = "linkd";
/// Metadata key for a linkd's worker count.
const EXTRA_WORKERS: &str = "workers";
/// Metadata key of a linkd that has closed its client ports.
const EXTRA_DRAINED: &str = "drained";

/// Metadata key for a provider's server id.
const EXTRA_SERVER: &str = "server_id";

/// Metadata key for a module's name, which `topology` shows.
const EXTRA_MODULE: &str = "module";

/// Metadata key of a provider that cannot serve.
pub(crate) const EXTRA_UNAVAILABLE: &str = "records_unavailable";
/// Its value for a provider that lacks its records. The crate `publishing` compares it too. Earlier releases list
/// "true" for this state and the next.
pub(crate) const WITHOUT_RECORDS: &str = "without_records";
/// Its value for a provider that has its records, but is on probation, catching up or stopping.
pub(crate) const WITH_RECORDS: &str = "with_records";

/// This provider's modules at the service manager. Its health and the releases of its scripts both change them.
#[derive(Default)]
pub(crate) struct Listing(Mutex<Listed, { lock_order::DECLARATIONS }>);

#[derive(Default)]
struct Listed {
    /// Empty before the start has ended, and after the provider has closed.
    in_rust: Vec<Service>,
    of_scripts: Vec<Service>,
}

impl Listing {
    /// Replaces the entries of the modules in Rust. The others follow their state.
    pub fn register(&self, service_manager: &Directory, services: Vec<Service>) {
        let mut listed = self.0.lock();
        listed.in_rust = services;
        service_manager.register(listed.all());
    }

    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub fn register_released(&self, service_manager: &Directory, services: Vec<Service>) {
        let mut listed = self.0.lock();
        if listed.of_scripts != services {
            listed.of_scripts = services;
            service_manager.register(listed.all());
        }
    }
}

impl Listed {
    fn all(&self) -> Vec<Service> {
        let Some(first) = self.in_rust.first() else { return Vec::new() };
        let mut all = self.in_rust.clone();
        for mut service in self.of_scripts.iter().cloned() {
            if let Some(state) = first.extra.get(EXTRA_UNAVAILABLE) {
                service.extra.insert(EXTRA_UNAVAILABLE.to_owned(), state.clone());
            }
            all.push(service);
        }
        all
    }
}

/// One service per module: prefix and module id.
pub(crate) fn services(config: &Config, modules: &[Descriptor]) -> Vec<Service> {
    let service = |module: &Descriptor| Service {
        name: format!("{}{}", config.prefix, module.id),
        version: config.version().0,
        address: String::new(),
        region: config.region.clone(),
        extra: BTreeMap::from([
            (EXTRA_SERVER.to_owned(), config.server_id.to_string()),
            (EXTRA_MODULE.to_owned(), module.name.to_owned()),
        ]),
    };
    modules.iter().map(service).collect()
}

/// Keeps a module's provider list in sync with the service manager while the provider runs. `ours`: this
/// provider offers the module too.
pub(crate) fn follow_members(redirects: &Arc<Redirects>, module: &'static Descriptor, ours: bool) {
    let identity = &redirects.common.identity;
    let us = Offer { node: identity.node.clone(), server: identity.server_id };
    let us = ours.then_some(us);
    let Some(service_manager) = &redirects.common.service_manager else {
        return redirects.executor.set_members(module.id, Members::new(us.into_iter().collect()));
    };
    let mut services = service_manager.subscribe(&format!("{}{}", redirects.common.config.prefix, module.id));
    let read = move |services: &Services| (offers(services, us.as_ref()), unavailable(services));
    let members = |(offers, unavailable)| Members::new(offers).avoiding(unavailable);
    let first = read(&services.borrow_and_update());
    redirects.executor.set_members(module.id, members(first.clone()));
    let (redirects, mut last) = (Arc::downgrade(redirects), first);
    let Some(pool) = redirects.upgrade().map(|redirects| redirects.common.pool().clone()) else { return };
    pool.spawn(async move {
        while services.changed().in_order().await.is_ok() {
            let now = read(&services.borrow_and_update());
            let Some(redirects) = redirects.upgrade() else { return };
            if now != last {
                redirects.executor.set_members(module.id, members(now.clone()));
                last = now;
            }
        }
    });
}

/// Returns the providers that cannot serve. This provider's own state is also taken from the list, so
/// that all providers compute the same owners.
fn unavailable(services: &Services) -> BTreeSet<NodeId> {
    let flagged = services.values().filter(|instance| instance.service.extra.contains_key(EXTRA_UNAVAILABLE));
    flagged.map(|instance| instance.node.clone()).collect()
}

/// Returns the offers sorted by node, so that all providers have the same order.
fn offers(services: &Services, us: Option<&Offer>) -> Vec<Offer> {
    let offer = |instance: &Instance| {
        let server = instance.service.extra.get(EXTRA_SERVER).and_then(|text| text.parse().ok());
        Offer { node: instance.node.clone(), server: ServerId(server.unwrap_or(0)) }
    };
    let others = services.values().map(offer).filter(|offer| us.is_none_or(|us| us.node != offer.node));
    let mut all: Vec<_> = others.chain(us.cloned()).collect();
    all.sort_by(|a, b| a.node.cmp(&b.node));
    all
}

/// The list of linkds, kept up to date.
pub(crate) fn linkds(service_manager: &Directory) -> watch::Receiver<Arc<Vec<Linkd>>> {
    follow(service_manager, LINKD, |services| Arc::new(list(services)))
}

/// Returns false for an empty list, which a restarted service manager also gives.
pub(crate) fn are_all_drained(linkds: &Services) -> bool {
    !linkds.is_empty() && linkds.values().all(|instance| instance.service.extra.contains_key(EXTRA_DRAINED))
}

fn list(services: &Services) -> Vec<Linkd> {
    let linkd = |instance: &Instance| {
        let workers = instance.service.extra.get(EXTRA_WORKERS).and_then(|text| text.parse().ok());
        if workers.is_none() {
            tracing::warn!(linkd = %instance.node, "the linkd advertises no worker count; assuming 1");
        }
        let address = instance.service.address.clone();
        Linkd { node: instance.node.clone(), epoch: instance.epoch, address, workers: workers.unwrap_or(1) }
    };
    services.values().filter(|instance| instance.service.name == LINKD).map(linkd).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::{Epoch, NodeId};

    const MODULE: Descriptor = Descriptor {
        id: 7,
        name: "Rank",
        choice: "request",
        dynamic: false,
        package: "game",
        protocols: &[],
        pushes: &[],
        methods: &[],
    };

    /// Holds: Z-19.
    #[test]
    fn a_module_is_offered_under_prefix_and_id() {
        let config = Config { region: "eu".into(), app_version: "1.2".into(), ..Config::default() };
        let services = services(&config, &[MODULE, Descriptor { id: -8, ..MODULE }]);
        let names: Vec<_> = services.iter().map(|service| service.name.as_str()).collect();
        assert_eq!(names, ["module/7", "module/-8"]);
        assert_eq!((services[0].version, services[0].region.as_str()), (config.version().0, "eu"));
    }

    #[test]
    fn linkds_are_listed_with_their_workers() {
        let node = NodeId::new("linkd-1").unwrap();
        let extra = BTreeMap::from([("workers".to_owned(), "3".to_owned())]);
        let service =
            Service { name: LINKD.into(), address: "127.0.0.1:7712".into(), extra, ..Service::default() };
        let instance = Instance { node: node.clone(), epoch: Epoch(4), service, unreachable: false };
        let listed = list(&Services::from([((LINKD.to_owned(), node.clone()), instance)]));
        let expected = Linkd { node, epoch: Epoch(4), address: "127.0.0.1:7712".into(), workers: 3 };
        assert_eq!(listed, [expected]);
    }
}
