//! The route of `dev --crashable`, which crashes the host of a match and starts it again. No deployed provider has it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::Router;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{delete, get};
use node::task::Boxed;
use tokio::runtime::Handle;

use super::provider::Provider;
use super::running::Cluster;
use super::topology::ProviderPlan;
use crate::{Error, LOG_TARGET};

/// How long a crashed provider stays down.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The delay repeats until another provider has the match, at most this often.
const RESTART_DELAYS_MAX: u32 = 10;
const RESPONSE_TIME: Duration = Duration::from_millis(100);

/// A page of another site cannot send `DELETE`. The response precedes the crash, which may end the port that sends it.
pub(super) fn routes(cluster: Weak<Cluster>) -> Router {
    let runtime = Handle::current();
    let crash = async move |Path(id): Path<u64>| {
        let Some(cluster) = cluster.upgrade() else {
            return (StatusCode::CONFLICT, "the cluster stops".into());
        };
        let Ok(mut providers) = cluster.providers.clone().try_lock_owned() else {
            return (StatusCode::CONFLICT, "another provider is still restarting".to_owned());
        };
        let Some(owner) = find_owner(&providers, id).await else {
            return (StatusCode::CONFLICT, format!("no provider runs match {id}"));
        };

        runtime.spawn(async move {
            // Sleep: the time for the response.
            tokio::time::sleep(RESPONSE_TIME).await;
            if let Err(error) = crash_and_restart(&cluster, &mut providers, owner, id).await {
                let node = ProviderPlan::name(owner);
                tracing::error!(target: LOG_TARGET, node, %error, "failed to crash a provider and start it again; restart the cluster");
            }
        });
        (StatusCode::ACCEPTED, ProviderPlan::name(owner))
    };
    Router::new().route("/dev/hosts", get(StatusCode::NO_CONTENT)).route("/dev/hosts/{id}", delete(crash))
}

/// Boxed, because the start of a provider builds these routes again.
fn crash_and_restart<'a>(
    cluster: &'a Arc<Cluster>,
    providers: &'a mut [Option<Provider>],
    instance: u16,
    id: u64,
) -> Boxed<'a, Result<(), Error>> {
    Box::pin(async move {
        let Some(game) = &cluster.restarted_game else { return Ok(()) };
        let Some(provider) = providers[usize::from(instance)].take() else { return Ok(()) };

        let node = ProviderPlan::name(instance);
        cluster.services().plan().progress.line(&format!("{node:<17} crashed as the host of match {id}"));
        provider.kill().await?;
        wait_for_takeover(providers, id).await;

        let game = game();
        let name = game.name.clone();
        let provider = cluster.start_provider(game, instance).await?;
        providers[usize::from(instance)].insert(provider).announce(cluster.services(), &name).await
    })
}

async fn find_owner(providers: &[Option<Provider>], id: u64) -> Option<u16> {
    for (instance, provider) in (0..).zip(providers) {
        if let Some(provider) = provider
            && let Ok(host) = provider.running.parts().host_of_match(id).await
            && let Ok(Some((owner, _))) = host.owner(id).await
            && owner == provider.member.node.as_str()
        {
            return Some(instance);
        }
    }
    None
}

/// Without this wait, the restarted provider could take its own match back.
async fn wait_for_takeover(providers: &[Option<Provider>], id: u64) {
    for _ in 0..RESTART_DELAYS_MAX {
        // Sleep: the downtime is the point.
        tokio::time::sleep(RESTART_DELAY).await;
        if providers.iter().all(Option::is_none) || find_owner(providers, id).await.is_some() {
            return;
        }
    }
}
