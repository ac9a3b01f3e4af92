//! The game's transactions for the events and the results of its matches.

use std::fmt::Display;
use std::marker::PhantomData;

use prost::Message;
use tables::Tx;
use wire::arena::message::MatchResult;

use crate::abort::AbortCause;
use crate::error::Error;
use crate::game::Match;
use crate::matchmaking::{Queue, QueueRules};

type EventHook = Box<dyn Fn(&mut Tx, (u64, u64), &[u8]) -> Result<(), Error> + Send + Sync>;
type ResultHook = Box<dyn Fn(&mut Tx, &MatchResult) -> Result<(), Error> + Send + Sync>;

/// The reward hooks and the matchmaking queues of one match type.
#[must_use]
pub struct Hooks<M> {
    pub(crate) erased: ErasedHooks,
    game: PhantomData<fn(M)>,
}

#[derive(Default)]
pub(crate) struct ErasedHooks {
    pub event: Option<EventHook>,
    pub result: Option<ResultHook>,
    pub queues: Vec<QueueRules>,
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
            hook(tx, Delivery { match_id, number, event }).map_err(failed)
        }));
        self
    }

    /// Applies each result exactly once, after the match's events. It also sees aborted matches, and so decides
    /// about refunds and rematches.
    pub fn on_result<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &Outcome<M>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.result =
            Some(Box::new(move |tx, result| hook(tx, &Outcome::of(result)?).map_err(failed)));
        self
    }

    /// Adds a matchmaking queue.
    pub fn queue(mut self, queue: Queue<M>) -> Self {
        self.erased.queues.push(queue.rules);
        self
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
    /// Its position among that match's events, from 1.
    pub number: u64,
    /// The event.
    pub event: M::Event,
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

impl<M: Match> Outcome<M> {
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
