//! One seed of a simulation: a game's bots under the seed's faults, and then the checks.
//!
//! | module | purpose |
//! |---|---|
//! | `supervisor` | stops nodes as planned, and restarts every node that has ended |
//! | `contention` | makes providers take records from each other, at random or just after a commit |
//! | `lasting` | checks that the others serve while one provider's fault stays |
//! | `locks` | checks the records that a provider without its storage keeps |
//! | `publications` | publishes and rolls back during that fault |
//! | `progress` | checks that records, matches and sessions work again |
//! | `invariants` | checks the game's own conditions |

mod contention;
mod invariants;
mod lasting;
mod locks;
mod progress;
mod publications;
mod supervisor;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use crate::simulation::Simulation;
use crate::simulation::lasting::LastingFault;
use crate::simulation::plan::{self, Fault, Nodes, Planned};
use crate::simulation::search::{RULES_REPLAY, Report, Violation};
use arena::host::Audit;
use base::{ModuleId, ProtocolId, TypeId};
use client::bots::{Faults, Summary};
use futures_util::future::join_all;
use node::task::boxed_local;
use tokio::time::{Instant, sleep, timeout};

use super::simulated::run_to_end;
use super::{Cluster, ClusterBuilder, Failure, Result};
use crate::cluster::Provider;
use engine::Builder;
use supervisor::Supervisor;

/// The virtual time that each check allows for the recovery. A client notices a silent gateway after 60 s.
const RECOVERY: Duration = Duration::from_secs(90);
/// Longer than a test's tick, because idle machines cost as much per tick as busy ones.
const TICK: Duration = Duration::from_millis(4);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const ALL_SERVE: &str = "every node serves";

/// The result of a check.
type Checked = std::result::Result<(), Violation>;

pub(super) struct Trial {
    pub seed: u64,
    pub bots: u32,
    pub seconds: u64,
    pub scenario: Option<String>,
    /// The numbers of the faults to inject, or `None` for all.
    pub faults: Option<Vec<u32>>,
    pub has_lasting_fault: bool,
}

impl Trial {
    /// # Errors
    ///
    /// Fails if the game cannot be simulated. A failed check is in the report.
    pub fn run(self, builder: ClusterBuilder) -> Result<Report> {
        crate::simulation::check_outside_runtime()?;

        let seed = self.seed;
        let ran = run_to_end(seed, TICK, async move {
            let started = builder.for_trial().start().await;
            let cluster = started
                .map_err(|cause| Failure(format!("failed to start the cluster of seed {seed}: {cause}")))?;
            boxed_local(self.play(cluster)).await
        });

        ran.unwrap_or_else(|cause| {
            let mut report = Report::new(seed, &[]);
            report.failure = Some(Violation::new("the run ends", cause));
            Ok(report)
        })
    }

    async fn play(self, cluster: Cluster) -> Result<Report> {
        let simulation = cluster.simulation()?;
        let nodes = cluster.nodes();
        let game = cluster.game();
        let plan = self.plan(&nodes, &game)?;
        if self.has_lasting_fault && nodes.providers.len() < 2 {
            return Err(Failure::new("a lasting fault needs at least two providers"));
        }
        let mut report = Report::new(self.seed, &plan);
        report.built_in_modules = built_in_modules(&game);

        let play = game.program.bots.find(self.scenario.as_deref()).map_err(Failure)?;
        let mut bots = cluster.bot_plan(self.bots, self.seconds, self.seed).resumable();
        bots.grace = RECOVERY;
        let conditions = conditions(&game);
        let playing = play(bots, Some(conditions.clone()));

        let audit = cluster.inputs.audit.clone();
        let cluster = RefCell::new(cluster);
        let trial = async {
            let (summary, recovered) = under_faults(&cluster, &simulation, &nodes, &plan, playing).await?;
            report.requests = summary.requests;

            let mut cluster = cluster.into_inner();
            let checks = async {
                recovered?;
                check_bots(&summary)?;
                check_views(&cluster, &conditions)?;
                if self.has_lasting_fault {
                    boxed_local(self.outlast(&mut cluster, &simulation, &mut report)).await?;
                }
                progress::check(&cluster).await?;
                report.has_matches = cluster.on_provider(0, progress::has_matches).await.unwrap_or(false);
                let holding = invariants::check(&mut cluster, &game.program.invariants).await;
                // Deadlines have emitted further events meanwhile, and a refused one explains a broken invariant.
                if cluster.has_zones() && cluster.running().count() == 1 {
                    progress::check_no_refused_event(&cluster).await?;
                }
                holding
            };
            Ok::<_, Failure>(boxed_local(checks).await)
        };
        let checked = tokio::select! {
            biased;
            checked = boxed_local(trial) => checked?,
            () = until_broken(&simulation, audit.as_ref()) => Ok(()),
        };

        report.failure = first_cause(&simulation, audit.as_ref(), checked);
        report.coverage = simulation.coverage();
        report.milliseconds = u64::try_from(simulation.elapsed().as_millis())?;
        report.digest = format!("{:016x}", simulation.digest());
        Ok(report)
    }

