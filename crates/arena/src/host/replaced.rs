//! Frees the players of a host that other providers have replaced. It does not hand matches over.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{Condition, Shared};
use crate::storage::records::HostRecord;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) async fn watch(shared: Arc<Shared>) {
    let mut has_unbound = false;
    loop {
        shared.dormancy().next_poll(POLL_INTERVAL).await;
        let is_replaced = shared.env.is_replaced() && shared.condition() != Condition::Serving;
        if is_replaced {
            abandon_if_expired(&shared);
        }

        // A bind outlasts its match or zone, and would keep the player's next join here.
        has_unbound = is_replaced && shared.hosted() == 0 && (has_unbound || shared.env.unbind_all().await);
    }
}

/// Ends the matches of a host without its storage. Others have taken them over, but only a commit would show that here,
/// so the players' requests would wait for the storage.
fn abandon_if_expired(shared: &Shared) {
    let has_successor = {
        let membership = shared.membership.lock();
        let can_take = |host: &HostRecord| shared.is_like(host) && host.available;
        membership.has_expired(Instant::now()) && membership.alive().any(can_take)
    };
    let inboxes = shared.inboxes();
    if !has_successor || inboxes.is_empty() {
        return;
    }

    tracing::warn!(
        node = %shared.node, matches = inboxes.len(),
        "this match host has lost its storage and its lease; stopping its matches here, since other hosts take them \
         over; check its connection to the database"
    );
    for (_, inbox) in inboxes {
        inbox.abandoned.notify_one();
    }
}
