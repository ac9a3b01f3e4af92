//! One run of a plan: the cluster, faults at their time, and the verdict.

use std::fmt;
use std::time::Duration;

use futures_util::future::try_join_all;
use linkstead::testing::{self, Cluster, Simulation};
use tokio::time::{Instant, interval, timeout};

use crate::shells::ledger::{ANSWER_MAX, Ledger, Shared};
use crate::shells::plan::{self, GAMES, LINKDS, PLAYERS, Plan};
use crate::shells::supervisor::Supervisor;
use crate::shells::trace::Trace;
use crate::shells::{game, player};

/// Longer than that of other tests, because a run lasts minutes. A packet takes one to five ticks.
const TICK: Duration = Duration::from_millis(10);
/// How often the trace shows the digest of all packets.
const DIGEST_INTERVAL: Duration = Duration::from_millis(250);
/// A run with fewer successful requests tests nothing.
const ANSWERED_MIN: usize = 100;

/// The result of a run.
pub struct Outcome {
    plan: Plan,
    pub lines: Vec<String>,
    pub wrong: Vec<String>,
    answered: usize,
    asked: usize,
}

/// Runs a seed once.
pub fn run(seed: u64) -> Outcome {
    let plan = Plan::draw(seed);
    let trace = Trace::default();
    let ledger = Shared::default();
    let ran = tracing::subscriber::with_default(trace.clone(), || simulate(plan.clone(), ledger.clone()));

    let ledger = std::mem::take(&mut *ledger.lock());
    let (answered, asked) = ledger.counts();
    let mut wrong = Ledger::violations(ledger, &plan);
    wrong.extend(check_completion(ran, answered));
    Outcome { lines: trace.lines(), plan, wrong, answered, asked }
}

/// Returns the violations of a run that did not finish, or served too few requests to test anything.
fn check_completion(ran: testing::Result, answered: usize) -> Vec<String> {
    let mut wrong = Vec::new();
    if let Err(error) = ran {
        wrong.push(format!("the run did not end: {error}"));
    }
    if answered < ANSWERED_MIN {
        wrong.push(format!("only {answered} requests were answered, so nothing is shown"));
    }
    wrong
}

fn simulate(plan: Plan, ledger: Shared) -> testing::Result {
    let (sender, mut ended) = tokio::sync::oneshot::channel();
    let seed = plan.seed;
    dev::simulation::run(
        seed,
        TICK,
        Box::pin(async move { drop(sender.send(Box::pin(play(plan, ledger)).await)) }),
    )?;
    ended.try_recv()?
}

async fn play(plan: Plan, ledger: Shared) -> testing::Result {
    let cluster = start(ledger.clone()).await?;
    let simulation = cluster.simulation()?;
    let began = Instant::now();

    let players = PLAYERS.map(|name| {
        let playing = player::play(name, cluster.options(name), plan.clone(), ledger.clone());
        simulation.on(name, || Box::pin(playing))
    });
    let nodes = plan::nodes();
    let playing =
        async { tokio::try_join!(try_join_all(players), simulation.inject(&plan.faults, &nodes, began)) };

    let supervisor = Supervisor::new(cluster, &plan, began, &ledger)?;
    tokio::select! {
        biased;
        played = timeout(plan.end() + 2 * ANSWER_MAX, playing) => drop(played??),
        () = supervisor.run() => {}
        () = trace_digests(&simulation) => {}
    }

    if let Some(panic) = simulation.first_panic() {
        ledger.lock().wrong(panic.to_owned());
    }
    Ok(())
}

async fn start(ledger: Shared) -> testing::Result<Cluster> {
    Cluster::builder(move || game::provider(ledger.clone()))
        .providers(GAMES.len())
        .linkds(LINKDS.len() as u16)
        .set("linkd.workers", 2)
        .set("linkd.auth", "module")
        .start()
        .await
}

/// Never returns.
async fn trace_digests(simulation: &Simulation) {
    let mut ticks = interval(DIGEST_INTERVAL);
    loop {
        ticks.tick().await;
        tracing::info!(digest = simulation.digest(), "packets");
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { plan, lines, wrong, answered, asked } = self;
        lines.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        writeln!(f, "{plan}")?;
        wrong.iter().try_for_each(|wrong| writeln!(f, "WRONG: {wrong}"))?;
        write!(f, "{asked} requests, {answered} answered; {} lines of trace", lines.len())
    }
}

#[test]
fn unfinished_or_idle_run_is_rejected() {
    assert!(check_completion(Ok(()), ANSWERED_MIN).is_empty());
    assert_eq!(
        check_completion(Err(testing::Failure::new("timed out")), ANSWERED_MIN),
        ["the run did not end: timed out"]
    );
    assert_eq!(check_completion(Ok(()), 99), ["only 99 requests were answered, so nothing is shown"]);
}
