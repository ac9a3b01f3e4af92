//! The tick times of one host under a fixed number of matches. The baseline is the same load without commits.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use linkstead::arena::Match;
use serde_json::{Value, json};
use skirmish::Skirmish;
use tokio::time::{Instant, sleep};

use super::players::SEATS;
use super::trial::{Setup, Trial, operate};
use super::{BENCH, Options};
use crate::load::Measured;
use crate::records::Storage;
use crate::{process, report};

const BASELINE: &str = "results_only";
const MATCHES_MIN: u32 = 200;
const TICK_P99_MAX_US: f64 = 50_000.0;
/// An overloaded match slows down, which its tick times alone would not show.
const TICK_RATE_SHARE_MIN: f64 = 0.98;

pub async fn run(options: &Options, storage: Storage) -> Result<()> {
    let workload = &format!("capacity-{}", storage.as_str());
    let setup = Setup { storage, hosts: 1, ..Setup::new(options, MATCHES_MIN) };
    let (ours, figures) = measure(options, workload, setup).await?;
    let (baseline, _) = measure(options, workload, Setup { commit: BASELINE, ..setup }).await?;
    report::ratio(BENCH, workload, BASELINE, &ours, &baseline, options.json);
    let figure = |name: &str| figures[name].as_f64().with_context(|| format!("the host reported no {name}"));
    options.at_least(workload, "matches", setup.matches.into(), MATCHES_MIN.into());
    options.at_most(workload, "tick_p99_us", figure("tick_p99_us")?, TICK_P99_MAX_US);
    let rate = f64::from(Skirmish::TICK_RATE) * TICK_RATE_SHARE_MIN;
    options.at_least(workload, "ticks_per_s", figure("ticks_per_s")?, rate);
    Ok(())
}

async fn measure(options: &Options, workload: &str, setup: Setup) -> Result<(Measured, Value)> {
    let trial = Trial::start(options, setup).await?;
    let (host, processes) = (&trial.cluster.providers[0], processes(&trial)?);
    operate(host, "status", json!({ "reset": true })).await?;
    let before = Reading::take(&trial, &processes);
    sleep(options.seconds).await;
    let after = Reading::take(&trial, &processes);
    let phases = operate(host, "status", json!({})).await?[0]["ticks"].take();

    let of_phases = |figure: &str| -> BTreeMap<_, _> {
        phases.as_object().into_iter().flatten().map(|(phase, it)| (phase, &it[figure])).collect()
    };
    let rate = |amount: f64| (amount / (after.at - before.at).as_secs_f64() * 100.0).round() / 100.0;
    let ticks = after.ticks.iter().zip(&before.ticks).map(|(after, before)| after.saturating_sub(*before));
    let (mut cores, players) = (BTreeMap::<_, Duration>::new(), f64::from(setup.matches * SEATS));
    for ((name, _), (after, before)) in processes.iter().zip(after.cpu.iter().zip(&before.cpu)) {
        *cores.entry(name).or_default() += after.saturating_sub(*before);
    }
    let cores: BTreeMap<_, _> =
        cores.into_iter().map(|(name, time)| (name, rate(time.as_secs_f64()))).collect();
    let figures = json!({
        "tick_p99_us": phases["total"]["p99_us"],
        "phase_mean_us": of_phases("mean_us"),
        "phase_p99_us": of_phases("p99_us"),
        "ticks_per_s": rate(ticks.clone().sum::<u64>() as f64 / players),
        "ticks_per_s_min": rate(ticks.min().unwrap_or(0) as f64),
        "states_per_s": rate((after.states - before.states) as f64 / players),
        "cpu_cores": cores,
    });
    let outcome = trial.finish().await?;
    let measured = outcome.inputs(&(before.at..after.at))?;
    outcome.print(options, [workload, setup.commit], measured, figures.clone())?;
    Ok((measured, figures))
}

/// Returns the name and the id of every process. Those of the database share a name.
fn processes(Trial { cluster, linkd, .. }: &Trial) -> Result<Vec<(String, u32)>> {
    let mut all = vec![("players".to_owned(), std::process::id())];
    for node in cluster.providers.iter().chain(&cluster.services).chain([linkd]) {
        all.push((node.name.clone(), node.pid()?));
    }
    if let Some(database) = &cluster.database {
        let pids = database.sql("postgres", "select pid from pg_stat_activity")?;
        all.extend(pids.lines().filter_map(|pid| Some(("postgres".to_owned(), pid.trim().parse().ok()?))));
    }
    Ok(all)
}

/// The counters at one end of the measured period.
struct Reading {
    at: Instant,
    /// The newest tick of each player.
    ticks: Vec<u64>,
    /// The states that all players have received.
    states: u64,
    cpu: Vec<Duration>,
}

impl Reading {
    fn take(trial: &Trial, processes: &[(String, u32)]) -> Self {
        let games = || trial.players.all.iter().map(|player| &player.game);
        Self {
            at: Instant::now(),
            ticks: games().map(|game| game.state().map_or(0, |state| state.tick)).collect(),
            states: games().map(|game| game.stats()).map(|it| it.full_states + it.delta_states).sum(),
            // A process of the database may have ended.
            cpu: processes.iter().map(|(_, pid)| process::cpu_time(&[*pid]).unwrap_or_default()).collect(),
        }
    }
}
