//! Checks a game's invariants on its saved records.

use std::sync::Arc;
use std::time::Duration;

use crate::simulation::search::Violation;

use super::{Checked, until_it_holds};
use crate::testing::{Cluster, Failure, Result};
use engine::launch::Invariant;
use engine::launch::Parts;

/// The virtual time for the game's timers and outboxes to complete their work.
const SETTLING: Duration = Duration::from_secs(30);

pub(super) async fn check(cluster: &mut Cluster, invariants: &[Invariant]) -> Checked {
    let restarted = restart_as_one(cluster).await;
    restarted.map_err(|cause| Violation::new("the providers stop and start cleanly", cause))?;

    let of_modules = cluster.running().flat_map(|host| host.running.parts().invariants());
    for invariant in of_modules.chain(invariants.iter().cloned()) {
        until_it_holds(invariant.name, SETTLING, async || check_once(cluster, invariant.clone()).await)
            .await?;
    }
    Ok(())
}

/// A scan does not see the unsaved commits of other providers, so only a new one runs afterwards.
async fn restart_as_one(cluster: &mut Cluster) -> Result {
    for index in (0..cluster.providers.len()).rev() {
        cluster.stop_provider(index).await?;
    }
    cluster.restart_provider(0).await
}

async fn check_once(cluster: &Cluster, invariant: Invariant) -> Result {
    let storage = cluster.storage.clone();
    let check = async move |parts: Arc<Parts>| {
        let records =
            parts.records_for_checks(storage).ok_or_else(|| Failure::new("the game has no records"))?;
        let checked = (invariant.check)(records).await;
        checked.map_err(|error| match error {
            // The code and its remedy are for a handler's client.
            engine::Error::Framework { text, .. } => Failure(text),
            error => error.into(),
        })
    };
    cluster.on_provider(0, check).await
}
