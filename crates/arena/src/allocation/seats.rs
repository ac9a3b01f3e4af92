//! Seats and tickets. One record per account limits its queue entries and matches of a match type.

use std::time::Duration;

use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::Ticket;

use super::Allocator;
use super::records::{AllocationRecord, PlayerRecord, Vacancy};
use super::request::{AllocationState, check_names};
use crate::config::unix_millis;
use crate::error::Error;
use crate::state::ledger::SeatState;
use crate::storage::records::SeatSpec;
use crate::ticket::{Claims, SPECTATOR, TicketKey};

/// Whether a player keeps its seats.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Standing {
    Welcome,
    Banned,
    Erased,
}

/// The players of one match that backfill replaces.
const REPLACED_MAX: usize = 256;

/// How long tickets are valid.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TicketLives {
    pub player: Duration,
    /// Spectators are not stored in the match, so theirs must outlast a takeover.
    pub spectator: Duration,
}

/// A player who has left a running match.
pub(crate) struct Leaver {
    pub account: String,
    /// One of its tickets. A seat that it has got since then stays.
    pub ticket: u64,
    pub is_barred: bool,
}

impl Leaver {
    pub fn of(seat: &SeatState) -> Self {
        Self {
            account: seat.admission.account.clone(),
            ticket: seat.known_ticket(),
            is_barred: seat.is_barred,
        }
    }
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
            let player = self.player(tx, account)?;
            // A queue entry holds a place for its match.
            if player.matches().count() + usize::from(player.party != 0)
                >= self.limits().game.matches_per_player as usize
            {
                return Err(Error::Refused(Refusal::PlayerBusy, format!("account {account:?}")));
            }
        }
        Ok(())
    }

    pub fn update_players(
        &self,
        tx: &mut Tx,
        accounts: &[String],
        change: impl Fn(&mut PlayerRecord),
    ) -> Result<(), Error> {
        self.prefetch_players(tx, accounts)?;
        for account in accounts {
            let before = self.player(tx, account)?;
            let mut player = before.clone();
            change(&mut player);
            let key = (self.module, account.clone());
            match player {
                _ if player == before => {}
                PlayerRecord { party: 0, match_id: 0, .. } => _ = self.tables.players.remove(tx, &key)?,
                _ => self.tables.players.put(tx, &key, player)?,
            }
        }
        Ok(())
    }

    /// Frees those of the accounts that are still in this match.
    pub fn vacate(&self, tx: &mut Tx, accounts: &[String], id: u64) -> Result<(), Error> {
        self.update_players(tx, accounts, |player| player.leave(id))
    }

    /// Frees players that have left a running match, and opens their seats for backfill.
    pub fn leave(&self, tx: &mut Tx, leavers: &[Leaver], id: u64) -> Result<(), Error> {
        let mut record = self.get(tx, id)?.as_deref().cloned().unwrap_or_default();
        let has_returned = |leaver: &Leaver| {
            record
                .seats()
                .iter()
                .any(|seat| seat.account == leaver.account && seat.first_ticket > leaver.ticket)
        };
        let leavers: Vec<_> = leavers.iter().filter(|it| !has_returned(it)).collect();
        self.vacate(tx, &leavers.iter().map(|it| it.account.clone()).collect::<Vec<_>>(), id)?;

        let backfill = record.backfill.as_mut().or(record.late_joins.as_mut());
        let (Some(backfill), Some(spec)) = (backfill, &mut record.spec) else { return Ok(()) };
        for Leaver { account, is_barred, .. } in leavers {
            let seat = spec.seats.iter_mut().find(|seat| seat.account == *account);
            let Some(seat) = seat.filter(|_| backfill.former.len() < REPLACED_MAX) else { continue };
            *seat = SeatSpec { team: seat.team, party: seat.party, ..SeatSpec::default() };
            // A friend may come back with the lobby's code.
            if *is_barred || backfill.profile.lobby.is_empty() {
                backfill.former.push(account.clone());
            }
            record.expelled.retain(|it| it != account);
            record.erased.retain(|it| it != account);
        }
        self.put(tx, id, record).map(drop)
    }

    /// Frees a player that got its seat after the start and never joined.
    pub fn free_unused_seat(
        &self,
        tx: &mut Tx,
        id: u64,
        account: &str,
        first_ticket: u64,
    ) -> Result<(), Error> {
        let record = self.existing(tx, id)?;
        let is_own = |seat: &SeatSpec| seat.account == account && seat.first_ticket == first_ticket;
        let Some(at) = record.seats().iter().position(is_own).filter(|_| record.state().is_running()) else {
            return Ok(());
        };

        self.leave(
            tx,
            &[Leaver { account: account.to_owned(), ticket: first_ticket, is_barred: false }],
            id,
        )?;
        // A seat that stays taken is refunded with the result.
        if self.existing(tx, id)?.seats()[at].is_open() {
            self.refund_seat(tx, id, &record, at)
        } else {
            Ok(())
        }
    }

    /// Sets whether an account loses its seats, in each match once that is loaded. An erasure is final.
    pub fn set_standing(&self, tx: &mut Tx, account: &str, standing: Standing) -> Result<(), Error> {
        for id in self.player(tx, account)?.matches() {
            let Some(record) = self.tables.allocations.get_mut(tx, &(self.module, id))? else { continue };
            if record.erased.iter().any(|it| it == account) {
                continue;
            }

            record.expelled.retain(|it| it != account);
            record.expelled.extend((standing != Standing::Welcome).then(|| account.to_owned()));
            record.erased.extend((standing == Standing::Erased).then(|| account.to_owned()));

            if standing != Standing::Welcome && !record.lobby.is_empty() {
                let code = record.lobby.clone();
                self.forget_in_lobby(tx, code, account)?;
            }
        }
        Ok(())
    }

    pub(super) fn update_vacancy(
        &self,
        tx: &mut Tx,
        id: u64,
        record: &AllocationRecord,
    ) -> Result<(), Error> {
        let Some(mut backfill) = record.backfill.clone() else { return Ok(()) };
        backfill.former.extend(record.accounts());

        let mut vacancy = Vacancy { backfill, ..Vacancy::default() };
        for seat in
            record.seats().iter().filter(|seat| seat.is_open() && record.state() == AllocationState::Ready)
        {
            *vacancy.open.entry(seat.team).or_default() += 1;
        }
        match vacancy.open.is_empty() {
            true => _ = self.tables.vacancies.remove(tx, &(self.module, id))?,
            false => self.tables.vacancies.put(tx, &(self.module, id), vacancy)?,
        }
        Ok(())
    }

    /// Admits the players that the caller has put into these seats, and stores the allocation.
    pub fn fill_seats(
        &self,
        tx: &mut Tx,
        id: u64,
        mut record: AllocationRecord,
        seats: &[usize],
    ) -> Result<(), Error> {
        let accounts: Vec<_> = seats.iter().map(|at| record.seats()[*at].account.clone()).collect();
        if record.former().iter().any(|former| accounts.contains(former)) {
            return Err(Refusal::SessionClosed.into());
        }
        self.check_free(tx, &accounts)?;
        self.admit(tx, id, &mut record, seats)?;
        // The increment distinguishes two seatings of a player who has requested no ticket.
        record.tickets += 1;
        let first_ticket = record.tickets;
        for at in seats {
            let seat = &mut record.seats_mut()[*at];
            seat.first_ticket = first_ticket;
            seat.seated_ms = unix_millis(tx.now());
        }
        self.update_players(tx, &accounts, |player| player.enter(id))?;
        self.put(tx, id, record).map(drop)
    }

    pub fn reserve_seat(&self, tx: &mut Tx, id: u64, account: &str) -> Result<u32, Error> {
        let accounts = [account.to_owned()];
        check_names("", accounts.iter())?;
        let mut record = self.existing(tx, id)?;
        if !matches!(record.state(), AllocationState::Allocated | AllocationState::Ready) {
            return Err(not_running(&record));
        }
        let seats = record.seats_mut();
        if let Some(seat) = seats.iter().position(|seat| seat.account == account) {
            let has_left = !self.player(tx, account)?.is_in(id);
            return if has_left { Err(Refusal::SessionClosed.into()) } else { Ok(seat as u32) };
        }
        let seat = seats.iter().position(SeatSpec::is_open).ok_or(Refusal::Full)?;
        account.clone_into(&mut seats[seat].account);
        self.fill_seats(tx, id, record, &[seat])?;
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
            Some(seat) if player.is_in(match_id) => (seat as u64, lives.player),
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
