//! Providers that `linkstead up` and `dev --crashable` crash on request and start again. No deployed provider is one.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::faults::database::Connection;
use crate::{Error, Services};
use axum::Router;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{delete, get};
use node::task::Boxed;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, oneshot, watch};

use super::provider::{Provider, ProviderPlan};
use super::provider_thread::ProviderThread;
use crate::LOG_TARGET;
use engine::launch::Factory;

/// How long a crashed provider stays down.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The delay repeats until another provider has the match, at most this often.
const RESTART_DELAYS_MAX: u32 = 10;
const RESPONSE_TIME: Duration = Duration::from_millis(100);

/// The running providers, by instance.
type Instances = BTreeMap<u16, (ProviderThread, Provider)>;

/// The providers of a cluster, each on one thread.
pub struct CrashableProviders {
    /// Locked from a crash until the end of its restart, so that at most one provider is down.
    running: Arc<Mutex<Instances>>,
    services: Arc<Services>,
    game: Factory,
    plan: ProviderPlan,
    /// Set if the providers' HTTP ports offer the crash.
    offered: Option<Weak<Self>>,
}

impl CrashableProviders {
    pub(super) async fn start(
        services: Arc<Services>,
        game: Factory,
        count: u16,
        plan: ProviderPlan,
        has_routes: bool,
    ) -> Result<Arc<Self>, Error> {
        if plan.storage.is_none() {
            return Err(Error::usage("--crashable needs local records; remove provider.records.backend"));
        }

        let providers = Arc::new_cyclic(|own| {
            let offered = has_routes.then(|| own.clone());
            Self { running: Arc::default(), services, game, plan, offered }
        });
        for instance in 0..count {
            providers.add(instance, &mut *providers.running.lock().await).await?;
        }
        Ok(providers)
    }

    /// Kills the provider that owns a match, and returns its name; `None` if no provider runs the match. The provider
    /// restarts in the background, and a further call waits for that.
    ///
    /// # Errors
    ///
    /// Fails if a handler blocks the provider's thread.
    pub fn crash_match_host(self: Arc<Self>, id: u64) -> Boxed<'static, Result<Option<String>, Error>> {
        Box::pin(async move {
            let mut running = self.running.clone().lock_owned().await;
            let owner = find_owner(&running, id).await.and_then(|instance| running.remove_entry(&instance));
            let Some((instance, (thread, provider))) = owner else { return Ok(None) };

            // In a task, so that a cancelled caller leaves no provider down.
            let (sender, killed) = oneshot::channel();
            node::task::spawn(async move {
                let name = ProviderPlan::name(instance);
                self.services.plan().progress.line(&format!("{name:<17} crashed as the host of match {id}"));
                let _ = sender.send(thread.kill(provider).await);

                wait_for_takeover(&running, id).await;
                if let Err(error) = self.add(instance, &mut running).await {
                    tracing::error!(target: LOG_TARGET, node = name, %error, "failed to restart a crashed provider; restart the cluster");
                }
            });
            killed.await.map_err(Error::failed_to("crash a provider"))??;
            Ok(Some(ProviderPlan::name(instance)))
        })
    }

    pub(super) async fn stop(&self) {
        for (_, provider) in self.running.lock().await.values() {
            provider.stop(self.services.plan().progress).await;
        }
    }

    /// Starts a provider, and waits until it serves.
    async fn add(&self, instance: u16, running: &mut Instances) -> Result<(), Error> {
        let Self { services, plan, .. } = self;
        let mut game = (self.game)();
        let name = game.name.clone();
        if let Some(providers) = self.offered.clone() {
            let routes = routes(providers);
            game = game.http(|_| Ok(routes));
        }

        let storage = plan.storage.clone().expect("the start has checked it");
        let database = Connection::new(storage, watch::channel(false).1, None);
        let started =
            ProviderThread::start(game, instance, plan, database, services, &Handle::current()).await?;

        let (_, provider) = running.entry(instance).or_insert(started);
        provider.announce(services, &name).await
    }
}

/// A page of another site cannot send `DELETE`. The response precedes the crash, which may end the port that sends it.
fn routes(providers: Weak<CrashableProviders>) -> Router {
    let cluster = Handle::current();
    let crash = async move |Path(id): Path<u64>| {
        let Some(providers) = providers.upgrade() else {
            return (StatusCode::CONFLICT, "the cluster stops".into());
        };
        let Ok(running) = providers.running.clone().try_lock_owned() else {
            return (StatusCode::CONFLICT, "another provider is still restarting".to_owned());
        };
        let Some(owner) = find_owner(&running, id).await else {
            return (StatusCode::CONFLICT, format!("no provider runs match {id}"));
        };

        cluster.spawn(async move {
            // Sleep: the time for the response.
            tokio::time::sleep(RESPONSE_TIME).await;
            drop(running);
            if let Err(error) = providers.crash_match_host(id).await {
                tracing::error!(target: LOG_TARGET, %error, "failed to crash a provider; restart the cluster");
            }
        });
        (StatusCode::ACCEPTED, ProviderPlan::name(owner))
    };
    Router::new().route("/dev/hosts", get(StatusCode::NO_CONTENT)).route("/dev/hosts/{id}", delete(crash))
}

async fn find_owner(running: &Instances, id: u64) -> Option<u16> {
    for (instance, (_, provider)) in running {
        if let Ok(host) = provider.running.parts().host_of_match(id).await
            && let Ok(Some((owner, _))) = host.owner(id).await
            && owner == provider.member.node.as_str()
        {
            return Some(*instance);
        }
    }
    None
}

/// Without this wait, the restarted provider could take its own match back.
async fn wait_for_takeover(running: &Instances, id: u64) {
    for _ in 0..RESTART_DELAYS_MAX {
        // Sleep: the downtime is the point.
        tokio::time::sleep(RESTART_DELAY).await;
        if running.is_empty() || find_owner(running, id).await.is_some() {
            return;
        }
    }
}
