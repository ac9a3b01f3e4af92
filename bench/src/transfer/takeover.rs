//! The time from the death of a busy provider until another one has changed all records.

use std::time::{Duration, Instant};

use anyhow::Result;
use servers::{Kind, Poll, Server};

use super::bank::{Bank, Layout};
use super::game::Ledger;
use super::load::{self, Choice};
use super::{BENCH, Options};
use crate::records::Storage;
use crate::report::{self, Row, Target};
use crate::tally::Pace;

/// The workloads and their signals.
pub const WORKLOADS: [(&str, &str); 2] = [("kill", "KILL"), ("freeze", "STOP")];
const ACCOUNTS: u32 = 1_000;
const LOAD: Duration = Duration::from_secs(3);
/// An attempt may have gone to the frozen provider.
const ATTEMPT_MAX: Duration = Duration::from_millis(500);

/// Compares MongoDB with PostgreSQL, and PostgreSQL with itself without an exit watcher.
pub async fn compare(
    workload: &str,
    signal: &str,
    server: &mut Option<Server>,
    options: &Options,
) -> Result<()> {
    let is_postgres = options.backend == Storage::Postgres;
    let (baseline_name, settings) =
        if is_postgres { ("no-watcher", "provider.exit_watcher.enabled=false") } else { ("postgres", "") };
    let baseline =
        measure(Storage::Postgres, &mut Some(Server::start(Kind::Postgres)?), signal, settings).await?;
    let mut own = is_postgres.then(|| Server::start(Kind::Postgres)).transpose()?;
    let ours = measure(options.backend, if is_postgres { &mut own } else { server }, signal, "").await?;

    let limits = &format!("{ACCOUNTS} accounts, 2 providers, default leases");
    for (subject, time) in [(baseline_name, baseline), ("linkstead", ours)] {
        let measured = report::percentiles(vec![time]);
        report::row(&Row { bench: BENCH, subject, workload, measured, pinned: false, limits }, options.json);
    }

    let target = match (is_postgres, signal) {
        (true, "KILL") => {
            Target { figure: "served_s", least: false, measured: ours.as_secs_f64(), target: 1.0 }
        }
        _ => Target {
            figure: "later_s",
            least: false,
            measured: ours.as_secs_f64() - baseline.as_secs_f64(),
            target: 2.0,
        },
    };
    report::target(BENCH, workload, &target, options.json);
    Ok(())
}

async fn measure(
    storage: Storage,
    server: &mut Option<Server>,
    signal: &str,
    settings: &str,
) -> Result<Duration> {
    let layout = Layout { storage, providers: 2, linkds: 1, accounts: ACCOUNTS, settings };
    let mut bank = Bank::start_on(&layout, server.take()).await?;
    bank.open_accounts().await?;
    let pace = Pace { window: 1, warm_ms: 0, measure_ms: 2 * LOAD.as_millis() as u64 };
    let load = load::run(&bank.addrs[0], 64, Ledger::TRANSFER.type_id, Choice::new(ACCOUNTS, false), &pace);
    let mut load = Box::pin(load);
    tokio::time::timeout(LOAD, &mut load).await.ok().transpose()?;
    bank.cluster.providers[0].signal(signal)?;
    let began = Instant::now();
    drop(load);
    let attempt = async || tokio::time::timeout(ATTEMPT_MAX, bank.open_accounts()).await.ok()?.ok();
    Poll::every_ms(20).try_until("every account is written again", attempt).await?;
    *server = bank.cluster.database.take();
    Ok(began.elapsed())
}
