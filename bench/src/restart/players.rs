//! The load: bots that transfer coins on a fixed schedule, and newcomers that log in and leave. Nothing is retried,
//! and a wait counts from the time at which its request was due.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use bazaar::Bank;
use bazaar::messages::{Enter, Look, Open, Transfer};
use bazaar::rules::START_COINS;
use client::{Client, Error, Event, Options};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::load::Measured;
use crate::report;

pub const NEWCOMERS_PER_SECOND: u32 = 10;
/// Concurrent logins before the measurement.
const LOGINS_MAX: usize = 32;

/// The outcome of a period.
#[derive(Debug, Default)]
pub struct Figures {
    pub failed_requests: u64,
    /// Logins of newcomers that failed, and failed attempts of bots to resume.
    pub refused_connections: u64,
    /// Sessions that ended, or were replaced by a new login.
    pub logins_lost: u64,
    /// Resumes at another linkd.
    pub moves: u64,
    /// Connections of bots that closed before the bot had left.
    pub disconnects: u64,
    /// Error reports, such as PROVIDER_BROKEN.
    pub reports: u64,
    /// The errors of failed requests and logins, with their counts.
    pub failures: BTreeMap<String, u64>,
    transfers: Vec<Duration>,
    /// Includes logins.
    longest_wait: Duration,
    elapsed: Duration,
}

impl Figures {
    pub fn measured(&self) -> Measured {
        let ops_per_s = self.transfers.len() as f64 / self.elapsed.as_secs_f64();
        let waits = if self.transfers.is_empty() { vec![self.longest_wait] } else { self.transfers.clone() };
        Measured { ops_per_s, errors: self.failed_requests, ..report::percentiles(waits) }
    }

    pub fn longest_wait_ms(&self) -> f64 {
        self.longest_wait.as_secs_f64() * 1e3
    }
}

struct Tally {
    figures: Figures,
    since: Instant,
    /// The failures and the longest wait since the last progress line.
    recent: (u64, Duration),
}

impl Tally {
    fn note(&mut self, due: Instant, error: Option<&Error>) -> Duration {
        let wait = due.elapsed();
        self.figures.longest_wait = self.figures.longest_wait.max(wait);
        self.recent = (self.recent.0 + u64::from(error.is_some()), self.recent.1.max(wait));
        if let Some(error) = error {
            *self.figures.failures.entry(error.to_string()).or_default() += 1;
        }
        wait
    }
}

struct Bot {
    client: Client,
    first_request: u64,
    /// Its balance according to the acknowledged transfers.
    coins: AtomicI64,
    /// Transfers from or to it whose outcome is unknown.
    unknown: AtomicI64,
}

struct Shared {
    bots: Vec<Bot>,
    tally: Mutex<Tally>,
    tasks: TaskTracker,
}

/// The running load.
pub struct Players {
    shared: Arc<Shared>,
    stop: CancellationToken,
}

impl Players {
    /// Logs the bots in, opens their accounts and starts the load.
    pub async fn start(addrs: &str, bots: u32, rate: u32) -> Result<Self> {
        let (mut logins, permits) = (JoinSet::new(), Arc::new(Semaphore::new(LOGINS_MAX)));
        for number in 0..bots {
            let (options, permits) =
                (Options::new(addrs, format!("bot-{number}")).resumable(), permits.clone());
            logins.spawn(async move {
                let _permit = permits.acquire().await;
                log_in(options).await
            });
        }
        let bots = logins
            .join_all()
            .await
            .into_iter()
            .collect::<Result<_, _>>()
            .context("failed to log a bot in")?;
        let tally = Tally { figures: Figures::default(), since: Instant::now(), recent: Default::default() };
        let shared = Arc::new(Shared { bots, tally: Mutex::new(tally), tasks: TaskTracker::new() });
        let stop = CancellationToken::new();
        for index in 0..shared.bots.len() {
            tokio::spawn(follow_events(shared.clone(), index));
        }
        tokio::spawn(stop.clone().run_until_cancelled_owned(transfers(shared.clone(), rate)));
        tokio::spawn(stop.clone().run_until_cancelled_owned(newcomers(shared.clone(), addrs.to_owned())));
        Ok(Self { shared, stop })
    }

    /// Returns the figures since the last call.
    pub fn take_figures(&self) -> Figures {
        let mut tally = self.shared.tally.lock();
        tally.recent = Default::default();
        let elapsed = std::mem::replace(&mut tally.since, Instant::now()).elapsed();
        Figures { elapsed, ..std::mem::take(&mut tally.figures) }
    }

