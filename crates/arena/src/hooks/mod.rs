//! The game's transactions for the entries, events and results of its matches.

mod zones;

use std::fmt::{self, Display};
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::id::{Account, IdError};
use bytes::Bytes;
use net::machine::{Usage, report};
use prost::Message;
use tables::Tx;
use wire::arena::message::MatchResult;

use crate::abort::AbortCause;
use crate::allocation::entry::{Entrant, EntryHooks};
use crate::error::Error;
use crate::game::Match;
use crate::matchmaking::{Queue, QueueRules, Removal};
use crate::storage::records::StoredResult;
pub use zones::Payment;
pub(crate) use zones::{CrossingHook, Pricing, Summaries};

type EventHook = Box<dyn Fn(&mut Tx, (u64, u64), &[u8]) -> Result<(), Error> + Send + Sync>;
type ResultHook = Box<dyn Fn(&mut Tx, &StoredResult, bool) -> Result<(), Error> + Send + Sync>;
type Hook<T> = Box<dyn Fn(&mut Tx, &T) -> Result<(), Error> + Send + Sync>;

/// The reward hooks and the matchmaking queues of one match type. A panic in a hook counts as its error.
#[must_use]
pub struct Hooks<M> {
    pub(crate) erased: ErasedHooks,
    script_name: Option<&'static str>,
    game: PhantomData<fn(M)>,
}

#[derive(Default)]
pub(crate) struct ErasedHooks {
    pub event: Option<EventHook>,
    /// Its last argument is [`Outcome::is_refunded`].
    pub result: Option<ResultHook>,
    pub turn: Option<Hook<Turn>>,
    pub removal: Option<Hook<Removal>>,
    pub entries: EntryHooks,
    pub queues: Vec<QueueRules>,
    /// The type is removed or not released yet, so it has none of its queues.
    pub are_queues_closed: AtomicBool,
    pub enter: Option<CrossingHook>,
    pub leave: Option<CrossingHook>,
    pub pricing: Option<Pricing>,
    pub summaries: Option<Summaries>,
}

/// The hook that returns the entry fees of an aborted match; see [`Hooks::refund_aborts_in`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RefundHook {
    /// [`Hooks::on_refund`] runs for each player.
    OnRefund,
    /// [`Hooks::on_result`] decides.
    OnResult,
}

impl ErasedHooks {
    /// Fails if two hooks might both refund an aborted match.
    pub fn check_refunds(&self) -> Result<(), Error> {
        if self.entries.refund.is_some() && self.result.is_some() && self.entries.refunds_aborts.is_none() {
            return Err(Error::invalid(
                "both `on_refund` and `on_result` might refund an aborted match; call \
                 `.refund_aborts_in(RefundHook::OnResult)` if `on_result` does that, and otherwise pass `OnRefund`",
            ));
        }
        Ok(())
    }

    /// Fails if a hook would never run.
    pub fn check_kind(&self, is_zone: bool) -> Result<(), Error> {
        let Self { result, turn, removal, entries: EntryHooks { entry, refund, .. }, queues, .. } = self;
        let of_matches =
            [result.is_some(), turn.is_some(), removal.is_some(), entry.is_some(), refund.is_some()];
        if is_zone && (of_matches.contains(&true) || !queues.is_empty()) {
            let text =
                "zones have only the hooks `on_enter`, `on_leave`, `on_event`, `price` and `summaries`";
            return Err(Error::invalid(text));
        }
        if !is_zone && (self.enter.is_some() || self.leave.is_some()) {
            return Err(Error::invalid("`on_enter` and `on_leave` need a type that is added with `.zones`"));
        }
        if !is_zone && (self.pricing.is_some() || self.summaries.is_some()) {
            return Err(Error::invalid("`price` and `summaries` need a type that is added with `.zones`"));
        }
        Ok(())
    }

    pub fn queue(&self, name: &str) -> Result<&QueueRules, Error> {
        let unknown = || {
            Error::invalid(format!(
                "there is no queue {name:.64?}; declare it in the match type, in Rust with `Hooks::queue`"
            ))
        };
        let is_open = !self.are_queues_closed.load(Ordering::Relaxed);
        self.queues.iter().find(|rules| is_open && rules.name == name).ok_or_else(unknown)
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
        Self { erased: ErasedHooks::default(), script_name: None, game: PhantomData }
    }

    /// Creates those of a script's match type, which reports name as the script does.
    #[doc(hidden)]
    pub fn of_script(name: &'static str) -> Self {
        Self { script_name: Some(name), ..Self::new() }
    }

    fn declare(&self, hook: &'static str) -> Name {
        let game = self.script_name.unwrap_or(M::NAME);
        let name = Name { game, hook, is_of_script: self.script_name.is_some(), may_refuse: false };
        report("hook", &name, Usage::Declared);
        name
    }

