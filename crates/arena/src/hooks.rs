//! The game's transactions for the entries, events and results of its matches.

use std::fmt::Display;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use base::id::{Account, IdError};
use prost::Message;
use tables::Tx;
use wire::arena::message::MatchResult;

use crate::abort::AbortCause;
use crate::allocation::entry::{Entrant, EntryHooks};
use crate::error::Error;
use crate::game::Match;
use crate::game::zone::{Crossing, PAYLOAD_BYTES_MAX, RawCrossing, Zone};
use crate::matchmaking::{Queue, QueueRules, Removal};

type EventHook = Box<dyn Fn(&mut Tx, (u64, u64), &[u8]) -> Result<(), Error> + Send + Sync>;
type CrossingHook = Box<dyn Fn(&mut Tx, &mut RawCrossing) -> Result<(), String> + Send + Sync>;
type Hook<T> = Box<dyn Fn(&mut Tx, &T) -> Result<(), Error> + Send + Sync>;

/// The reward hooks and the matchmaking queues of one match type. A panic in a hook counts as its error.
#[must_use]
pub struct Hooks<M> {
    pub(crate) erased: ErasedHooks,
    game: PhantomData<fn(M)>,
}

#[derive(Default)]
pub(crate) struct ErasedHooks {
    pub event: Option<EventHook>,
    pub result: Option<Hook<MatchResult>>,
    pub turn: Option<Hook<Turn>>,
    pub removal: Option<Hook<Removal>>,
    pub entries: EntryHooks,
    pub queues: Vec<QueueRules>,
    pub enter: Option<CrossingHook>,
    pub leave: Option<CrossingHook>,
}

impl ErasedHooks {
    /// Fails if a hook would never run.
    pub fn check_kind(&self, is_zone: bool) -> Result<(), Error> {
        let Self { result, turn, removal, entries: EntryHooks { entry, refund }, queues, .. } = self;
        let of_matches =
            [result.is_some(), turn.is_some(), removal.is_some(), entry.is_some(), refund.is_some()];
        if is_zone && (of_matches.contains(&true) || !queues.is_empty()) {
            return Err(Error::invalid("zones have only the hooks `on_enter`, `on_leave` and `on_event`"));
        }
        if !is_zone && (self.enter.is_some() || self.leave.is_some()) {
            return Err(Error::invalid("`on_enter` and `on_leave` need a type that is added with `.zones`"));
        }
        Ok(())
    }

    pub fn queue(&self, name: &str) -> Result<&QueueRules, Error> {
        let unknown = || Error::invalid(format!("there is no queue {name:.64?}; add it with `Hooks::queue`"));
        self.queues.iter().find(|rules| rules.name == name).ok_or_else(unknown)
    }
}

impl<M: Match> Default for Hooks<M> {
    fn default() -> Self {
        Self::new()
    }
}

impl<M: Match> Hooks<M> {
    /// Returns hooks that ignore events and results, and have no queue.
    pub fn new() -> Self {
        Self { erased: ErasedHooks::default(), game: PhantomData }
    }

    /// Applies each committed event, in order. The transaction, which several events may share, also marks the event
    /// as delivered, so its changes commit exactly once. After an error it is retried with backoff, and the match's
    /// later events wait.
    pub fn on_event<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, Delivery<M>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.event = Some(Box::new(move |tx, (match_id, number), bytes| {
            let event = M::Event::decode(bytes).map_err(failed)?;
            run(|| hook(tx, Delivery { match_id, number, event })).map_err(failed)
        }));
        self
    }

    /// Applies each result exactly once, after the match's events. It also sees aborted matches, and so decides
    /// about refunds and rematches.
    pub fn on_result<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Outcome<M>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.result = Some(Box::new(move |tx, result| {
            let outcome = Outcome::of(result)?;
            run(|| hook(tx, &outcome)).map_err(failed)
        }));
        self
    }

    /// Runs for each player in the transaction that gives it a seat. It loads and checks the player's payload, and
    /// charges its fee. An error undoes that for all players: the caller gets `ENTRY_REFUSED`, and matchmaking
    /// removes only this player's party.
    pub fn on_entry<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &mut Entrant) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.entries.entry = Some(Arc::new(move |tx, entrant| run(|| hook(tx, entrant))));
        self
    }

    /// Undoes [`on_entry`](Self::on_entry) exactly once for each player, if the match fails to start or is cancelled
    /// before its start. At the end it runs for a player that got its seat after the start and never joined. After an
    /// error it is retried and all players wait, so return `Ok` for a refund that can never succeed.
    pub fn on_refund<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Entrant) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.entries.refund = Some(Arc::new(move |tx, entrant| run(|| hook(tx, entrant))));
        self
    }

    /// Runs once for each player of a [turn](crate::Context::start_turn), in order with the events, unless the player
    /// has left or the match has ended meanwhile. An error is retried like one of [`on_event`](Self::on_event).
    pub fn on_turn<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Turn) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.turn = Some(Box::new(move |tx, turn| run(|| hook(tx, turn)).map_err(failed)));
        self
    }

    /// Runs in the transaction in which matchmaking removes a party without a match. An error is logged, and the
    /// party is removed without the hook.
    pub fn on_removal<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Removal) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.removal = Some(Box::new(move |tx, removal| run(|| hook(tx, removal)).map_err(failed)));
        self
    }

    /// Adds a matchmaking queue.
    pub fn queue(mut self, queue: Queue<M>) -> Self {
        self.erased.queues.push(queue.rules);
        self
    }
}

