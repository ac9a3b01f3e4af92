//! The description from which `dev`, a test and a simulation start each of their providers.

use std::net::SocketAddr;
use std::sync::Arc;

use base::Span;
use engine::Builder;
use engine::embedding::{Config, Env, GlobalCache, Linkds, Running};
use engine::launch::{Operator, needs_a_fix, serve_routes};
use net::hello::Role;
use node::lifecycle::Budgets;
use tables::Backend;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::provider::{Place, Provider};
use super::provider_thread::ProviderThread;
use crate::faults::database::Connection;
use crate::faults::storage_link::StorageLink;
use crate::simulation::Simulation;
use crate::{Error, Member, Services, within};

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
    pub(crate) fn name(instance: u16) -> String {
        format!("game-{}", instance + 1)
    }
}

/// The running services, and how providers join them.
#[derive(Clone)]
pub(crate) struct Topology {
    pub services: Arc<Services>,
    pub providers: ProviderPlan,
    pub placement: Placement,
}

/// Where the providers run.
#[derive(Clone)]
pub(crate) enum Placement {
    /// With the threads of a deployed provider, so that none can be killed.
    Shared,
    /// Each on one thread, or in a simulation on a machine of its own.
    Killable {
        /// Runs a provider's membership and its ops port.
        background: Handle,
        /// Pauses the storage.
        paused: watch::Receiver<bool>,
    },
}

impl Topology {
    /// Starts provider number `instance`. It does not wait until that serves.
    pub async fn start_provider(&self, game: Builder, instance: u16) -> Result<Provider, Error> {
        let Placement::Killable { background, paused } = &self.placement else {
            return Box::pin(self.start_shared(game, instance)).await;
        };
        let Some(storage) = self.providers.storage.clone() else {
            return Err(Error::usage("--crashable needs local records; remove provider.records.backend"));
        };

        let Some(simulation) = self.services.plan().simulation.clone() else {
            let database = Connection::new(storage, paused.clone(), None);
            return Box::pin(self.start_on_thread(game, instance, database, background)).await;
        };

        let link = StorageLink::new(simulation.clone(), &ProviderPlan::name(instance));
        let database = Connection::new(storage, paused.clone(), Some(link));
        Box::pin(self.start_on_machine(game, instance, database, simulation)).await
    }

    async fn start_shared(&self, game: Builder, instance: u16) -> Result<Provider, Error> {
        let (member, config, env) = self.join(&game.name, instance)?;
        let started = within(member.node.as_str(), game.start(config, env, member.cancel.clone())).await?;
        self.serve(instance, Place::Shared, member, started)
    }

    async fn start_on_thread(
        &self,
        game: Builder,
        instance: u16,
        database: Arc<Connection>,
        background: &Handle,
    ) -> Result<Provider, Error> {
        let (member, config, mut env) = {
            let _entered = background.enter();
            self.join(&game.name, instance)?
        };
        env.storage = Some(database.clone());
        let (thread, started) = ProviderThread::start(game, config, env).await?;

        let _entered = background.enter();
        self.serve(instance, Place::Thread(thread, database), member, started)
    }

    async fn start_on_machine(
        &self,
        game: Builder,
        instance: u16,
        database: Arc<Connection>,
        simulation: Simulation,
    ) -> Result<Provider, Error> {
        let topology = self.clone();
        let place = Place::Machine(simulation.clone(), database.clone());
        let start = async move {
            let (member, config, mut env) = topology.join(&game.name, instance)?;
            env.storage = Some(database);
            let started =
                within(member.node.as_str(), game.start(config, env, CancellationToken::new())).await?;
            topology.serve(instance, place, member, started)
        };

        simulation.on(&ProviderPlan::name(instance), || Box::pin(start)).await?
    }

    /// Joins provider number `instance` to the service manager, and returns the inputs of its start.
    fn join(&self, game: &str, instance: u16) -> Result<(Member, Config, Env), Error> {
        let services = &self.services;
        let plan = services.plan();
        let member = services.join(
            &ProviderPlan::name(instance),
            Role::Provider,
            plan.ports.provider_ops(instance),
        )?;
        let env = Env {
            budgets: DRAIN,
            security: member.security.clone(),
            storage: self.providers.storage.clone(),
            ..Env::new(&plan.cluster, member.node.clone(), Linkds::Directory(member.directory.clone()))
        };

        let mut config = self.providers.config.clone();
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
    fn serve(
        &self,
        instance: u16,
        place: Place,
        mut member: Member,
        started: engine::Result<Running>,
    ) -> Result<Provider, Error> {
        let running = started.map_err(|error| match error {
            // The message gives the remedy.
            engine::Error::Start(error) if needs_a_fix(&error) => Error::usage(error),
            error => Error::failed_to("start a provider")(error),
        })?;

        let listen = self.providers.http_listen.filter(|_| instance == 0);
        let listen = listen.unwrap_or(self.services.plan().ports.provider_http(instance));
        if self.services.plan().simulation.is_none() {
            serve_routes(&running, Some(listen)).map_err(Error::port_in_use)?;
        }

        let operator = Operator { status: running.reader(), directory: member.directory.clone() };
        member.serve_ops(running.shutdown().clone(), operator);
        Ok(Provider { place, member, running })
    }
}
