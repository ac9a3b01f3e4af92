//! The workload `network`: QUIC against TCP behind a slow and lossy link. Each match has a player on each of them, and
//! one without the link, whose arrivals show when each state left the gateway.

pub mod gallery;
pub mod shooters;

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::Range;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use client::Client;
use serde_json::json;
use tempfile::NamedTempFile;

use self::gallery::{Fair, PROVIDER};
use self::shooters::{Log, Route, SHOT_PERIOD};
use super::trial::{all_available, one_host};
use super::{BENCH, Options};
use crate::cluster::POLL;
use crate::process;
use crate::report::{self, Row};

const ONE_WAY_MS: u32 = 50;
const LOSS: f64 = 0.02;
/// The time for the logins and joins.
const WARM_UP: Duration = Duration::from_secs(5);
const SAMPLE_PERIOD_US: usize = 1_000;

pub async fn run(options: &Options) -> Result<()> {
    let mut link = Command::new("python3");
    link.args(["-c", include_str!("link.py"), &ONE_WAY_MS.to_string(), &LOSS.to_string()]);
    let link = process::start(link)
        .context("failed to create the lossy link, which needs root, `ip` and /dev/net/tun")?;
    let mut cluster = one_host(options, PROVIDER, "Fair").await?;
    let identity = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    let certificate = file(&identity.cert.pem())?;
    let key = file(&identity.signing_key.serialize_pem())?;
    let [certificate_path, key_path] = [&certificate, &key].map(|it| it.path().display().to_string());
    let addr = process::free_addr()?;
    let settings =
        format!("linkd.quic.enabled=true linkd.tls.cert={certificate_path} linkd.tls.key={key_path}");
    let _linkd = cluster.linkd("linkd", &addr, &settings).await?;
    all_available(&cluster.providers).await?;

    let matches = options.matches.unwrap_or(20);
    open_matches(
        client::Options::new(&addr, "opener").without_reconnect().tls(&identity.cert.pem(), "localhost")?,
        matches,
    )
    .await?;
    let start_us = node::clock::unix_micros() + WARM_UP.as_micros() as u64;
    let period = start_us..start_us + options.seconds.as_micros() as u64;
    let mut players = Vec::new();
    for route in Route::value_variants() {
        let namespace = if *route == Route::Direct { std::process::id() } else { link.pid() };
        let mut command = Command::new("nsenter");
        command.args(["--net", "--target", &namespace.to_string()]).arg(std::env::current_exe()?);
        command.args(["bench-part", "shooters", route.name(), &addr, &certificate_path]);
        command.args([matches.into(), period.start, period.end].map(|number| number.to_string()));
        players.push(tokio::task::spawn_blocking(|| process::measured::<Vec<Log>>(command, route.name())));
    }
    let logs = futures_util::future::try_join_all(players).await?.into_iter().collect::<Result<Vec<_>>>()?;
    let [direct, tcp, quic] = [Route::Direct, Route::Tcp, Route::Quic]
        .map(|route| print(options, route, &logs[route as usize], &logs[Route::Direct as usize], &period));
    let quic = quic?;
    options.at_most("network", "state_age_p99_ratio", quic.age_p99_us / tcp?.age_p99_us, 0.6);
    options.at_least("network", "hit_rate_ratio", quic.hit_rate / direct?.hit_rate, 0.95);
    Ok(())
}

/// Writes a file that only its owner can read.
fn file(text: &str) -> Result<NamedTempFile> {
    let mut file = NamedTempFile::new()?;
    file.write_all(text.as_bytes())?;
    Ok(file)
}

async fn open_matches(options: client::Options, matches: u32) -> Result<()> {
    let client = Client::connect(options).await.context("failed to log in")?;
    for number in 0..matches {
        let accounts: Vec<_> = Route::value_variants().iter().map(|route| route.account(number)).collect();
        POLL.try_until("a match is allocated", async || {
            client.request(Fair::OPEN, accounts.join(" ")).await.ok()
        })
        .await?;
    }
    Ok(())
}

struct Figures {
    age_p99_us: f64,
    hit_rate: f64,
}

/// Prints the row of one route, whose latency is that of the replies to shots.
fn print(
    options: &Options,
    route: Route,
    logs: &[Log],
    direct: &[Log],
    period: &Range<u64>,
) -> Result<Figures> {
    let ages: Vec<_> = logs.iter().zip(direct).flat_map(|(log, direct)| ages(log, direct, period)).collect();
    let times: Vec<_> = logs.iter().flat_map(|log| log.reply_times.iter().copied()).collect();
    ensure!(
        !ages.is_empty() && !times.is_empty(),
        "no {} player had a state and a reply in time",
        route.name()
    );
    let ages = report::percentiles(ages);
    let shots = times.len() as f64;
    let share = |count: fn(&Log) -> u32| f64::from(logs.iter().map(count).sum::<u32>()) / shots;
    let hit_rate = share(|log| log.hits);
    let figures = json!({
        "state_age_p50_us": ages.p50_us,
        "state_age_p99_us": ages.p99_us,
        "hit_rate": hit_rate,
        "hit_rate_without_compensation": share(|log| log.hits_without_compensation),
    });
    let limits =
        format!("20 Hz, a shot per {SHOT_PERIOD:?}, {ONE_WAY_MS} ms and a loss of {LOSS} each way, postgres");
    let mut measured = report::percentiles(times);
    measured.ops_per_s = shots / options.seconds.as_secs_f64();
    let row = Row {
        bench: BENCH,
        subject: route.name(),
        workload: "network",
        measured,
        pinned: false,
        limits: &limits,
    };
    report::row_with(&row, &figures, options.json);
    Ok(Figures { age_p99_us: ages.p99_us, hit_rate })
}

/// Samples how long ago the player's newest state left the gateway.
fn ages(log: &Log, direct: &Log, period: &Range<u64>) -> Vec<Duration> {
    let left_at: BTreeMap<u64, u64> = direct.arrivals.iter().copied().collect();
    let age = |now: u64| {
        let (tick, _) = log.arrivals[..log.arrivals.partition_point(|(_, at)| *at <= now)].last()?;
        Some(Duration::from_micros(now.saturating_sub(*left_at.range(tick..).next()?.1)))
    };
    period.clone().step_by(SAMPLE_PERIOD_US).filter_map(age).collect()
}
