//! `bench timers`: the memory of many pending timers, and the delay of those that become due meanwhile. The baseline
//! is a tokio task per timer, which is not durable.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use linkstead::embedding::{BackendKind, Config, Env, Linkds, RecordsConfig};
use linkstead::identifiers::{Epoch, NodeId};
use linkstead::scheduling::{Fired, GameClock, Timer};
use linkstead::settings::Size;
use linkstead::transactions::Db;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};

use crate::load::Measured;
use crate::report::{self, Row, Target};
use crate::{acquire, process};

const BENCH: &str = "timers";
const WORKLOAD: &str = "pending";
/// Timers that become due per second.
const RATE: u32 = 1_000;
/// Timers that one transaction schedules.
const BATCH: u32 = 500;
/// Written records stay in the record cache up to its limit, which is no cost of the timers.
const LIMITS: &str = "redb, cache_max 32MiB";
const DAY: Duration = Duration::from_secs(86_400);

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Timers that stay pending.
    #[arg(long, default_value_t = 1_000_000)]
    count: u32,
    /// For how long 1,000 further timers become due each second.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
    /// Measures one subject in this process.
    #[arg(long, hide = true)]
    subject: Option<Subject>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Subject {
    Linkstead,
    Tokio,
}

#[derive(Serialize, Deserialize)]
struct Outcome {
    delays: Measured,
    pending_mib: f64,
}

pub async fn run(options: &Options) -> Result<()> {
    if let Some(subject) = options.subject {
        println!("{}", serde_json::to_string(&measure(subject, options).await?)?);
        return Ok(());
    }
    let (count, seconds, mut outcomes) = (options.count.to_string(), options.seconds.to_string(), Vec::new());
    for (subject, limits) in [("linkstead", LIMITS), ("tokio", "")] {
        let args = [BENCH, "--subject", subject, "--count", &count, "--seconds", &seconds];
        let outcome: Outcome = process::measured(process::ourselves(&args, false)?, subject)?;
        let row = Row {
            bench: BENCH,
            subject,
            workload: WORKLOAD,
            measured: outcome.delays,
            pinned: false,
            limits,
        };
        report::row(&row, options.json);
        let memory =
            Target { figure: "pending_mib", least: false, measured: outcome.pending_mib, target: 100.0 };
        report::target(BENCH, subject, &memory, options.json);
        outcomes.push(outcome.delays);
    }
    report::ratio(BENCH, WORKLOAD, "tokio", &outcomes[0], &outcomes[1], options.json);
    let delay =
        Target { figure: "p99_ms", least: false, measured: outcomes[0].p99_us / 1_000.0, target: 100.0 };
    report::target(BENCH, WORKLOAD, &delay, options.json);
    Ok(())
}

async fn measure(subject: Subject, options: &Options) -> Result<Outcome> {
    let (clock, dir) = (GameClock::default(), tempfile::tempdir()?);
    let due_count = ((options.seconds * f64::from(RATE)) as u32).max(1);
    let (fired, mut delays) = mpsc::channel(due_count as usize);
    let report = {
        let clock = clock.clone();
        // The channel holds every delay.
        move |due| _ = fired.try_send(clock.now().duration_since(due).unwrap_or_default())
    };
    let scheduler = match subject {
        Subject::Linkstead => Scheduler::durable(dir.path(), report).await?,
        Subject::Tokio => Scheduler::Tasks(Arc::new(report)),
    };
    let before = acquire::resident(std::process::id())?;
    scheduler.schedule(&clock, options.count, clock.now() + DAY).await?;
    let pending_mib =
        acquire::resident(std::process::id())?.saturating_sub(before) as f64 / f64::from(1 << 20);
    // Far enough ahead that the provider must find them in the storage.
    scheduler.schedule(&clock, due_count, clock.now() + Duration::from_secs(3)).await?;
    let mut times = Vec::new();
    while times.len() < due_count as usize {
        let delay = tokio::time::timeout(Duration::from_secs(30), delays.recv()).await;
        times.push(delay.ok().flatten().context("a timer did not fire within 30 s")?);
    }
    Ok(Outcome { delays: Measured { ops_per_s: RATE.into(), ..report::percentiles(times) }, pending_mib })
}

enum Scheduler {
    Durable { db: Db, timer: Timer<u64>, _running: Box<linkstead::embedding::Running> },
    Tasks(Arc<dyn Fn(SystemTime) + Send + Sync>),
}

struct Idle;

#[linkstead::module(id = 1)]
impl Idle {}

impl Scheduler {
    async fn durable(
        dir: &std::path::Path,
        report: impl Fn(SystemTime) + Clone + Send + Sync + 'static,
    ) -> Result<Self> {
        let (sender, handles) = oneshot::channel();
        let game = linkstead::provider(BENCH).module(move |setup| {
            let timer = setup.timer(BENCH, move |tx, fired: Fired<u64>| {
                let report = report.clone();
                tx.add_effect(move || report(fired.id.due()));
                Ok(())
            })?;
            // The receiver waits below.
            let _ = sender.send((setup.db()?, timer));
            Ok(Idle)
        });
        let (backend, data_dir, cache_max) = (BackendKind::Redb, dir.join("data"), Size::kib(32 * 1_024));
        let records = RecordsConfig { backend, data_dir, cache_max, ..RecordsConfig::default() };
        let linkds = Linkds::Fixed { epoch: Epoch(1), linkds: watch::channel(Arc::default()).1 };
        let env = Env::new(BENCH, NodeId::new("game-1")?, linkds);
        let running =
            game.start(Config { records, ..crate::limits::provider() }, env, Default::default()).await?;
        let (db, timer) = handles.await?;
        Ok(Self::Durable { db, timer, _running: Box::new(running) })
    }

    /// Schedules `count` timers, evenly from `first` on.
    async fn schedule(&self, clock: &GameClock, count: u32, first: SystemTime) -> Result<()> {
        for start in (0..count).step_by(BATCH as usize) {
            let times =
                (start..count.min(start + BATCH)).map(|at| (at, first + Duration::from_secs(1) * at / RATE));
            match self {
                Self::Durable { db, timer, .. } => {
                    let all = |tx: &mut _| {
                        times
                            .clone()
                            .try_for_each(|(at, due)| timer.schedule_at(tx, due, at.into()).map(drop))
                    };
                    db.run(all).await?;
                }
                Self::Tasks(report) => {
                    for (_, due) in times {
                        let (report, wait) =
                            (report.clone(), due.duration_since(clock.now()).unwrap_or_default());
                        let sleep = tokio::time::sleep(wait);
                        tokio::spawn(async move {
                            sleep.await;
                            report(due);
                        });
                    }
                }
            }
        }
        Ok(())
    }
}
