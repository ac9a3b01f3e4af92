//! Runs a provider on one thread of its own, so that ending the thread is like killing its process: no task runs
//! again, no hook is called, and every connection closes.

use std::sync::Arc;
use std::time::Duration;

use arena::host::Storage;
use dev::simulation::Simulation;
use dev::{Services, within};
use node::task::boxed;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::LocalSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::database::Connection;
use super::{Failure, PATIENCE, Result};
use crate::dev::provider::{Provider, ProviderPlan};
use crate::runtime::start::Builder;

/// How long a killed provider's database may take to stop its threads.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// A provider and its thread.
pub(super) struct Host {
    // Dropped first, so that dropping the provider starts no graceful stop.
    place: Place,
    pub provider: Provider,
    pub database: Arc<Connection>,
}

/// Where a provider runs.
enum Place {
    Thread { thread: DropGuard, ended: CancellationToken },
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
            let (member, config, mut env) = plan.join(&services, instance)?;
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
        let (member, config, mut env) = entered(background, || plan.join(services, instance))?;
        env.storage = Some(database.clone());
        let (kill, ended) = (CancellationToken::new(), CancellationToken::new());
        let (thread, ends) = (kill.clone().drop_guard(), ended.clone().drop_guard());
        let (sender, started) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        std::thread::Builder::new().name(member.node.to_string()).spawn(move || {
            let tasks = LocalSet::new();
            let serve = async {
                // The receiver is gone if the test has ended.
                let _ =
                    sender.send(game.start_over(net::Network, config, env, CancellationToken::new()).await);
                std::future::pending::<()>().await;
            };
            tasks.block_on(&runtime, kill.run_until_cancelled(Box::pin(serve)));
            entered(runtime.handle(), || drop(tasks));
            runtime.shutdown_background();
            drop(ends);
        })?;
        let panicked = |_| Failure::new(format_args!("{} panicked while building its modules", member.node));
        let started = within(member.node.as_str(), started).await?.map_err(panicked)?;
        let provider = entered(background, || plan.serve(services, instance, member, started))?;
        Ok(Self { place: Place::Thread { thread, ended }, provider, database })
    }

    /// Stops the provider gracefully.
    pub async fn stop(self) -> Result {
        let stopped = match self.place {
            Place::Machine(_) => self.stop_and_leave().await,
            Place::Thread { .. } => self.provider.running.stop().await.map_err(Failure::from),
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

    /// Ends the provider at once. The other nodes would notice when its leases expire; to spare the test that wait,
    /// its matches, records and registration are then released for it.
    pub fn kill(self) -> impl Future<Output = Result> + Send {
        boxed(async move {
            let Self { place, provider, database } = self;
            let (thread, ended) = match place {
                Place::Thread { thread, ended } => (thread, ended),
                Place::Machine(simulation) => {
                    simulation.crash(provider.member.node.as_str()).await;
                    return Ok(());
                }
            };

            drop(thread);
            let node = &provider.member.node;
            let blocked =
                |_| Failure::new(format_args!("failed to kill {node}: a handler blocks its thread"));
            tokio::time::timeout(PATIENCE, ended.cancelled()).await.map_err(blocked)?;
            let records = provider.running.parts.records.get();
            let log_out = async {
                if let Some(records) = records
                    && tokio::time::timeout(RELEASE_TIMEOUT, records.log_out()).await.is_err()
                {
                    tracing::warn!(%node, "timed out releasing a killed provider's records; its lease frees them");
                }
            };
            database.disconnect(log_out).await;

            let matches = &provider.running.parts.matches;
            for host in matches.hosts() {
                let storage = Storage::start(Arc::downgrade(database.storage()), &Handle::current());
                host.stop(Some(storage)).await;
            }
            // The send buffers outlive their tasks, and own the sockets.
            for conn in provider.running.parts.gateways.conns.all() {
                conn.link.outbox.abandon();
            }
            if let Some(records) = records {
                // Nothing is left to write, so a timeout only leaves its threads to end later.
                if tokio::time::timeout(RELEASE_TIMEOUT, records.end()).await.is_err() {
                    tracing::warn!(
                        "timed out closing the records of a killed provider; its threads end later"
                    );
                }
            }
            provider.member.leave().await;
            Ok(())
        })
    }
}

fn entered<T>(runtime: &Handle, work: impl FnOnce() -> T) -> T {
    let _entered = runtime.enter();
    work()
}
