//! Module `Lobby`: the public queue, custom matches, purses and the top list. A request seats only its caller.

use std::time::Duration;

use linkstead::arena::{self, Arena, Dequeued, MatchRequest, Party, Queue};
use linkstead::crates::base::hash;
use linkstead::gm::GmCall;
use linkstead::prelude::*;

use crate::codes::Refusal;
use crate::messages::{
    Balance, Cancel, Cancelled, Create, Created, Enqueue, GetHost, GetPurse, GetTop, Host, MatchSetup,
    Seated, TakeSeat, TopList,
};
use crate::rewards::{Purse, Wins};
use crate::rules::{self, FIGHTERS_MAX, Skirmish};
use crate::settings::Settings;

const QUEUE: &str = "public";
/// A player's rating is its number of wins, up to this.
const RATING_MAX: u32 = 100;
/// Longer than any match.
const INVITATION_RETENTION: Duration = Duration::from_secs(24 * 3_600);

/// The accounts that may take the seats of a custom match, keyed by match id. Without any, every account may.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "invitation", id = 304, key = u64, durability = "sync")]
struct Invitation {
    #[prost(string, repeated, tag = "1")]
    accounts: Vec<String>,
}

pub struct Lobby {
    arena: Arena<Skirmish>,
    defaults: MatchSetup,
    invitations: Table<u64, Invitation>,
    purses: Table<String, Purse>,
    wins: Wins,
}

/// Returns the public queue. It accepts a spread of 10 wins at first, and any spread after 9 s.
pub(crate) fn queue(setup: &Setup) -> Result<Queue<Skirmish>> {
    let settings = setup.settings::<Settings>()?;
    let queue = Queue::new(QUEUE, 2..=FIGHTERS_MAX, &settings.match_setup()?);
    Ok(queue.fill_wait(settings.fill_wait.0).rating_window(10..=RATING_MAX, 10).public())
}

impl Lobby {
    /// Opens the tables.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened or a setting is invalid.
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            arena: setup.arena()?,
            defaults: setup.settings::<Settings>()?.match_setup()?,
            invitations: setup.table()?,
            purses: setup.table()?,
            wins: Wins::open(setup)?,
        })
    }
}

#[module(id = 31, choice = "hash_account", movable, errors(Refusal, arena::Refusal))]
impl Lobby {
    /// Enters the public queue, for as long as the player stays connected.
    #[handler]
    async fn enqueue(&self, tx: &mut Tx, _request: Enqueue) -> Result<()> {
        let account = caller(tx);
        let rating = self.wins.of(tx, &account)?.min(RATING_MAX.into()) as i32;
        let party = Party::new([&account]).rating(rating).while_connected(&account, tx.link());
        Ok(self.arena.enqueue(tx, QUEUE, &party)?)
    }

    /// Leaves the queue, unless the account is already matched.
    #[handler]
    async fn cancel(&self, tx: &mut Tx, _request: Cancel) -> Result<Cancelled> {
        let account = caller(tx);
        Ok(match self.arena.dequeue(tx, &account)? {
            Dequeued::Matched(match_id) => Cancelled { match_id },
            _ => Cancelled::default(),
        })
    }

    /// Creates a custom match, which any account may watch.
    #[handler]
    async fn create(&self, tx: &mut Tx, request: Create) -> Result<Created> {
        let Create { request, invited, open_seats, computers, seconds } = request;
        let seconds = if seconds == 0 { self.defaults.seconds } else { seconds };
        let setup = MatchSetup { seconds, computers, ..self.defaults };
        let others = invited.len() + open_seats as usize;
        let is_valid = invited.iter().all(|name| open_seats == 0 && Account::new(name).is_ok());
        if !is_valid || !rules::is_playable(&setup, 1 + others) {
            return Err(Refusal::BadMatch.into());
        }
        // The account in the id keeps players from using up each other's request numbers. An id has at most
        // 128 bytes, hence the hash.
        let account = caller(tx);
        let id = format!("{:x}:{request}", hash::wide(account.as_bytes()));
        let wanted = MatchRequest::new(id, &setup).player(account);
        let match_id = self.arena.allocate(tx, &wanted.open_seats(others as u32).public())?.id;
        match self.invitations.get(tx, &match_id)? {
            Some(first) if first.accounts != invited => return Err(arena::Refusal::RequestConflict.into()),
            Some(_) => {}
            None => {
                self.invitations.put(tx, &match_id, Invitation { accounts: invited })?;
                self.invitations.remove_later(tx, &match_id, INVITATION_RETENTION)?;
            }
        }
        Ok(Created { match_id })
    }

    /// Takes an open seat of a custom match.
    #[handler]
    async fn take_seat(&self, tx: &mut Tx, request: TakeSeat) -> Result<Seated> {
        let account = caller(tx);
        let invitation = self.invitations.get(tx, &request.match_id)?.ok_or(arena::Refusal::NoMatch)?;
        if !invitation.accounts.is_empty() && !invitation.accounts.contains(&account) {
            return Err(Refusal::NotInvited.into());
        }
        Ok(Seated { seat: self.arena.reserve_seat(tx, request.match_id, &account)? })
    }

    /// Returns the provider that hosts a match.
    #[handler(level = "sheddable")]
    async fn host(&self, tx: &mut Tx, request: GetHost) -> Result<Host> {
        let allocation = self.arena.allocation(tx, request.match_id)?.ok_or(arena::Refusal::NoMatch)?;
        Ok(Host { node: allocation.host })
    }

    /// Returns the account's coins and wins.
    #[handler]
    async fn purse(&self, tx: &mut Tx, _request: GetPurse) -> Result<Balance> {
        let account = caller(tx);
        let coins = self.purses.get(tx, &account)?.map_or(0, |purse| purse.coins);
        Ok(Balance { coins, wins: self.wins.of(tx, &account)? })
    }

    /// Returns the accounts with the most wins.
    #[handler(level = "sheddable")]
    async fn top(&self, _cx: &Cx, request: GetTop) -> Result<TopList> {
        Ok(TopList { rows: self.wins.top(request.count as usize).await? })
    }

    /// Rebuilds the leaderboard from the stored results, and returns their number. It is incomplete until the task
    /// succeeds.
    #[gm_function(id = "wins.rebuild", risk = "write", task, retries = 2, timeout = "1h")]
    async fn rebuild(&self, _cx: &Cx, call: &GmCall) -> Result<usize> {
        self.wins.rebuild(|results| call.progress(results as u64, 0, "results counted")).await
    }
}

fn caller(tx: &Tx) -> String {
    tx.account().as_str().to_owned()
}
