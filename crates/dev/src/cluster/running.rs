//! The services of an in-process cluster, and its providers.

use std::sync::Arc;

use crate::{Error, Services, within};
use node::task::Boxed;

use super::CrashableProviders;
use super::provider::{Provider, ProviderPlan};
use engine::Builder;
use engine::launch::Factory;

/// A running cluster.
pub struct Cluster {
    services: Arc<Services>,
    pub(crate) providers: Vec<Provider>,
    /// In place of `providers`.
    crashable: Option<Arc<CrashableProviders>>,
}

impl Cluster {
    /// Starts one provider per builder, and waits until all of them serve.
    ///
    /// # Errors
    ///
    /// Fails if a port is in use, a setting is invalid or a module fails to build.
    pub async fn start(services: Services, games: Vec<Builder>, plan: &ProviderPlan) -> Result<Self, Error> {
        Self::start_boxed(services, games, plan).await
    }

    /// Boxed and never inlined, so that the caller's crate does not compile it again.
    #[inline(never)]
    fn start_boxed(
        services: Services,
        games: Vec<Builder>,
        plan: &ProviderPlan,
    ) -> Boxed<'_, Result<Self, Error>> {
        Box::pin(Self::start_providers(services, games, plan))
    }

    async fn start_providers(
        services: Services,
        games: Vec<Builder>,
        plan: &ProviderPlan,
    ) -> Result<Self, Error> {
        let name = games.first().map(|game| game.name.clone()).unwrap_or_default();
        let mut providers = Vec::new();
        for (instance, game) in (0..).zip(games) {
            let (member, config, env) = plan.join(&services, &name, instance)?;
            let started =
                within(member.node.as_str(), game.start(config, env, member.cancel.clone())).await?;
            providers.push(plan.serve(&services, instance, member, started)?);
        }

        for provider in &providers {
            provider.announce(&services, &name).await?;
        }

        if services.plan().holds_clients {
            services.open_ports();
        }
        Ok(Self { services: Arc::new(services), providers, crashable: None })
    }

    /// Like [`start`](Self::start), with `count` providers that can be crashed.
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    pub fn start_crashable(
        services: Services,
        game: fn() -> Builder,
        count: u16,
        plan: ProviderPlan,
    ) -> Boxed<'static, Result<Self, Error>> {
        Self::start_crashable_with(services, Arc::new(game), count, plan, false)
    }

    /// With `has_routes`, the providers' HTTP ports offer the crash.
    pub(crate) fn start_crashable_with(
        services: Services,
        game: Factory,
        count: u16,
        plan: ProviderPlan,
        has_routes: bool,
    ) -> Boxed<'static, Result<Self, Error>> {
        Box::pin(async move {
            let services = Arc::new(services);
            let crashable =
                CrashableProviders::start(services.clone(), game, count, plan, has_routes).await?;

            if services.plan().holds_clients {
                services.open_ports();
            }
            Ok(Self { services, providers: Vec::new(), crashable: Some(crashable) })
        })
    }

    /// Returns the providers of [`start_crashable`](Self::start_crashable).
    pub fn crashable(&self) -> Option<Arc<CrashableProviders>> {
        self.crashable.clone()
    }

    /// Returns the nodes other than the providers.
    pub fn services(&self) -> &Services {
        &self.services
    }

    /// Stops client ports, providers, control instances, gateways, global caches and service managers, in that order.
    pub async fn stop(&self) {
        self.stop_boxed().await;
    }

    #[inline(never)]
    pub(super) fn stop_boxed(&self) -> Boxed<'_, ()> {
        Box::pin(self.stop_in_order())
    }

    async fn stop_in_order(&self) {
        let progress = self.services.plan().progress;
        self.services.close_ports();
        for provider in &self.providers {
            provider.stop(progress).await;
        }
        if let Some(crashable) = &self.crashable {
            crashable.stop().await;
        }
        self.services.stop().await;
    }
}
