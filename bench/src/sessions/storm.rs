//! `bench storm`: kills a linkd, whose sessions resume on another one while reliable pushes and requests continue.
//! The baseline is the latency of that other linkd's own sessions before the kill.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use linkstead::client::{Client, Event, Options as ClientOptions};
use parking_lot::Mutex;
use serde_json::json;
use servers::Poll;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at, sleep};

use super::cluster::{self, LINKD};
use super::game::{self, Letter, Post, Town};
use crate::load::Measured;
use crate::process;
use crate::report::{self, Row, Target};
use crate::runtime::Background;

const BENCH: &str = "storm";
const WORKLOAD: &str = "kill-linkd";
/// Each player makes one request and gets one reliable push in this time.
const PERIOD: Duration = Duration::from_secs(5);
/// Sessions that send the pushes, and the recipients of each of their transactions.
const SENDERS: usize = 64;
const RECIPIENTS: u32 = 10;
/// The longest wait for the resumes, and then for the last pushes.
const RESUME_TIMEOUT: Duration = Duration::from_secs(60);
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Sessions on the linkd that is killed.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=30_000))]
    sessions: u32,
    /// Sessions on the other linkd.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    others: u32,
    /// The other linkd's `login_queue.resumes_per_second`; 0 is unlimited.
    #[arg(long, default_value_t = 1_000)]
    resumes_per_second: u32,
    /// Measured seconds before the kill.
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

/// The observations of one player.
#[derive(Default)]
struct Player {
    /// The letters whose transactions committed.
    posted: Vec<u64>,
    received: Vec<u64>,
    resumed_at: Option<Instant>,
    /// Its session ended, or its queue of pushes overflowed.
    is_lost: bool,
}

struct Observations {
    players: Vec<Mutex<Player>>,
    /// The start and latency of the other sessions' requests; `None` if one failed.
    requests: Mutex<Vec<(Instant, Option<Duration>)>>,
    post_errors: AtomicU64,
}

pub async fn run(options: &Options) -> Result<()> {
    let (victims, all) = (options.sessions, options.sessions + options.others);
    let mut cluster = cluster::start(game::WITH_SESSIONS, 2).await?;
    let (first, second) = (process::free_addr()?, process::free_addr()?);
    // The second linkd starts later, so that these players know both and are all on the first.
    let doomed = cluster.linkd("linkd-1", &first, LINKD).await?;
    let mut clients = cluster::log_in(&format!("{first},{second}"), 0..victims).await?;
    let pace = format!(
        "{LINKD} linkd.login_queue.resumes_per_second={} linkd.login_queue.resumes_burst=10 \
         linkd.login_queue.waiting_max={victims}",
        options.resumes_per_second
    );
    let _survivor = cluster.linkd("linkd-2", &second, &pace).await?;
    // The measured clients have their own thread, so that they do not queue behind the resuming ones here.
    let apart = Background::start(1)?;
    let addr = second.clone();
    clients.extend(apart.handle.spawn(async move { cluster::log_in(&addr, victims..all).await }).await??);

    let players = (0..all).map(|_| Mutex::default()).collect();
    let seen = Arc::new(Observations { players, requests: Mutex::default(), post_errors: AtomicU64::new(0) });
    let (mut playing, mut posting, start) = (JoinSet::new(), JoinSet::new(), Instant::now());
    for (player, client) in clients {
        let (runtime, rank, of) = match player.checked_sub(victims) {
            Some(rank) => (apart.handle.clone(), rank, options.others),
            None => (tokio::runtime::Handle::current(), player, victims),
        };
        playing.spawn_on(receive(client.clone(), player, seen.clone()), &runtime);
        let measured = (player >= victims).then(|| seen.clone());
        playing.spawn_on(request(client, start + PERIOD * rank / of, measured), &runtime);
    }
    for sender in 0..SENDERS {
        let client =
            Client::connect(ClientOptions::new(&second, format!("sender-{sender}")).without_reconnect())
                .await?;
        posting.spawn(post(client, sender, start, seen.clone()));
    }

    let calm = Duration::try_from_secs_f64(options.seconds)?;
    // The first period loads every record, so it is not measured.
    sleep(PERIOD + calm).await;
    let killed = Instant::now();
    drop(doomed);
    let victims = &seen.players[..victims as usize];
    until(RESUME_TIMEOUT, victims, |player| player.resumed_at.is_some() || player.is_lost).await;
    let back = Instant::now();
    posting.shutdown().await;
    until(DELIVERY_TIMEOUT, &seen.players, |player| player.lost() == 0).await;
    print(options, &seen, killed - calm, killed, back)
}

/// Waits until every player is done, or for `timeout`. The results count those that are not.
async fn until(timeout: Duration, players: &[Mutex<Player>], is_done: impl Fn(&Player) -> bool) {
    let check = async || players.iter().all(|player| is_done(&player.lock()));
    // After a timeout, the report counts the remaining players.
    let _ = Poll::every_ms(100).within(timeout).try_until("every player is done", check).await;
}

async fn receive(client: Client, player: u32, seen: Arc<Observations>) {
    let events = client.events();
    while let Some(event) = events.next().await {
        let mut player = seen.players[player as usize].lock();
        match event {
            Event::Push(push) => player
                .received
                .extend(push.decode::<Letter>().and_then(Result::ok).map(|letter| letter.number)),
            Event::Resumed { .. } => player.resumed_at = Some(Instant::now()),
            Event::Reconnected { .. } | Event::Resync | Event::Closed(_) => player.is_lost = true,
            _ => {}
        }
    }
}

