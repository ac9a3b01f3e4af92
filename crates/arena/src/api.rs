//! The operations on one match type that a game's modules use.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use prost::Message;
use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::{INPUT_BYTES_MAX, Ticket};

use crate::allocation::request::{Allocation, MatchRequest, check_names};
use crate::allocation::seats::Standing;
use crate::error::Error;
use crate::game::Match;
use crate::hooks::Outcome;
use crate::host::Host;
use crate::matchmaking::{Dequeued, Lobby, LobbyDetails, Party, QueueStatus};
use crate::recording::Recording;
use crate::shared::Shared;

/// The most results of one page.
const RESULTS_MAX: usize = 1_000;

/// Allocates the matches of type `M` and reads their results. Cheap to clone; get it from `Setup::arena`.
///
/// The methods with a `tx` commit with the caller's transaction, such as together with an entry fee. A
/// [refusal](Error::Refused) changes nothing. Propagate any other error with `?`.
pub struct Arena<M> {
    shared: Arc<Shared>,
    game: PhantomData<fn(M)>,
}

impl<M> Clone for Arena<M> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone(), game: PhantomData }
    }
}

impl Host {
    /// Returns the handle for the game's modules, if `M` is this host's match type.
    pub fn arena<M: Match>(&self) -> Option<Arena<M>> {
        let game = self.game();
        (game.module == M::MODULE && game.name == M::NAME && !game.is_zone())
            .then(|| Arena::new(self.0.clone()))
    }

    /// Returns the handle of a type that was [declared at run time](crate::host::MatchType::declared_as).
    #[doc(hidden)]
    pub fn raw_arena<M: Match>(&self) -> Arena<M> {
        Arena::new(self.0.clone())
    }

    /// Like [`Arena::dequeue`], for a caller that does not know the match type.
    pub fn dequeue(&self, tx: &mut Tx, account: &str) -> Result<Dequeued, Error> {
        self.0.allocator.dequeue(tx, account)
    }

    /// Makes an account lose its seats if it cannot return for longer than a match
    /// may last. A shorter absence undoes that for the matches that have not been loaded since.
    pub fn expel(&self, tx: &mut Tx, account: &str, absence: Duration) -> Result<(), Error> {
        if self.game().is_zone() {
            return Ok(());
        }
        let standing = if absence >= self.0.allocator.limits().game.duration_max {
            Standing::Banned
        } else {
            Standing::Welcome
        };
        self.0.allocator.set_standing(tx, account, standing)
    }

    /// Makes an erased account lose its seats, which no later call undoes.
    pub fn expel_erased(&self, tx: &mut Tx, account: &str) -> Result<(), Error> {
        if self.game().is_zone() {
            return Ok(());
        }
        self.0.allocator.set_standing(tx, account, Standing::Erased)
    }

    /// Like [`Arena::current`], for a caller that does not know the match type.
    pub fn current(&self, tx: &mut Tx, account: &str) -> Result<Option<u64>, Error> {
        let id = match self.game().is_zone() {
            true => self.0.zones()?.location(tx, account)?.match_id,
            false => self.0.allocator.player(tx, account)?.match_id,
        };
        Ok(Some(id).filter(|id| *id != 0))
    }
}

