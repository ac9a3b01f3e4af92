//! `bench fanout`: publishes to a channel whose members are on two linkds. The baseline pushes to the same players by
//! account.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use linkstead::client::{Client, Error, Options as ClientOptions, Rpc};
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::cluster::{self, LINKD};
use super::game::{self, Letter, Post, Town};
use super::room;
use crate::cluster::Node;
use crate::load::Measured;
use crate::process;
use crate::report::{self, Row};

const BENCH: &str = "fanout";
const WORKLOADS: [(&str, u32); 2] = [("100", 100), ("5000", 5_000)];
/// Messages that are on their way to the members at a time.
const WINDOW: u64 = 32;
/// One member in this many records its latency.
const SAMPLING: u32 = 49;
const LIMITS: &str = "64 B of text, 32 messages in flight, linkd workers 1";
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Measured seconds per workload and subject.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Only the channel of this size; may be given more than once.
    #[arg(long, value_parser = WORKLOADS.map(|(name, _)| name))]
    workload: Vec<String>,
    /// Instead measure one room of 100 WebSocket clients, against this server.
    #[arg(long, conflicts_with = "workload")]
    baseline: Option<Baseline>,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Baseline {
    /// A Colyseus room on Node.js; npm installs it in a temporary directory.
    Colyseus,
}

/// The deliveries to all members. A letter's number is the time it was sent, in microseconds since `start`.
struct Deliveries {
    start: Instant,
    count: AtomicU64,
    progress: Notify,
    latencies: Mutex<Vec<Duration>>,
}

pub async fn run(options: &Options) -> Result<()> {
    if let Some(Baseline::Colyseus) = options.baseline {
        for (workload, window) in room::WORKLOADS {
            room::compare(workload, window, Duration::try_from_secs_f64(options.seconds)?, options.json)
                .await?;
        }
        return Ok(());
    }
    let is_chosen =
        |name: &str| options.workload.is_empty() || options.workload.iter().any(|one| one == name);
    for (workload, members) in WORKLOADS.into_iter().filter(|(name, _)| is_chosen(name)) {
        let mut cluster = cluster::start(game::WITH_SESSIONS, 1).await?;
        let addrs = [process::free_addr()?, process::free_addr()?];
        let linkds = [
            cluster.linkd("linkd-1", &addrs[0], LINKD).await?,
            cluster.linkd("linkd-2", &addrs[1], LINKD).await?,
        ];
        let servers = linkds.iter().chain(&cluster.providers).map(Node::pid).collect::<Result<Vec<_>>>()?;
        let (deliveries, _members) = join(&addrs.join(","), members).await?;
        let sender = Client::connect(ClientOptions::new(&addrs[0], "herald").without_reconnect()).await?;
        let mut results = Vec::new();
        for (subject, rpc) in [("publish", Town::PUBLISH), ("push", Town::PUSH)] {
            // The first message loads the recipients' records.
            send(&sender, rpc, members, &deliveries, Duration::ZERO).await?;
            let cpu_before = process::cpu_time(&servers)?;
            let (measured, count) =
                send(&sender, rpc, members, &deliveries, Duration::try_from_secs_f64(options.seconds)?)
                    .await?;
            let cpu_ns =
                process::cpu_time(&servers)?.saturating_sub(cpu_before).as_nanos() as f64 / count as f64;
            let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits: LIMITS };
            report::row_with(&row, &json!({ "cpu_ns_per_delivery": cpu_ns.round() }), options.json);
            results.push(measured);
        }
        report::ratio(BENCH, workload, "push", &results[0], &results[1], options.json);
    }
    Ok(())
}

/// Logs the members in, and counts their pushes until the returned tasks are dropped.
async fn join(addrs: &str, members: u32) -> Result<(Arc<Deliveries>, JoinSet<()>)> {
    let (start, count, latencies) = (Instant::now(), AtomicU64::new(0), Mutex::default());
    let deliveries = Arc::new(Deliveries { start, count, progress: Notify::new(), latencies });
    let clients = cluster::log_in(addrs, 0..members).await?;
    let joins = clients.iter().map(|(_, client)| client.clone());
    let joins: JoinSet<_> = joins.map(|client| async move { client.request(Town::JOIN, ()).await }).collect();
    joins.join_all().await.into_iter().collect::<Result<(), _>>().context("failed to join the channel")?;
    let receive = |(player, client): (u32, Client)| {
        let deliveries = deliveries.clone();
        async move {
            let pushes = client.pushes();
            while let Some(push) = pushes.next().await {
                if player % SAMPLING == 0
                    && let Some(Ok(letter)) = push.decode::<Letter>()
                {
                    let latency = deliveries.start.elapsed() - Duration::from_micros(letter.number);
                    deliveries.latencies.lock().push(latency);
                }
                if (deliveries.count.fetch_add(1, Ordering::AcqRel) + 1).is_multiple_of(members.into()) {
                    deliveries.progress.notify_one();
                }
            }
        }
    };
    let receivers = clients.into_iter().map(receive).collect();
    Ok((deliveries, receivers))
}

/// Sends at least one message, and waits until all are delivered. Returns the figures and the deliveries.
async fn send(
    sender: &Client,
    rpc: Rpc<Post, ()>,
    members: u32,
    deliveries: &Deliveries,
    duration: Duration,
) -> Result<(Measured, u64)> {
    deliveries.count.store(0, Ordering::Release);
    let (began, mut sent, mut replies) = (Instant::now(), 0, JoinSet::<Result<(), Error>>::new());
    loop {
        let is_over = sent > 0 && began.elapsed() >= duration;
        let delivered = deliveries.count.load(Ordering::Acquire);
        let in_flight = sent - delivered / u64::from(members);
        while let Some(reply) = replies.try_join_next() {
            reply?.context("failed to send a message")?;
        }
        if is_over && in_flight == 0 {
            let ops_per_s = delivered as f64 / began.elapsed().as_secs_f64();
            let latencies = std::mem::take(&mut *deliveries.latencies.lock());
            return Ok((Measured { ops_per_s, ..report::percentiles(latencies) }, delivered));
        }
        if replies.len() as u64 >= WINDOW
            && let Some(reply) = replies.join_next().await
        {
            // The pushes may overtake the reply.
            reply?.context("failed to send a message")?;
        } else if !is_over && in_flight < WINDOW {
            let (sender, number) = (sender.clone(), deliveries.start.elapsed().as_micros() as u64);
            replies
                .spawn(async move { sender.request(rpc, Post { first: 0, count: members, number }).await });
            sent += 1;
        } else if tokio::time::timeout(DELIVERY_TIMEOUT, deliveries.progress.notified()).await.is_err() {
            bail!("only {delivered} of {} pushes arrived", sent * u64::from(members));
        }
    }
}
