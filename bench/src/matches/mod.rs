//! `bench match`: matches, from TCP clients through a linkd to provider processes and their storage.

mod audit;
mod capacity;
mod deltas;
pub mod games;
mod genres;
mod handover;
#[cfg(feature = "quic")]
pub mod network;
mod period;
pub mod players;
mod recovery;
mod trial;
pub mod zones;

use std::time::Duration;

use anyhow::Result;
use clap::{Args, ValueEnum, value_parser};

use crate::records::Storage;
use crate::report::{self, Target};

const BENCH: &str = "match";
/// The program name that makes this binary a provider.
pub const PROVIDER: &str = "skirmish-provider";

/// How to measure.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Only this workload; may be given more than once.
    #[arg(long)]
    workload: Vec<Workload>,
    /// Measured seconds per subject, 0.1 to 300. `recovery` divides them among its rounds.
    #[arg(long, default_value = "10", value_parser = seconds)]
    seconds: Duration,
    /// Matches of 10 players. The default is 250 for `capacity`, at most 1,000 for `limit`, 375 for `overload`,
    /// 20 for `deltas` and `network`, 5,000 attended duels for `turns`, and otherwise 100. It also limits
    /// the default sizes of the zone workloads to ten times this number.
    #[arg(long, value_parser = value_parser!(u32).range(1..=5_000))]
    matches: Option<u32>,
    /// Only this storage for `capacity`, `limit` and `overload`. `deltas` uses redb, and the others PostgreSQL.
    #[arg(long)]
    backend: Option<Backend>,
    /// Hosts that `recovery` kills, one after the other.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..=30))]
    rounds: u32,
    #[command(flatten)]
    sizes: zones::Sizes,
    /// The log filter of the nodes, which write to standard error.
    #[arg(long, default_value = "error")]
    log: String,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Workload {
    /// Tick times of one host that commits every tick, and of one that commits only results.
    Capacity,
    /// The most matches of one host with every state and a reply p99 within 100 ms.
    Limit,
    /// The replies of the admitted matches, when one host is offered too many.
    Overload,
    /// The bytes of deltas, and of full states.
    Deltas,
    /// The time from `kill -9` of a host to each player's next acknowledged input.
    Recovery,
    /// The pause that players see when their match moves to another host.
    Handover,
    /// The replies and idle writes of turn-based matches, of which one in 20 has its players.
    Turns,
    /// Tick times of one match with 500 players and 5,000 entities.
    Crowd,
    /// The time from an input until the first state of a zone on another host.
    Crossing,
    /// The growth of a zone's snapshot and its host's memory with the number of entries.
    Entries,
    /// The writes and the CPU time of sleeping zones, and the time to wake one.
    Sleeping,
    /// The replies to walking players in zones of 100.
    Walking,
    /// The age of states and the hits over QUIC and TCP, on a slow and lossy link. It needs root and the cargo
    /// feature `quic`, and runs only if it is named.
    Network,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Backend {
    Redb,
    Postgres,
}

/// Parses the length of a measurement.
pub fn seconds(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|seconds| (0.1..=300.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or("it must be a number from 0.1 to 300")
}

/// Measures and prints; fails if a cluster does not start, or loses an acknowledged input or a reward.
pub async fn run(options: &Options) -> Result<()> {
    let is_chosen = |workload: &&Workload| {
        options.workload.contains(workload) || options.workload.is_empty() && **workload != Workload::Network
    };
    for workload in Workload::value_variants().iter().filter(is_chosen) {
        match workload {
            Workload::Capacity => {
                for storage in options.storages() {
                    capacity::fixed(options, storage).await?;
                }
            }
            Workload::Limit => {
                for storage in options.storages() {
                    capacity::limit(options, storage).await?;
                }
            }
            Workload::Overload => {
                for storage in options.storages() {
                    capacity::overload(options, storage).await?;
                }
            }
            Workload::Deltas => deltas::run(options).await?,
            Workload::Recovery => recovery::run(options).await?,
            Workload::Handover => handover::run(options).await?,
            Workload::Turns => Box::pin(genres::turns(options)).await?,
            Workload::Crowd => Box::pin(genres::crowd(options)).await?,
            Workload::Crossing => Box::pin(zones::crossing(options)).await?,
            Workload::Entries => Box::pin(zones::entries(options)).await?,
            Workload::Sleeping => Box::pin(zones::sleeping::run(options)).await?,
            Workload::Walking => Box::pin(zones::walking(options)).await?,
            #[cfg(feature = "quic")]
            Workload::Network => Box::pin(network::run(options)).await?,
            #[cfg(not(feature = "quic"))]
            Workload::Network => {
                anyhow::bail!("`network` needs a build with `--features linkstead-bench/quic`")
            }
        }
    }
    Ok(())
}

impl Options {
    fn storages(&self) -> Vec<Storage> {
        match self.backend {
            Some(Backend::Redb) => vec![Storage::Redb],
            Some(Backend::Postgres) => vec![Storage::Postgres],
            None => vec![Storage::Redb, Storage::Postgres],
        }
    }

    fn at_most(&self, workload: &str, figure: &'static str, measured: f64, target: f64) {
        report::target(BENCH, workload, &Target { figure, least: false, measured, target }, self.json);
    }

    fn at_least(&self, workload: &str, figure: &'static str, measured: f64, target: f64) {
        report::target(BENCH, workload, &Target { figure, least: true, measured, target }, self.json);
    }
}
