//! `bench test-cluster`: the time from nothing to a first durable transaction's reply, with `linkstead::testing`
//! and with four processes.

use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use clap::Args;
use linkstead::client::{Client, Options as ClientOptions};
use linkstead::testing::Cluster;
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Tx, module};
use servers::Poll;

use crate::process::{self, Part, free_addr};
use crate::report::{self, Row, Target};

const BENCH: &str = "test-cluster";
const WORKLOAD: &str = "start";
/// The first argument that makes this program the provider of the baseline.
pub const PROVIDER: &str = "run";

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Starts per subject.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rounds: u32,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "visits", id = 1, key = String, durability = "sync")]
struct Visits {
    #[prost(uint64, tag = "1")]
    count: u64,
}

struct Counter(Table<String, Visits>);

#[module(id = 1)]
impl Counter {
    #[handler]
    async fn visit(&self, tx: &mut Tx, _request: ()) -> linkstead::Result<()> {
        self.0.get_or_default(tx, &"all".to_owned())?.count += 1;
        Ok(())
    }
}

pub fn provider() -> Builder {
    linkstead::provider("counter").module(|setup| Ok(Counter(setup.table()?)))
}

pub async fn run(options: &Options) -> Result<()> {
    let (mut own, mut baseline) = (Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        own.push(in_process().await.map_err(|failure| anyhow!("{failure}"))?);
        baseline.push(tokio::time::timeout(Duration::from_secs(30), as_processes()).await??);
    }
    let (own, baseline) = (report::percentiles(own), report::percentiles(baseline));
    for (subject, measured) in [("testing", own), ("processes", baseline)] {
        let row = Row { bench: BENCH, subject, workload: WORKLOAD, measured, pinned: false, limits: "" };
        report::row(&row, options.json);
    }
    report::ratio(BENCH, WORKLOAD, "processes", &own, &baseline, options.json);
    let target = Target { figure: "p99_ms", least: false, measured: own.p99_us / 1_000.0, target: 300.0 };
    report::target(BENCH, WORKLOAD, &target, options.json);
    Ok(())
}

async fn in_process() -> linkstead::testing::Result<Duration> {
    let started = Instant::now();
    let cluster = Cluster::start(provider).await?;
    cluster.player("ann").await?.request(Counter::VISIT, ()).await?;
    let took = started.elapsed();
    cluster.stop().await?;
    Ok(took)
}

/// Starts the nodes in the documented order, each when the one before listens.
async fn as_processes() -> Result<Duration> {
    let (manager, cache, gateway, ops) = (free_addr()?, free_addr()?, free_addr()?, free_addr()?);
    let any = "127.0.0.1:0";
    let records = "provider.records.backend=memory provider.records.global_cache=service_manager";
    let logins = "linkd.auth=open linkd.ws_listen=off";
    let nodes = [
        ("service-manager", &manager, format!("service_manager.listen={manager} node.ops={any}")),
        ("global-cache", &cache, format!("global_cache.listen={cache} node.ops={any}")),
        (
            "linkd",
            &gateway,
            format!("linkd.listen={gateway} {logins} linkd.provider_listen={any} node.ops={any}"),
        ),
        (PROVIDER, &ops, format!("{records} node.ops={ops}")),
    ];
    let (started, mut parts) = (Instant::now(), Vec::<Part>::new());
    for (role, addr, settings) in nodes {
        let mut command =
            process::ourselves(&[role, "--profile", "dev", "--set", "node.insecure=true"], false)?;
        for setting in settings.split(' ').chain([format!("node.service_manager={manager}").as_str()]) {
            command.args(["--set", setting]);
        }
        command.stderr(Stdio::null());
        parts.push(process::start_silent(command, addr).await?);
    }
    let ann = Client::connect(ClientOptions::new(&gateway, "ann").without_reconnect()).await?;
    Poll::every_ms(2).try_until("the first request succeeds", || ann.request(Counter::VISIT, ())).await?;
    Ok(started.elapsed())
}
