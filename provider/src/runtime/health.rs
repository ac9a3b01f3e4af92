//! Publishes whether the provider can use its records: to its readiness, to linkds, to other providers and to its own
//! match hosts.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::{Service, Shutdown};
use tokio::time::Instant;

use super::discovery::{self, EXTRA_UNAVAILABLE};
use super::parts::Parts;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long records must be unavailable before redirect groups move. A failover takes less.
const MOVE_GROUPS_AFTER: Duration = Duration::from_secs(2);
/// How long another provider must be healthy before this one gives up its matches and its unwritten records. In an
/// outage of the whole database, the others are listed as unavailable by then.
const REPLACED_AFTER: Duration = Duration::from_secs(4);

/// Follows the state of the records, and stops the provider if its storage is a diverged copy. `services` are its
/// entries at the service manager.
pub(super) async fn watch(parts: Arc<Parts>, services: Vec<Service>, shutdown: Shutdown) {
    let Some(records) = parts.records.get() else { return };
    let mut listing = Listing { services, unavailable: false, peer_healthy_since: None };
    let mut has_abandoned = false;
    let (mut since, mut was_available) = (Instant::now(), false);
    let mut diverged = std::pin::pin!(records.diverged());
    while !parts.gateways.stopping.load(Ordering::SeqCst) {
        let cause = records.unavailable();
        if publish(&parts, cause.clone()) {
            since = Instant::now();
            match &cause {
                Some(cause) => {
                    tracing::warn!(%cause, "records are unavailable; linkds prefer other providers")
                }
                None if was_available => tracing::info!("records are available again"),
                None => {}
            }
        }
        was_available |= cause.is_none();
        listing.update(&parts, cause.is_some() && since.elapsed() >= MOVE_GROUPS_AFTER);

        let is_replaced = listing.is_replaced(&parts);
        parts.gateways.is_replaced.store(is_replaced, Ordering::Relaxed);
        has_abandoned &= listing.unavailable;
        if is_replaced && !has_abandoned && records.db().abandon_unacknowledged() {
            has_abandoned = true;
            tracing::warn!(
                "dropped unacknowledged commits, so that healthy providers can acquire their records"
            );
        }
        if let Ok(error) = tokio::time::timeout(POLL_INTERVAL, &mut diverged).await {
            tracing::error!(%error, "failed to join the cluster's storage; stopping");
            // Set only here.
            let _ = parts.fatal.set(error);
            return shutdown.hurry();
        }
    }
}

/// Stores the cause and notifies linkds. Returns whether the records became available or unavailable.
pub(super) fn publish(parts: &Parts, cause: Option<String>) -> bool {
    let gateways = &parts.gateways;
    if *gateways.records_unavailable.borrow() == cause {
        return false;
    }
    let changed = cause.is_some() != gateways.records_unavailable.send_replace(cause).is_some();
    if changed {
        let report = *gateways.report.borrow();
        gateways.conns.announced().iter().for_each(|conn| conn.report(&report));
    }
    gateways.connections_changed();
    changed
}

/// This provider's entries at the service manager.
struct Listing {
    services: Vec<Service>,
    unavailable: bool,
    /// Since when it has been listed as unavailable beside a healthy provider.
    peer_healthy_since: Option<Instant>,
}

impl Listing {
    fn is_replaced(&mut self, parts: &Parts) -> bool {
        if !self.unavailable || !self.has_healthy_peer(parts) {
            self.peer_healthy_since = None;
            return false;
        }
        self.peer_healthy_since.get_or_insert_with(Instant::now).elapsed() >= REPLACED_AFTER
    }

    /// Whether another provider of this one's first module can use its records.
    fn has_healthy_peer(&self, parts: &Parts) -> bool {
        let service_manager =
            parts.common.service_manager.as_ref().filter(|service_manager| service_manager.connected());
        let Some((service_manager, service)) = service_manager.zip(self.services.first()) else {
            return false;
        };
        let listed = service_manager.subscribe(&service.name).borrow().clone();
        let unavailable = discovery::unavailable(&listed);
        listed
            .values()
            .any(|other| other.node != parts.common.identity.node && !unavailable.contains(&other.node))
    }

    fn update(&mut self, parts: &Parts, unavailable: bool) {
        if std::mem::replace(&mut self.unavailable, unavailable) == unavailable {
            return;
        }
        let mut services = self.services.clone();
        for service in services.iter_mut().filter(|_| unavailable) {
            service.extra.insert(EXTRA_UNAVAILABLE.to_owned(), "true".to_owned());
        }
        if let Some(service_manager) = &parts.common.service_manager {
            service_manager.register(services);
        }
    }
}
