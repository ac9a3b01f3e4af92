//! The players of one match. They always have inputs in flight and log every acknowledgement.
//!
//! Seats 0 and 1, and seats 2 and 3, stand facing each other and hit only when the test allows it. Seat 8 starts
//! between two walls; it walks over a crate and fires at a wall whenever it can. The other seats send nothing. The third
//! hit of seat 0 is the kill that ends the match.

use std::sync::Arc;
use std::time::Duration;

use client::Client;
use client::arena::MatchClient;
use linkstead::arena::Match;
use parking_lot::Mutex;
use skirmish::messages::input::Action;
use skirmish::messages::{Create, Direction, GetPurse, Input, Reply, TakeSeat};
use skirmish::{Lobby, Skirmish};
use tokio::task::JoinSet;
use wire::Rpc;

use super::checker::{self, Entry, Evidence};
use super::site::{POLL, Site};
use crate::process::PATIENCE;

const ACCOUNTS: [&str; 9] = ["ann", "bob", "cat", "dan", "eve", "fay", "gus", "hal", "ida"];
const WALKER: usize = 8;
const PLAYING: [usize; 5] = [0, 1, 2, 3, WALKER];

#[derive(Default)]
struct Shared {
    logs: [Vec<Entry>; ACCOUNTS.len()],
    hits_allowed: usize,
    is_ending: bool,
    /// The players that have their last reply and wait for the end.
    stopped: usize,
}

pub struct Players {
    pub id: u64,
    /// The connections and match clients of the idle seats.
    pub idlers: Vec<(Client, MatchClient)>,
    /// The time limit of each wait for inputs.
    pub patience: Duration,
    shared: Arc<Mutex<Shared>>,
    tasks: JoinSet<()>,
}

/// Repeats an idempotent request until the cluster serves it.
pub async fn request<Q, A>(client: &Client, rpc: Rpc<Q, A>, message: Q) -> A
where
    Q: prost::Message + Clone,
    A: prost::Message + Default,
{
    let attempt = async || {
        let reply = client.request(rpc, message.clone()).await;
        reply.inspect_err(|error| eprintln!("{}: {error}; retrying", rpc.name)).ok()
    };
    POLL.until(&format!("{} succeeds", rpc.name), attempt).await
}

impl Players {
    /// Returns when the first hit is acknowledged, so that its reward may still be on its way.
    pub async fn start(site: &Site) -> Self {
        let mut players = Self::seat(site).await;
        players.hit().await;
        players
    }

    /// Starts a match, and waits until it has a snapshot.
    pub async fn seat(site: &Site) -> Self {
        let (mut games, mut id) = (Vec::new(), 0);
        for account in ACCOUNTS {
            let client = site.cluster.login(account).await;
            if games.is_empty() {
                let create = Create { open_seats: 8, seconds: 600, ..Create::default() };
                id = request(&client, Lobby::CREATE, create).await.match_id;
            } else {
                request(&client, Lobby::TAKE_SEAT, TakeSeat { match_id: id }).await;
            }
            let game = MatchClient::join_current(&client, Skirmish::MODULE).await.unwrap();
            games.push((client, game));
        }
        let (mut idlers, shared, mut tasks) = (Vec::new(), Arc::default(), JoinSet::new());
        for (seat, (client, game)) in games.into_iter().enumerate() {
            match PLAYING.contains(&seat) {
                true => _ = tasks.spawn(play(seat, game, Arc::clone(&shared))),
                false => idlers.push((client, game)),
            }
        }
        let mut players = Self { id, idlers, patience: PATIENCE, shared, tasks };
        players.play_on().await;
        players
    }

    /// Allows each standing player one more hit, and waits for the first.
    pub async fn hit(&mut self) {
        let allowed = self.shared.lock().hits_allowed + 1;
        self.shared.lock().hits_allowed = allowed;
        self.wait("a player hits", |shared| shared.logs.iter().any(|log| hits(log) == allowed)).await;
    }

    /// Waits until each playing seat has 20 more acknowledgements.
    pub async fn play_on(&mut self) {
        let before = self.shared.lock().logs.each_ref().map(Vec::len);
        let has_played =
            |shared: &Shared| PLAYING.into_iter().all(|seat| shared.logs[seat].len() >= before[seat] + 20);
        self.wait("inputs are acknowledged", has_played).await;
    }

