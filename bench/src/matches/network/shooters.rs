//! The process with the players of one transport, one in each match. It can thus run in a namespace of its own.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::{Args, ValueEnum};
use client::arena::MatchClient;
use client::{Client, Options};
use linkstead::arena::Match;
use node::clock::unix_micros;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at};

use super::gallery::{Gallery, Outcome, Shot, TARGETS, Target};
use crate::cluster::POLL;

/// No multiple of a tick, so that the shots have every phase.
pub const SHOT_PERIOD: Duration = Duration::from_millis(107);

/// How a player reaches the linkd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Route {
    /// TLS over loopback.
    Direct,
    Tcp,
    Quic,
}

impl Route {
    pub fn name(self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::Tcp => "tcp",
            Self::Quic => "quic",
        }
    }

    pub fn account(self, number: u32) -> String {
        format!("{}-{number}", self.name())
    }
}

#[derive(Debug, Args)]
pub struct Plan {
    route: Route,
    addr: String,
    certificate: PathBuf,
    matches: u32,
    /// The start and end of the measurement, in microseconds since 1970.
    start_us: u64,
    end_us: u64,
}

/// The observations of one player.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Log {
    /// The tick of each state that became the newest, and its arrival in microseconds since 1970.
    pub arrivals: Vec<(u64, u64)>,
    pub reply_times: Vec<Duration>,
    pub hits: u32,
    pub hits_without_compensation: u32,
}

/// Returns the players' logs, in the order of their matches.
pub async fn run(plan: &Plan) -> Result<Vec<Log>> {
    futures_util::future::try_join_all((0..plan.matches).map(|number| play(plan, number))).await
}

async fn connect(plan: &Plan, number: u32) -> Result<Client> {
    let options = Options::new(&plan.addr, plan.route.account(number)).without_reconnect();
    let options = options.tls(&std::fs::read_to_string(&plan.certificate)?, "localhost")?;
    let wants_quic = plan.route == Route::Quic;
    let options = if wants_quic { options.quic()? } else { options };
    // After a lost handshake packet, TCP may win the race.
    let connect =
        async || Client::connect(options.clone()).await.ok().filter(|it| it.uses_quic() == wants_quic);
    POLL.try_until("a player is logged in", connect).await
}

async fn play(plan: &Plan, number: u32) -> Result<Log> {
    let client = Box::pin(connect(plan, number)).await?;
    let game = MatchClient::join_current(&client, Gallery::MODULE).await?;
    let mut log = Log::default();
    let mut shots = JoinSet::new();
    let mut schedule = interval_at(Instant::now() + SHOT_PERIOD * number / plan.matches, SHOT_PERIOD);
    while unix_micros() < plan.end_us {
        tokio::select! {
            biased;
            state = game.next_state() => log.arrivals.push((state.context("the match ended")?.tick, unix_micros())),
            due = schedule.tick() => {
                let Some(state) = game.state() else { continue };
                let target = shots.len() as u32 % TARGETS;
                let x = state.entity::<Target>(target).context("a target is missing")??.x;
                let reply = game.input_seen::<Outcome>(&Shot { target, x }, state.tick);
                let is_measured = unix_micros() >= plan.start_us;
                shots.spawn(async move {
                    let outcome = reply.await?.outcome.map_err(|code| anyhow!("a shot was rejected with {code}"))?;
                    anyhow::Ok(is_measured.then(|| (outcome, due.elapsed())))
                });
            }
        }
    }
    for shot in shots.join_all().await {
        let Some((outcome, time)) = shot? else { continue };
        log.reply_times.push(time);
        log.hits += u32::from(outcome.hit);
        log.hits_without_compensation += u32::from(outcome.hit_now);
    }
    Ok(log)
}
