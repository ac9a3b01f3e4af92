//! Runs a workload at a fixed rate and then at saturation, and measures the CPU time of the servers and the database.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use servers::{Rng, Server};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::product::{DATABASE, Product};
use crate::acquire::resident;
use crate::load::Measured;
use crate::process::{cpu_time, family, wake_ups};
use crate::report;

pub const IN_FLIGHT: usize = 64;
const WARM_UP_MAX: Duration = Duration::from_secs(1);
const SATURATION_MAX: Duration = Duration::from_secs(2);
/// The time for the work that follows a reply, such as a logout.
const SETTLING: Duration = Duration::from_millis(250);
/// The pause between operations that run one at a time.
const PAUSE: Duration = Duration::from_millis(10);
const COUNTING_MAX: Duration = Duration::from_secs(1);
const OPERATION_TIMEOUT: Duration = Duration::from_secs(20);
/// Counts the statements other than the meter's own.
const STATEMENTS: &str = "select coalesce(sum(calls), 0) from pg_stat_statements \
                          where query !~ 'pg_stat_statements|pg_snapshot_xmax'";

pub struct Meter<'a> {
    pub servers: Vec<u32>,
    pub database: &'a Server,
}

/// The work of the servers and the database, in all or for one operation. It includes the idle load.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Cost {
    pub server_us: f64,
    pub database_us: f64,
    pub log_bytes: f64,
    pub commits: f64,
    /// Those of the servers' threads.
    pub wake_ups: f64,
}

/// The cost of a second without requests.
#[derive(Serialize)]
pub struct Idle {
    #[serde(flatten)]
    pub cost: Cost,
    pub statements: f64,
    pub memory_mib: f64,
}

/// The counts of an operation that shares its batches with no concurrent one.
#[derive(Serialize)]
pub struct Alone {
    /// Without those of the idle load.
    pub commits: f64,
    pub loads: Option<f64>,
}

pub struct Outcome {
    /// At the fixed rate.
    pub cost: Cost,
    /// The latencies at the fixed rate, and the rate with [`IN_FLIGHT`] operations.
    pub measured: Measured,
}

impl Cost {
    pub fn total_us(self) -> f64 {
        self.server_us + self.database_us
    }

    fn since(self, before: Self, units: f64) -> Self {
        let each = |after: f64, before: f64| hundredths((after - before) / units);
        Self {
            server_us: each(self.server_us, before.server_us),
            database_us: each(self.database_us, before.database_us),
            log_bytes: each(self.log_bytes, before.log_bytes),
            commits: each(self.commits, before.commits),
            wake_ups: each(self.wake_ups, before.wake_ups),
        }
    }
}

