//! One measurement of a running server: fills its rooms, and divides its costs by the delivered states.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::bots::Random;
use futures_util::{StreamExt, TryStreamExt, stream};
use linkstead::arena::Match;
use serde::Serialize;
use servers::Server;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::Options;
use super::connection::Connection;
use super::game::Pitch;
use super::player::{SharedTally, Tally, play};
use crate::acquire::resident;
use crate::load::Measured;
use crate::nakama::meter::database_counters;
use crate::process::{cpu_time, family, wake_ups};
use crate::report;

const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Node.js compiles its hot code during the warm-up.
const WARM_UP_MAX: Duration = Duration::from_secs(5);
/// A server that ticks more slowly fails the run. The timers of Node.js lose about 1 %.
const TICK_SHARE_MIN: f64 = 0.95;

pub struct Trial<'a> {
    pub options: &'a Options,
    pub servers: Vec<u32>,
    pub database: Option<&'a Server>,
    /// The players that join at once.
    pub joins_max: usize,
}

/// The figures are per delivered state, unless their names have another unit.
#[derive(Clone, Copy, Serialize)]
pub struct Figures {
    /// The CPU time of the server and its database.
    pub cpu_us: f64,
    pub database_us: f64,
    pub wake_ups: f64,
    pub messages: f64,
    pub bytes: f64,
    pub bytes_per_input: f64,
    pub commits_per_s: f64,
    pub mean_us: f64,
    /// The resident memory of the server after a tenth of the time, and at the end.
    pub early_mib: f64,
    pub final_mib: f64,
    /// The states per second, and the percentiles of the inputs' latency.
    #[serde(skip)]
    pub measured: Measured,
}

/// The counters of the server and its database.
struct Reading {
    at: Instant,
    server_us: f64,
    database_us: f64,
    wake_ups: f64,
    commits: f64,
    resident_mib: f64,
}

impl Trial<'_> {
    /// `join` connects the player with this number.
    pub async fn run(&self, join: impl AsyncFn(u32, &SharedTally) -> Result<Connection>) -> Result<Figures> {
        let tally = SharedTally::default();
        let stop = CancellationToken::new();
        let mut players = JoinSet::new();

        let joins =
            stream::iter(0..self.options.players()).map(|player| timeout(JOIN_TIMEOUT, join(player, &tally)));
        let mut joins = joins.buffered(self.joins_max);
        while let Some(connection) = joins.try_next().await.context("timed out joining a room")? {
            let random = Random::new(1, players.len() as u64);
            players.spawn(play(connection?, random, tally.clone(), stop.clone()));
        }
        sleep(self.options.seconds.min(WARM_UP_MAX)).await;

        let before = self.read()?;
        *tally.lock() = Tally::default();
        sleep(self.options.seconds / 10).await;
        let early_mib = self.resident_mib()?;
        sleep(self.options.seconds * 9 / 10).await;
        let after = self.read()?;
        let counted = std::mem::take(&mut *tally.lock());

        stop.cancel();
        players.join_all().await.into_iter().collect::<Result<()>>()?;
        self.figures(&before, &after, early_mib, counted)
    }

    /// Includes the Node processes that run the rooms of a script.
    fn processes(&self) -> Result<Vec<u32>> {
        Ok(self.servers.iter().map(|pid| family(*pid)).collect::<Result<Vec<_>>>()?.concat())
    }

    fn resident_mib(&self) -> Result<f64> {
        let bytes = self.processes()?.iter().map(|pid| resident(*pid)).sum::<Result<u64>>()?;
        Ok(per(bytes as f64, f64::from(1 << 20)))
    }

    fn read(&self) -> Result<Reading> {
        let mut database = Vec::new();
        let mut commits = 0.0;
        if let Some(server) = self.database {
            // First, so that it lacks the process of the query.
            database = family(server.pid().context("the database has stopped")?)?;
            (_, commits) = database_counters(server)?;
        }

        let servers = self.processes()?;
        Ok(Reading {
            server_us: cpu_time(&servers)?.as_micros() as f64,
            database_us: cpu_time(&database)?.as_micros() as f64,
            wake_ups: (wake_ups(&servers)? + wake_ups(&database)?) as f64,
            commits,
            resident_mib: self.resident_mib()?,
            at: Instant::now(),
        })
    }

    fn figures(&self, before: &Reading, after: &Reading, early_mib: f64, tally: Tally) -> Result<Figures> {
        let seconds = (after.at - before.at).as_secs_f64();
        let states = tally.states as f64;
        ensure!(!tally.latencies.is_empty(), "no input was measured; raise --seconds");

        // The period may end just before a tick.
        let ticks = states / f64::from(self.options.players());
        let ticks_due = seconds * f64::from(Pitch::TICK_RATE);
        ensure!(
            ticks + 1.0 >= TICK_SHARE_MIN * ticks_due,
            "states are missing: a player received {ticks:.1} of {ticks_due:.1}; lower --matches"
        );

        let database_us = after.database_us - before.database_us;
        let latency_us = tally.latencies.iter().sum::<Duration>().as_micros() as f64;
        Ok(Figures {
            cpu_us: per(after.server_us - before.server_us + database_us, states),
            database_us: per(database_us, states),
            wake_ups: per(after.wake_ups - before.wake_ups, states),
            messages: per(tally.messages as f64, states),
            bytes: per(tally.received_bytes as f64, states),
            bytes_per_input: per(tally.sent_bytes as f64, tally.inputs as f64),
            commits_per_s: per(after.commits - before.commits, seconds),
            mean_us: per(latency_us, tally.latencies.len() as f64),
            early_mib,
            final_mib: after.resident_mib,
            measured: Measured { ops_per_s: states / seconds, ..report::percentiles(tally.latencies) },
        })
    }
}

/// Divides, and rounds to thousandths.
fn per(total: f64, units: f64) -> f64 {
    (total / units * 1e3).round() / 1e3
}
