//! The services of an in-process cluster, and its providers.

use dev::{Error, Services, within};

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
        let name = games.first().map(|game| game.name.clone()).unwrap_or_default();
        let mut providers = Vec::new();
        for (instance, game) in (0..).zip(games) {
            let (member, config, env) = plan.join(&services, instance)?;
            let started =
                within(member.node.as_str(), game.start(config, env, member.cancel.clone())).await?;
            providers.push(plan.serve(&services, instance, member, started)?);
        }
        for provider in &providers {
            provider.ready().await?;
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
        Ok(Self { services, providers })
    }

    /// Returns the nodes other than the providers.
    pub fn services(&self) -> &Services {
        &self.services
    }

    /// Stops client ports, providers, gateways, global caches and service managers, in that order.
    pub async fn stop(&self) {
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
