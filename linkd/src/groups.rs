//! Tracks the registered modules, to distinguish NO_PROVIDER (temporary) from UNKNOWN_MODULE (permanent).
//! Each provider group registers its modules under its own prefix.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::ModuleId;
use node::{Directory, Services};
use tokio::sync::watch;

use crate::worker::Shared;

/// The shortest time between two updates.
const INTERVAL_MIN: Duration = Duration::from_millis(100);
/// There is no notification when a new group connects.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// Maximum tracked provider groups. With more, no module is reported as unknown.
const GROUPS_MAX: usize = 64;

/// One provider group as the service manager lists it.
struct Group {
    services: watch::Receiver<Arc<Services>>,
    /// `None` until its first list came.
    modules: Option<BTreeSet<ModuleId>>,
}

impl Group {
    /// Applies a changed service list. Returns false if the subscription has ended.
    fn look(&mut self, prefix: &str) -> bool {
        let changed = self.services.has_changed();
        if let Ok(true) = changed {
            let services = self.services.borrow_and_update();
            self.modules = Some(services.keys().filter_map(|(name, _)| module(prefix, name)).collect());
        }
        changed.is_ok()
    }

    /// Returns `None` while all its providers are down. A linkd that has started meanwhile would otherwise report their
    /// modules as unknown, and clients give up after that error.
    fn known_modules(&self) -> Option<&BTreeSet<ModuleId>> {
        self.modules.as_ref().filter(|modules| !modules.is_empty())
    }
}

/// Parses a module id from a service name. Other nodes choose the names, so they may be anything.
fn module(prefix: &str, name: &str) -> Option<ModuleId> {
    name.strip_prefix(prefix)?.parse().ok().map(ModuleId)
}

/// Maintains the registered modules of every configured or ever-connected provider group. No module is
/// reported as unknown while a group lists none, or while the service manager is unreachable or warming up.
pub async fn watch(service_manager: Directory, prefixes: Vec<String>, shared: Shared) {
    let mut known: BTreeSet<String> = prefixes.into_iter().collect();
    let mut groups: BTreeMap<String, Group> = BTreeMap::new();
    let clock = node::Clock::start();
    loop {
        let changed = service_manager.next_change();
        for summary in shared.summaries.iter() {
            let room = (GROUPS_MAX + 1).saturating_sub(known.len());
            let summary = summary.load();
            let new = summary.groups.iter().filter(|group| !known.contains(*group)).take(room);
            let new: Vec<String> = new.cloned().collect();
            known.extend(new);
        }
        for prefix in known.iter().take(GROUPS_MAX) {
            let group = groups
                .entry(prefix.clone())
                .or_insert_with(|| Group { services: service_manager.subscribe(prefix), modules: None });
            if !group.look(prefix) {
                return;
            }
        }
        let listed: Option<Vec<_>> = groups.values().map(Group::known_modules).collect();
        let sure = service_manager.connected() && !service_manager.warming() && known.len() <= GROUPS_MAX;
        let ids: Option<BTreeSet<ModuleId>> =
            listed.filter(|_| sure).map(|lists| lists.into_iter().flatten().copied().collect());
        if shared.registered.load().as_deref() != ids.as_ref() {
            shared.registered.store(ids.map(Arc::new));
        }
        node::ticker::pause(INTERVAL_MIN, clock.until_multiple(POLL_INTERVAL), changed).await;
    }
}

#[cfg(test)]
mod tests {
    use base::NodeId;

    use super::*;

    /// Malformed names are skipped and the others still count.
    #[test]
    fn services_that_are_not_modules_are_skipped() {
        let names = ["m/7", "m/", "m/x", "m/8#9", "m/99999999999", "m7", "", "#", "m/-", "m/8"];
        let game = NodeId::new("game-1").unwrap();
        let instance = |name: &str| node::discovery::Instance {
            node: game.clone(),
            epoch: base::Epoch(1),
            service: node::discovery::Service { name: name.to_owned(), ..Default::default() },
            unreachable: false,
        };
        let listed: Services =
            names.iter().map(|name| ((name.to_string(), game.clone()), instance(name))).collect();
        let (sender, services) = watch::channel(Arc::default());
        let mut group = Group { services, modules: None };
        assert!(group.look("m/") && group.modules.is_none());
        sender.send_replace(Arc::new(listed));
        assert!(group.look("m/"));
        assert_eq!(group.modules, Some([ModuleId(7), ModuleId(8)].into()));
    }
}
