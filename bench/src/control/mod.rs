//! `bench control`: the latency of a forwarded invoke, with a local one as the baseline, and the outage
//! when the instance that owns a provider is killed, frozen, partitioned or restarted.

mod client;
mod game;
mod load;
mod plane;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::ValueEnum;
use serde_json::json;

use super::report::{self, Row, Target};
use client::Client;
pub use game::{PROVIDER, provider};
use load::Load;
use plane::Plane;

const BENCH: &str = "control";
/// The latency is measured in this many interleaved rounds.
const LATENCY_ROUNDS: u32 = 5;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds of local invokes, and as many of forwarded ones.
    #[arg(long, default_value_t = 10.0)]
    pub seconds: f64,
    /// How often each fault is injected.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// Only this workload; may be given more than once.
    #[arg(long)]
    pub workload: Vec<Workload>,
    /// The store that the instances share.
    #[arg(long, default_value = "postgres")]
    pub store: Store,
    /// The log filter of the nodes, which write to standard error.
    #[arg(long, default_value = "error")]
    pub log: String,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Store {
    Postgres,
    Mariadb,
    Redis,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    /// Sequential invokes at the owner and at another instance.
    Invoke,
    /// SIGKILL of the owner.
    Kill,
    /// SIGSTOP of the owner.
    Freeze,
    /// The owner's packets are held back, without a reset.
    Partition,
    /// A graceful restart of each instance in turn.
    Rolling,
}

/// Measures and prints; fails if an invoke ran twice or was lost, or if the audit chain is broken.
pub async fn run(options: &Options) -> Result<()> {
    let selected = |workload| options.workload.is_empty() || options.workload.contains(&workload);
    if selected(Workload::Invoke) {
        latency(&Plane::start(options.store, false, &options.log).await?, options).await?;
    }
    let faults = [
        (Workload::Kill, "kill", 5.0),
        (Workload::Freeze, "freeze", 15.0),
        (Workload::Partition, "partition", 15.0),
        (Workload::Rolling, "rolling", 5.0),
    ];
    let faults: Vec<_> = faults.into_iter().filter(|(workload, ..)| selected(*workload)).collect();
    if !faults.is_empty() {
        let mut plane = Plane::start(options.store, true, &options.log).await?;
        for (workload, name, target_s) in faults {
            failover(&mut plane, workload, name, target_s, options).await?;
        }
    }
    Ok(())
}

fn limits(options: &Options) -> String {
    format!("3 instances on {:?}, 1 provider, {}", options.store, plane::SETTINGS)
}

async fn latency(plane: &Plane, options: &Options) -> Result<()> {
    let owner = plane.settled().await?;
    let round = Duration::try_from_secs_f64(options.seconds)? / LATENCY_ROUNDS;
    let mut subjects = [("local", owner), ("forwarded", (owner + 1) % 3)]
        .map(|(name, index)| (name, Client::new(&plane.instances[index].http, &plane.token), Vec::new()));
    // The first round opens the connections, and is not measured.
    for measured in (0..=LATENCY_ROUNDS).map(|round| round > 0) {
        for (name, client, times) in &mut subjects {
            let until = Instant::now() + round;
            loop {
                let began = Instant::now();
                let reply = client.invoke("probe.count", json!({ "number": 0 }), None).await?;
                times.extend(measured.then(|| began.elapsed()));
                ensure!(
                    reply["forwarded"] == (*name == "forwarded"),
                    "the provider has moved during the measurement"
                );
                if Instant::now() >= until {
                    break;
                }
            }
        }
    }
    let [local, forwarded] = subjects.map(|(_, _, times)| report::percentiles(times));
    let (ratio, limits) = (forwarded.p99_us / local.p99_us, limits(options));
    let row = |subject, measured| Row {
        bench: BENCH,
        subject,
        workload: "invoke",
        measured,
        pinned: false,
        limits: &limits,
    };
    report::row(&row("local", local), options.json);
    report::row_with(&row("forwarded", forwarded), &json!({ "forwarded_p99_ratio": ratio }), options.json);
    report::ratio(BENCH, "invoke", "local", &forwarded, &local, options.json);
    let target = Target { figure: "forwarded_p99_ratio", least: false, measured: ratio, target: 2.0 };
    report::target(BENCH, "invoke", &target, options.json);
    Ok(())
}

async fn failover(
    plane: &mut Plane,
    fault: Workload,
    name: &'static str,
    target_s: f64,
    options: &Options,
) -> Result<()> {
    plane.settled().await?;
    let (mut load, mut longest) = (Load::start(plane, name), Duration::ZERO);
    for _ in 0..options.rounds {
        let victims = if fault == Workload::Rolling { vec![0, 1, 2] } else { vec![plane.settled().await?] };
        for victim in victims {
            longest = longest.max(inject(plane, &mut load, fault, victim).await?);
            plane.settled().await?;
            // haproxy takes an instance back after two health checks.
            tokio::time::sleep(Duration::from_millis(1_500)).await;
        }
    }
    let mut figures = load.finish(plane).await?;
    let verified = Client::new(&plane.balancer, &plane.token).get("/audit/verify").await?;
    let times = std::mem::take(&mut figures.invoke_times);
    // A graceful stop has no single moment of failure, so its outage is the longest invoke.
    let failover_s =
        if fault == Workload::Rolling { times.iter().max().unwrap_or(&longest) } else { &longest }
            .as_secs_f64();
    let mut measured = report::percentiles(times);
    measured.errors = figures.failed_reads;
    let mut more = json!(figures);
    (more["failover_s"], more["audit_ok"]) = (json!(failover_s), verified["ok"].clone());
    let row = Row {
        bench: BENCH,
        subject: "haproxy",
        workload: name,
        measured,
        pinned: false,
        limits: &limits(options),
    };
    report::row_with(&row, &more, options.json);
    for (figure, measured, target) in
        [("failover_s", failover_s, target_s), ("failed_reads", figures.failed_reads as f64, 0.0)]
    {
        report::target(BENCH, name, &Target { figure, least: false, measured, target }, options.json);
    }
    ensure!(
        figures.executed_twice + figures.lost_invokes == 0,
        "an invoke did not run exactly once: {figures:?}"
    );
    ensure!(verified["ok"] == true, "the audit chain is broken: {verified}");
    Ok(())
}

/// Injects a fault, repairs it after the next successful invoke, and returns the time until that invoke.
async fn inject(plane: &mut Plane, load: &mut Load, fault: Workload, victim: usize) -> Result<Duration> {
    load.next_success().await?;
    let (instance, began) = (&mut plane.instances[victim], Instant::now());
    match fault {
        Workload::Kill => instance.node.kill(),
        Workload::Freeze => instance.node.signal("STOP")?,
        Workload::Partition => instance.set_partitioned(true),
        Workload::Rolling | Workload::Invoke => {
            instance.node.terminate()?;
            instance.node.exited().await?;
        }
    }
    load.next_success().await?;
    let outage = began.elapsed();
    match fault {
        Workload::Freeze => instance.node.signal("CONT")?,
        Workload::Partition => instance.set_partitioned(false),
        Workload::Kill | Workload::Rolling | Workload::Invoke => instance.node.restart().await?,
    }
    Ok(outage)
}
