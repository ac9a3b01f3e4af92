//! Supervises one node, as systemd would: stops it for each planned outage, and starts it whenever it has ended.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use crate::simulation::Simulation;
use crate::simulation::plan::Outage;
use futures_util::FutureExt;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::POLL_INTERVAL;
use crate::LOG_TARGET;
use crate::testing::{Cluster, Failure, Result};
use engine::embedding::Running;

/// A node that has not stopped by then is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const RESTART_DELAY: Duration = Duration::from_millis(500);

/// It borrows the cluster only between two waits.
pub(super) struct Supervisor<'a> {
    pub name: &'a str,
    cluster: &'a RefCell<Cluster>,
    simulation: &'a Simulation,
    /// The node's number, if it is a provider.
    provider: Option<usize>,
    /// Why the node is not running.
    down: RefCell<Option<String>>,
    has_outages_left: Cell<bool>,
}

impl<'a> Supervisor<'a> {
    pub fn new(cluster: &'a RefCell<Cluster>, simulation: &'a Simulation, name: &'a str) -> Self {
        let provider = cluster.borrow().nodes().providers.iter().position(|provider| provider == name);
        Self {
            name,
            cluster,
            simulation,
            provider,
            down: RefCell::new(None),
            has_outages_left: Cell::new(true),
        }
    }

    /// Never returns.
    pub async fn run(&self, outages: Vec<Outage>, start: Instant) {
        for outage in outages {
            tokio::select! {
                biased;
                () = sleep_until(start + outage.from) => {}
                () = self.keep_running() => {}
            }

            if outage.is_graceful {
                self.stop().await;
            }
            self.kill("it has a planned outage").await;
            sleep_until(start + outage.until).await;
        }

        self.has_outages_left.set(false);
        Box::pin(self.keep_running()).await;
    }

    /// Fails unless the node runs, and a provider also has its records and all its connections.
    pub fn check_serves(&self) -> Result {
        let stopping = self.has_outages_left.get().then(|| "it is stopping".to_owned());
        let obstacle = self.down.borrow().clone().or(stopping).or_else(|| {
            let cluster = self.cluster.borrow();
            obstacle(&cluster, cluster.provider(self.provider?).ok()?)
        });
        obstacle.map_or(Ok(()), |why| Err(Failure(format!("{} does not serve: {why}", self.name))))
    }

    async fn keep_running(&self) {
        loop {
            let is_down = self.down.borrow().is_some();
            let cause = match is_down {
                true => self.start().await.err(),
                false => Some(self.ended().await),
            };

            let Some(cause) = cause else {
                self.down.replace(None);
                continue;
            };
            tracing::warn!(target: LOG_TARGET, "{} has exited: {cause}; restarting it", self.name);
            self.kill(&cause.to_string()).await;
            sleep(RESTART_DELAY).await;
        }
    }

    async fn start(&self) -> Result {
        let services = self.cluster.borrow().shared_services();
        let Some(index) = self.provider else { return Ok(services.start_again(self.name).await?) };

        let starting = self.cluster.borrow().host(index, None);
        let host = starting.await?;
        self.cluster.borrow_mut().providers[index] = Some(host);
        Ok(())
    }

    /// Waits until the node's process would exit by itself, and returns the cause.
    async fn ended(&self) -> Failure {
        let Some(index) = self.provider else {
            let services = self.cluster.borrow().shared_services();
            services.superseded(self.name).await;
            self.stop().await;
            return Failure::new("the service manager has given it a new epoch");
        };

        loop {
            let stopped =
                self.cluster.borrow().provider(index).map(|running| running.stopped().now_or_never());
            match stopped {
                Ok(None) if !self.simulation.is_running(self.name) => return Failure::new("it has crashed"),
                Ok(None) => sleep(POLL_INTERVAL).await,
                Ok(Some(Ok(()))) => return Failure::new("it has stopped"),
                Ok(Some(Err(error))) => return error.into(),
                Err(failure) => return failure,
            }
        }
    }

    /// Stops the node gracefully, if it is running. Under faults that may fail.
    async fn stop(&self) {
        if self.down.replace(Some("it is stopping".to_owned())).is_some() {
            return;
        }

        let services = self.cluster.borrow().shared_services();
        let host = self.provider.and_then(|index| self.cluster.borrow_mut().providers[index].take());
        let stopping = async {
            match &host {
                Some(host) => Ok::<_, Failure>(host.stop_and_leave().await?),
                None => Ok(services.stop_gracefully(self.name).await?),
            }
        };
        let stopped = timeout(STOP_TIMEOUT, stopping).await.unwrap_or_else(|late| Err(late.into()));
        if let Err(error) = stopped {
            tracing::warn!(target: LOG_TARGET, "failed to stop {} gracefully: {error}; killing it", self.name);
        }
        self.simulation.crash(self.name).await;
    }

    async fn kill(&self, cause: &str) {
        self.down.replace(Some(cause.to_owned()));
        self.simulation.crash(self.name).await;

        // Only now, because dropping a provider that runs would start its stop.
        let host = self.provider.and_then(|index| self.cluster.borrow_mut().providers[index].take());
        drop(host);
    }
}

/// Returns why a running provider does not serve.
pub(super) fn obstacle(cluster: &Cluster, provider: &Running) -> Option<String> {
    let own = || provider.parts().obstacle();
    provider.waits_for().or_else(own).or_else(|| cluster.missing_peers(provider))
}
