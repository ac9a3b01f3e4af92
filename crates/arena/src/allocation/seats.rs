//! Seats and tickets. One record per account keeps it in at most one queue or match of a match type.

use std::time::Duration;

use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::Ticket;

use super::Allocator;
use super::records::{AllocationRecord, PlayerRecord};
use super::request::{AllocationState, check_names};
use crate::config::unix_millis;
use crate::error::Error;
use crate::ticket::{Claims, SPECTATOR, TicketKey};

/// How long tickets are valid.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TicketLives {
    pub player: Duration,
    /// Spectators are not stored in the match, so theirs must outlast a takeover.
    pub spectator: Duration,
}

impl Allocator {
    pub fn player(&self, tx: &mut Tx, account: &str) -> Result<PlayerRecord, Error> {
        let record = self.tables.players.get(tx, &(self.module, account.to_owned()))?;
        Ok(record.as_deref().cloned().unwrap_or_default())
    }

    pub fn prefetch_players(&self, tx: &mut Tx, accounts: &[String]) -> Result<(), Error> {
        let keys: Vec<_> = accounts.iter().map(|account| (self.module, account.clone())).collect();
        Ok(self.tables.players.prefetch_mut(tx, &keys)?)
    }

    pub fn check_free(&self, tx: &mut Tx, accounts: &[String]) -> Result<(), Error> {
        self.prefetch_players(tx, accounts)?;
        for account in accounts {
            if self.player(tx, account)? != PlayerRecord::default() {
                return Err(Error::Refused(Refusal::PlayerBusy, format!("account {account:?}")));
            }
        }
        Ok(())
    }

    pub fn occupy(&self, tx: &mut Tx, accounts: &[String], record: &PlayerRecord) -> Result<(), Error> {
        let put =
            |account: &String| self.tables.players.put(tx, &(self.module, account.clone()), record.clone());
        Ok(accounts.iter().try_for_each(put)?)
    }

    /// Frees those of the accounts that are still in this match.
    pub fn vacate(&self, tx: &mut Tx, accounts: &[String], id: u64) -> Result<(), Error> {
        self.prefetch_players(tx, accounts)?;
        for account in accounts {
            if self.player(tx, account)?.match_id == id {
                self.tables.players.remove(tx, &(self.module, account.clone()))?;
            }
        }
        Ok(())
    }

    pub fn reserve_seat(&self, tx: &mut Tx, id: u64, account: &str) -> Result<u32, Error> {
        let accounts = [account.to_owned()];
        check_names("", accounts.iter())?;
        let mut record = self.existing(tx, id)?;
        if !matches!(record.state(), AllocationState::Allocated | AllocationState::Ready) {
            return Err(not_running(&record));
        }
        let seats = &mut record.spec.get_or_insert_default().seats;
        if let Some(seat) = seats.iter().position(|seat| seat.account == account) {
            let has_left = self.player(tx, account)?.match_id != id;
            return if has_left { Err(Refusal::SessionClosed.into()) } else { Ok(seat as u32) };
        }
        let seat = seats.iter().position(|seat| seat.account.is_empty()).ok_or(Refusal::Full)?;
        self.check_free(tx, &accounts)?;
        account.clone_into(&mut seats[seat].account);
        self.occupy(tx, &accounts, &PlayerRecord { party: 0, match_id: id })?;
        self.put(tx, id, record)?;
        Ok(seat as u32)
    }

    /// Issues a ticket for the account's seat. An account without one gets a spectator's, if the match is public or
    /// `may_watch`. `id` 0 stands for the account's current match.
    pub fn ticket(
        &self,
        tx: &mut Tx,
        (id, account): (u64, &str),
        may_watch: bool,
        lives: TicketLives,
    ) -> Result<Ticket, Error> {
        let player = self.player(tx, account)?;
        if id == 0 && player.party != 0 {
            return Err(Refusal::Queued.into());
        }
        let match_id = if id == 0 { player.match_id } else { id };
        let mut record = self.existing(tx, match_id)?;
        let spec = record.spec.clone().unwrap_or_default();
        let seat = spec.seats.iter().position(|seat| seat.account == account);
        if seat.is_none() && !spec.public && !may_watch {
            return Err(Refusal::NoMatch.into());
        }
        if !record.state().is_running() {
            return Err(not_running(&record));
        }
        let (seat, life) = match seat {
            Some(seat) if player.match_id == match_id => (seat as u64, lives.player),
            _ if spec.public || may_watch => (SPECTATOR, lives.spectator),
            _ => return Err(Refusal::SessionClosed.into()),
        };
        let (generation, serial) = (record.generation, record.tickets + 1);
        let expires_ms = unix_millis(tx.now()).saturating_add(crate::config::millis(life));
        if seat != SPECTATOR {
            record.tickets = serial;
            self.put(tx, match_id, record)?;
        }
        let claims = Claims { match_id, generation, seat, serial, expires_ms };
        Ok(Ticket { match_id, token: TicketKey::new(&spec.secret).sign(claims, account).into() })
    }
}

fn not_running(record: &AllocationRecord) -> Error {
    match record.state() {
        AllocationState::Allocated => Refusal::Starting.into(),
        AllocationState::Ended => Refusal::Ended.into(),
        state => Error::Refused(Refusal::NoMatch, format!("its state is {state:?}")),
    }
}
