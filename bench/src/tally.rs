//! Latency and throughput counters of a load.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::load::Measured;

/// How long a load runs, and how much it keeps outstanding.
#[derive(Debug, Clone, clap::Args)]
pub struct Pace {
    #[arg(long, default_value_t = 1)]
    pub window: usize,
    #[arg(long, default_value_t = 300)]
    pub warm_ms: u64,
    #[arg(long, default_value_t = 1_000)]
    pub measure_ms: u64,
}

/// Latencies of the operations that finished within the measured period.
#[derive(Debug)]
pub struct Tally {
    start: Instant,
    end: Instant,
    /// Nanoseconds, up to a minute.
    times: Histogram<u64>,
    pub errors: u64,
}

impl Tally {
    /// Begins now.
    pub fn new(pace: &Pace) -> anyhow::Result<Self> {
        let start = Instant::now() + Duration::from_millis(pace.warm_ms);
        let end = start + Duration::from_millis(pace.measure_ms);
        Ok(Self { start, end, times: Histogram::new_with_bounds(1, 60_000_000_000, 3)?, errors: 0 })
    }

    /// Records an operation's latency.
    pub fn note(&mut self, began: Instant, now: Instant) {
        if now >= self.start && now < self.end {
            self.times.saturating_record((now - began).as_nanos() as u64);
        }
    }

    pub fn is_over(&self, now: Instant) -> bool {
        now >= self.end
    }

    /// Merges a concurrent tally.
    pub fn add(&mut self, other: &Self) -> anyhow::Result<()> {
        self.errors += other.errors;
        Ok(self.times.add(&other.times)?)
    }

    pub fn measured(&self) -> Measured {
        let micros = |quantile| self.times.value_at_quantile(quantile) as f64 / 1_000.0;
        Measured {
            ops_per_s: self.times.len() as f64 / (self.end - self.start).as_secs_f64(),
            p50_us: micros(0.5),
            p99_us: micros(0.99),
            p999_us: micros(0.999),
            errors: self.errors,
        }
    }
}

/// A tally shared by many tasks.
#[derive(Debug, Clone)]
pub struct Shared(Arc<Mutex<Tally>>);

impl Shared {
    /// Records an operation's latency, or an error.
    pub fn note(&self, began: Instant, is_right: bool) {
        let mut tally = self.0.lock();
        if is_right {
            tally.note(began, Instant::now());
        } else {
            tally.errors += 1;
        }
    }
}

/// One iteration of one task.
#[derive(Debug, Clone)]
pub struct Turn {
    pub task: u32,
    pub number: u64,
    pub began: Instant,
    pub tally: Shared,
}

/// Runs `tasks` closed-loop tasks on the current runtime until the time is over.
pub async fn of_tasks<F>(
    pace: &Pace,
    tasks: usize,
    turn: impl Fn(Turn) -> F + Clone + Send + 'static,
) -> anyhow::Result<Measured>
where
    F: Future<Output = ()> + Send + 'static,
{
    let tally = Shared(Arc::new(Mutex::new(Tally::new(pace)?)));
    let mut all = JoinSet::new();
    for task in 0..tasks as u32 {
        let (turn, tally) = (turn.clone(), tally.clone());
        all.spawn(async move {
            for number in 0.. {
                let began = Instant::now();
                if tally.0.lock().is_over(began) {
                    return;
                }
                turn(Turn { task, number, began, tally: tally.clone() }).await;
            }
        });
    }
    while let Some(ended) = all.join_next().await {
        ended?;
    }
    let measured = tally.0.lock().measured();
    Ok(measured)
}