    async fn wait(&mut self, what: &str, holds: impl Fn(&Shared) -> bool) {
        let probe = async || {
            self.tasks.try_join_next().transpose().unwrap();
            holds(&self.shared.lock()).then_some(())
        };
        POLL.within(self.patience).until(what, probe).await;
    }

    /// Plays to the end and checks the match. It must have had at least this many owners.
    pub async fn finish(mut self, site: &Site, owners: u64) -> Vec<Evidence> {
        self.shared.lock().hits_allowed = 2;
        self.wait("all have hit twice", |shared| shared.logs[..4].iter().all(|log| hits(log) == 2)).await;
        self.play_on().await;
        self.shared.lock().is_ending = true;
        tokio::time::timeout(PATIENCE, self.tasks.join_all()).await.expect("the match did not end");
        let settled =
            async || Some(site.show(self.id)).filter(|shown| shown["allocation"]["settled"] == true);
        let result = POLL.until("the match is settled", settled).await["result"].take();
        assert!(result["aborted"].is_null() && result["epoch"].as_u64() >= Some(owners), "{result}");
        let replayed = site.json(&["match", "replay", &self.id.to_string()]);
        assert!(replayed["from_tick"] == 0 && replayed["to_tick"] == result["tick"], "{replayed} {result}");

        let (logs, mut evidence) = (std::mem::take(&mut self.shared.lock().logs), Vec::new());
        for (seat, (account, log)) in ACCOUNTS.into_iter().zip(logs).enumerate() {
            let stored = &result["players"][seat];
            assert_eq!(stored["account"], account);
            let purse = request(&site.cluster.login(account).await, Lobby::PURSE, GetPurse {}).await;
            let (account, processed) = (account.to_owned(), stored["processed"].as_u64().unwrap());
            evidence.push(Evidence { account, log, processed, coins: purse.coins, wins: purse.wins });
        }
        assert_eq!(checker::check(&evidence), Ok(()));
        evidence
    }
}

fn hits(log: &[Entry]) -> usize {
    log.iter().filter(|entry| entry.hit).count()
}

/// Returns the inputs to send together, or `None` if the player has stopped.
fn next_inputs(seat: usize, shared: &Shared) -> Option<Vec<Input>> {
    let (log, still) = (&shared.logs[seat], Input::walk(Direction::Still));
    let shot = Input::shoot(if matches!(seat, 1 | 2) { -1 } else { 1 }, 0);
    match seat {
        // The kill waits for the others' last replies, because an input that meets the end gets none.
        0 if shared.stopped >= PLAYING.len() - 1 => (hits(log) < 3).then(|| vec![shot]),
        1.. if shared.is_ending => None,
        WALKER => {
            let is_right = (log.len() / 40).is_multiple_of(2);
            Some(vec![shot, Input::walk(if is_right { Direction::Right } else { Direction::Left })])
        }
        _ if hits(log) < shared.hits_allowed => Some(vec![shot, still]),
        _ => Some(vec![still, still]),
    }
}

async fn play(seat: usize, game: MatchClient, shared: Arc<Mutex<Shared>>) {
    loop {
        let Some(inputs) = next_inputs(seat, &shared.lock()) else { break };
        let pending: Vec<_> = inputs.iter().map(|input| game.input::<Reply>(input)).collect();
        for (input, reply) in inputs.iter().zip(pending) {
            let reply = reply.await.unwrap_or_else(|error| panic!("seat {seat}: {error}"));
            assert!(!reply.predicted);
            let Reply { ammunition: bullets, crates, hit, kill } = reply.outcome.unwrap_or_default();
            let (sequence, tick, epoch) = (reply.sequence, reply.tick, reply.epoch);
            let (is_shot, code) =
                (matches!(input.action, Some(Action::Shoot(_))), reply.outcome.err().unwrap_or(0));
            let entry = Entry { sequence, tick, epoch, is_shot, code, bullets, crates, hit, kill };
            shared.lock().logs[seat].push(entry);
        }
    }
    shared.lock().stopped += 1;
    game.ended().await.unwrap();
}
