//! Keeps this provider's position among its peers, by which they take turns at scans of the whole cluster's data.

use std::sync::Arc;

use net::InOrder;
use node::Service;

use super::discovery::EXTRA_UNAVAILABLE;
use crate::runtime::building::parts::Parts;

/// The peers are the providers of the first module. They run the same game, and so have the same timers and outboxes.
pub(crate) fn follow(parts: &Arc<Parts>, services: &[Service]) {
    let common = &parts.common;
    let records = parts.records.get().filter(|records| records.is_shared());
    let (Some(records), Some(service_manager), Some(first)) =
        (records, &common.service_manager, services.first())
    else {
        return;
    };

    let mut listed = service_manager.subscribe(&first.name);
    let db = records.db().clone();
    let own = common.identity.node.clone();
    let following = async move {
        loop {
            let instances = listed.borrow_and_update().clone();
            let peers = || instances.values().filter(|it| !it.service.extra.contains_key(EXTRA_UNAVAILABLE));
            // An unlisted provider keeps its position, or all would scan while the service manager restarts.
            if let Some(rank) = peers().position(|peer| peer.node == own) {
                db.turns().set(rank as u32, peers().count() as u32);
            }

            if listed.changed().in_order().await.is_err() {
                return;
            }
        }
    };
    common.pool().spawn(parts.gateways.goodbye.clone().run_until_cancelled_owned(following));
}
