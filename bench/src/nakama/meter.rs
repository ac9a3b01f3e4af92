//! Runs a workload at a fixed rate and then at saturation, and measures the CPU time of the servers and the database.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use servers::{Rng, Server};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::product::DATABASE;
use crate::connections::pss;
use crate::load::Measured;
use crate::process::{cpu_time, family};
use crate::report;

pub const IN_FLIGHT: usize = 64;
const WARM_UP_MAX: Duration = Duration::from_secs(1);
const SATURATION_MAX: Duration = Duration::from_secs(2);
/// The time for the work that follows a reply, such as a logout.
const SETTLING: Duration = Duration::from_millis(250);
const OPERATION_TIMEOUT: Duration = Duration::from_secs(20);

pub struct Meter<'a> {
    pub servers: Vec<u32>,
    pub database: &'a Server,
}

/// The CPU time and the bytes of PostgreSQL's log, in all or for one operation. It includes the idle load.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Cost {
    pub server_us: f64,
    pub database_us: f64,
    pub log_bytes: f64,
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
        let each = |after: f64, before: f64| ((after - before) / units).round();
        Self {
            server_us: each(self.server_us, before.server_us),
            database_us: each(self.database_us, before.database_us),
            log_bytes: each(self.log_bytes, before.log_bytes),
        }
    }
}

impl Meter<'_> {
    /// Returns the cost of a second without requests.
    pub async fn idle(&self, duration: Duration) -> Result<Cost> {
        sleep(WARM_UP_MAX).await;
        let before = self.spent()?;
        let began = Instant::now();
        sleep(duration).await;
        Ok(self.spent()?.since(before, began.elapsed().as_secs_f64()))
    }

    pub fn memory_mib(&self) -> Result<f64> {
        let bytes = self.servers.iter().map(|pid| pss(*pid)).sum::<Result<u64>>()?;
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
        let logged = self.database.sql(DATABASE, "select pg_current_wal_insert_lsn() - '0/0'")?;
        let database = family(self.database.pid().context("the database has stopped")?)?;
        Ok(Cost {
            server_us: cpu_time(&self.servers)?.as_micros() as f64,
            database_us: cpu_time(&database)?.as_micros() as f64,
            log_bytes: logged.trim().parse()?,
        })
    }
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
