//! `bench memory`: a provider's resident memory under transfers between more accounts than its caches hold. The
//! baseline is the same load on so few accounts that the caches stay almost empty.

use std::time::Duration;

use anyhow::{Context, Result};
use clap::value_parser;
use serde_json::json;

use super::bank::{Bank, Layout};
use super::game::Ledger;
use super::load::{self, Choice};
use crate::acquire::resident;
use crate::load::Measured;
use crate::records::Storage;
use crate::report::{self, Row, Target};
use crate::tally::Pace;

const BENCH: &str = "memory";
const BASELINE_ACCOUNTS: u32 = 1_000;
/// The baseline's memory does not grow after this many seconds.
const BASELINE_SECONDS_MAX: f64 = 5.0;
/// Readings of the memory per run; a multiple of three.
const SAMPLES: u32 = 12;
const MIB: f64 = 1_024.0 * 1_024.0;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Seconds of load per storage.
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    /// Only this storage; may be given more than once. The default is postgres, redb and sled.
    #[arg(long)]
    workload: Vec<Storage>,
    #[arg(long, default_value_t = 200_000, value_parser = value_parser!(u32).range(2..=10_000_000))]
    accounts: u32,
    /// Client sessions, each with one request outstanding.
    #[arg(long, default_value_t = 64, value_parser = value_parser!(u8).range(1..))]
    sessions: u8,
    /// `provider.records.cache_max` in MiB.
    #[arg(long, default_value_t = 16, value_parser = value_parser!(u16).range(1..))]
    cache_mib: u16,
    /// `provider.records.store_cache_max` in MiB.
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u16).range(1..))]
    store_cache_mib: u16,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

pub async fn run(options: &Options) -> Result<()> {
    let all = [Storage::Postgres, Storage::Redb, Storage::Sled];
    for &storage in if options.workload.is_empty() { &all } else { &options.workload[..] } {
        let (workload, mut peaks) = (storage.as_str(), Vec::new());
        let seconds = options.seconds.min(BASELINE_SECONDS_MAX);
        let baseline = Options { accounts: BASELINE_ACCOUNTS, seconds, ..options.clone() };
        for (subject, options) in [("few-accounts", &baseline), ("linkstead", options)] {
            let (measured, samples) =
                measure(storage, options).await.with_context(|| format!("storage {workload}"))?;
            let limits =
                format!("{} accounts, {} s, {}", options.accounts, options.seconds, settings(options));
            let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits: &limits };
            report::row_with(
                &row,
                &json!({ "peak_mib": peak(&samples), "samples_mib": samples }),
                options.json,
            );
            peaks.push(samples);
        }
        let has_store = matches!(storage, Storage::Redb | Storage::Journal | Storage::Sled);
        let allowed =
            f64::from(options.cache_mib) + if has_store { options.store_cache_mib.into() } else { 0.0 };
        let (samples, third) = (&peaks[1], SAMPLES as usize / 3);
        let targets = [
            ("cache_ratio", (peak(samples) - peak(&peaks[0])) / allowed, 1.5),
            ("late_growth", peak(&samples[2 * third..]) / peak(&samples[..2 * third]), 1.05),
        ];
        for (figure, measured, target) in targets {
            report::target(BENCH, workload, &Target { figure, least: false, measured, target }, options.json);
        }
    }
    Ok(())
}

fn peak(samples: &[f64]) -> f64 {
    samples.iter().copied().fold(0.0, f64::max)
}

fn settings(Options { cache_mib, store_cache_mib, .. }: &Options) -> String {
    format!("provider.records.cache_max={cache_mib}MiB provider.records.store_cache_max={store_cache_mib}MiB")
}

/// Returns the figures of the load, and the provider's memory during it in MiB.
async fn measure(storage: Storage, options: &Options) -> Result<(Measured, Vec<f64>)> {
    let (accounts, settings) = (options.accounts, settings(options));
    let bank =
        Bank::start(&Layout { storage, providers: 1, linkds: 1, accounts, settings: &settings }).await?;
    bank.open_accounts().await?;
    let (pid, duration) = (bank.cluster.providers[0].pid()?, Duration::try_from_secs_f64(options.seconds)?);
    let pace = Pace { window: 1, warm_ms: 0, measure_ms: duration.as_millis() as u64 };
    let (protocol, choice) = (Ledger::TRANSFER.type_id, Choice::new(accounts, false));
    let sampling = async {
        let mut samples = Vec::new();
        for _ in 0..SAMPLES {
            tokio::time::sleep(duration / SAMPLES).await;
            samples.push((resident(pid)? as f64 / MIB * 10.0).round() / 10.0);
        }
        Ok(samples)
    };
    let loading = load::run(&bank.addrs[0], options.sessions.into(), protocol, choice, &pace);
    let (outcome, samples) = tokio::try_join!(loading, sampling)?;
    bank.audit(outcome.acknowledged, outcome.measured.errors).await?;
    Ok((outcome.measured, samples))
}
