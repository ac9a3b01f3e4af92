//! A provider of a test cluster, on a thread or a simulated machine that the test can kill.

use std::sync::Arc;

use crate::simulation::Simulation;
use crate::{Services, within};
use node::task::boxed;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::database::Connection;
use super::{Failure, Result};
use crate::cluster::provider::{Provider, ProviderPlan};
use crate::cluster::provider_thread::ProviderThread;
use engine::Builder;

/// A provider and its thread.
pub(super) struct Host {
    // Dropped first, so that dropping the provider starts no graceful stop.
    place: Place,
    pub provider: Provider,
    pub database: Arc<Connection>,
}

/// Where a provider runs.
enum Place {
    Thread(ProviderThread),
    Machine(Simulation),
}

impl Host {
    /// Starts provider number `instance` on a simulated machine of its own.
    pub async fn simulate(
        game: Builder,
        instance: u16,
        plan: ProviderPlan,
        database: Arc<Connection>,
        services: Arc<Services>,
        simulation: Simulation,
    ) -> Result<Self> {
        let storage = database.clone();
        let start = async move {
            let (member, config, mut env) = plan.join(&services, &game.name, instance)?;
            env.storage = Some(storage);
            let started =
                within(member.node.as_str(), game.start(config, env, CancellationToken::new())).await?;
            plan.serve(&services, instance, member, started)
        };

        let provider = simulation.on(&ProviderPlan::name(instance), || Box::pin(start)).await??;
        Ok(Self { place: Place::Machine(simulation), provider, database })
    }

    /// Starts provider number `instance`. Its membership and its ops port run on `background`.
    pub async fn start(
        game: Builder,
        instance: u16,
        plan: &ProviderPlan,
        database: Arc<Connection>,
        (services, background): (&Services, &Handle),
    ) -> Result<Self> {
        let (thread, provider) =
            ProviderThread::start(game, instance, plan, database.clone(), services, background).await?;
        Ok(Self { place: Place::Thread(thread), provider, database })
    }

    /// Stops the provider gracefully.
    pub async fn stop(self) -> Result {
        let stopped = match self.place {
            Place::Machine(_) => self.stop_and_leave().await,
            Place::Thread(_) => self.provider.running.stop().await.map_err(Failure::from),
        };
        self.kill().await?;
        stopped
    }

    /// Stops the provider and deregisters it, as its process does before it exits.
    pub async fn stop_and_leave(&self) -> Result {
        let stopped = self.provider.running.stop().await;
        self.provider.member.leave().await;
        Ok(stopped?)
    }

    /// Ends the provider at once.
    pub fn kill(self) -> impl Future<Output = Result> + Send {
        boxed(async move {
            let Self { place, provider, database: _database } = self;
            match place {
                Place::Thread(thread) => thread.kill(provider).await?,
                Place::Machine(simulation) => simulation.crash(provider.member.node.as_str()).await,
            }
            Ok(())
        })
    }
}
