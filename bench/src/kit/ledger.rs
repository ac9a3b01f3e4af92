//! The workloads `transfers`, `grants`, `audit` and `reaudit`. Each ends with an audit, which must count every posting.

use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::ensure;
use client::Client;
use futures_util::future::try_join_all;
use linkstead::prelude::*;
use linkstead::requests::Rpc;
use linkstead_kit::economy::{Auditor, Entry, Holder, Ledger};
use linkstead_kit::messages::Goods;
use linkstead_kit::profiles::Profiles;
use servers::Rng;

use super::mail::account;
use super::{Options, new_guests, saturate, start};
use crate::acquire::resident;
use crate::load::Measured;
use crate::report::{self, Target};
use crate::transfer::pgbench;

pub const CLIENTS: u32 = 64;
const PLAYERS_MAX: u32 = 10_000;
/// The entries of one request that fills the ledger.
const BATCH: u32 = 10;
/// The entries before each incremental audit, and the number of those audits.
const NEW_ENTRIES: u32 = 1_000;
const ROUNDS: usize = 3;
const AUDIT_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Payments {
    #[prost(uint32, tag = "1")]
    payer: u32,
    #[prost(uint32, tag = "2")]
    payee: u32,
    #[prost(uint32, tag = "3")]
    count: u32,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Verified {
    #[prost(uint64, tag = "1")]
    entries: u64,
    #[prost(bool, tag = "2")]
    is_incremental: bool,
    /// Without the wait for a scheduled audit.
    #[prost(uint64, tag = "3")]
    duration_ms: u64,
}

pub struct Treasury {
    db: Db,
    profiles: Profiles,
    ledger: Ledger,
    auditor: Auditor,
}

#[module(id = 941, choice = "hash_account")]
impl Treasury {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            profiles: Profiles::open(setup)?,
            ledger: Ledger::open(setup)?,
            auditor: Auditor::open(setup)?,
        })
    }

    #[handler]
    async fn fund(&self, tx: &mut Tx, player: u32) -> Result<()> {
        self.profiles.create(tx, &account(player))?;
        self.ledger
            .grant(
                tx,
                &format!("start {}", player % CLIENTS),
                &account(player),
                Goods::new("coins", 1_000_000),
            )
            .map(drop)
    }

    #[handler]
    async fn pay(&self, tx: &mut Tx, payments: Payments) -> Result<()> {
        let [from, to] = [payments.payer, payments.payee].map(|player| Holder::player(&account(player)));
        let entry = Entry::new("gift", "").transfer(&from, &to, [Goods::new("coins", 1)]);
        (0..payments.count).try_for_each(|_| self.ledger.post(tx, &entry).map(drop))
    }

    #[handler]
    async fn reward(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let player = tx.account().clone();
        self.ledger.grant(tx, "quests", &player, Goods::new("coins", 1)).map(drop)
    }

    /// Returns the number of entries.
    #[handler]
    async fn audit(&self, _cx: &Cx, _request: ()) -> Result<u64> {
        let report = self.auditor.run().await?;
        if report.mismatch_count == 0 {
            Ok(report.postings / 2)
        } else {
            Err(Error::code(1, "the audit has failed"))
        }
    }

    #[handler]
    async fn verify(&self, _cx: &Cx, is_full: bool) -> Result<Verified> {
        let report =
            if is_full { self.auditor.verify_all().await? } else { self.auditor.verify_new().await? };
        if report.mismatch_count > 0 {
            return Err(Error::code(1, "the audit has failed"));
        }

        let now = self.db.transact(|tx| Ok(tx.now().duration_since(UNIX_EPOCH).unwrap_or_default())).await?;
        let duration_ms = (now.as_millis() as u64).saturating_sub(report.started_ms);
        Ok(Verified { entries: report.postings / 2, is_incremental: report.is_incremental, duration_ms })
    }
}

pub async fn transfers(options: &Options, addr: &str, duration: Duration) -> anyhow::Result<()> {
    let baseline =
        pgbench::measure_ledger(options.count.min(PLAYERS_MAX), CLIENTS as usize, options.seconds)?;
    let (clients, players) = funded(options, addr).await?;
    let (count, measured) =
        repeat(&clients, duration, Treasury::PAY, |random| payments(random, players, 1)).await?;
    check(&clients[0], u64::from(players) + count).await?;
    let limits = format!("{players} players, {CLIENTS} clients, one provider");
    options.print_baseline("transfers", "pgbench", baseline, &limits);
    options.print_result("transfers", measured, &limits, &ratio(&measured, &baseline, 1.5));
    Ok(())
}

pub async fn grants(options: &Options, addr: &str, duration: Duration) -> anyhow::Result<()> {
    let measure = async |addr: &str| {
        let clients = new_guests(addr, CLIENTS).await?;
        let (count, measured) = repeat(&clients, duration, Treasury::REWARD, |_| ()).await?;
        check(&clients[0], count).await.map(|()| measured)
    };
    let baseline = measure(&start(1).await?.addr).await?;
    let measured = measure(addr).await?;
    let limits = format!("{CLIENTS} clients, one source");
    options.print_baseline("grants", "one provider", baseline, &limits);
    options.print_result("grants", measured, &limits, &ratio(&measured, &baseline, 0.8));
    Ok(())
}

