//! Publishes whether the provider can serve: to linkds, to other providers and to its own match hosts.
//!
//! | module | purpose |
//! |---|---|
//! | `standing` | decides whether it serves, and whether it gives up its work |
//! | `cuts` | selects the providers that give way when a part of the network is cut |
//! | `peers` | observes the other providers and the gateways, and lists this provider's state |
//! | `assistance` | frees the records of a provider without its storage, with the help of the others |
//! | `catch_up` | loads the data that was published while the provider had no records |

mod assistance;
mod catch_up;
mod cuts;
mod peers;
mod standing;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::{Service, Shutdown};

use crate::gateway::state::Gateways;
use crate::runtime::building::parts::Parts;
use assistance::Assistance;
use catch_up::CatchUp;
use peers::Peers;
use standing::Standing;

/// The interval of the checks while the provider cannot serve.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Follows the provider's state, and stops it if its storage is a diverged copy. `services` are its entries at the
/// service manager.
pub(crate) async fn watch(parts: Arc<Parts>, services: Vec<Service>, shutdown: Shutdown) {
    let Some(records) = parts.records.get() else { return };
    let gateways = &parts.gateways;
    let mut peers = Peers::new(parts.clone(), services, records.is_shared());
    let mut standing = Standing::default();
    let mut assistance =
        Assistance::new(records.db().clone(), parts.common.identity.node.clone(), records.is_shared());
    let mut catch_up = CatchUp::default();
    let mut has_served = false;
    let mut logged = (gateways.records_unavailable.borrow().is_some(), gateways.obstacle.borrow().is_some());
    let mut diverged = std::pin::pin!(records.diverged());

    while !gateways.stopping.load(Ordering::SeqCst) {
        let now = parts.common.clock.now();
        let cause = records.unavailable();
        let around = peers.observe(now);
        let peer = around.peer;
        let mut verdict = standing.step(now, cause.as_deref(), around);
        catch_up.step(&parts, peer, &mut verdict);

        publish_records(gateways, cause.clone());
        publish_obstacle(gateways, verdict.obstacle.clone());
        let state = (cause.is_some(), verdict.obstacle.is_some());
        if std::mem::replace(&mut logged, state) != state {
            log(cause.as_deref(), verdict.obstacle.as_deref(), has_served);
        }
        has_served |= verdict.obstacle.is_none();
        gateways.is_replaced.store(verdict.is_replaced, Ordering::Relaxed);

        assistance.give_way(peers.providers(), peer, verdict.frees_records);
        assistance.assist(peers.providers());
        peers.list(verdict.listed, assistance.extras());

        let idle_time = match peers.next_due() {
            _ if verdict.obstacle.is_some() => Duration::ZERO,
            Some(due) => due.since(now).into(),
            None => parts.common.until_idle_tick(),
        };
        let event = shutdown.stopping().run_until_cancelled_owned(records.db().possible_outage());
        let divergence = tokio::select! {
            biased;
            error = &mut diverged => Some(error),
            () = node::ticker::pause(POLL_INTERVAL, idle_time, event) => None,
        };
        if let Some(error) = divergence {
            tracing::error!(%error, "failed to join the cluster's storage; stopping");
            // Set only here.
            let _ = parts.fatal.set(error);
            return shutdown.hurry();
        }
    }
    // The hooks of the stop may need records.
    records.db().refuse_acquires(false);
    records.db().refuse_commits(false);
}

fn log(records: Option<&str>, obstacle: Option<&str>, has_served: bool) {
    match (records, obstacle) {
        (Some(cause), _) => tracing::warn!(%cause, "records are unavailable; linkds prefer other providers"),
        (None, Some(cause)) => {
            tracing::warn!(%cause, "this provider cannot serve; passing its work to the others")
        }
        (None, None) if has_served => tracing::info!("this provider serves again, and has its records"),
        (None, None) => {}
    }
}

/// Publishes the state of the records before the provider is advertised.
pub(crate) fn publish(parts: &Parts, cause: Option<String>) {
    publish_records(&parts.gateways, cause.clone());
    publish_obstacle(&parts.gateways, cause);
}

fn publish_records(gateways: &Gateways, cause: Option<String>) {
    if *gateways.records_unavailable.borrow() != cause {
        gateways.records_unavailable.send_replace(cause);
        gateways.connections_changed();
    }
}

/// Publishes whether the provider can run the current version of the data. Any other obstacle stays.
#[cfg(feature = "data")]
pub(crate) fn publish_outdated(gateways: &Gateways, why: Option<String>) {
    let before = gateways.outdated.send_replace(why);
    if *gateways.obstacle.borrow() == before {
        publish_obstacle(gateways, None);
    }
}

/// Notifies the linkds if the provider has begun or ceased to serve.
fn publish_obstacle(gateways: &Gateways, obstacle: Option<String>) {
    let obstacle = obstacle.or_else(|| gateways.outdated.borrow().clone());
    if *gateways.obstacle.borrow() == obstacle {
        return;
    }

    let changed = obstacle.is_some() != gateways.obstacle.send_replace(obstacle).is_some();
    if changed {
        let report = *gateways.report.borrow();
        gateways.conns.announced().iter().for_each(|conn| conn.report(&report));
    }
}