impl<Z: Zone> Hooks<Z> {
    /// Runs in the transaction that gives a player its seat in a zone, such as to charge a toll or to load a character.
    /// An error undoes the hook's changes and refuses the entry, and the player's client gets its text.
    pub fn on_enter<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &mut Crossing<Z>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.enter = Some(crossing_hook(hook));
        self
    }

    /// Runs exactly once for each successful [`on_enter`](Self::on_enter), after the zone's earlier events, unless the
    /// account has been erased. An error is retried like one of [`on_event`](Self::on_event).
    pub fn on_leave<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &mut Crossing<Z>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.leave = Some(crossing_hook(hook));
        self
    }
}

fn crossing_hook<Z: Zone, E: Display>(
    hook: impl Fn(&mut Tx, &mut Crossing<Z>) -> Result<(), E> + Send + Sync + 'static,
) -> CrossingHook {
    Box::new(move |tx, raw| {
        let mut crossing = raw.typed()?;
        // The panic hook logs the text, which is not meant for a player.
        let outcome = catch_unwind(AssertUnwindSafe(|| hook(tx, &mut crossing)));
        outcome.map_err(|_| "the game's hook has failed")?.map_err(|error| error.to_string())?;

        raw.payload = crossing.payload.encode_to_vec();
        match raw.payload.len() {
            ..=PAYLOAD_BYTES_MAX => Ok(()),
            size => Err(format!("the payload has {size} bytes; the limit is {PAYLOAD_BYTES_MAX}")),
        }
    })
}

/// Runs a hook, and turns its panic into an error. Otherwise one player's data could stop a queue or a match's task.
fn run<E: Display>(hook: impl FnOnce() -> Result<(), E>) -> Result<(), String> {
    match catch_unwind(AssertUnwindSafe(hook)) {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(panic) => {
            Err(format!("the hook panicked: {}", base::fault::panic_text(&*panic).unwrap_or("no message")))
        }
    }
}

fn failed(error: impl Display) -> Error {
    Error::Unavailable(error.to_string())
}

/// A committed event.
#[non_exhaustive]
pub struct Delivery<M: Match> {
    /// The match that emitted it.
    pub match_id: u64,
    /// Its position among that match's events and turns, from 1.
    pub number: u64,
    /// The event.
    pub event: M::Event,
}

/// A player whose turn has started.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Turn {
    /// The match.
    pub match_id: u64,
    /// The queue that has formed the match, or empty.
    pub queue: String,
    /// The player.
    pub account: String,
}

impl Turn {
    /// Returns the player as the type that records and the kit take.
    ///
    /// # Errors
    ///
    /// Fails if the game has named the player by a text that is no valid account.
    pub fn account(&self) -> Result<Account, IdError> {
        Account::new(&self.account)
    }
}

/// The result of a match.
#[non_exhaustive]
pub struct Outcome<M: Match> {
    /// The id of the match, and of this result.
    pub match_id: u64,
    /// The epoch of the owner that committed it.
    pub epoch: u64,
    /// The last durable tick.
    pub tick: u64,
    /// The occupied seats.
    pub players: Vec<Player>,
    /// The game's summary, or why the match was aborted.
    pub summary: Result<M::Summary, AbortCause>,
}

/// A seat in a result.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Player {
    /// The seat.
    pub seat: u32,
    /// Its account.
    pub account: String,
}

impl Player {
    /// Returns the player as the type that records and the kit take.
    ///
    /// # Errors
    ///
    /// Fails if the game has named the player by a text that is no valid account.
    pub fn account(&self) -> Result<Account, IdError> {
        Account::new(&self.account)
    }
}

impl<M: Match> Outcome<M> {
    /// Returns the accounts in the seats of [`Match::winners`]; none if the match was aborted.
    pub fn winners(&self) -> Vec<Account> {
        let seats = self.summary.as_ref().map(M::winners).unwrap_or_default();
        self.players.iter().filter(|it| seats.contains(&it.seat)).filter_map(|it| it.account().ok()).collect()
    }

    pub(crate) fn of(result: &MatchResult) -> Result<Self, Error> {
        let undecodable =
            |error| failed(format_args!("failed to decode result {}: {error}", result.match_id));
        let summary = match result.aborted.as_str() {
            "" => Ok(M::Summary::decode(&result.summary[..]).map_err(undecodable)?),
            cause => Err(AbortCause::from_name(cause)),
        };
        let players = result.players.iter().map(|it| Player { seat: it.seat, account: it.account.clone() });
        let MatchResult { match_id, epoch, tick, .. } = *result;
        Ok(Self { match_id, epoch, tick, players: players.collect(), summary })
    }
}
