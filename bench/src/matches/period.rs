//! One measured period of a trial with one host: the host's tick times, the players' rates and the CPU time.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::trial::{Trial, operate};
use crate::{process, report};

pub struct Period {
    pub time: Range<Instant>,
    pub matches: u32,
    pub figures: Value,
}

impl Period {
    pub async fn measure(trial: &Trial, length: Duration) -> Result<Self> {
        let host = &trial.cluster.providers[0];
        let processes = processes(trial)?;
        operate(host, "match.statistics", json!({ "reset": true })).await?;
        let before = Reading::take(trial, &processes);
        sleep(length).await;
        let after = Reading::take(trial, &processes);
        let status = operate(host, "match.statistics", json!({})).await?[0].take();

        let phases = &status["ticks"];
        let of_phases = |figure: &str| -> BTreeMap<_, _> {
            phases.as_object().into_iter().flatten().map(|(phase, it)| (phase, &it[figure])).collect()
        };
        let rate = |amount: f64| (amount / (after.at - before.at).as_secs_f64() * 100.0).round() / 100.0;
        let ticks =
            after.ticks.iter().zip(&before.ticks).map(|(after, before)| after.saturating_sub(*before));
        let mut cores = BTreeMap::<_, Duration>::new();
        for ((name, _), (after, before)) in processes.iter().zip(after.cpu.iter().zip(&before.cpu)) {
            *cores.entry(name).or_default() += after.saturating_sub(*before);
        }
        let servers: Duration =
            cores.iter().filter(|(name, _)| **name != "players").map(|(_, time)| time).sum();
        let cores: BTreeMap<_, _> =
            cores.into_iter().map(|(name, time)| (name, rate(time.as_secs_f64()))).collect();
        let players = trial.players.all.len() as f64;
        let matches = trial.players.matches();
        let send_delays = after.send_delays;
        let figures = json!({
            "matches": matches,
            "tick_p99_us": phases["total"]["p99_us"],
            "phase_mean_us": of_phases("mean_us"),
            "phase_p99_us": of_phases("p99_us"),
            "reply_delay_us": status["reply_delay_us"],
            "generator_p99_us": (!send_delays.is_empty()).then(|| report::percentiles(send_delays).p99_us.round()),
            "ticks_per_s": rate(ticks.clone().sum::<u64>() as f64 / players),
            "ticks_per_s_min": rate(ticks.min().unwrap_or(0) as f64),
            "states_per_s": rate((after.states - before.states) as f64 / players),
            "cpu_cores": cores,
            "servers_cpu_ms_per_match_s": rate(servers.as_secs_f64() * 1e3 / f64::from(matches.max(1))),
        });
        Ok(Self { time: before.at..after.at, matches, figures })
    }

    pub fn figure(&self, name: &str) -> Result<f64> {
        self.figures[name].as_f64().with_context(|| format!("the host reported no {name}"))
    }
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
    /// How late the players have sent their inputs since the previous reading.
    send_delays: Vec<Duration>,
}

impl Reading {
    fn take(trial: &Trial, processes: &[(String, u32)]) -> Self {
        let players = &trial.players.all;
        let games = || players.iter().map(|player| &player.game);
        Self {
            at: Instant::now(),
            ticks: games().map(|game| game.state().map_or(0, |state| state.tick)).collect(),
            states: games().map(|game| game.stats()).map(|it| it.full_states + it.delta_states).sum(),
            // A process of the database may have ended.
            cpu: processes.iter().map(|(_, pid)| process::cpu_time(&[*pid]).unwrap_or_default()).collect(),
            send_delays: players
                .iter()
                .flat_map(|it| std::mem::take(&mut it.log.lock().send_delays))
                .collect(),
        }
    }
}
