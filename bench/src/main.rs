//! `linkstead-bench`: each benchmark runs in separate processes, with a baseline in the same run.

mod acquire;
mod acquire_load;
mod call_echo;
mod callgrind;
mod cold;
mod cold_load;
mod connections;
mod directory;
mod directory_load;
mod dirty_load;
mod echo;
mod flush;
mod flush_load;
mod forward;
mod haproxy;
mod hold;
mod limits;
mod load;
mod nats;
mod node_echo;
mod parts;
mod process;
mod raft;
mod rank;
mod rank_load;
mod records;
mod redirect;
mod redirect_load;
mod redis;
mod report;
mod rounds;
mod tally;
mod txn;
mod txn_load;

use std::process::ExitCode;

use base::{ModuleId, ProtocolId, TypeId, hash};
use clap::{Args, Parser};

/// The allocator of `linkstead`, so that the figures apply to it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The echo's request: handler `echo` of module `Echo`.
const ECHO: TypeId = TypeId::new(ModuleId(900), ProtocolId(hash::hash32("Echo.echo")));

/// Run a benchmark and its baseline.
#[derive(Debug, Parser)]
#[command(name = "linkstead-bench", version)]
enum Bench {
    /// Client, linkd, provider echo, linkd, client.
    Forward(Options),
    /// What an idle, logged-in connection costs a linkd, and how fast they come.
    Connections(connections::Options),
    /// Registrations at one directory, and how fast a thousand subscribers see a change.
    Directory(directory::Options),
    /// Transactions on records in memory, a second.
    Txn(txn::Options),
    /// Records granted by an arbiter in another process, a second.
    Acquire(acquire::Options),
    /// A method called at another provider, a second.
    Redirect(redirect::Options),
    /// Commits that reach the storage, a second, and how long one waits for it.
    Flush(flush::Options),
    /// What a majority of three processes has on disk, a second.
    Raft(raft::Options),
    /// How long nothing new is had when whoever leads is killed.
    Failover(raft::failover::Options),
    /// Scores that many tasks set at two providers, a second, in one group and in many.
    Rank(rank::Options),
    /// One process of a benchmark; the benchmarks start these themselves.
    #[command(name = "bench-part", subcommand, hide = true)]
    Part(parts::Part),
}

/// How to measure.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Measured seconds per workload and subject, in 3 interleaved rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long)]
    pub workload: Vec<String>,
    /// TLS for the players and between the nodes; without it everything goes in clear over loopback.
    #[arg(long)]
    pub tls: bool,
    /// Measure a baseline beside us.
    #[arg(long)]
    pub baseline: Option<Baseline>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Baseline {
    /// Debian's haproxy in TCP mode before the same echo.
    Haproxy,
}

fn main() -> ExitCode {
    cli::memory::give_back_soon();
    // The failover benchmark starts this program as the services that it kills.
    if std::env::args_os().nth(1).is_some_and(|first| first == "service-manager" || first == "global-cache") {
        return cli::main();
    }
    match run(Bench::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(bench: Bench) -> anyhow::Result<()> {
    match bench {
        Bench::Forward(options) => block_on(forward::run(&options)),
        Bench::Connections(options) => block_on(connections::run(&options)),
        Bench::Directory(options) => block_on(directory::run(&options)),
        Bench::Txn(options) => txn::run(&options),
        Bench::Acquire(options) => block_on(acquire::run(&options)),
        Bench::Redirect(options) => block_on(redirect::run(&options)),
        Bench::Flush(options) => flush::run(&options),
        Bench::Raft(options) => block_on(raft::run(&options)),
        Bench::Failover(options) => block_on(raft::failover::run(&options)),
        Bench::Rank(options) => rank::run(&options),
        Bench::Part(part) => parts::run(part),
    }
}

fn block_on(bench: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(bench)
}