pub async fn audit(options: &Options, addr: &str, provider_pid: u32) -> anyhow::Result<()> {
    let (clients, players) = funded(options, addr).await?;
    let entries =
        u64::from(players) + fill(&clients, players, options.count / BATCH, BATCH, &mut Rng::new(1)).await?;
    let before = resident(provider_pid)?;
    let mut peak = before;
    let began = Instant::now();
    let mut checking = std::pin::pin!(check(&clients[0], entries));
    loop {
        let outcome = tokio::time::timeout(Duration::from_millis(100), &mut checking).await;
        peak = peak.max(resident(provider_pid)?);
        if outcome.ok().transpose()?.is_some() {
            break;
        }
    }
    let time = began.elapsed();
    let target = Target { figure: "seconds", least: false, measured: time.as_secs_f64(), target: 60.0 };
    options.print_result(
        "audit",
        report::percentiles(vec![time]),
        &format!("{entries} entries, {players} players"),
        &target,
    );
    let growth =
        Target { figure: "memory_ratio", least: false, measured: peak as f64 / before as f64, target: 1.1 };
    report::target(super::BENCH, "audit", &growth, options.json);
    Ok(())
}

/// Compares the median of the incremental audits with a full one.
pub async fn reaudit(options: &Options, addr: &str) -> anyhow::Result<()> {
    let (clients, players) = funded(options, addr).await?;
    let mut random = Rng::new(1);
    let mut entries =
        u64::from(players) + fill(&clients, players, options.count / BATCH, BATCH, &mut random).await?;
    let limits = format!("{entries} entries and {NEW_ENTRIES} new ones, {players} players");
    let full = clients[0].request_within(Treasury::VERIFY, true, AUDIT_TIMEOUT).await?;
    ensure!(full.entries == entries, "the ledger has {} of {entries} entries", full.entries);
    let first = Duration::from_millis(full.duration_ms.max(1));

    let mut times = Vec::new();
    for _ in 0..ROUNDS {
        entries += fill(&clients, players, NEW_ENTRIES, 1, &mut random).await?;
        let began = Instant::now();
        let verified = clients[0].request_within(Treasury::VERIFY, false, AUDIT_TIMEOUT).await?;
        times.push(began.elapsed());
        ensure!(
            verified.is_incremental && verified.entries == entries,
            "expected {entries} entries: {verified:?}"
        );
    }

    times.sort();
    let measured = times[ROUNDS / 2].as_secs_f64() / first.as_secs_f64();
    let target = Target { figure: "ratio_time", least: false, measured, target: 0.05 };
    options.print_baseline("reaudit", "full audit", report::percentiles(vec![first]), &limits);
    options.print_result("reaudit", report::percentiles(times), &limits, &target);
    Ok(())
}

/// Posts batches of entries, each between two random players, and returns the number of entries.
async fn fill(
    clients: &[Client],
    players: u32,
    batches: u32,
    size: u32,
    random: &mut Rng,
) -> anyhow::Result<u64> {
    let filling = clients.iter().cycle().take(batches as usize).map(|client| {
        let batch = payments(random, players, size);
        async move { anyhow::Ok(client.request(Treasury::PAY, batch).await?) }
    });
    saturate(filling).await?;
    Ok(u64::from(batches * size))
}

/// Returns the clients and the number of players.
pub async fn funded(options: &Options, addr: &str) -> anyhow::Result<(Vec<Client>, u32)> {
    let clients = new_guests(addr, CLIENTS).await?;
    let players = options.count.min(PLAYERS_MAX);
    let funding = (0..players).zip(clients.iter().cycle());
    saturate(
        funding
            .map(|(player, client)| async move { anyhow::Ok(client.request(Treasury::FUND, player).await?) }),
    )
    .await?;
    Ok((clients, players))
}

pub fn payments(random: &mut Rng, players: u32, count: u32) -> Payments {
    let payer = random.below(players.into()) as u32;
    Payments { payer, payee: (payer + 1 + random.below((players - 1).into()) as u32) % players, count }
}

/// Lets each client send one request after another, and returns their number and figures.
pub async fn repeat<Q: prost::Message>(
    clients: &[Client],
    duration: Duration,
    rpc: Rpc<Q, ()>,
    request: impl Fn(&mut Rng) -> Q,
) -> anyhow::Result<(u64, Measured)> {
    let began = Instant::now();
    let loops = clients.iter().zip(0..).map(async |(client, seed)| {
        let mut random = Rng::new(seed);
        let mut times = Vec::new();
        while began.elapsed() < duration {
            let sent = Instant::now();
            client.request(rpc, request(&mut random)).await?;
            times.push(sent.elapsed());
        }
        anyhow::Ok(times)
    });
    let times = try_join_all(loops).await?.concat();
    let ops_per_s = times.len() as f64 / began.elapsed().as_secs_f64();
    Ok((times.len() as u64, Measured { ops_per_s, ..report::percentiles(times) }))
}

async fn check(client: &Client, entries: u64) -> anyhow::Result<()> {
    let audited = client.request_within(Treasury::AUDIT, (), AUDIT_TIMEOUT).await?;
    ensure!(audited == entries, "the ledger has {audited} of {entries} entries");
    Ok(())
}

pub fn ratio(measured: &Measured, baseline: &Measured, target: f64) -> Target {
    Target { figure: "ratio_ops", least: true, measured: measured.ops_per_s / baseline.ops_per_s, target }
}
