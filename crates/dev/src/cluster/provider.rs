//! One provider of an in-process cluster: its settings, and the steps from its start to its readiness.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::{Error, Member, Progress, Services, within};
use base::Span;
use net::hello::Role;
use node::lifecycle::Budgets;
use tables::Backend;

use engine::embedding::Config;
use engine::embedding::Env;
use engine::embedding::GlobalCache;
use engine::embedding::Linkds;
use engine::embedding::Running;
use engine::launch::Operator;
use engine::launch::needs_a_fix;
use engine::launch::serve_routes;

/// How long a provider's requests in flight may take to end.
const DRAIN: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(5),
    save: Span::secs(4),
    grace: Span::secs(12),
};

/// The settings that the providers of a cluster share.
#[derive(Clone)]
pub struct ProviderPlan {
    pub config: Config,
    /// The first provider's HTTP address, if it is not the one in the cluster's ports.
    pub(crate) http_listen: Option<SocketAddr>,
    /// `None` if each provider connects to a database server.
    pub(crate) storage: Option<Arc<dyn Backend>>,
}

impl ProviderPlan {
    /// Returns the default settings of a shared machine, with records in `storage`.
    pub fn new(storage: Arc<dyn Backend>) -> Self {
        let config =
            Config { overload: engine::embedding::Overload::for_shared_machine(), ..Config::default() };
        Self { config, http_listen: None, storage: Some(storage) }
    }

    pub(crate) fn name(instance: u16) -> String {
        format!("game-{}", instance + 1)
    }

    /// Joins provider number `instance` to the service manager, and returns the inputs of its start.
    pub(crate) fn join(
        &self,
        services: &Services,
        game: &str,
        instance: u16,
    ) -> Result<(Member, Config, Env), Error> {
        let plan = services.plan();
        let member =
            services.join(&Self::name(instance), Role::Provider, plan.ports.provider_ops(instance))?;
        let env = Env {
            budgets: DRAIN,
            security: member.security.clone(),
            storage: self.storage.clone(),
            ..Env::new(&plan.cluster, member.node.clone(), Linkds::Directory(member.directory.clone()))
        };

        let mut config = self.config.clone();
        config.server_id = u32::from(instance) + 1;
        config.records.global_cache = GlobalCache::ServiceManager;
        config.mesh.listen = Some(plan.ports.provider_mesh(instance));
        config.http.dev_gateways = services.ws_addrs();
        // No login rate limit on one machine, so an account always maps to the same provider.
        config.max_online_new = u32::MAX;
        if let Some(addr) = services.control_addr(instance) {
            config.control.connect_to(addr, game, &plan.cluster);
        }
        Ok((member, config, env))
    }

    /// Serves the ports of a provider that has started.
    pub(crate) fn serve(
        &self,
        services: &Services,
        instance: u16,
        mut member: Member,
        started: engine::Result<Running>,
    ) -> Result<Provider, Error> {
        let running = started.map_err(|error| match error {
            // The message gives the remedy.
            engine::Error::Start(error) if needs_a_fix(&error) => Error::usage(error),
            error => Error::failed_to("start a provider")(error),
        })?;

        let listen = self.http_listen.filter(|_| instance == 0);
        let listen = listen.unwrap_or(services.plan().ports.provider_http(instance));
        let http = match services.plan().simulation {
            None => serve_routes(&running, Some(listen)).map_err(Error::port_in_use)?,
            Some(_) => None,
        };

        let operator = Operator { status: running.reader(), directory: member.directory.clone() };
        member.serve_ops(running.shutdown().clone(), operator);
        Ok(Provider { member, running, http })
    }
}

/// A provider that has started.
pub(crate) struct Provider {
    pub member: Member,
    pub running: Running,
    /// The address of the game's HTTP routes, if it has any.
    pub http: Option<SocketAddr>,
}

impl Provider {
    /// Waits until a request succeeds at once.
    pub async fn ready(&self) -> Result<(), Error> {
        let ready = async {
            self.running.ready().await;
            self.running.records_available().await;
            self.running.confirm_report(std::time::Duration::from_secs(5)).await;
            self.running.until_hosts_serve().await;
        };
        let stopped = async { self.running.stopped().await.err() };
        let name = self.member.node.as_str();
        tokio::select! {
            biased;
            ready = within(name, ready) => ready,
            Some(error) = stopped => Err(Error::Usage(format!("{name} stopped: {error}"))),
        }
    }

    /// Waits until the provider serves, and prints its addresses. `name` is the game's.
    pub async fn announce(&self, services: &Services, name: &str) -> Result<(), Error> {
        self.ready().await?;
        if services.control_addr(0).is_some() {
            within(self.member.node.as_str(), self.running.control_registered()).await?;
        }

        let addr = |label, addr: Option<_>| addr.map_or(String::new(), |addr| format!("  {label} {addr}"));
        services.plan().progress.line(&format!(
            "{:<17} ready   modules of {name}{}{}  ops {}",
            self.member.node.as_str(),
            addr("mesh", self.running.nodes().addr()),
            addr("http", self.http),
            self.member.ops_addr
        ));
        Ok(())
    }

    /// Stops the provider gracefully, and deregisters it.
    pub async fn stop(&self, progress: Progress) {
        let Self { member, running, .. } = self;
        if let Err(error) = running.stop().await {
            progress.line(&format!("{:<17} stopped {error}", member.node.as_str()));
        }
        member.leave().await;
        progress.line(&format!("{:<17} stopped", member.node.as_str()));
    }
}
