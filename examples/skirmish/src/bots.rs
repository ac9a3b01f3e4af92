//! Load-test bots. Each queues, plays, and checks every reply and its purse against its own count.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use linkstead::ErrorCode;
use linkstead::arena::{Match, Refusal};
use linkstead::client::Error;
use linkstead::client::arena::{MatchClient, MatchError, MatchState};
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::requests::GameCode;
use linkstead::tokio::sync::Mutex;
use linkstead::tokio::time::timeout;
use prost::Message;

use crate::entities::{AMMUNITION, CRATE, MOTION, NAME, SCORE};
use crate::map::{Point, SPAWNS};
use crate::messages::entity::Kind;
use crate::messages::input::Action;
use crate::messages::{Cancel, Create, Enqueue, Entity, GetPurse, Input, Reply, Summary};
use crate::rules::{CRATE_BULLETS, HIT_COINS, KILL_COINS};
use crate::tactics::Situation;
use crate::{Lobby, Skirmish};

/// Retries of a request that the cluster rejects temporarily.
const RETRIES_MAX: u32 = 100;
/// A bot that has queued this long plays against computers instead.
const QUEUE_WAIT: Duration = Duration::from_secs(4);
/// With the wait for the reply, this gives about five inputs a second.
const INPUT_PAUSE: Range<Duration> = Duration::from_millis(125)..Duration::from_millis(225);
/// A purse must be right after this many polls, which take about 15 s.
const POLLS_MAX: u32 = 100;
const POLL_PAUSE: Range<Duration> = Duration::from_millis(100)..Duration::from_millis(200);

/// The scenario for [`linkstead::client::bots::run`].
pub fn bots() -> impl Scenario {
    Contender::default()
}

/// Picks a bot's next input from its latest state and a random number: it hunts, shoots and fetches bullets.
pub fn next_input(state: Option<&MatchState>, seat: u32, random: u64) -> Input {
    let mut situation = Situation { position: SPAWNS[0], ammunition: 0, enemies: vec![], crates: vec![] };
    let Some(state) = state else { return situation.choose(random) };
    let (own, mut is_alive) = (MOTION + seat, false);
    for id in (AMMUNITION..=AMMUNITION).chain(CRATE..NAME).chain(MOTION..SCORE) {
        match state.entity::<Entity>(id).and_then(|entity| entity.ok()?.kind) {
            Some(Kind::Ammunition(bullets)) => situation.ammunition = bullets,
            Some(Kind::AmmunitionCrate(it)) => situation.crates.push(Point(it.x, it.y)),
            Some(Kind::Motion(it)) if id == own => {
                (situation.position, is_alive) = (it.at(state.tick as u32), true)
            }
            Some(Kind::Motion(it)) => situation.enemies.push(it.at(state.tick as u32)),
            _ => {}
        }
    }
    if !is_alive {
        situation.enemies.clear();
    }
    situation.choose(random)
}

#[derive(Default)]
struct Contender {
    /// The accounts with a round that failed or has an unknown reward. Its match may still pay coins that the bot has not counted.
    interrupted: Mutex<BTreeSet<String>>,
}

impl Scenario for Contender {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let was_interrupted = self.interrupted.lock().await.contains(bot.account());
        let played = Self::round(bot, was_interrupted).await;
        if !matches!(played, Ok(true)) {
            self.interrupted.lock().await.insert(bot.account().to_owned());
        }
        played.map(drop)
    }
}

impl Contender {
    /// Plays one match, and leaves it if the run ends first. Returns false if its reward is unknown.
    async fn round(bot: &mut Bot, may_get_more: bool) -> Result<bool, Failure> {
        let before = bot.request_with_retry(Lobby::PURSE, GetPurse {}, RETRIES_MAX).await?.coins;
        let Some(game) = find_match(bot).await? else { return Ok(true) };
        let Some(earned) = play(bot, &game).await? else { return Ok(false) };

        let expected = before + u64::from(earned);
        let mut coins = before;
        for _ in 0..POLLS_MAX {
            coins = bot.request_with_retry(Lobby::PURSE, GetPurse {}, RETRIES_MAX).await?.coins;
            if coins >= expected {
                break;
            }
            bot.think_for(POLL_PAUSE).await;
        }
        let id = game.match_id();
        let is_paid = coins == expected || (may_get_more && coins > expected);
        bot.check(is_paid, format!("after match {id} the purse has {coins} coins, not {expected}"))?;
        Ok(true)
    }
}

