//! The services of an in-process cluster, and its providers.

use dev::{Error, Services, within};
use node::task::Boxed;

use super::provider::{Provider, ProviderPlan};
use crate::runtime::start::Builder;

/// A running cluster.
pub struct Cluster {
    services: Services,
    pub(super) providers: Vec<Provider>,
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
        for (instance, mut game) in (0..).zip(games) {
            if let Some(addr) = services.control_addr(instance) {
                connect_agent(&mut game, addr, &services.plan().cluster);
            }
            let (member, config, env) = plan.join(&services, instance)?;
            let started =
                within(member.node.as_str(), game.start(config, env, member.cancel.clone())).await?;
            providers.push(plan.serve(&services, instance, member, started)?);
        }

        for provider in &providers {
            provider.ready().await?;
            if services.control_addr(0).is_some() {
                within(provider.member.node.as_str(), provider.running.control_registered()).await?;
            }
            let addr =
                |label, addr: Option<_>| addr.map_or(String::new(), |addr| format!("  {label} {addr}"));
            services.plan().progress.line(&format!(
                "{:<17} ready   modules of {name}{}{}  ops {}",
                provider.member.node.as_str(),
                addr("mesh", provider.running.nodes().addr()),
                addr("http", provider.http),
                provider.member.ops_addr
            ));
        }

        if services.plan().holds_clients {
            services.open_ports();
        }
        Ok(Self { services, providers })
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
        for Provider { member, running, .. } in &self.providers {
            if let Err(error) = running.stop().await {
                progress.line(&format!("{:<17} stopped {error}", member.node.as_str()));
            }
            member.leave().await;
            progress.line(&format!("{:<17} stopped", member.node.as_str()));
        }
        self.services.stop().await;
    }
}

/// Points a provider's agent at a control instance of this cluster.
fn connect_agent(game: &mut Builder, addr: std::net::SocketAddr, cluster: &str) {
    let control = &mut game.game.control;
    control.address = addr.to_string();
    // A game whose own name is not a valid scope must still start.
    for (name, default, fallback) in
        [(&mut control.game, &*game.name, "game"), (&mut control.env, cluster, "dev")]
    {
        if name.is_empty() && agent::protocol::check_name("name", default).is_err() {
            fallback.clone_into(name);
        }
    }
}
