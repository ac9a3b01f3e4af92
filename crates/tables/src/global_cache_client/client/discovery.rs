//! Discovery of global-cache shards through the service manager.

use std::sync::Arc;

use global_cache::slots::{self, EXTRA_GROUP};
use net::InOrder;
use node::{Directory, Services};
use tokio::sync::watch;

use super::Groups;

/// The service name under which global caches register.
pub(super) const MEMBER_SERVICE: &str = "arbiter";

/// Watches the additional shards and their slots, for [`with_groups`](super::Client::with_groups). The
/// updating task ends when the last receiver is dropped.
pub fn groups(service_manager: &Directory) -> watch::Receiver<Arc<Groups>> {
    let (mut members, mut shards) =
        (service_manager.subscribe(MEMBER_SERVICE), service_manager.subscribe(slots::SERVICE));
    let mut groups = Groups::default();
    learn(&mut groups, &members.borrow_and_update(), &shards.borrow_and_update());
    let (sender, receiver) = watch::channel(Arc::new(groups.clone()));
    tokio::spawn(async move {
        loop {
            tokio::select! {
                biased;
                changed = members.changed().in_order() => if changed.is_err() { return },
                changed = shards.changed().in_order() => if changed.is_err() { return },
                () = sender.closed() => return,
            }
            learn(&mut groups, &members.borrow_and_update(), &shards.borrow_and_update());
            if **sender.borrow() != groups {
                sender.send_replace(Arc::new(groups.clone()));
            }
        }
    });
    receiver
}

fn learn(groups: &mut Groups, members: &Services, shards: &Services) {
    groups.places.clear();
    for one in members.values().map(|one| &one.service).filter(|one| one.name == MEMBER_SERVICE) {
        if let Some(group) = one.extra.get(EXTRA_GROUP).filter(|group| *group != slots::FIRST) {
            groups.places.entry(group.clone()).or_default().push(one.address.clone());
        }
    }
    for extra in shards.values().map(|one| &one.service.extra) {
        let extra = |key| extra.get(key).map_or("", String::as_str);
        match extra(slots::EXTRA_SLOTS).parse() {
            Ok(slots) => groups.routes.learn(extra(EXTRA_GROUP), &slots),
            Err(error) => {
                tracing::warn!(%error, "failed to parse the slots of a global-cache shard; ignoring the entry")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use base::{Epoch, NodeId};
    use node::{Instance, Service};

    use super::*;

    fn listed(name: &str, node: &str, extra: &[(&str, &str)]) -> ((String, NodeId), Instance) {
        let extra = extra.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let service =
            Service { name: name.into(), address: format!("{node}:1"), extra, ..Service::default() };
        let node = NodeId::new(node).unwrap();
        let instance = Instance { node, epoch: Epoch(1), service, unreachable: false };
        (instance.key(), instance)
    }

    #[test]
    fn shards_are_discovered_and_keep_their_slots() {
        let members = Services::from([
            listed(MEMBER_SERVICE, "a-1", &[]),
            listed(MEMBER_SERVICE, "a-2", &[(EXTRA_GROUP, slots::FIRST)]),
            listed(MEMBER_SERVICE, "b-1", &[(EXTRA_GROUP, "b")]),
        ]);
        let shards =
            Services::from([listed(slots::SERVICE, "b-1", &[("group", "b"), ("slots", "200-255@2")])]);
        let mut groups = Groups::default();
        learn(&mut groups, &members, &shards);
        assert_eq!(
            groups.places.into_iter().collect::<Vec<_>>(),
            [("b".to_owned(), vec!["b-1:1".to_owned()])]
        );
        let (record, mut groups) = (u128::MAX, Groups { routes: groups.routes, ..Groups::default() });
        assert_eq!(groups.routes.group(record), "b");
        // A shard without a leader publishes no slots.
        learn(&mut groups, &members, &Services::new());
        assert_eq!((groups.routes.group(record), groups.routes.group(0)), ("b", slots::FIRST));
    }
}
