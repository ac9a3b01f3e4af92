//! A test cluster on one thread, with virtual time.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::simulation::plan::Nodes;
use crate::simulation::{self, Simulation};

use super::trial::Trial;
use super::{Cluster, ClusterBuilder, Failure, Result};
use crate::cluster::ProviderPlan;
use engine::launch::Parts;

/// The time for which a test's machines take turns to run.
const TICK: Duration = Duration::from_millis(1);
const SEED_VARIABLE: &str = "LINKSTEAD_SEED";

/// A cluster that runs on one thread, with virtual time, a simulated network and seeded random numbers. Create it
/// with [`ClusterBuilder::simulated`].
///
/// ```
/// use std::time::Duration;
///
/// use linkstead::prelude::*;
/// use linkstead::testing::{self, Cluster};
///
/// pub struct Echo;
///
/// #[module(id = 1)]
/// impl Echo {
///     #[handler]
///     async fn slowly(&self, _cx: &Cx, text: String) -> Result<String> {
///         tokio::time::sleep(Duration::from_secs(2)).await;
///         Ok(text)
///     }
/// }
///
/// fn main() -> testing::Result {
///     let provider = || linkstead::provider("echo").module(|_| Ok(Echo));
///     Cluster::builder(provider).simulated(7).run(async |cluster| {
///         let ann = cluster.player("ann").await?;
///         assert_eq!(ann.request(Echo::SLOWLY, "hello".to_owned()).await?, "hello");
///         Ok(())
///     })
/// }
/// ```
#[must_use]
pub struct SimulatedCluster {
    builder: ClusterBuilder,
    seed: u64,
    faults: Option<Vec<u32>>,
    has_lasting_fault: bool,
}

impl ClusterBuilder {
    /// Runs the cluster in a simulation, whose delays and random numbers come from `seed`. Its leases keep their
    /// defaults.
    pub fn simulated(self, seed: u64) -> SimulatedCluster {
        SimulatedCluster { builder: self, seed, faults: None, has_lasting_fault: false }
    }
}

impl SimulatedCluster {
    /// Starts the cluster, and runs `test` on it. Call it from a `#[test]`, not from a `#[tokio::test]`.
    ///
    /// # Errors
    ///
    /// Returns the test's error, with the seed. Also fails if the cluster does not start, or the test does not end
    /// within an hour of virtual time, or after [`faults`](Self::faults).
    pub fn run(self, test: impl AsyncFnOnce(Cluster) -> Result + 'static) -> Result {
        let Self { builder, seed, faults, has_lasting_fault } = self;
        if faults.is_some() || has_lasting_fault {
            let method = if has_lasting_fault { "lasting_fault" } else { "faults" };
            return Err(Failure(format!(
                "`{method}` applies only to `run_bots`; in `run`, use `cluster.simulation()`"
            )));
        }

        let ran = run_to_end(seed, TICK, async move { test(builder.start().await?).await });
        ran.flatten().map_err(|failure| Failure(format!("seed {seed}: {failure}")))
    }

    /// Like `simulate --seed`: runs `count` of the game's [bots](engine::Builder::bots) for `seconds` under
    /// the seed's faults, and then checks the cluster and the game's [invariants](engine::Builder::invariant).
    ///
    /// # Errors
    ///
    /// Fails with the check that has failed, and the faults. Also fails if the game has no bots.
    pub fn run_bots(self, count: u32, seconds: u64) -> Result {
        let Self { builder, seed, faults, has_lasting_fault } = self;
        let report =
            Trial { seed, bots: count, seconds, scenario: None, faults, has_lasting_fault }.run(builder)?;
        if report.failure.is_some() { Err(Failure::new(report)) } else { Ok(()) }
    }

    /// Makes [`run_bots`](Self::run_bots) inject only these of the seed's faults, like `--faults`.
    pub fn faults(self, numbers: &[u32]) -> Self {
        Self { faults: Some(numbers.to_vec()), ..self }
    }

    /// Makes [`run_bots`](Self::run_bots) also give one provider a fault that stays, like `--lasting-fault`.
    pub fn lasting_fault(self) -> Self {
        Self { has_lasting_fault: true, ..self }
    }
}

