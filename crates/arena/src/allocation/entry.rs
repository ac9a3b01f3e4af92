//! Runs the game's hooks for a player's entry and its refund, in the transaction that changes the allocation.

use std::sync::Arc;

use base::id::{Account, IdError};
use prost::Message;
use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::{MatchResult, Participant};

use super::Allocator;
use super::records::AllocationRecord;
use super::request::check_payload;
use crate::abort::AbortCause;
use crate::error::Error;
use crate::game::MatchMessage;

type Hook = Arc<dyn Fn(&mut Tx, &mut Entrant) -> Result<(), String> + Send + Sync>;

type Condition = Arc<dyn Fn(&mut Tx) -> Result<bool, String> + Send + Sync>;

#[derive(Clone, Default)]
pub(crate) struct EntryHooks {
    pub entry: Option<Hook>,
    pub refund: Option<Hook>,
    /// Returns whether the refund hook also runs after an abort. Unless the game has chosen, it does.
    pub refunds_aborts: Option<Condition>,
}

/// A player that gets a seat, for [`Hooks::on_entry`](crate::Hooks::on_entry).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entrant {
    /// The match.
    pub match_id: u64,
    /// The queue that has formed the match; empty if the game has allocated it.
    pub queue: String,
    /// The player.
    pub account: String,
    /// Set it to the amount that the hook has charged. The refund and the rules see it.
    pub fee: u64,
    payload: Vec<u8>,
}

impl Entrant {
    /// Returns the player as the type that records and the kit take.
    ///
    /// # Errors
    ///
    /// Fails if the game has named the player by a text that is no valid account.
    pub fn account(&self) -> Result<Account, IdError> {
        Account::new(&self.account)
    }

    /// Decodes the player's payload. Without one, it returns the default.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID` if the payload is not a `T`.
    pub fn payload<T: MatchMessage>(&self) -> Result<T, Error> {
        T::decode(&self.payload[..])
            .map_err(|error| Error::invalid(format!("failed to decode a payload: {error}")))
    }

    /// Replaces the payload, such as a deck's name by its cards.
    pub fn set_payload(&mut self, payload: &impl Message) {
        self.payload = payload.encode_to_vec();
    }
}

impl Allocator {
    fn entry_hooks(&self) -> Result<EntryHooks, Error> {
        self.hooks.lock().clone().ok_or_else(Error::not_running)
    }

    /// Returns whether the current code leaves the refund after an abort to its refund hook.
    pub(super) fn refunds_aborts(&self, tx: &mut Tx) -> Result<bool, Error> {
        let hooks = self.entry_hooks()?;
        if hooks.refund.is_none() {
            return Ok(false);
        }
        hooks.refunds_aborts.map_or(Ok(true), |condition| condition(tx).map_err(Error::Unavailable))
    }

    /// Runs the refunds that a result requires. Returns whether all seats were refunded.
    pub fn refund_result(&self, tx: &mut Tx, result: &MatchResult) -> Result<bool, Error> {
        let id = result.match_id;
        let record = self.existing(tx, id)?;
        // A losing player must not get the fee back by staying away.
        let is_by_server = !result.aborted.is_empty() && result.aborted != AbortCause::Abandoned.name();

        // A later build may have moved this refund to its result hook, which would pay a second time.
        let refunds_all =
            is_by_server && record.is_refundable && record.refunds_abort && self.refunds_aborts(tx)?;
        self.refund(tx, id, if refunds_all { &[] } else { &result.players })?;
        Ok(refunds_all)
    }

    /// Runs the entry hook for the players of these seats. After a refusal, nothing has changed.
    pub(super) fn admit(
        &self,
        tx: &mut Tx,
        id: u64,
        record: &mut AllocationRecord,
        seats: &[usize],
    ) -> Result<(), Error> {
        let hooks = self.entry_hooks()?;
        let Some(hook) = hooks.entry else { return Ok(()) };
        record.is_refundable |= hooks.refund.is_some();
        let count = record.seats().len();
        tx.nested(|tx| {
            let mut outcome = Ok(());
            // It continues after an error, so that the cache misses of all players are fetched together.
            for &at in seats {
                let payload = record.seats()[at].choice.clone();
                let mut entrant = Entrant { fee: 0, payload, ..entrant(id, record, at) };
                let admitted = hook(tx, &mut entrant).and_then(|()| check_payload(&entrant.payload, count));
                let seat = &mut record.seats_mut()[at];
                seat.fee = entrant.fee;
                seat.payload = Some(entrant.payload).filter(|payload| *payload != seat.choice);
                let refusal =
                    |why: String| Error::Refused(Refusal::EntryRefused, refusal_prefix(&seat.account) + &why);
                outcome = outcome.and(admitted.map_err(refusal));
            }
            outcome
        })
    }

    /// Runs the refund hook for each player that is not among `played`, unless it has run since the entry.
    pub fn refund(&self, tx: &mut Tx, id: u64, played: &[Participant]) -> Result<(), Error> {
        let mut record = self.existing(tx, id)?;
        if !std::mem::take(&mut record.is_refundable) {
            return Ok(());
        }
        let is_unplayed = |at: &usize| played.iter().all(|it| it.account != record.seats()[*at].account);
        let unplayed = occupied(&record).into_iter().filter(is_unplayed);
        let refunds: Vec<_> = unplayed.map(|at| self.run_refund(tx, id, &record, at)).collect();
        refunds.into_iter().collect::<Result<(), _>>()?;
        self.put(tx, id, record).map(drop)
    }

    /// Runs the refund hook for one player, who is no longer in the stored allocation.
    pub(super) fn refund_seat(
        &self,
        tx: &mut Tx,
        id: u64,
        record: &AllocationRecord,
        at: usize,
    ) -> Result<(), Error> {
        if record.is_refundable { self.run_refund(tx, id, record, at) } else { Ok(()) }
    }

    fn run_refund(&self, tx: &mut Tx, id: u64, record: &AllocationRecord, at: usize) -> Result<(), Error> {
        // The hook would store data of the player again.
        if record.erased.contains(&record.seats()[at].account) {
            return Ok(());
        }

        let failed =
            |why: &str| Error::Unavailable(format!("failed to refund the entries of match {id}: {why}"));
        match self.entry_hooks()?.refund {
            Some(hook) => hook(tx, &mut entrant(id, record, at)).map_err(|why| failed(&why)),
            // An operator has accepted its removal from the script. In Rust, another build may still have it.
            None if self.limits().game.is_raw => Ok(()),
            None => Err(failed("this build has no `on_refund`")),
        }
    }
}

/// Returns the hook's message if `error` is the refusal of this account's entry.
pub(crate) fn refusal_of<'a>(error: &'a Error, account: &str) -> Option<&'a str> {
    let Error::Refused(Refusal::EntryRefused, details) = error else { return None };
    details.strip_prefix(&refusal_prefix(account))
}

fn refusal_prefix(account: &str) -> String {
    format!("account {account:?}: ")
}

pub(super) fn occupied(record: &AllocationRecord) -> Vec<usize> {
    (0..record.seats().len()).filter(|at| !record.seats()[*at].account.is_empty()).collect()
}

fn entrant(match_id: u64, record: &AllocationRecord, at: usize) -> Entrant {
    let seat = &record.seats()[at];
    Entrant {
        match_id,
        queue: record.queue.clone(),
        account: seat.account.clone(),
        fee: seat.fee,
        payload: seat.payload_bytes().to_vec(),
    }
}