/// Makes a request in each period. A victim's requests fail while it is disconnected, and are not measured.
async fn request(client: Client, first: Instant, measured: Option<Arc<Observations>>) {
    let mut ticks = interval_at(first, PERIOD);
    loop {
        ticks.tick().await;
        let began = Instant::now();
        let reply = client.request(Town::PING, ()).await;
        if let Some(seen) = &measured {
            seen.requests.lock().push((began, reply.ok().map(|()| began.elapsed())));
        }
    }
}

/// Sends this sender's share of the players a letter in each period, through whichever provider it is bound to.
async fn post(client: Client, sender: usize, start: Instant, seen: Arc<Observations>) {
    let all = seen.players.len() as u32;
    let share = (0..all).step_by(RECIPIENTS as usize).skip(sender).step_by(SENDERS);
    for round in 0..u32::MAX {
        for first in share.clone() {
            tokio::time::sleep_until(start + PERIOD * round + PERIOD * first / all).await;
            let (count, number) = (RECIPIENTS.min(all - first), round.into());
            if client.request(Town::PUSH_RELIABLE, Post { first, count, number }).await.is_err() {
                seen.post_errors.fetch_add(1, Ordering::Relaxed);
                continue;
            }
            let recipients = &seen.players[first as usize..][..count as usize];
            recipients.iter().for_each(|player| player.lock().posted.push(number));
        }
        tokio::time::sleep_until(start + PERIOD * (round + 1)).await;
    }
}

impl Player {
    fn lost(&self) -> usize {
        self.posted.iter().filter(|number| !self.received.contains(number)).count()
    }

    fn duplicated(&self) -> usize {
        self.received.len() - self.received.iter().collect::<BTreeSet<_>>().len()
    }

    fn reordered(&self) -> usize {
        self.received.windows(2).filter(|pair| pair[0] > pair[1]).count()
    }
}

/// Returns the figures of the requests that began in a period.
fn latency(seen: &Observations, from: Instant, to: Instant) -> Result<Measured> {
    let mut requests = seen.requests.lock().clone();
    requests.retain(|(began, _)| (from..to).contains(began));
    let times: Vec<Duration> = requests.iter().filter_map(|(_, time)| *time).collect();
    ensure!(
        !times.is_empty(),
        "no request of the other sessions succeeded in a measured period; raise --others"
    );
    let (ops_per_s, errors) = (times.len() as f64 / (to - from).as_secs_f64(), requests.len() - times.len());
    Ok(Measured { ops_per_s, errors: errors as u64, ..report::percentiles(times) })
}

fn print(
    options: &Options,
    seen: &Observations,
    calm: Instant,
    killed: Instant,
    back: Instant,
) -> Result<()> {
    let sum =
        |figure: fn(&Player) -> usize| seen.players.iter().map(|one| figure(&one.lock())).sum::<usize>();
    let (before, during) = (latency(seen, calm, killed)?, latency(seen, killed, back)?);
    let (lost, duplicated, reordered) = (sum(Player::lost), sum(Player::duplicated), sum(Player::reordered));
    let resumed = sum(|player| usize::from(player.resumed_at.is_some() && !player.is_lost));
    let all_back_s = (back - killed).as_secs_f64();
    let limits = format!("2 providers on PostgreSQL, resumes_per_second {}", options.resumes_per_second);
    let row = |subject, measured| Row {
        bench: BENCH,
        subject,
        workload: WORKLOAD,
        measured,
        pinned: false,
        limits: &limits,
    };
    let second = |number| killed + Duration::from_secs(number);
    let p99_ms_by_second: Vec<_> = (0..all_back_s.ceil() as u64)
        .map(|number| latency(seen, second(number), second(number + 1)).ok())
        .map(|measured| measured.map(|it| (it.p99_us / 1e3).round() as u64))
        .collect();
    let figures = json!({
        "sessions": options.sessions, "resumed": resumed, "all_back_s": all_back_s,
        "pushes": sum(|player| player.posted.len()), "push_errors": seen.post_errors.load(Ordering::Relaxed),
        "lost": lost, "duplicated": duplicated, "reordered": reordered, "p99_ms_by_second": p99_ms_by_second,
    });
    report::row(&row("before", before), options.json);
    report::row_with(&row("during", during), &figures, options.json);
    report::ratio(BENCH, WORKLOAD, "before", &during, &before, options.json);
    let targets = [("all_back_s", all_back_s, 15.0), ("p99_ratio", during.p99_us / before.p99_us, 6.0)];
    for (figure, measured, target) in targets {
        report::target(BENCH, WORKLOAD, &Target { figure, least: false, measured, target }, options.json);
    }
    ensure!(resumed == options.sessions as usize, "only {resumed} of {} sessions resumed", options.sessions);
    ensure!(lost + duplicated + reordered == 0, "reliable pushes were lost, repeated or reordered");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delivery_faults_are_counted() {
        let player = Player { posted: vec![0, 1, 2, 3], received: vec![0, 3, 1, 1], ..Player::default() };
        assert_eq!((player.lost(), player.duplicated(), player.reordered()), (1, 1, 1));
    }
}
