//! Publishes whether the provider can use its records: to its readiness, to linkds and to other providers.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::{Service, Shutdown};
use tokio::time::Instant;

use super::discovery::EXTRA_UNAVAILABLE;
use super::parts::Parts;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long records must be unavailable before redirect groups move. A failover takes less.
const MOVE_GROUPS_AFTER: Duration = Duration::from_secs(2);

/// Follows the state of the records, and stops the provider if its storage is a diverged copy. `services` are its
/// entries at the service manager.
pub(super) async fn watch(parts: Arc<Parts>, services: Vec<Service>, shutdown: Shutdown) {
    let Some(records) = parts.records.get() else { return };
    let mut listing = Listing { services, unavailable: false };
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
}

impl Listing {
    fn update(&mut self, parts: &Parts, unavailable: bool) {
        if std::mem::replace(&mut self.unavailable, unavailable) == unavailable {
            return;
        }
        let mut services = self.services.clone();
        for service in services.iter_mut().filter(|_| unavailable) {
            service.extra.insert(EXTRA_UNAVAILABLE.to_owned(), "true".to_owned());
        }
        if let Some(directory) = &parts.common.directory {
            directory.register(services);
        }
    }
}