    /// Returns the failures and the longest wait since the last call.
    pub fn take_recent(&self) -> (u64, Duration) {
        std::mem::take(&mut self.shared.tally.lock().recent)
    }

    /// Ends the load. Returns its figures, and the number of bots whose balance the transfers do not explain.
    pub async fn finish(self) -> Result<(Figures, u64)> {
        self.stop.cancel();
        self.shared.tasks.close();
        self.shared.tasks.wait().await;
        let (figures, mut wrong) = (self.take_figures(), 0);
        for Bot { client, coins, unknown, .. } in &self.shared.bots {
            let balance =
                client.request(Bank::BALANCE, Look {}).await.context("failed to read a final balance")?;
            let difference = balance.coins as i64 - coins.load(Ordering::SeqCst);
            wrong += u64::from(difference.abs() > unknown.load(Ordering::SeqCst));
            client.close().await;
        }
        Ok((figures, wrong))
    }
}

async fn log_in(options: Options) -> Result<Bot, Error> {
    let client = Client::connect(options).await?;
    client.request(Bank::ENTER, Enter {}).await?;
    let first_request = client.request(Bank::OPEN, Open {}).await?.first_request;
    Ok(Bot { client, first_request, coins: AtomicI64::new(START_COINS as i64), unknown: AtomicI64::new(0) })
}

/// In each pass, every bot sends one coin and receives one, each time from another bot.
async fn transfers(shared: Arc<Shared>, rate: u32) {
    let (count, mut ticks) = (shared.bots.len() as u64, tokio::time::interval(Duration::from_secs(1) / rate));
    for sent in 0..u64::MAX {
        let due = ticks.tick().await;
        let (pass, from) = (sent / count, sent % count);
        let to = (from + 1 + base::hash::mix(pass) % (count - 1)) % count;
        shared.tasks.spawn(transfer(shared.clone(), due, pass, [from as usize, to as usize]));
    }
}

async fn transfer(shared: Arc<Shared>, due: Instant, pass: u64, pair: [usize; 2]) {
    let [from, to] = pair.map(|index| &shared.bots[index]);
    let request =
        Transfer { request: from.first_request + pass + 1, to: to.client.account().to_owned(), coins: 1 };
    let result = from.client.request(Bank::TRANSFER, request).await;
    let mut tally = shared.tally.lock();
    let wait = tally.note(due, result.as_ref().err());
    if result.is_ok() {
        tally.figures.transfers.push(wait);
        from.coins.fetch_sub(1, Ordering::SeqCst);
        to.coins.fetch_add(1, Ordering::SeqCst);
    } else {
        tally.figures.failed_requests += 1;
        from.unknown.fetch_add(1, Ordering::SeqCst);
        to.unknown.fetch_add(1, Ordering::SeqCst);
    }
}

async fn newcomers(shared: Arc<Shared>, addrs: String) {
    let mut ticks = tokio::time::interval(Duration::from_secs(1) / NEWCOMERS_PER_SECOND);
    for number in 0..u64::MAX {
        let due = ticks.tick().await;
        let options = Options::new(&addrs, format!("newcomer-{number}")).resumable();
        shared.tasks.spawn(newcomer(shared.clone(), due, options));
    }
}

async fn newcomer(shared: Arc<Shared>, due: Instant, options: Options) {
    let connected = Client::connect(options).await;
    {
        let mut tally = shared.tally.lock();
        tally.note(due, connected.as_ref().err());
        tally.figures.refused_connections += u64::from(connected.is_err());
    }
    let Ok(client) = connected else { return };
    let due = Instant::now();
    let entered = client.request(Bank::ENTER, Enter {}).await;
    {
        let mut tally = shared.tally.lock();
        tally.note(due, entered.as_ref().err());
        tally.figures.failed_requests += u64::from(entered.is_err());
    }
    client.close().await;
}

async fn follow_events(shared: Arc<Shared>, index: usize) {
    let events = shared.bots[index].client.events();
    while let Some(event) = events.next().await {
        let figures = &mut shared.tally.lock().figures;
        match event {
            Event::Resumed { tries, .. } => {
                figures.moves += 1;
                figures.refused_connections += u64::from(tries.saturating_sub(1));
            }
            Event::Reconnected { .. } | Event::Closed(_) => figures.logins_lost += 1,
            Event::Lost(_) => figures.disconnects += 1,
            Event::Report(_) => figures.reports += 1,
            _ => {}
        }
    }
}
