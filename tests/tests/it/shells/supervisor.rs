//! Crashes nodes as the plan specifies, starts every node that has ended, and checks that they find each other again.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::Epoch;
use dev::Services;
use dev::simulation::plan::outages;
use futures_util::FutureExt;
use futures_util::future::join_all;
use linkstead::gm::Caller;
use linkstead::testing::{self, Cluster, Simulation};
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::shells::ledger::Shared;
use crate::shells::plan::{GAMES, LINKDS, Plan, SERVICE_MANAGER};

/// The wait before a node that has ended is started again.
const AGAIN: Duration = Duration::from_millis(500);
/// How long a provider's start may hold the cluster. It waits for other nodes, which may be down.
const START_MAX: Duration = Duration::from_secs(2);

pub struct Supervisor<'a> {
    cluster: Mutex<Cluster>,
    services: Arc<Services>,
    simulation: Simulation,
    plan: &'a Plan,
    began: Instant,
    ledger: &'a Shared,
    /// The nodes that have started since the last inspection.
    started: RefCell<BTreeSet<&'static str>>,
}

impl<'a> Supervisor<'a> {
    pub fn new(
        cluster: Cluster,
        plan: &'a Plan,
        began: Instant,
        ledger: &'a Shared,
    ) -> testing::Result<Self> {
        Ok(Self {
            services: cluster.shared_services(),
            simulation: cluster.simulation()?,
            cluster: Mutex::new(cluster),
            plan,
            began,
            ledger,
            started: RefCell::new(LINKDS.into_iter().chain(GAMES).collect()),
        })
    }

    /// Never returns.
    pub async fn run(&self) {
        let nodes = [SERVICE_MANAGER].into_iter().chain(LINKDS).chain(GAMES);
        let inspecting = async {
            for time in self.plan.inspections() {
                sleep_until(self.began + time).await;
                if let Err(failure) = self.inspect().await {
                    self.ledger.lock().wrong(format!("at {time:?}: {failure}"));
                }
            }
        };
        tokio::join!(join_all(nodes.map(|name| self.supervise(name))), inspecting);
    }

    async fn supervise(&self, name: &'static str) {
        let mut is_running = true;
        for outage in outages(&self.plan.faults, name) {
            tokio::select! {
                biased;
                () = sleep_until(self.began + outage.from) => {}
                () = self.keep_running(name, is_running) => {}
            }

            self.simulation.crash(name).await;
            is_running = false;
            sleep_until(self.began + outage.until).await;
        }
        self.keep_running(name, is_running).await;
    }

    async fn keep_running(&self, name: &'static str, is_running: bool) {
        if is_running {
            self.exited(name).await;
        }

        loop {
            self.simulation.crash(name).await;
            if self.start(name).await {
                self.started.borrow_mut().insert(name);
                self.exited(name).await;
            }
            // Sleep: as long as a supervisor waits; time is virtual.
            sleep(AGAIN).await;
        }
    }

    /// Returns whether the node runs.
    async fn start(&self, name: &str) -> bool {
        let Some(index) = provider_index(name) else { return self.services.start_again(name).await.is_ok() };

        // The restart also waits for the other provider, so only the last line shows whether this one runs.
        let mut cluster = self.cluster.lock().await;
        let _ = cluster.kill_provider(index).await;
        let _ = timeout(START_MAX, cluster.restart_provider(index)).await;
        cluster.provider(index).is_ok()
    }

    /// Waits until the node's process would exit by itself.
    async fn exited(&self, name: &str) {
        let Some(index) = provider_index(name) else { return self.services.superseded(name).await };

        let has_stopped = async || {
            let cluster = self.cluster.lock().await;
            cluster.provider(index).map_or(true, |running| running.stopped().now_or_never().is_some())
        };
        while !has_stopped().await {
            // Sleep: a wait for the stop itself would hold the cluster; time is virtual.
            sleep(AGAIN).await;
        }
    }

    /// Checks that each node sees every other and each provider has every linkd, and records the new epochs.
    async fn inspect(&self) -> testing::Result {
        for linkd in LINKDS {
            self.inspect_linkd(linkd).await?;
        }

        let cluster = self.cluster.lock().await;
        for (index, game) in GAMES.into_iter().enumerate() {
            let running = cluster.provider(index)?;
            let status = running.status();
            let links = status["links"].as_array().into_iter().flatten();
            let linkds: BTreeSet<_> = links.filter_map(|link| link["linkd"].as_str()).collect();
            if !running.is_ready() || linkds != LINKDS.into() {
                return Err(testing::Failure::new(format_args!(
                    "{game} is not back at every linkd: {status}"
                )));
            }

            let listed = running.call_function("cluster.nodes", json!({}), Caller::new("test"), "").await?;
            for name in LINKDS.into_iter().chain(GAMES) {
                let node = listed.as_array().into_iter().flatten().find(|node| node["node"] == name);
                let epoch = node.and_then(|node| node["epoch"].as_str()).ok_or_else(|| {
                    testing::Failure::new(format_args!(
                        "{game} does not see {name} in the service manager's list"
                    ))
                })?;
                if self.started.borrow_mut().remove(name) {
                    self.ledger.lock().started(name, Epoch(epoch.parse()?));
                }
            }
        }
        Ok(())
    }

    async fn inspect_linkd(&self, linkd: &str) -> testing::Result {
        let Some(directory) = self.services.directory_of(linkd).filter(|it| it.connected()) else {
            return Err(testing::Failure::new(format_args!(
                "{linkd} has not reconnected to the service manager"
            )));
        };

        let nodes = directory.nodes().await;
        let missing =
            LINKDS.into_iter().chain(GAMES).find(|name| nodes.iter().all(|it| it.node.as_str() != *name));
        missing.map_or(Ok(()), |name| {
            Err(testing::Failure::new(format_args!(
                "{linkd} does not see {name} in the service manager's list"
            )))
        })
    }
}

fn provider_index(name: &str) -> Option<usize> {
    GAMES.iter().position(|game| *game == name)
}
