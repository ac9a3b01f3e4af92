//! The workloads `guests` and `passwords`: the rate of logins, and their cost to other requests.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use futures_util::future::try_join_all;
use linkstead::client::{Client, Credential, Event, MemoryStorage, Options as ClientOptions, Reconnect};
use linkstead_kit::messages::Empty;
use linkstead_kit::profiles::ProfileRequests;
use tokio::time::{Instant, sleep, timeout};

use super::{LOGINS_MAX, Options, log_in, new_guests, saturate};
use crate::live::Live;
use crate::load::Measured;
use crate::report::{self, Target};

const GUESTS: u32 = 5_000;
const RESUME_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for the providers to finish one phase's writes before the next.
const SETTLE: Duration = Duration::from_secs(1);
/// Password logins in progress at once. They keep both providers' hash threads busy, and fit into one queue.
const PASSWORD_LOGINS: u32 = 16;
const READERS: u32 = 32;
const READS_PER_SECOND: u32 = 1_000;

/// The same players log in for the first time, resume, log out, and return with their refresh tokens.
pub async fn guests(options: &Options, addr: &str) -> Result<()> {
    let count = GUESTS.min(options.count);
    let devices: Vec<_> = (0..count).map(|_| device(addr)).collect();
    let (clients, first) = saturate(devices.iter().cloned().map(log_in)).await?;
    ensure!(clients.iter().all(Client::is_new_account), "a first login found an account");
    sleep(SETTLE).await;
    let (_, resumes) = saturate(clients.iter().map(resume)).await?;
    saturate(clients.iter().map(async |client| {
        client.close().await;
        Ok(())
    }))
    .await?;
    sleep(SETTLE).await;
    let (clients, returning) = saturate(devices.into_iter().map(log_in)).await?;
    ensure!(!clients.iter().any(Client::is_new_account), "a returning guest got a new account");

    let limits = format!("{count} guests, {LOGINS_MAX} at a time");
    for (workload, logins, target) in [("first-login", first, 0.4), ("returning-login", returning, 0.6)] {
        options.print_baseline(workload, "resume", resumes, &limits);
        let measured = logins.ops_per_s / resumes.ops_per_s;
        options.print_result(
            workload,
            logins,
            &limits,
            &Target { figure: "ratio_ops", least: true, measured, target },
        );
    }
    Ok(())
}

fn device(addr: &str) -> ClientOptions {
    // The usual wait before a resume would keep the servers from being saturated.
    let reconnect = Some(Reconnect { first_wait: Duration::from_millis(1), ..Reconnect::default() });
    ClientOptions { reconnect, ..ClientOptions::guest(addr).storage(MemoryStorage::default()).resumable() }
}

async fn resume(client: &Client) -> Result<()> {
    let events = client.events();
    client.reconnect();
    loop {
        match timeout(RESUME_TIMEOUT, events.next()).await.context("a session did not resume")? {
            Some(Event::Resumed { .. }) => return Ok(()),
            Some(Event::Reconnected { .. }) | None => bail!("a session ended instead of resuming"),
            Some(_) => {}
        }
    }
}

/// Guests read their profiles, first alone and then beside as many password logins as the providers can hash.
pub async fn passwords(options: &Options, addr: &str, duration: Duration) -> Result<()> {
    try_join_all((0..PASSWORD_LOGINS).map(|player| use_password(addr, "register", player))).await?;
    let clients = new_guests(addr, READERS).await?;
    let live = Live {
        clients: &clients,
        per_second: READS_PER_SECOND,
        rpc: ProfileRequests::MINE,
        message: &|_, _| Empty::default(),
    };
    live.run_for(SETTLE).await?;
    let alone = live.run_for(duration).await?;
    let began = Instant::now();
    let logins = (0..PASSWORD_LOGINS).map(async |player| {
        let mut times = Vec::new();
        while times.is_empty() || began.elapsed() < duration {
            times.push(use_password(addr, "password", player).await?);
        }
        anyhow::Ok(times)
    });
    let (beside, _, times) = live.during(try_join_all(logins)).await?;
    let times = times.concat();
    let ops_per_s = times.len() as f64 / began.elapsed().as_secs_f64();

    let limits = format!("{READS_PER_SECOND} reads a second, {PASSWORD_LOGINS} logins at a time");
    options.print_baseline(
        "passwords",
        "logins",
        Measured { ops_per_s, ..report::percentiles(times) },
        &limits,
    );
    options.print_baseline("passwords", "no-logins", alone, &limits);
    let target =
        Target { figure: "p99_ratio", least: false, measured: beside.p99_us / alone.p99_us, target: 2.0 };
    options.print_result("passwords", beside, &limits, &target);
    ensure!(alone.errors + beside.errors == 0, "reads of profiles failed");
    Ok(())
}

/// Logs in and out. Returns the time of the login.
async fn use_password(addr: &str, method: &str, player: u32) -> Result<Duration> {
    let credential =
        Credential::new(method).with_name(format!("player{player}")).with_secret("a long passphrase");
    let began = Instant::now();
    let client = log_in(ClientOptions::credential(addr, credential).without_reconnect()).await?;
    let time = began.elapsed();
    client.close().await;
    Ok(time)
}
