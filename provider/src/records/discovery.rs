//! Discovers the global cache through the service manager.

use node::{Directory, Instance};
use tables::slots::{self, EXTRA_GROUP};
use tokio::sync::watch;

use crate::shared::subscription::follow;

/// The service name of the global cache.
const GLOBAL_CACHE: &str = "arbiter";

/// Watches the addresses of the first global-cache shard, which grants sessions. Of standalone servers only
/// the newest incarnation is used, because they do not coordinate. Of a Raft group all members are used;
/// followers redirect to the leader.
pub fn global_caches(service_manager: &Directory) -> watch::Receiver<Vec<String>> {
    follow(service_manager, GLOBAL_CACHE, |services| {
        let group = |one: &Instance| one.service.extra.get(EXTRA_GROUP).cloned();
        let first = |one: &&Instance| group(one).is_none_or(|group| group == slots::FIRST);
        let all = || services.values().filter(|one| one.service.name == GLOBAL_CACHE).filter(first);
        let Some(latest) = all().max_by_key(|one| one.epoch) else { return Vec::new() };
        let grouped = group(latest).is_some();
        let theirs = all().filter(|one| one.node == latest.node || grouped && group(one).is_some());
        theirs.map(|one| one.service.address.clone()).collect()
    })
}