impl Meter<'_> {
    /// Measures a period without requests. It then ends the counting of statements, which would slow the database.
    pub async fn idle(&self, duration: Duration) -> Result<Idle> {
        // Not the product's database, whose schema stays as the product has made it.
        let sql = |statement| self.database.sql("postgres", statement);
        sql("create extension pg_stat_statements")?;
        sleep(WARM_UP_MAX).await;

        sql("select pg_stat_statements_reset()")?;
        let before = self.spent()?;
        let began = Instant::now();
        sleep(duration).await;
        let after = self.spent()?;
        let seconds = began.elapsed().as_secs_f64();

        let calls = sql(STATEMENTS)?;
        sql("alter system set pg_stat_statements.track = 'none'")?;
        sql("select pg_reload_conf()")?;
        let statements = hundredths(calls.trim().parse::<f64>()? / seconds);
        Ok(Idle { cost: after.since(before, seconds), statements, memory_mib: self.memory_mib()? })
    }

    /// Runs operations one at a time.
    pub async fn count_alone(
        &self,
        product: &impl Product,
        idle: &Idle,
        duration: Duration,
        operation: impl AsyncFn(usize) -> Result<()>,
    ) -> Result<Alone> {
        let count = duration.min(COUNTING_MAX).div_duration_f64(PAUSE).ceil();
        let loads_before = product.loads().await?;
        let before = self.spent()?;
        let began = Instant::now();

        for serial in 0..count as usize {
            timeout(OPERATION_TIMEOUT, operation(serial)).await.context("an operation has timed out")??;
            sleep(PAUSE).await;
        }
        sleep(SETTLING).await;

        let idle_commits = idle.cost.commits * began.elapsed().as_secs_f64();
        let commits = (self.spent()?.commits - before.commits - idle_commits).max(0.0);
        let loads = product.loads().await?.zip(loads_before).map(|(after, before)| after - before);
        Ok(Alone {
            commits: hundredths(commits / count),
            loads: loads.map(|loads| hundredths(loads / count)),
        })
    }

    /// Leaves out the program's file, whose pages the other form and the players share.
    fn memory_mib(&self) -> Result<f64> {
        let bytes = self.servers.iter().map(|pid| resident(*pid)).sum::<Result<u64>>()?;
        Ok((bytes / (1024 * 1024)) as f64)
    }

    pub async fn measure(
        &self,
        per_second: u32,
        duration: Duration,
        operation: impl AsyncFn(usize) -> Result<()>,
    ) -> Result<Outcome> {
        let serial = Cell::new(0);
        let operation = async || {
            let performing = operation(serial.replace(serial.get() + 1));
            timeout(OPERATION_TIMEOUT, performing).await.context("an operation has timed out")?
        };
        offer(per_second, duration.min(WARM_UP_MAX), &operation).await?;

        let before = self.spent()?;
        let latencies = offer(per_second, duration, &operation).await?;
        let cost = self.spent()?.since(before, latencies.len() as f64);

        let ops_per_s = saturate(duration.min(SATURATION_MAX), &operation).await?;
        sleep(SETTLING).await;
        Ok(Outcome { cost, measured: Measured { ops_per_s, ..report::percentiles(latencies) } })
    }

    fn spent(&self) -> Result<Cost> {
        // First, so that it lacks the process of the query.
        let database = family(self.database.pid().context("the database has stopped")?)?;
        let (log_bytes, commits) = database_counters(self.database)?;

        Ok(Cost {
            server_us: cpu_time(&self.servers)?.as_micros() as f64,
            database_us: cpu_time(&database)?.as_micros() as f64,
            log_bytes,
            commits,
            wake_ups: wake_ups(&self.servers)? as f64,
        })
    }
}

/// Returns the bytes of the database's log, and the number of its commits.
pub fn database_counters(database: &Server) -> Result<(f64, f64)> {
    // Only a transaction that writes takes an ID.
    let query = "select pg_current_wal_insert_lsn() - '0/0', pg_snapshot_xmax(pg_current_snapshot())";
    let row = database.sql(DATABASE, query)?;
    let (logged, commits) = row.trim().split_once('\t').context("failed to read the database's counters")?;
    Ok((logged.parse()?, commits.parse()?))
}

fn hundredths(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

/// Returns the operations of a measurement, on a machine that reaches 15,000 a second.
pub fn operations_max(per_second: u32, seconds: f64) -> f64 {
    let offered = seconds + seconds.min(WARM_UP_MAX.as_secs_f64());
    f64::from(per_second) * offered + 15_000.0 * seconds.min(SATURATION_MAX.as_secs_f64())
}

/// Starts operations at random times, which are the same in every run. Returns each one's time since it was due.
async fn offer(
    per_second: u32,
    duration: Duration,
    operation: &impl AsyncFn() -> Result<()>,
) -> Result<Vec<Duration>> {
    let count = (duration.as_secs_f64() * f64::from(per_second)).ceil() as usize;
    let mut random = Rng::new(1);
    let mut offsets: Vec<_> = (0..count).map(|_| random.below(duration.as_micros() as u64)).collect();
    offsets.sort_unstable();

    let began = Instant::now();
    let arrivals = stream::iter(offsets).then(async |offset| {
        let due = began + Duration::from_micros(offset);
        sleep_until(due).await;
        due
    });
    let timed = arrivals.map(async |due| operation().await.map(|()| due.elapsed()));
    let latencies = timed.buffer_unordered(count).try_collect().await?;

    sleep(SETTLING).await;
    Ok(latencies)
}

/// Returns the operations per second.
async fn saturate(duration: Duration, operation: &impl AsyncFn() -> Result<()>) -> Result<f64> {
    let began = Instant::now();
    let repeat = async || {
        let mut count = 0_u32;
        while began.elapsed() < duration {
            operation().await?;
            count += 1;
        }
        anyhow::Ok(count)
    };

    let counts = try_join_all((0..IN_FLIGHT).map(|_| repeat())).await?;
    Ok(f64::from(counts.iter().sum::<u32>()) / began.elapsed().as_secs_f64())
}
