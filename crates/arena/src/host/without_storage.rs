//! Ends the matches of a host that has lost its storage while other providers have theirs. Those have taken the matches
//! over, but only a commit would show that here, so the players' requests would wait for the storage.
//!
//! A host that still has its storage hands its matches over instead.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Shared;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) async fn watch(shared: Arc<Shared>) {
    loop {
        sleep(POLL_INTERVAL).await;
        if !shared.env.is_replaced() || !shared.membership.lock().has_expired(Instant::now()) {
            continue;
        }

        let inboxes = shared.inboxes();
        if !inboxes.is_empty() {
            tracing::warn!(
                node = %shared.node, matches = inboxes.len(),
                "this match host has lost its storage and its lease; stopping its matches here, since other hosts \
                 take them over; check its connection to the database"
            );
        }
        for (_, inbox) in inboxes {
            inbox.abandoned.notify_one();
        }
    }
}
