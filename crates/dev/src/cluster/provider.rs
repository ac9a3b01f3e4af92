//! One provider of `dev`, a test or a simulation, from its readiness to its end. `topology` starts it.

use std::sync::Arc;

use engine::embedding::Running;
use node::task::Boxed;

use super::provider_thread::ProviderThread;
use crate::faults::database::Connection;
use crate::simulation::Simulation;
use crate::{Error, Member, Services, within};

/// A provider that has started.
pub(crate) struct Provider {
    // Dropped first, so that dropping the provider starts no graceful stop.
    pub(super) place: Place,
    pub member: Member,
    pub running: Running,
}

/// Where a provider runs. One that can be killed reaches its storage through a connection that ends with it.
pub(super) enum Place {
    Shared,
    Thread(ProviderThread, Arc<Connection>),
    Machine(Simulation, Arc<Connection>),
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
            addr("http", self.running.http_addr()),
            self.member.ops_addr
        ));
        Ok(())
    }

    pub fn database(&self) -> Option<&Arc<Connection>> {
        match &self.place {
            Place::Shared => None,
            Place::Thread(_, database) | Place::Machine(_, database) => Some(database),
        }
    }

    /// Stops the provider gracefully, and ends its thread or machine.
    pub async fn stop(self) -> Result<(), Error> {
        let stopped = match self.place {
            Place::Shared | Place::Machine(..) => self.stop_and_leave().await,
            Place::Thread(..) => self.running.stop().await,
        };
        self.kill().await?;
        stopped.map_err(|error| Error::Failed(error.to_string()))
    }

    /// Stops the provider and deregisters it, as its process does before it exits.
    pub async fn stop_and_leave(&self) -> engine::Result<()> {
        let stopped = self.running.stop().await;
        self.member.leave().await;
        stopped
    }

    /// Ends the provider at once.
    pub fn kill(mut self) -> Boxed<'static, Result<(), Error>> {
        Box::pin(async move {
            match std::mem::replace(&mut self.place, Place::Shared) {
                Place::Shared => {}
                Place::Thread(thread, database) => thread.kill(&self, &database).await?,
                Place::Machine(simulation, _database) => simulation.crash(self.member.node.as_str()).await,
            }
            Ok(())
        })
    }
}