    /// Runs the phase with the lasting fault, and waits until the cluster has recovered from it.
    async fn outlast(&self, cluster: &mut Cluster, simulation: &Simulation, report: &mut Report) -> Checked {
        let fault = LastingFault::draw(self.seed, &cluster.nodes());
        let description = report.lasting_fault.insert(fault.to_string());

        let joined = RefCell::new(None);
        let outcome =
            lasting::Phase { trial: self, cluster, simulation, fault: &fault, joined: &joined }.run().await;
        cluster.providers.extend(joined.into_inner().map(Some));
        if let lasting::Outcome::Locked(records) = outcome? {
            *description +=
                &format!("; the bots waited for its end, because seen commits kept {records} records locked");
        }

        let serves = |host: &Provider| supervisor::obstacle(cluster, &host.running).map(Failure);
        until_it_holds(ALL_SERVE, RECOVERY, async || cluster.running().find_map(serves).map_or(Ok(()), Err))
            .await
    }

    fn plan(&self, nodes: &Nodes, game: &Builder) -> Result<Vec<Planned>> {
        let duration = Duration::from_secs(self.seconds);
        let mut plan = plan::draw(self.seed, nodes, duration);
        if game.game.codes.has_binding {
            plan::add_step_faults(&mut plan, self.seed, nodes, duration);
        }
        let Some(numbers) = &self.faults else { return Ok(plan) };

        if let Some(unknown) = numbers.iter().find(|number| !plan.iter().any(|it| it.number == **number)) {
            let count = plan.len();
            return Err(Failure(format!("this run has no fault {unknown}; they are numbered 1 to {count}")));
        }
        plan.retain(|planned| numbers.contains(&planned.number));
        Ok(plan)
    }
}

/// Returns once code has panicked, a tick has not replayed, or a rule has aborted its room. No recovery makes up for those.
async fn until_broken(simulation: &Simulation, audit: Option<&Audit>) {
    while simulation.first_panic().is_none()
        && audit.and_then(|it| it.violation().or_else(|| it.abort())).is_none()
    {
        sleep(POLL_INTERVAL).await;
    }
}

/// A panic, and then rules that do not replay, are the likely cause of any other failure.
fn first_cause(simulation: &Simulation, audit: Option<&Audit>, checked: Checked) -> Option<Violation> {
    if let Some(text) = simulation.first_panic() {
        return Some(Violation::new("nothing panics", text));
    }
    if let Some(text) = audit.and_then(Audit::abort) {
        return Some(Violation::new("no rule aborts its room", text));
    }
    if let Some(text) = audit.and_then(Audit::replay_later) {
        return Some(Violation::new(RULES_REPLAY, text));
    }
    if let Some(text) = audit.and_then(Audit::loss) {
        return Some(Violation::new("a crash loses no more than the commit mode allows", text));
    }

    let Violation { check, cause, .. } = checked.err()?;
    let lines: Vec<_> = [cause].into_iter().chain(simulation.take_failures()).collect();
    Some(Violation::new(check, lines.join("\n  ")))
}

