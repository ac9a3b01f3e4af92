//! Sharding: discovery of other shards, calls between their leaders, and slot migration.

mod follow;
mod inbound;
mod leader;
mod moves;
mod transfer;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::rc::Rc;

use net::InOrder;
use net::Security;
use net::hello::LocalIdentity;
use node::{Directory, Service, Services};
use tokio::sync::watch;

use super::SERVICE;
use super::conn::Admission;
use super::hub::Hub;
use crate::slots::{self, EXTRA_GROUP, FIRST, Slots};
pub(super) use inbound::ShardConnection;
use leader::Leader;
pub(super) use moves::MoveRequest;
pub use moves::{Moved, NotMoved};

/// Member addresses by shard name.
pub type ShardAddresses = BTreeMap<String, Vec<String>>;

/// Creates clients for other shards' leaders.
#[derive(Clone)]
pub(super) struct ShardClients {
    /// This node's shard.
    pub group: Rc<str>,
    pub ours: LocalIdentity,
    pub security: Security,
    pub addresses: watch::Receiver<ShardAddresses>,
}

/// A leader's background work: following the first shard's sessions and moving slots.
pub(super) async fn work(hub: &Rc<Hub>, shards: &ShardClients) -> Infallible {
    let following = async {
        if *shards.group != *FIRST {
            match follow::follow(hub, shards.leader(FIRST)).await {}
        }
    };
    tokio::join!(following, moves::carry(hub, shards)).1
}

impl ShardClients {
    pub fn new(admission: &Admission, addresses: watch::Receiver<ShardAddresses>) -> Self {
        let Admission { ours, security, group, .. } = admission.clone();
        Self { group, ours, security, addresses }
    }

    fn leader(&self, group: &str) -> Leader {
        Leader::new(self.clone(), group.to_owned())
    }
}

/// Tracks the members of all shards and, while leading, publishes this shard's slots in the service manager.
pub(super) async fn meet(
    service_manager: Directory,
    group: String,
    addresses: watch::Sender<ShardAddresses>,
    mut slots: watch::Receiver<Option<Slots>>,
) {
    let mut members = service_manager.subscribe(SERVICE);
    loop {
        let now = self::addresses(&members.borrow_and_update());
        addresses.send_if_modified(|last| {
            let changed = *last != now;
            *last = now;
            changed
        });
        let has = slots.borrow_and_update().clone();
        service_manager.register_part(
            slots::SERVICE,
            has.and_then(|has| slots_service(&group, &has)).into_iter().collect(),
        );
        tokio::select! {
            biased;
            changed = slots.changed().in_order() => if changed.is_err() { return },
            changed = members.changed().in_order() => if changed.is_err() { return },
        }
    }
}

/// Groups the member addresses by shard.
fn addresses(members: &Services) -> ShardAddresses {
    let mut addresses = ShardAddresses::new();
    for member in members.values().filter(|member| member.service.name == SERVICE) {
        let group = member.service.extra.get(EXTRA_GROUP).map_or(FIRST, String::as_str);
        addresses.entry(group.to_owned()).or_default().push(member.service.address.clone());
    }
    addresses
}

/// The service entry for a shard's slots. `None` for the default, where it owns all of them.
fn slots_service(group: &str, has: &Slots) -> Option<Service> {
    if *has == Slots::all() {
        return None;
    }
    let extra = [(EXTRA_GROUP, group.to_owned()), (slots::EXTRA_SLOTS, has.to_string())];
    let extra = extra.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
    Some(Service { name: slots::SERVICE.into(), extra, ..Service::default() })
}