    /// Applies each committed event, in order. The transaction, which several events may share, also marks the event
    /// as delivered, so its changes commit exactly once. After an error it is retried with backoff, and the match's
    /// later events wait. With `provider.matches.set_aside_refused_events`, a zone leaves a refused event to an operator.
    pub fn on_event<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, Delivery<M>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        let name = self.declare("on_event");
        self.erased.event = Some(Box::new(move |tx, (match_id, number), bytes| {
            let event = M::Event::decode(bytes).map_err(failed)?;
            name.run(tx, |tx| hook(tx, Delivery { match_id, number, event })).map_err(failed)
        }));
        self
    }

    /// Applies each result exactly once, after the match's events. It also sees aborted matches.
    pub fn on_result<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Outcome<M>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        let name = self.declare("on_result");
        self.erased.result = Some(Box::new(move |tx, result, is_refunded| {
            let outcome = Outcome { is_refunded, ..Outcome::of(result)? };
            name.run(tx, |tx| hook(tx, &outcome)).map_err(failed)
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
        let name = self.declare("on_entry").refusing();
        self.erased.entries.entry = Some(Arc::new(move |tx, entrant| name.run(tx, |tx| hook(tx, entrant))));
        self
    }

    /// Undoes [`on_entry`](Self::on_entry) exactly once for each player, if the match fails to start, is cancelled
    /// before its start, or is aborted for another cause than [`Abandoned`](AbortCause::Abandoned). At any end it runs
    /// for a player that got its seat after the start and never joined. After an error it is retried and all players
    /// wait, so return `Ok` for a refund that can never succeed.
    pub fn on_refund<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Entrant) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        let name = self.declare("on_refund");
        self.erased.entries.refund = Some(Arc::new(move |tx, entrant| name.run(tx, |tx| hook(tx, entrant))));
        self
    }

    /// Names the hook that refunds an aborted match. A type with both hooks does not start without it, so that no player
    /// is paid twice. `on_refund` runs only if the build that has charged the fees made the same choice.
    pub fn refund_aborts_in(self, hook: RefundHook) -> Self {
        self.refund_aborts_if(move |_| Ok(hook == RefundHook::OnRefund))
    }

    /// Like [`refund_aborts_in`](Self::refund_aborts_in), for hooks whose code changes while the provider runs.
    #[doc(hidden)]
    pub fn refund_aborts_if(
        mut self,
        condition: impl Fn(&mut Tx) -> Result<bool, String> + Send + Sync + 'static,
    ) -> Self {
        self.erased.entries.refunds_aborts = Some(Arc::new(condition));
        self
    }

    /// Runs once for each player of a [turn](crate::Context::start_turn), in order with the events, unless the player
    /// has left or the match has ended meanwhile. An error is retried like one of [`on_event`](Self::on_event).
    pub fn on_turn<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Turn) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        let name = self.declare("on_turn");
        self.erased.turn = Some(Box::new(move |tx, turn| name.run(tx, |tx| hook(tx, turn)).map_err(failed)));
        self
    }

    /// Runs in the transaction in which matchmaking removes a party without a match. An error is logged, and the
    /// party is removed without the hook.
    pub fn on_removal<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Removal) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        let name = self.declare("on_removal");
        self.erased.removal =
            Some(Box::new(move |tx, removal| name.run(tx, |tx| hook(tx, removal)).map_err(failed)));
        self
    }

    /// Adds a matchmaking queue.
    pub fn queue(mut self, queue: Queue<M>) -> Self {
        self.erased.queues.push(queue.rules);
        self
    }
}

/// A hook's name in a simulation's list of the code that has run.
#[derive(Clone, Copy)]
struct Name {
    game: &'static str,
    hook: &'static str,
    is_of_script: bool,
    /// Its error is a reply to a player, and so explains no failure.
    may_refuse: bool,
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hook.strip_prefix("on_").filter(|_| self.is_of_script) {
            Some(event) => write!(f, "{}.on{}{}", self.game, event[..1].to_uppercase(), &event[1..]),
            None => write!(f, "{}.{}", self.game, self.hook),
        }
    }
}

impl Name {
    fn refusing(self) -> Self {
        Self { may_refuse: true, ..self }
    }

    /// Runs a hook, and turns its panic into an error. Otherwise one player's data could stop a queue or a match's task.
    fn run<T, E: Display>(
        self,
        tx: &mut Tx,
        hook: impl FnOnce(&mut Tx) -> Result<T, E>,
    ) -> Result<T, String> {
        let result = match catch_unwind(AssertUnwindSafe(|| hook(tx))) {
            Ok(result) => result.map_err(|error| error.to_string()),
            Err(panic) => Err(format!(
                "the hook panicked: {}",
                base::fault::panic_text(&*panic).unwrap_or("no message")
            )),
        };
        self.report(tx, result.as_ref().err().map(|text| text as _));
        result
    }

    /// Only the last attempt of the transaction counts.
    fn report(self, tx: &mut Tx, failure: Option<&dyn Display>) {
        if net::machine::simulator().is_none() {
            return;
        }

        match failure.map(ToString::to_string) {
            None => tx.on_commit(move || report("hook", &self, Usage::Ran)),
            // The abort calls of a savepoint also run for an attempt that is repeated.
            Some(_) if tx.has_missed() => {}
            Some(text) => tx.on_abort(move || {
                report("hook", &self, Usage::Ran);
                if !self.may_refuse {
                    report("hook", &self, Usage::Failed(&text));
                }
            }),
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
    /// In [`Hooks::on_result`], whether [`Hooks::on_refund`] has just returned all fees. Elsewhere it is false.
    pub is_refunded: bool,
    /// The message of an abort; otherwise empty.
    #[doc(hidden)]
    pub details: String,
    /// The last committed state of remote rules that were aborted.
    #[doc(hidden)]
    pub state: Option<Bytes>,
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

    pub(crate) fn of(stored: &StoredResult) -> Result<Self, Error> {
        let result = &stored.result;
        let undecodable =
            |error| failed(format_args!("failed to decode result {}: {error}", result.match_id));
        let summary = match result.aborted.as_str() {
            "" => Ok(M::Summary::decode(&result.summary[..]).map_err(undecodable)?),
            cause => Err(AbortCause::from_name(cause)),
        };
        let players = result.players.iter().map(|it| Player { seat: it.seat, account: it.account.clone() });
        let MatchResult { match_id, epoch, tick, .. } = *result;
        Ok(Self {
            match_id,
            epoch,
            tick,
            players: players.collect(),
            summary,
            is_refunded: false,
            details: stored.details.clone(),
            state: stored.state.clone(),
        })
    }
}