/// Returns `None` after giving up a seat of an earlier run, whose coins the bot has not counted.
async fn find_match(bot: &mut Bot) -> Result<Option<MatchClient>, Failure> {
    let client = bot.client();
    let join = || MatchClient::join_current(&client, Skirmish::MODULE);
    match bot.request_with_retry(Lobby::ENQUEUE, Enqueue {}, RETRIES_MAX).await {
        Err(Failure::Request { error, .. }) if error.is(Refusal::PlayerBusy) => {
            if let Ok(Ok(game)) = timeout(QUEUE_WAIT, join()).await {
                game.leave().await.map_err(failed)?;
            }
            bot.think_for(POLL_PAUSE).await;
            return bot.request_with_retry(Lobby::CANCEL, Cancel {}, RETRIES_MAX).await.map(|_| None);
        }
        queued => queued?,
    }
    let waiting = timeout(QUEUE_WAIT, MatchClient::ticket(&client, Skirmish::MODULE, 0));
    if bot.timed("Match.queue", waiting).await.is_err()
        && bot.request_with_retry(Lobby::CANCEL, Cancel {}, RETRIES_MAX).await?.match_id == 0
    {
        // The bot's random numbers repeat in every run, and a request number must not.
        let request = linkstead::random_number();
        let practice = Create { request, computers: 3, ..Create::default() };
        bot.request_with_retry(Lobby::CREATE, practice, RETRIES_MAX).await?;
    }
    match bot.timed("Match.join", join()).await {
        Ok(game) => Ok(Some(game)),
        // The match's host has died during the start, or its clock is ahead.
        Err(MatchError::Refused(refusal @ (Refusal::NoMatch | Refusal::Ended | Refusal::TicketExpired))) => {
            let GameCode { code, name, .. } = refusal.describe();
            Err(Failure::Request { step: "Match.join", error: Error::Refused { code: code.into(), name } })
        }
        Err(error) => Err(failed(error)),
    }
}

/// Returns the coins that the match must pay. In the mode `results_only`, they are known only from its summary.
async fn play(bot: &mut Bot, game: &MatchClient) -> Result<Option<u32>, Failure> {
    let seat = game.seat().unwrap_or_default();
    let (mut coins, mut last) = (0, None::<Reply>);
    let mut is_durable = false;
    while !bot.is_over() {
        let input = next_input(game.state().as_deref(), seat, bot.random.number());
        let reply = bot.timed("Match.input", game.input::<Reply>(&input)).await;
        is_durable |= reply.as_ref().is_ok_and(|reply| !reply.predicted);
        match reply.map(|reply| reply.outcome) {
            Ok(Ok(reply)) => {
                let fired = u32::from(matches!(input.action, Some(Action::Shoot(_))));
                let adds_up = last.is_none_or(|last| {
                    reply.ammunition + fired + last.crates * CRATE_BULLETS
                        == last.ammunition + reply.crates * CRATE_BULLETS
                });
                bot.check(adds_up, format!("{input:?} after {last:?} got {reply:?}"))?;
                coins += u32::from(reply.hit) * HIT_COINS + u32::from(reply.kill) * KILL_COINS;
                last = Some(reply);
            }
            // The rules rejected it, for example because the fighter had just died.
            Ok(Err(_)) => {}
            Err(MatchError::Ended { .. }) => break,
            Err(error) => return Err(failed(error)),
        }
        bot.think_for(INPUT_PAUSE).await;
    }
    game.leave().await.map_err(failed)?;
    let result = match game.ended().await {
        Err(MatchError::Left) => return Ok(is_durable.then_some(coins)),
        result => result.map_err(failed)?,
    };
    if !is_durable && result.aborted == "host_lost" {
        return Ok(None);
    }
    bot.check(
        result.aborted.is_empty(),
        format!("match {} was aborted: {}", result.match_id, result.aborted),
    )?;
    let summary = Summary::decode(result.summary).map_err(|error| Failure::Check(error.to_string()))?;
    let paid = summary.standings.iter().find(|it| it.seat == seat).map_or(0, |it| it.coins);
    bot.check(paid >= coins, format!("the replies earned {coins} coins, but the summary has {paid}"))?;
    Ok(Some(paid))
}

/// Separates an outage from a wrong result, which alone fails a simulation.
fn failed(error: MatchError) -> Failure {
    match error {
        MatchError::Client(error) => Failure::Request { step: "Match", error },
        MatchError::Unreachable { after, .. } => {
            Failure::Request { step: "Match", error: Error::Timeout(after) }
        }
        error => Failure::Check(format!("failed to play a match: {error}")),
    }
}