fn built_in_modules(game: &Builder) -> BTreeSet<String> {
    let plugins = &game.game.codes.plugin_modules;
    let built_in =
        game.modules.iter().filter(|it| plugins.contains(&it.id) || it.package == engine::launch::PACKAGE);
    built_in.map(|module| module.name.to_owned()).collect()
}

fn conditions(game: &Builder) -> Faults {
    let mut faults = Faults::default();
    for (module, details) in game
        .modules
        .iter()
        .filter_map(|module| Some((module, game.details.iter().find(|details| details.id == module.id)?)))
    {
        let views = module.protocols.iter().filter(|protocol| details.views.contains(&protocol.id));
        faults
            .views
            .extend(views.map(|view| (TypeId::new(ModuleId(module.id), ProtocolId(view.id)), view.name)));
    }
    faults
}

/// Returns when the bots have ended, with the check that every node runs again.
async fn under_faults(
    cluster: &RefCell<Cluster>,
    simulation: &Simulation,
    nodes: &Nodes,
    plan: &[Planned],
    playing: impl Future<Output = Summary>,
) -> Result<(Summary, Checked)> {
    let start = Instant::now();
    let supervisors: Vec<_> = nodes.all().map(|name| Supervisor::new(cluster, simulation, name)).collect();

    let supervising =
        join_all(supervisors.iter().map(|it| boxed_local(it.run(plan::outages(plan, it.name), start))));
    let recovering = async {
        let contending = boxed_local(contention::cause(cluster, plan, start));
        let rerunning = boxed_local(contention::force_reruns(cluster, simulation, plan, start));
        let injecting = async {
            simulation.inject(plan, nodes, start).await?;
            catch_up_with_skews(&cluster.borrow(), plan);
            // The faults explain the failures so far.
            simulation.take_failures();
            Ok::<_, Failure>(())
        };
        let (injected, (), (), summary) = tokio::join!(injecting, contending, rerunning, playing);
        injected?;

        let serving = async || supervisors.iter().try_for_each(Supervisor::check_serves);
        Ok((summary, until_it_holds(ALL_SERVE, RECOVERY, serving).await))
    };
    tokio::select! {
        biased;
        recovered = recovering => recovered,
        _ = supervising => Err(Failure::new("the cluster has no nodes")),
    }
}

/// A zone's date stands still until the clocks have reached that of a host that was ahead.
fn catch_up_with_skews(cluster: &Cluster, plan: &[Planned]) {
    let leads = plan.iter().filter_map(|planned| match &planned.fault {
        Fault::ClockSkew(_, seconds) => u64::try_from(*seconds).ok(),
        _ => None,
    });
    if let Some(seconds) = leads.max().filter(|_| cluster.has_zones()) {
        cluster.inputs.clock.advance(Duration::from_secs(seconds));
    }
}

fn check_bots(summary: &Summary) -> Checked {
    if summary.passed() {
        return Ok(());
    }

    let check = if summary.failed_assertions > 0 { "the bots' checks hold" } else { "every bot is served" };
    Err(Violation::new(check, summary.failures.join("; ")))
}

/// A view that reads the time is not sent again when time passes, so it may differ from a request.
fn check_views(cluster: &Cluster, conditions: &Faults) -> Checked {
    let providers = || cluster.running().map(|host| host.running.parts());
    let is_timed = |view: &str| providers().any(|parts| parts.is_timed_view(view));
    let Some(view) = conditions.stale_views().into_iter().find(|view| !is_timed(view)) else { return Ok(()) };

    let cause = format!(
        "a subscription to {view} differs from the reply to a request (after {} s)",
        RECOVERY.as_secs()
    );
    Err(Violation::new("every view is current", cause))
}

/// Repeats a check until it passes. After `within` it fails with the last cause.
async fn until_it_holds(name: &str, within: Duration, mut check: impl AsyncFnMut() -> Result) -> Checked {
    let mut cause = Failure::new("the check has not ended");
    let mut pause = POLL_INTERVAL;
    let holds = async {
        while let Err(failure) = check().await {
            cause = failure;
            sleep(pause).await;
            pause = (pause * 2).min(within / 16);
        }
    };

    let held = timeout(within, holds).await;
    held.map_err(|_| Violation::new(name, format_args!("{cause} (after {} s)", within.as_secs())))
}
