//! The transactions by which clients, handlers and operators move a player. A player in a zone only gets a
//! [`Move`] here, because its zone has its payload. Its moves then happen in order.

use tables::Tx;
use wire::arena::Refusal;
use wire::arena::zone::Enter;

use super::{Address, Directory};
use crate::allocation::request::check_names;
use crate::allocation::zone_records::{Location, Mail, Move};
use crate::error::Error;
use crate::game::zone::{CrossingCause, RawCrossing};

/// The replaced clients that a location remembers.
const REPLACED_MAX: usize = 8;
/// The moves of one player that have not begun, apart from a last logout.
const MOVES_MAX: usize = 8;

impl Directory<'_> {
    /// Gives the player to a new client, or brings it back for its old one after the grace period.
    pub fn log_in(&self, tx: &mut Tx, account: &str, enter: &Enter, may_replace: bool) -> Result<(), Error> {
        let mut location = self.location(tx, account)?;
        let is_new = location.client != enter.client;
        // A replaced client that never got a ticket still repeats its first request, which may also commit late.
        let is_replaced = location.replaced_clients.contains(&enter.client)
            || enter.series != 0 && enter.series == location.series && enter.order < location.order;
        if is_new && (!may_replace || is_replaced) {
            return Err(Refusal::SessionClosed.into());
        }
        if !is_new && !location.has_timed_out {
            return Ok(());
        }
        if location.moves().contains(&Move::Logout) {
            return Err(Error::Refused(Refusal::Recovering, "the player is logging out".to_owned()));
        }

        if is_new && location.client != 0 {
            let replaced = &mut location.replaced_clients;
            replaced.push(location.client);
            replaced.drain(..replaced.len().saturating_sub(REPLACED_MAX));
        }
        location.client = enter.client;
        location.series = enter.series;
        location.order = enter.order;
        location.session += 1;
        location.reason.clear();

        let crossing = arrival(account, CrossingCause::Login);
        if !location.is_inside() && (enter.resume || !is_new) {
            let last = location.zone.clone();
            // The rules of the last zone may still refuse it.
            let is_other = self.entrance(&enter.zone).is_ok_and(|address| address.name() != last);
            if self.readmit(tx, &mut location, &last, &crossing)? && is_other {
                location.entrance.clone_from(&enter.zone);
            }
        }
        if !location.is_inside() {
            self.admit(tx, &mut location, self.entrance(&enter.zone)?, &crossing)?;
        }
        self.put_location(tx, account, location)
    }

    /// Returns the address of a zone that a client may name.
    pub(super) fn entrance<'n>(&self, name: &'n str) -> Result<Address<'n>, Error> {
        let address = self.address(name)?;
        if !address.layout.is_entrance {
            let details = format!("clients cannot log in to zone {name:?}; see `Layout::entrance`");
            return Err(Error::invalid(details));
        }
        Ok(address)
    }

    pub fn log_out(&self, tx: &mut Tx, account: &str) -> Result<(), Error> {
        match self.location(tx, account)? {
            location if location.is_inside() => self.add_move(tx, account, location, Move::Logout),
            mut location if location.has_timed_out => {
                location.has_timed_out = false;
                self.put_location(tx, account, location)
            }
            _ => Ok(()),
        }
    }

    /// Sends players into one copy of a zone, or logs them out if the name is empty.
    pub fn send(&self, tx: &mut Tx, accounts: &[String], zone: &str) -> Result<(), Error> {
        check_names("", accounts.iter())?;
        if zone.is_empty() {
            return tx.each(accounts, |tx, account| self.log_out(tx, account)).map(drop);
        }

        let address = self.address(zone)?;
        let locations = tx.each(accounts, |tx, account| self.location(tx, account))?;
        let is_in = |location: &Location, name: &str| location.is_inside() && location.zone == name;
        let is_single = address.copy.is_some() || address.layout.copies == 1;
        let arriving = locations.iter().filter(|it| !is_single || !is_in(it, &address.name())).count();
        let copy = self.choose_copy(tx, address, arriving as u32)?;
        tx.nested(|tx| {
            tx.each(accounts, |tx, account| {
                self.send_to_copy(tx, account, copy, !is_single && accounts.len() == 1)
            })
        })
        .map(drop)
    }

    pub fn follow(&self, tx: &mut Tx, account: &str, leader: &str) -> Result<(), Error> {
        check_names("", [account.to_owned(), leader.to_owned()].iter())?;
        let followed = self.location(tx, leader)?;
        let zone = match followed.moves().pop() {
            Some(Move::To { zone, .. }) => zone,
            None if followed.is_inside() => followed.zone,
            _ => return Err(Error::Refused(Refusal::NoMatch, format!("account {leader:?} is in no zone"))),
        };
        self.send_to_copy(tx, account, self.address(&zone)?.exact(), false)
    }

    fn send_to_copy(&self, tx: &mut Tx, account: &str, copy: Address<'_>, or_any: bool) -> Result<(), Error> {
        let mut location = self.location(tx, account)?;
        if !location.is_inside() {
            self.admit(tx, &mut location, copy, &arrival(account, CrossingCause::Moved))?;
            return self.put_location(tx, account, location);
        }

        if location.zone != copy.name() {
            self.choose_copy(tx, copy, 1)?;
        } else if location.moves().is_empty() {
            return Ok(());
        }
        self.add_move(tx, account, location, Move::To { zone: copy.name(), accepts_any_copy: or_any })
    }

    fn add_move(&self, tx: &mut Tx, account: &str, mut location: Location, next: Move) -> Result<(), Error> {
        let mut moves = location.moves();
        match moves.last() {
            None => self.order_departure(tx, &location)?,
            Some(last) if *last == next => return Ok(()),
            Some(_) if moves.len() >= MOVES_MAX && next != Move::Logout => {
                let details = format!("account {account:?} has {MOVES_MAX} moves that have not begun; retry");
                return Err(Error::Refused(Refusal::Recovering, details));
            }
            Some(_) => {}
        }

        moves.push(next);
        location.set_moves(moves);
        self.put_location(tx, account, location)
    }

    /// Makes the player's zone send it away in its next tick.
    pub(super) fn order_departure(&self, tx: &mut Tx, location: &Location) -> Result<(), Error> {
        let order = Mail { evicted_visit: location.visit, ..Mail::default() };
        self.update(tx, &location.zone, |zone| zone.post(order)).map(drop)
    }
}

pub(super) fn arrival(account: &str, cause: CrossingCause) -> RawCrossing {
    RawCrossing { account: account.to_owned(), cause: cause.into(), ..RawCrossing::default() }
}
