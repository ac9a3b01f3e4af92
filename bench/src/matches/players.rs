//! The load. Each player has a connection and a `MatchClient`, and chooses its inputs as skirmish's bots do.
//! Inputs are sent on schedule, whether or not the earlier ones are acknowledged.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use base::Retry;
use linkstead::arena::{Match, Refusal};
use linkstead::client::arena::{InputReply, MatchClient, MatchError, PendingInput};
use linkstead::client::bots::Random;
use linkstead::client::{Client, Options};
use parking_lot::Mutex;
use prost::Message;
use skirmish::messages::input::Action;
use skirmish::messages::{Create, Reply, TakeSeat};
use skirmish::{Lobby, Skirmish, rules};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at, sleep, timeout};
use tokio_util::sync::CancellationToken;
use wire::Rpc;

use super::audit::Score;
use super::deltas::Sizes;
use crate::runtime::Background;

pub const SEATS: u32 = 10;
pub const INPUT_PERIOD: Duration = Duration::from_millis(200);
/// Matches that are created and joined at once.
const STARTS_MAX: usize = 16;
/// The longest wait for a request with its retries, for a join, and for the last replies.
const WAIT_MAX: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The measurement that a player takes of each state. Its `MatchClient` applies every state in any case.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Watch {
    Nothing,
    Arrivals,
    Sizes,
}

pub struct Player {
    pub client: Client,
    pub game: MatchClient,
    pub log: Mutex<Log>,
}

/// The observations of one player.
#[derive(Default)]
pub struct Log {
    /// For each acknowledged input, when it was due and when its reply arrived.
    pub inputs: Vec<Range<Instant>>,
    /// For each input, the time from when it was due until it was sent: the load generator's own queue.
    pub send_delays: Vec<Duration>,
    /// The sum of the replies.
    pub score: Score,
    /// The arrival and the epoch of each state.
    pub arrivals: Vec<(Instant, u64)>,
    pub sizes: Sizes,
    /// The number of errors by text.
    pub failures: BTreeMap<String, u64>,
}

/// The reaction to a host that takes no new match.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Refused {
    Retry,
    GiveUp,
}

/// Dropping it stops the players.
pub struct Players {
    pub all: Vec<Arc<Player>>,
    addr: String,
    watch: Watch,
    /// The matches requested so far, including the refused ones.
    offered: u32,
    tasks: JoinSet<()>,
    stop: CancellationToken,
    /// Overloaded players must not delay the operator's calls.
    runtime: Background,
}

impl Players {
    pub fn new(addr: String, watch: Watch) -> Result<Self> {
        // The other half of the cores is for the servers.
        let runtime = Background::start(std::thread::available_parallelism()?.get().div_ceil(2))?;
        let stop = CancellationToken::new();
        Ok(Self { all: Vec::new(), addr, watch, offered: 0, tasks: JoinSet::new(), stop, runtime })
    }

    pub fn matches(&self) -> u32 {
        self.all.len() as u32 / SEATS
    }

    /// Creates and joins further matches, and then starts to play them.
    pub async fn add(&mut self, matches: u32, refused: Refused) -> Result<()> {
        let mut pending = JoinSet::new();
        let mut added = Vec::new();
        for number in self.offered..self.offered + matches {
            if pending.len() == STARTS_MAX
                && let Some(done) = pending.join_next().await
            {
                added.extend(done??);
            }
            pending.spawn_on(fill_match(self.addr.clone(), number, refused), &self.runtime.handle);
        }
        while let Some(done) = pending.join_next().await {
            added.extend(done??);
        }
        self.offered += matches;
        let admitted = added.len() as u32 / SEATS;
        let now = Instant::now();
        for (rank, player) in (0..).zip(added) {
            // The phases are even within each match, and over all matches.
            let phase = INPUT_PERIOD * (rank % SEATS * admitted + rank / SEATS) / (SEATS * admitted);
            let random = Random::new(1, self.all.len() as u64);
            let playing = play(player.clone(), random, now + phase, self.watch, self.stop.child_token());
            self.tasks.spawn_on(playing, &self.runtime.handle);
            self.all.push(player);
        }
        Ok(())
    }

    /// Waits for the last replies and gives up the seats, which finishes the matches.
    pub async fn leave(&mut self) {
        self.stop.cancel();
        std::mem::take(&mut self.tasks).join_all().await;
    }
}

/// Returns the latency of the acknowledged inputs that were due in a period.
pub fn reply_times(players: &[Arc<Player>], period: &Range<Instant>) -> Vec<Duration> {
    let mut times = Vec::new();
    for player in players {
        let log = player.log.lock();
        times.extend(log.inputs.iter().filter(|it| period.contains(&it.start)).map(|it| it.end - it.start));
    }
    times
}