impl<M: Match> Arena<M> {
    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, game: PhantomData }
    }

    /// Reserves a host's capacity and the players' seats. The host starts the match after the commit. A repeated
    /// request returns the same allocation in its current state.
    ///
    /// # Errors
    ///
    /// `NO_CAPACITY`, `PLAYER_BUSY`, `ENTRY_REFUSED`, `REQUEST_CONFLICT` or `REQUEST_INVALID`.
    pub fn allocate(&self, tx: &mut Tx, request: &MatchRequest<M>) -> Result<Allocation, Error> {
        let shared = &self.shared;
        shared.allocator.allocate(
            tx,
            &request.erased,
            (&shared.allocator.limits().config, &shared.placeable_hosts()),
        )
    }

    /// Returns an allocation, or `None` if there is none or its retention has passed.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn allocation(&self, tx: &mut Tx, id: u64) -> Result<Option<Allocation>, Error> {
        Ok(self.shared.allocator.get(tx, id)?.map(|record| record.describe(id)))
    }

    /// Starts the next generation of an allocation whose `generation` has failed, preferably on another host.
    /// Otherwise it returns the allocation unchanged, so a repeated call starts nothing more.
    ///
    /// # Errors
    ///
    /// `NO_MATCH`, `NO_CAPACITY` or `PLAYER_BUSY`.
    pub fn reallocate(&self, tx: &mut Tx, id: u64, generation: u64) -> Result<Allocation, Error> {
        self.shared.allocator.reallocate(tx, (id, generation), &self.shared.placeable_hosts())
    }

    /// Cancels an allocation. Before Ready, the match never starts. After Ready it drains: the game's
    /// [`cancelled`](Match::cancelled) runs, and the match ends with a result as usual.
    ///
    /// # Errors
    ///
    /// `NO_MATCH`.
    pub fn cancel(&self, tx: &mut Tx, id: u64) -> Result<Allocation, Error> {
        self.shared.allocator.cancel(tx, id)
    }

    /// Gives an open seat to an account, or returns the seat that it already has.
    ///
    /// # Errors
    ///
    /// `MATCH_FULL`, `PLAYER_BUSY`, `NO_MATCH`, `ENDED`, or `SESSION_CLOSED` if the account has left this match.
    pub fn reserve_seat(&self, tx: &mut Tx, id: u64, account: &str) -> Result<u32, Error> {
        self.shared.allocator.reserve_seat(tx, id, account)
    }

    /// Returns the match in which an account has a seat, or the newest of [several](Self::open_matches).
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn current(&self, tx: &mut Tx, account: &str) -> Result<Option<u64>, Error> {
        Ok(Some(self.shared.allocator.player(tx, account)?.match_id).filter(|id| *id != 0))
    }

    /// Returns all matches in which an account has a seat, oldest first. It loads no match.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn open_matches(&self, tx: &mut Tx, account: &str) -> Result<Vec<Allocation>, Error> {
        let allocator = &self.shared.allocator;
        let keys: Vec<_> =
            allocator.player(tx, account)?.matches().map(|id| (allocator.module, id)).collect();
        allocator.tables.allocations.prefetch(tx, &keys)?;
        keys.iter().filter_map(|(_, id)| self.allocation(tx, *id).transpose()).collect()
    }

    /// Returns the number under which an account's party waits in a queue. Each entry into a queue has a new one.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn queued(&self, tx: &mut Tx, account: &str) -> Result<Option<u64>, Error> {
        Ok(Some(self.shared.allocator.player(tx, account)?.party).filter(|id| *id != 0))
    }

    /// Issues a ticket for the account's seat, or else for watching, even a match that is not public. Clients get the
    /// tickets for their own seats without the game's help.
    ///
    /// # Errors
    ///
    /// `STARTING`, `ENDED` or `NO_MATCH`.
    pub fn ticket(&self, tx: &mut Tx, id: u64, account: &str) -> Result<Ticket, Error> {
        self.shared.ticket(tx, (id, account), true)
    }

    /// Adds a party to a queue. Repeating that while it waits changes nothing. The caller must have the consent of
    /// its members.
    ///
    /// # Errors
    ///
    /// `PLAYER_BUSY` or `REQUEST_INVALID`.
    pub fn enqueue(&self, tx: &mut Tx, queue: &str, party: &Party) -> Result<(), Error> {
        self.shared.allocator.enqueue(tx, self.shared.hooks()?.queue(queue)?, party.0.clone()).map(drop)
    }

    /// Returns an account's place in a queue or lobby.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn queue_status(&self, tx: &mut Tx, account: &str) -> Result<Option<QueueStatus>, Error> {
        self.shared.allocator.queue_status(tx, account)
    }

    /// Accepts the match that a queue [has formed](crate::Queue::accept_within). [`dequeue`](Self::dequeue) declines it.
    ///
    /// # Errors
    ///
    /// `NO_MATCH` if none waits for this account.
    pub fn accept(&self, tx: &mut Tx, account: &str) -> Result<(), Error> {
        self.shared.allocator.accept(tx, account)
    }

    /// Opens a private lobby with the sizes, teams and setup of a queue, and returns its join code. The first account
    /// of its oldest party leads it. A party leaves by [`dequeue`](Self::dequeue), or after the queue's `wait_max`.
    ///
    /// # Errors
    ///
    /// `PLAYER_BUSY` or `REQUEST_INVALID`.
    pub fn open_lobby(&self, tx: &mut Tx, queue: &str, party: &Party) -> Result<String, Error> {
        tx.nested(|tx| self.shared.allocator.open_lobby(tx, self.shared.hooks()?.queue(queue)?, &party.0))
    }

    /// Adds a party to a lobby, or to its match if the queue allows [late joins](crate::Queue::late_joins). Letter
    /// case, spaces and hyphens in the code do not matter. After a match, its players return to their lobby in this way.
    ///
    /// # Errors
    ///
    /// `NO_LOBBY`, `MATCH_FULL`, `PLAYER_BUSY` or `REQUEST_INVALID`.
    pub fn join_lobby(&self, tx: &mut Tx, code: &str, party: &Party) -> Result<(), Error> {
        let hooks = self.shared.hooks()?;
        tx.nested(|tx| self.shared.allocator.join_by_code(tx, code, &party.0, |name| hooks.queue(name)))
    }

    /// Takes a player's party out of the lobby that `leader` leads. The player cannot join that lobby or its match.
    ///
    /// # Errors
    ///
    /// `NO_LOBBY`, or `REQUEST_INVALID` for the leader's own party.
    pub fn remove_from_lobby(&self, tx: &mut Tx, leader: &str, account: &str) -> Result<(), Error> {
        check_names("", [account.to_owned()].iter())?;
        self.shared.allocator.remove_from_lobby(tx, leader, account)
    }

    /// Allocates the match of the lobby that an account leads. Bots complete it if the queue has any. A party with an
    /// [absent](Party::while_connected) member gets no seats, and stays in the lobby.
    ///
    /// # Errors
    ///
    /// `NO_LOBBY`, `NO_CAPACITY`, `ENTRY_REFUSED`, or `REQUEST_INVALID` for too few players or an absent member of
    /// the leader's party.
    pub fn start_lobby(&self, tx: &mut Tx, account: &str) -> Result<Allocation, Error> {
        self.shared.start_lobby(tx, account, None)
    }

    /// Like [`start_lobby`](Self::start_lobby), with a setup in place of the queue's, such as one from the lobby's settings.
    ///
    /// # Errors
    ///
    /// As for `start_lobby`.
    pub fn start_lobby_with(
        &self,
        tx: &mut Tx,
        account: &str,
        setup: &M::Setup,
    ) -> Result<Allocation, Error> {
        self.shared.start_lobby(tx, account, Some(setup.encode_to_vec()))
    }

    /// Replaces the name, the settings and the listing of the lobby that `leader` leads. After a change of the settings,
    /// no member is ready.
    ///
    /// # Errors
    ///
    /// `NO_LOBBY`, `REQUEST_INVALID` beyond a limit, or `MATCH_FULL` if the queue's list already shows 50 lobbies.
    pub fn edit_lobby(&self, tx: &mut Tx, leader: &str, details: &LobbyDetails) -> Result<(), Error> {
        let allocator = &self.shared.allocator;
        let (code, queue) = allocator.led_lobby(tx, leader)?;
        tx.nested(|tx| allocator.edit_lobby(tx, self.shared.hooks()?.queue(&queue)?, &code, leader, details))
    }

    /// Sets whether a member of a lobby is [ready](QueueStatus::ready). The leader can start the match regardless.
    ///
    /// # Errors
    ///
    /// `NO_LOBBY`.
    pub fn set_ready(&self, tx: &mut Tx, account: &str, is_ready: bool) -> Result<(), Error> {
        self.shared.allocator.set_ready(tx, account, is_ready)
    }

    /// Returns the lobby with this code, also while its players are in its match.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn lobby(&self, tx: &mut Tx, code: &str) -> Result<Option<Lobby>, Error> {
        self.shared.allocator.find_lobby(tx, code)
    }

    /// Returns a queue's listed lobbies that have these settings, a free place and a present leader, the oldest first.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID` for an unknown queue.
    pub fn lobbies(
        &self,
        tx: &mut Tx,
        queue: &str,
        settings: &BTreeMap<String, String>,
    ) -> Result<Vec<Lobby>, Error> {
        let mut lobbies = self.shared.allocator.listed_lobbies(tx, self.shared.hooks()?.queue(queue)?)?;
        lobbies.retain(|lobby| lobby.details.has_settings(settings));
        Ok(lobbies)
    }

    /// Removes an account's whole party from its queue or lobby, unless it is already matched.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn dequeue(&self, tx: &mut Tx, account: &str) -> Result<Dequeued, Error> {
        self.shared.allocator.dequeue(tx, account)
    }

    /// Applies an external event in the match's next tick, and waits for its commit. The match applies each
    /// `event_id` once, so repeat the call after an error, for example from an outbox.
    ///
    /// # Errors
    ///
    /// Retry `RECOVERING`, `INPUT_QUEUE_FULL` and errors that are no refusal. `INPUT_CONFLICT`, `INPUT_INVALID`,
    /// `NO_MATCH` (also before Ready), `ENDED`, and `REQUEST_INVALID` after 4,096 events are final. `ENDED` means that the
    /// match has not applied the event, unless its recovery has failed.
    pub async fn send(&self, id: u64, event_id: u64, event: &M::External) -> Result<(), Error> {
        let body = event.encode_to_vec();
        if body.len() > INPUT_BYTES_MAX {
            return Err(Refusal::InputInvalid.into());
        }
        self.shared.send_external(id, event_id, body).await
    }

    /// Returns a match's result, or `None` if it has not ended.
    ///
    /// # Errors
    ///
    /// Fails if the storage does.
    pub async fn result(&self, id: u64) -> Result<Option<Outcome<M>>, Error> {
        self.shared.store.result(id).await?.map(|stored| Outcome::of(&stored)).transpose()
    }

    /// Returns the log of an open or ended match, such as for a test that [verifies](Recording::verify) later builds.
    ///
    /// # Errors
    ///
    /// `NO_MATCH`; or it has no log, because of its mode or `replay_retention`.
    pub async fn recording(&self, id: u64) -> Result<Recording, Error> {
        Host(self.shared.clone()).archive().read(id).await
    }

    /// Returns up to `count` results, at most 1,000, of the matches whose ids follow `after`. Paging from 0 rebuilds
    /// derived data such as a leaderboard.
    ///
    /// # Errors
    ///
    /// Fails if the storage does.
    pub async fn results(&self, after: u64, count: usize) -> Result<Vec<Outcome<M>>, Error> {
        let stored = self.shared.store.results(after, count.min(RESULTS_MAX)).await?;
        stored.iter().map(Outcome::of).collect()
    }

    /// Returns the IDs of the matches that have started and are not settled, except unloaded ones. It scans the storage.
    ///
    /// # Errors
    ///
    /// Fails if the storage does.
    pub async fn unsettled(&self) -> Result<Vec<u64>, Error> {
        Ok(self.shared.store.heads().await?.iter().map(|head| head.id).collect())
    }
}

impl Shared {
    fn start_lobby(&self, tx: &mut Tx, leader: &str, setup: Option<Vec<u8>>) -> Result<Allocation, Error> {
        let allocator = &self.allocator;
        let (code, queue) = allocator.led_lobby(tx, leader)?;
        let parties = allocator.present_parties(tx, &*self.env, &code, leader)?;

        let mut rules = self.hooks()?.queue(&queue)?.clone();
        rules.spec.setup = setup.unwrap_or(rules.spec.setup);
        let hosts = self.placeable_hosts();
        tx.nested(|tx| allocator.allocate_group(tx, &rules, &parties, &allocator.limits().config, &hosts))
    }
}