/// The expansion of [`#[simulated]`](macro@super::simulated).
#[doc(hidden)]
#[allow(clippy::print_stderr, reason = "the test harness shows it if the test fails")]
pub fn simulate<T: 'static, F: Future<Output = T> + 'static>(seed: Option<u64>, test: fn() -> F) -> T {
    let seed = seed.unwrap_or_else(default_seed);
    eprintln!("simulating seed {seed}");

    let ran = run_to_end(seed, TICK, async move { Box::pin(test()).await });
    ran.unwrap_or_else(|failure| panic!("{failure}"))
}

fn default_seed() -> u64 {
    let Some(text) = std::env::var_os(SEED_VARIABLE).filter(|text| !text.is_empty()) else { return 0 };
    let seed = text.to_str().and_then(|text| text.trim().parse().ok());
    seed.unwrap_or_else(|| panic!("{SEED_VARIABLE} must be a number, not {text:?}"))
}

/// Runs `test` in a new simulation, and returns its result.
pub(super) fn run_to_end<T: 'static>(
    seed: u64,
    tick: Duration,
    test: impl Future<Output = T> + 'static,
) -> Result<T> {
    let outcome = Rc::new(Cell::new(None));
    let ended = outcome.clone();
    simulation::run(seed, tick, Box::pin(async move { ended.set(Some(test.await)) }))?;
    outcome.take().ok_or_else(|| Failure::new("the simulation has ended before its test"))
}

impl Cluster {
    /// Returns the controls of a [simulated](ClusterBuilder::simulated) cluster's machines, for faults.
    ///
    /// # Errors
    ///
    /// Fails if the cluster is not simulated.
    pub fn simulation(&self) -> Result<Simulation> {
        let simulation = self.services().plan().simulation.clone();
        simulation.ok_or_else(|| Failure::new("the cluster is not simulated; mark its test `#[simulated]`"))
    }

    /// Kills a service of a simulated cluster: `linkd-1`, `global-cache-1` or `service-manager-1`. The last two keep
    /// their state in memory.
    ///
    /// # Errors
    ///
    /// Fails if the cluster is not simulated or has no such service.
    pub async fn kill_service(&self, name: &str) -> Result {
        let simulation = self.simulation()?;
        self.services().check_name(name)?;
        simulation.crash(name).await;
        Ok(())
    }

    /// [Kills](Self::kill_service) a service if it is running, and starts it again at the same addresses.
    ///
    /// # Errors
    ///
    /// As `kill_service`, or if it fails to start.
    pub async fn restart_service(&self, name: &str) -> Result {
        self.kill_service(name).await?;
        Ok(Box::pin(self.services().start_again(name)).await?)
    }

    /// Returns how often the running providers have called the storage: first to read, and then to write.
    #[doc(hidden)]
    pub fn storage_calls(&self) -> [u64; 2] {
        let databases = || self.running().filter_map(|host| host.database());
        [databases().map(|it| it.reads_sent()).sum(), databases().map(|it| it.writes_sent()).sum()]
    }

    /// Returns how many rows the transactions of the running providers have written.
    #[doc(hidden)]
    pub fn rows_written(&self) -> u64 {
        self.running().filter_map(|host| Some(host.database()?.rows_written())).sum()
    }

    /// Returns for each running provider how many rows of each table it has read from the storage.
    #[doc(hidden)]
    pub fn rows_read(&self) -> Vec<std::collections::BTreeMap<tables::TableId, u64>> {
        self.running().filter_map(|host| Some(host.database()?.rows_read())).collect()
    }

    pub(super) fn nodes(&self) -> Nodes {
        self.services().nodes((0..).take(self.providers.len()).map(ProviderPlan::name).collect())
    }

    /// Runs `work` with a provider's clock: in a simulation on its machine, and otherwise in the caller.
    pub(super) fn on_provider<T, F, W>(
        &self,
        index: usize,
        work: W,
    ) -> impl Future<Output = Result<T>> + use<T, F, W>
    where
        T: Send + 'static,
        F: Future<Output = Result<T>> + 'static,
        W: FnOnce(Arc<Parts>) -> F + Send + 'static,
    {
        let parts = self.provider(index).map(|provider| provider.parts().clone());
        let simulation = self.services().plan().simulation.clone();
        async move {
            let parts = parts?;
            let Some(simulation) = simulation else { return work(parts).await };

            let name = ProviderPlan::name(u16::try_from(index)?);
            simulation.on_running(&name, || Box::pin(work(parts))).await?
        }
    }
}
