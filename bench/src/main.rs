//! `linkstead-bench`: each benchmark runs in separate processes, with a baseline in the same run.

mod acquire;
mod acquire_load;
mod call_echo;
mod callgrind;
mod cluster;
mod cold;
mod cold_load;
mod colyseus;
mod connections;
mod control;
mod dirty_load;
mod echo;
mod flush;
mod flush_load;
mod forward;
mod growth;
mod haproxy;
mod hold;
mod kit;
mod limits;
mod live;
mod load;
mod matches;
mod nakama;
mod nats;
mod node_echo;
mod overload;
mod parts;
mod process;
mod query;
mod raft;
mod rank;
mod rank_load;
mod records;
mod redirect;
mod redirect_load;
mod redis;
mod report;
mod restart;
mod rounds;
mod runtime;
mod scale;
mod script;
mod service_manager;
mod service_manager_load;
mod sessions;
mod tally;
mod test_cluster;
mod timers;
mod transfer;
mod txn;
mod txn_load;

use std::ffi::OsStr;
use std::path::Path;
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
#[command(name = "linkstead-bench", version = node::telemetry::version_text())]
enum Bench {
    /// Client, linkd, provider echo, linkd, client.
    Forward(Options),
    /// Measure linkd's memory per idle logged-in connection, and the login rate.
    Connections(connections::Options),
    /// Measure the service manager's registration rate, and its notification latency with a thousand
    /// subscribers.
    // The argument `service-manager` starts that node.
    Discovery(service_manager::Options),
    /// Measure the throughput of transactions on cached records.
    Txn(txn::Options),
    /// Measure the throughput of acquires from a global cache in another process.
    Acquire(acquire::Options),
    /// Measure the throughput of calls to another provider.
    Redirect(redirect::Options),
    /// Measure the throughput and latency of durable commits.
    Flush(flush::Options),
    /// Measure the write throughput of a three-member Raft group.
    Raft(raft::Options),
    /// Measure failover time: how long no new grant or claim succeeds after the leader is killed.
    Failover(raft::failover::Options),
    /// Measure leaderboard updates on two providers, with one partition and with many.
    Rank(rank::Options),
    /// Measure goodput and critical_plus latency at two and five times a provider's capacity.
    Overload(overload::Options),
    /// Measure how long a test waits for its cluster.
    TestCluster(test_cluster::Options),
    /// Measure the memory of pending timers, and the delay of due ones.
    Timers(timers::Options),
    /// Measure how sessions resume after their linkd is killed, under reliable pushes.
    Storm(sessions::storm::Options),
    /// Measure the deliveries per second of a channel, and the servers' CPU time per delivery.
    Fanout(sessions::fanout::Options),
    /// Measure a provider's memory per online player.
    Presence(sessions::presence::Options),
    /// Count the requests, connections and logins that a rolling restart of every process fails.
    Restart(restart::Options),
    /// Measure the tick times, state sizes, recoveries and handovers of authoritative matches.
    Match(matches::Options),
    /// Measure the cost of forwarding between control instances, and their failover behind haproxy.
    Control(control::Options),
    /// Measure durable transfers from clients, on one provider and on two, against pgbench.
    Transfer(transfer::Options),
    /// Measure a provider's memory under more accounts than its caches hold.
    Memory(transfer::memory::Options),
    /// Measure each role's CPU time and memory with 1 to 8 providers and linkds, and with ten times the sessions.
    Capacity(transfer::capacity::Options),
    /// Measure one linkd's costs with 200,000 sessions on simulated sockets, and with a tenth of them.
    Scale(scale::Options),
    /// Count the rows that each provider reads in the background, in simulated clusters of two sizes.
    Growth(growth::Options),
    /// Measure large collections and indexes on PostgreSQL with two providers.
    Query(query::Options),
    /// Measure the kit's logins, social features, ledger and ranks, and data tables, on PostgreSQL with two providers.
    Kit(kit::Options),
    /// Measure a handler in a script against Rust, and publications of code under load.
    Script(script::Options),
    /// Measure the example `cards` against Nakama, each on its own PostgreSQL.
    Nakama(nakama::Options),
    /// Measure a real-time room against Colyseus, and against a server that only moves its packets.
    Colyseus(colyseus::Options),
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
    /// Use TLS for players and between nodes, instead of plaintext over loopback.
    #[arg(long)]
    pub tls: bool,
    /// Also measure a baseline.
    #[arg(long)]
    pub baseline: Option<Baseline>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Baseline {
    /// Debian's haproxy in TCP mode, in front of the same echo.
    Haproxy,
}

/// Runs a game as this process's only provider.
fn provide(game: linkstead::Builder) -> anyhow::Result<()> {
    let game = parking_lot::Mutex::new(Some(game));
    block_on(async {
        Ok(linkstead::run(move || game.lock().take().expect("`run` builds one provider")).await?)
    })
}

fn main() -> ExitCode {
    node::telemetry::set_commit(linkstead::private::program_commit!());
    cli::memory::give_back_soon();
    // Some benchmarks start this program as the nodes of a cluster, or as an operator's command.
    let mut arguments = std::env::args_os();
    let program = arguments.next().unwrap_or_default();
    let first = arguments.next().unwrap_or_default();

    let ran = match (Path::new(&program).file_name().and_then(OsStr::to_str), first.to_str()) {
        (Some("control"), _) | (_, Some("service-manager" | "global-cache" | "linkd" | "record")) => {
            return cli::main();
        }
        _ if let Some(game) = sessions::game::provider(&program) => provide(game),
        _ if let Some(game) = query::provider(&program) => provide(game),
        (_, Some(test_cluster::PROVIDER)) => provide(test_cluster::provider()),
        (Some(query::views::PROVIDER), _) => provide(query::views::provider()),
        (Some(kit::PROVIDER), _) => provide(kit::provider()),
        (Some(kit::progression::PROVIDER), _) => provide(kit::progression::provider()),
        (Some(kit::data::PROVIDER), _) => provide(kit::data::provider()),
        (Some(nakama::PROVIDER), _) => provide(nakama::provider()),
        (Some(nakama::RELAY_PROVIDER), _) => provide(nakama::relay_provider()),
        (Some(nakama::SCRIPT_PROVIDER), _) => nakama::script_provider().and_then(provide),
        (Some(colyseus::game::PROVIDER), _) => provide(colyseus::game::provider()),
        (Some(colyseus::game::SCRIPT_PROVIDER), _) => colyseus::game::script_provider(0).and_then(provide),
        (Some(colyseus::game::SHOTS_PROVIDER), _) => colyseus::game::script_provider(50).and_then(provide),
        (Some(script::game::PROVIDER), _) => script::game::provider().and_then(provide),
        (Some(control::PROVIDER), _) => provide(control::provider()),
        (Some(transfer::PROVIDER), _) => provide(transfer::provider()),
        (Some(matches::PROVIDER), _) => provide(skirmish::provider()),
        (Some(matches::games::PROVIDER), _) => provide(matches::games::provider()),
        (Some(matches::zones::game::PROVIDER), _) => provide(matches::zones::game::provider()),
        #[cfg(feature = "quic")]
        (Some(matches::network::gallery::PROVIDER), _) => provide(matches::network::gallery::provider()),
        _ if restart::is_provider() => block_on(restart::provide()),
        _ => run(Bench::parse()),
    };
    match ran {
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
        Bench::Discovery(options) => block_on(service_manager::run(&options)),
        Bench::Txn(options) => txn::run(&options),
        Bench::Acquire(options) => block_on(acquire::run(&options)),
        Bench::Redirect(options) => block_on(redirect::run(&options)),
        Bench::Flush(options) => flush::run(&options),
        Bench::Raft(options) => block_on(raft::run(&options)),
        Bench::Failover(options) => block_on(raft::failover::run(&options)),
        Bench::Rank(options) => rank::run(&options),
        Bench::Overload(options) => overload::run(&options),
        Bench::TestCluster(options) => block_on(test_cluster::run(&options)),
        Bench::Timers(options) => block_on(timers::run(&options)),
        Bench::Storm(options) => block_on(sessions::storm::run(&options)),
        Bench::Fanout(options) => block_on(sessions::fanout::run(&options)),
        Bench::Presence(options) => block_on(sessions::presence::run(&options)),
        Bench::Restart(options) => block_on(restart::run(&options)),
        Bench::Match(options) => block_on(matches::run(&options)),
        Bench::Control(options) => block_on(control::run(&options)),
        Bench::Transfer(options) => block_on(transfer::run(&options)),
        Bench::Memory(options) => block_on(transfer::memory::run(&options)),
        Bench::Capacity(options) => block_on(transfer::capacity::run(&options)),
        Bench::Scale(options) => scale::run(&options),
        Bench::Growth(options) => growth::run(&options),
        Bench::Query(options) => block_on(query::run(&options)),
        Bench::Kit(options) => block_on(kit::run(&options)),
        Bench::Script(options) => block_on(script::run(&options)),
        Bench::Nakama(options) => nakama::run(&options),
        Bench::Colyseus(options) => colyseus::run(&options),
        Bench::Part(part) => parts::run(part),
    }
}

fn block_on(bench: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(bench)
}
