//! The services and the providers of `dev`.

use std::net::SocketAddr;
use std::sync::Arc;

use engine::Builder;
use engine::launch::{Factory, Status};
use tokio::runtime::Handle;
use tokio::sync::{Mutex, watch};

use super::crash_route;
use super::provider::Provider;
use super::topology::{Placement, ProviderPlan, Topology};
use crate::{Error, Services};

/// A running cluster.
pub(crate) struct Cluster {
    pub(super) topology: Topology,
    /// By instance. It is locked from a crash until the end of its restart, so that at most one provider is down.
    pub(super) providers: Arc<Mutex<Vec<Option<Provider>>>>,
    /// Builds the game for a restart. Only a cluster whose providers can be crashed has it.
    pub(super) restarted_game: Option<Factory>,
}

impl Cluster {
    /// Starts one provider per builder, and waits until all of them serve. With `restarted_game`, their HTTP ports offer
    /// to crash them.
    ///
    /// # Errors
    ///
    /// Fails if a port is in use, a setting is invalid or a module fails to build.
    pub async fn start(
        services: Services,
        games: Vec<Builder>,
        plan: ProviderPlan,
        restarted_game: Option<Factory>,
    ) -> Result<Arc<Self>, Error> {
        let placement = match restarted_game {
            Some(_) => Placement::Killable { background: Handle::current(), paused: watch::channel(false).1 },
            None => Placement::Shared,
        };
        let topology = Topology { services: Arc::new(services), providers: plan, placement };
        let cluster = Arc::new(Self { topology, providers: Arc::default(), restarted_game });

        let name = games.first().map(|game| game.name.clone()).unwrap_or_default();
        let mut providers = cluster.providers.clone().lock_owned().await;
        for (instance, game) in (0..).zip(games) {
            providers.push(Some(cluster.start_provider(game, instance).await?));
        }
        for provider in providers.iter().flatten() {
            provider.announce(cluster.services(), &name).await?;
        }

        cluster.services().open_ports();
        Ok(cluster)
    }

    pub(super) async fn start_provider(
        self: &Arc<Self>,
        mut game: Builder,
        instance: u16,
    ) -> Result<Provider, Error> {
        if self.restarted_game.is_some() {
            let routes = crash_route::routes(Arc::downgrade(self));
            game = game.http(|_| Ok(routes));
        }
        self.topology.start_provider(game, instance).await
    }

    /// Returns the nodes other than the providers.
    pub fn services(&self) -> &Services {
        &self.topology.services
    }

    /// Returns the first provider's status, unless a crash can replace that provider.
    pub async fn lasting_status(&self) -> Option<Status> {
        if self.restarted_game.is_some() {
            return None;
        }

        Some(self.providers.lock().await.first()?.as_ref()?.running.reader())
    }

    /// Returns the address of the first provider's HTTP routes, if it has any.
    pub async fn http_addr(&self) -> Option<SocketAddr> {
        self.providers.lock().await.first()?.as_ref()?.running.http_addr()
    }

    /// Stops client ports, providers, control instances, gateways, global caches and service managers, in that order.
    pub async fn stop(&self) {
        let progress = self.services().plan().progress;
        self.services().close_ports();

        for provider in self.providers.lock().await.iter().flatten() {
            let name = provider.member.node.as_str();
            if let Err(error) = provider.stop_and_leave().await {
                progress.line(&format!("{name:<17} stopped {error}"));
            }
            progress.line(&format!("{name:<17} stopped"));
        }
        self.services().stop().await;
    }
}
