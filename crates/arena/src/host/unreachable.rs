//! Moves the matches of a host that has lost all its gateways. Its heartbeats continue, so no other host would take
//! them over. Detecting a dead connection is the provider's job.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Condition, Shared};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time to reconnect. It runs only while another host has a gateway, so that the first host to reach a restarted
/// gateway does not receive all matches.
const GRACE: Duration = Duration::from_secs(1);

pub(super) async fn watch(shared: Arc<Shared>) {
    loop {
        shared.until_hosting().await;
        sleep(POLL_INTERVAL).await;
        if shared.condition() == Condition::Unreachable && shared.hosted() > 0 {
            tracing::warn!(
                node = %shared.node, matches = shared.hosted(),
                "this match host has no connection to any linkd; handing its matches to hosts that have one; check \
                 its network and the linkds"
            );
            evacuate(&shared).await;
        }
    }
}

/// Returns when the host has a gateway again, or stops.
async fn evacuate(shared: &Arc<Shared>) {
    let mut due = Instant::now() + GRACE;
    while shared.condition() == Condition::Unreachable {
        let now = Instant::now();
        let has_successor = shared.membership.lock().responsive(now).any(|host| host.available);
        if !has_successor {
            due = now + GRACE;
        } else if now >= due {
            // No player sees these matches, so the length of their pauses does not matter.
            shared.hand_over_all(usize::MAX, false).await;
            due = Instant::now() + GRACE;
        }
        sleep(POLL_INTERVAL).await;
    }
}