/// Creates a custom match of the greatest length, and joins it with all of its players. A refused match has none.
async fn fill_match(addr: String, number: u32, refused: Refused) -> Result<Vec<Arc<Player>>> {
    let (mut players, mut match_id) = (Vec::new(), 0);
    for seat in 0..SEATS {
        let mut options =
            Options::new(&addr, format!("player-{}", number * SEATS + seat)).without_reconnect();
        options.events_max = 0;
        let client = Client::connect(options).await.context("failed to log in")?;
        if seat == 0 {
            let create = Create { open_seats: SEATS - 1, seconds: rules::SECONDS_MAX, ..Create::default() };
            match_id = match client.request(Lobby::CREATE, create.clone()).await {
                Ok(created) => created.match_id,
                Err(error) if refused == Refused::GiveUp && error.is(Refusal::NoCapacity) => break,
                Err(_) => request(&client, Lobby::CREATE, create).await?.match_id,
            };
        } else {
            request(&client, Lobby::TAKE_SEAT, TakeSeat { match_id }).await?;
        }
        let joined = timeout(WAIT_MAX, MatchClient::join_current(&client, Skirmish::MODULE)).await;
        let game = joined.context("timed out joining a match")?.context("failed to join a match")?;
        players.push(Arc::new(Player { client, game, log: Mutex::default() }));
    }
    Ok(players)
}

/// Sends an idempotent request, and retries it after temporary errors.
pub async fn request<Q, A>(client: &Client, rpc: Rpc<Q, A>, request: Q) -> Result<A>
where
    Q: Message + Clone,
    A: Message + Default,
{
    let began = Instant::now();
    loop {
        match client.request(rpc, request.clone()).await {
            // A host that is briefly slow takes no new matches.
            Err(error)
                if began.elapsed() < WAIT_MAX
                    && (error.retry() != Retry::Never || error.is(Refusal::NoCapacity)) =>
            {
                sleep(RETRY_DELAY).await;
            }
            reply => return reply.with_context(|| format!("failed to request {}", rpc.name)),
        }
    }
}

/// An input without a reply.
struct Sent {
    due: Instant,
    is_shot: bool,
    reply: PendingInput<Reply>,
}

async fn play(
    player: Arc<Player>,
    mut random: Random,
    first: Instant,
    watch: Watch,
    stop: CancellationToken,
) {
    let Player { game, log, .. } = &*player;
    let mut schedule = interval_at(first, INPUT_PERIOD);
    let (mut pending, mut stopped) = (VecDeque::new(), std::pin::pin!(stop.cancelled()));
    let (mut is_watching, seat) = (watch != Watch::Nothing, game.seat().unwrap_or_default());
    loop {
        tokio::select! {
            biased;
            Some((sent, reply)) = next_reply(&mut pending), if !pending.is_empty() => log.lock().reply(&sent, reply),
            state = game.next_state(), if is_watching => match state {
                Some(state) if watch == Watch::Sizes => log.lock().sizes.add(game, &state),
                Some(state) => log.lock().arrivals.push((Instant::now(), state.epoch)),
                None => is_watching = false,
            },
            () = &mut stopped => break,
            due = schedule.tick() => {
                let input = skirmish::bots::next_input(game.state().as_deref(), seat, random.number());
                let is_shot = matches!(input.action, Some(Action::Shoot(_)));
                log.lock().send_delays.push(due.elapsed());
                pending.push_back(Sent { due, is_shot, reply: game.input(&input) });
            }
        }
    }
    let leaving = async {
        while let Some((sent, reply)) = next_reply(&mut pending).await {
            log.lock().reply(&sent, reply);
        }
        game.leave().await
    };
    match timeout(WAIT_MAX, leaving).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => log.lock().fail(format_args!("failed to leave: {error}")),
        Err(_) => log.lock().fail("timed out waiting for the last replies"),
    }
}

type Replied = Result<InputReply<Reply>, MatchError>;

/// Waits for the reply to the oldest input, because a match applies them in order. Cancel-safe.
async fn next_reply(pending: &mut VecDeque<Sent>) -> Option<(Sent, Replied)> {
    let reply = (&mut pending.front_mut()?.reply).await;
    Some((pending.pop_front()?, reply))
}

impl Log {
    fn reply(&mut self, sent: &Sent, reply: Replied) {
        match reply {
            Ok(reply) => {
                self.inputs.push(sent.due..Instant::now());
                self.score.add(sent.is_shot, reply.outcome.ok());
            }
            Err(error) => self.fail(error),
        }
    }

    pub fn fail(&mut self, error: impl Display) {
        *self.failures.entry(error.to_string()).or_default() += 1;
    }
}
