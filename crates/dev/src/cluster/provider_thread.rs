//! Runs a provider on one thread of its own, so that ending the thread is like killing its process: no task runs
//! again, no hook is called, and every connection closes.

use std::sync::Arc;
use std::time::Duration;

use crate::faults::database::Connection;
use crate::{Error, within};
use arena::host::Storage;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::LocalSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::provider::Provider;
use crate::LOG_TARGET;
use engine::Builder;
use engine::embedding::{Config, Env, Running};

/// How long a handler may block the thread of a killed provider.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a killed provider's database may take to stop its threads.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// The thread of a provider. Drop it before the provider, which otherwise starts a graceful stop.
pub(super) struct ProviderThread {
    thread: DropGuard,
    ended: CancellationToken,
}

impl ProviderThread {
    /// Starts a provider on a new thread. Also returns the result of its start.
    pub async fn start(
        game: Builder,
        config: Config,
        env: Env,
    ) -> Result<(Self, engine::Result<Running>), Error> {
        let node = env.node.clone();
        let kill = CancellationToken::new();
        let ended = CancellationToken::new();
        let thread = kill.clone().drop_guard();
        let ends = ended.clone().drop_guard();
        let (sender, started) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(Error::failed_to("start a provider's runtime"))?;
        let spawned = std::thread::Builder::new().name(node.to_string()).spawn(move || {
            let tasks = LocalSet::new();
            let serve = async {
                // The receiver is gone if the cluster has stopped.
                let _ = sender.send(game.start_here(config, env, CancellationToken::new()).await);
                std::future::pending::<()>().await;
            };
            tasks.block_on(&runtime, kill.run_until_cancelled(Box::pin(serve)));
            let entered = runtime.enter();
            drop(tasks);
            drop(entered);
            runtime.shutdown_background();
            drop(ends);
        });
        spawned.map_err(Error::failed_to("start a provider's thread"))?;

        let panicked = |_| Error::Failed(format!("{node} panicked while building its modules"));
        let started = within(node.as_str(), started).await?.map_err(panicked)?;
        Ok((Self { thread, ended }, started))
    }

    /// Ends the provider at once. Its matches, records and registration are then released, as by the exit watcher of a
    /// process, so that the other nodes need not wait for its leases.
    pub async fn kill(self, provider: &Provider, database: &Connection) -> Result<(), Error> {
        let Self { thread, ended } = self;
        drop(thread);
        let node = &provider.member.node;
        let blocked = |_| Error::Failed(format!("failed to kill {node}: a handler blocks its thread"));
        tokio::time::timeout(KILL_TIMEOUT, ended.cancelled()).await.map_err(blocked)?;

        let parts = provider.running.parts();
        let log_out = async {
            if !parts.release_records(RELEASE_TIMEOUT).await {
                tracing::warn!(target: LOG_TARGET, %node, "timed out releasing a killed provider's records; its lease frees them");
            }
        };
        database.disconnect(log_out).await;

        for host in parts.match_hosts() {
            let storage = Storage::start(Arc::downgrade(database.storage()), &Handle::current());
            host.stop(Some(storage)).await;
        }
        parts.abandon_gateways();
        // Nothing is left to write, so a timeout only leaves its threads to end later.
        if !parts.close_records(RELEASE_TIMEOUT).await {
            tracing::warn!(target: LOG_TARGET, %node, "timed out closing a killed provider's records; its threads end later");
        }
        provider.member.leave().await;
        Ok(())
    }
}
