//! Moves a player from one place to the next. Each move is one transaction over its location, both zones and the
//! records of the game's hooks.

use prost::Message;
use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::{MatchResult, Participant};
use wire::arena::zone::{DEPARTED, RESTARTED};

use super::players::arrival;
use super::{Address, Directory};
use crate::allocation::zone_records::{Location, Mail, ZoneRecord};
use crate::config::unix_millis;
use crate::error::Error;
use crate::game::zone::{CrossingCause, PAYLOAD_BYTES_MAX, RawCrossing, ZoneEvent, ZoneEventKind, shorten};

/// The arrivals in one mailbox, which must fit in a record.
const ARRIVALS_MAX: usize = 160;
/// With two, a player that has returned can return again.
const PREVIOUS_MAX: usize = 2;
/// The players that one transaction takes out of a closed zone.
const EVACUATED_MAX: usize = 16;

impl Directory<'_> {
    /// Returns the first copy with room for `count` more players.
    pub(super) fn choose_copy<'n>(
        &self,
        tx: &mut Tx,
        address: Address<'n>,
        count: u32,
    ) -> Result<Address<'n>, Error> {
        let layout = address.layout;
        let numbered = |copy| Address { copy: Some(copy), ..address };
        let spare = if address.copy.is_some() { 0 } else { layout.spare_seats };
        let seats = layout.seats.min(self.shared.game.seats_max).saturating_sub(spare);

        let mut refusal = Error::Refused(Refusal::Full, format!("zone {:?} is full", address.name()));
        for copy in address.copy.map_or(1..=layout.copies, |copy| copy..=copy) {
            let name = numbered(copy).name();
            // Each cache miss runs the transaction again.
            if address.copy.is_some() || layout.copies == 1 {
                self.tables.zones.prefetch_mut(tx, &[self.key(&name)])?;
            } else if copy.is_power_of_two() {
                let batch = (copy..2 * copy).filter(|next| *next <= layout.copies);
                let keys: Vec<_> = batch.map(|next| self.key(&numbered(next).name())).collect();
                self.tables.zones.prefetch(tx, &keys)?;
            }

            let zone = self.zone(tx, &name)?;
            if zone.is_closed(unix_millis(tx.now())) {
                refusal = Error::Refused(Refusal::EntryRefused, closure(&name, &zone));
            } else if zone.visits.len() as u32 + count <= seats {
                return Ok(numbered(copy));
            }
        }
        Err(refusal)
    }

    /// Takes a seat and runs the entry hook for a player that is in no zone. A refusal changes nothing.
    pub(super) fn admit(
        &self,
        tx: &mut Tx,
        location: &mut Location,
        address: Address<'_>,
        crossing: &RawCrossing,
    ) -> Result<(), Error> {
        let name = self.choose_copy(tx, address, 1)?.name();
        if self.zone(tx, &name)?.mailbox.iter().filter(|mail| mail.arrival.is_some()).count() >= ARRIVALS_MAX
        {
            let details = format!("too many players are entering zone {name:?}; retry");
            return Err(Error::Refused(Refusal::Recovering, details));
        }

        let payload = location.payload.clone();
        let mut crossing = RawCrossing { to: address.base.to_owned(), payload, ..crossing.clone() };
        if let Some(hook) = &self.shared.hooks()?.enter {
            tx.nested(|tx| hook(tx, &mut crossing))
                .map_err(|why| Error::Refused(Refusal::EntryRefused, shorten(&why)))?;
        }

        location.payload.clone_from(&crossing.payload);
        location.zone.clone_from(&name);
        location.session += 1;
        location.has_timed_out = false;
        location.previous.clear();
        location.reason.clear();
        self.update(tx, &name, |zone| {
            let account = crossing.account.clone();
            location.visit = zone.post(Mail { arrival: Some(crossing), ..Mail::default() });
            zone.visits.insert(location.visit, account);
            location.match_id = zone.match_id;
            location.secret.clone_from(&zone.secret);
            location.was_awake = zone.is_awake;
        })
    }

    /// Like [`admit`](Self::admit), into the copy `name` or else into any other. Returns whether one took the player.
    pub(super) fn readmit(
        &self,
        tx: &mut Tx,
        location: &mut Location,
        name: &str,
        crossing: &RawCrossing,
    ) -> Result<bool, Error> {
        let Ok(address) = self.address(name) else { return Ok(false) };
        let address = self.same_or_any(tx, address)?;
        is_admitted(self.admit(tx, location, address, crossing))
    }

    fn same_or_any<'n>(&self, tx: &mut Tx, address: Address<'n>) -> Result<Address<'n>, Error> {
        Ok(refusable(self.choose_copy(tx, address.exact(), 1))?.unwrap_or(Address { copy: None, ..address }))
    }

    fn payload_of(&self, tx: &mut Tx, event: &ZoneEvent, location: &Location) -> Vec<u8> {
        if event.oversize == 0 {
            return event.body.clone();
        }

        let failures = self.shared.stats.failed_deliveries.clone();
        let zone = location.zone.clone();
        let ZoneEvent { account, oversize, .. } = event.clone();
        tx.on_commit(move || {
            failures.increment(1);
            tracing::error!(
                zone, account, bytes = oversize, limit = PAYLOAD_BYTES_MAX,
                "failed to save a payload: it is too large; the player keeps that of its entry; return less from `Zone::left`"
            );
        });
        location.payload.clone()
    }

    /// Ends a visit to the zone `name`, and takes the player to its next place.
    pub(super) fn depart(&self, tx: &mut Tx, name: &str, event: ZoneEvent) -> Result<(), Error> {
        let id = self.update(tx, name, |zone| {
            zone.visits.remove(&event.visit);
            zone.mailbox.retain(|mail| mail.number != event.visit && mail.evicted_visit != event.visit);
            zone.match_id
        })?;
        let Some(mut location) = self.visitor(tx, id, &event)? else { return Ok(()) };

        let is_expelled = matches!(event.cause(), CrossingCause::Refused | CrossingCause::Closed);
        let (to, cause) = next_place(&location, &event, is_expelled);
        let mut crossing = RawCrossing {
            account: event.account.clone(),
            from: self.base(name),
            to: self.base(&to),
            cause: if is_expelled { event.cause } else { cause.into() },
            payload: self.payload_of(tx, &event, &location),
        };
        if let Some(hook) = &self.shared.hooks()?.leave {
            hook(tx, &mut crossing).map_err(Error::Unavailable)?;
        }

        // A player does not return to a zone that has expelled it, not even with its next login.
        let mut previous = location.previous;
        previous.extend((!is_expelled).then(|| name.to_owned()));
        previous.drain(..previous.len().saturating_sub(PREVIOUS_MAX));
        let entrance = location.entrance;
        location = Location {
            zone: previous.last().cloned().unwrap_or_default(),
            payload: std::mem::take(&mut crossing.payload),
            has_timed_out: cause == CrossingCause::Timeout,
            client: location.client,
            replaced_clients: location.replaced_clients,
            session: location.session,
            result: location.result,
            accepts_any_copy: location.accepts_any_copy,
            ..Location::default()
        };

        crossing.cause = cause.into();
        let sent = match cause {
            CrossingCause::Returned if event.cause() == CrossingCause::Closed => {
                Err(closure(name, &*self.zone(tx, name)?))
            }
            CrossingCause::Returned => Err(event.reason.clone()),
            _ if to.is_empty() => Ok(()),
            _ => {
                let target = self.address(&to).and_then(|address| match cause {
                    CrossingCause::Moved if location.accepts_any_copy => {
                        Ok(Address { copy: None, ..address })
                    }
                    CrossingCause::Moved => Ok(address.exact()),
                    _ if to == crossing.from => self.same_or_any(tx, self.address(name)?),
                    _ => self.copy_for_party(tx, address, &event),
                });
                let admitted = target.and_then(|address| self.admit(tx, &mut location, address, &crossing));
                crossing.from = self.base(&to);
                refusable(admitted)?
            }
        };

        if let Err(reason) = sent {
            self.send_back(tx, &mut location, &mut previous, &entrance, crossing)?;
            location.reason = reason;
        }
        self.put_location(tx, &event.account, Location { previous, ..location })
    }

    /// Returns a player to the latest of its previous zones that takes it, or else logs it in at `entrance`.
    /// If that fails too, it stays logged out.
    fn send_back(
        &self,
        tx: &mut Tx,
        location: &mut Location,
        previous: &mut Vec<String>,
        entrance: &str,
        crossing: RawCrossing,
    ) -> Result<(), Error> {
        let crossing = RawCrossing { cause: CrossingCause::Returned.into(), ..crossing };
        while let Some(zone) = previous.pop()
            && !self.readmit(tx, location, &zone, &crossing)?
        {}

        // The client has chosen this zone, so the checks and the seats of a login apply.
        if !location.is_inside()
            && let Ok(address) = self.entrance(entrance)
        {
            let login = arrival(&crossing.account, CrossingCause::Login);
            is_admitted(self.admit(tx, location, address, &login))?;
        }

        let crossings =
            self.shared.stats.crossings(if location.is_inside() { "returned" } else { "stranded" });
        tx.on_commit(move || crossings.increment(1));
        Ok(())
    }

    /// Keeps a party in one copy if that is possible.
    fn copy_for_party<'n>(
        &self,
        tx: &mut Tx,
        address: Address<'n>,
        event: &ZoneEvent,
    ) -> Result<Address<'n>, Error> {
        if event.party_size <= 1 || address.copy.is_some() {
            return Ok(address);
        }
        if event.leader.is_empty() {
            return Ok(refusable(self.choose_copy(tx, address, event.party_size))?.unwrap_or(address));
        }

        let leader = self.location(tx, &event.leader)?;
        let followed = self.address(&leader.zone).ok().filter(|it| it.base == address.base);
        let copy = followed.and_then(|it| it.exact().copy);
        Ok(refusable(self.choose_copy(tx, Address { copy, ..address }, 1))?.unwrap_or(address))
    }

    /// Gives a new input session to a player whose zone has restarted.
    pub(super) fn end_session(&self, tx: &mut Tx, name: &str, event: &ZoneEvent) -> Result<(), Error> {
        let id = self.zone(tx, name)?.match_id;
        let Some(mut location) = self.visitor(tx, id, event)? else { return Ok(()) };

        location.session = location.session.max(event.session + 1);
        location.reason.clear();
        self.put_location(tx, &event.account, location)
    }

    /// Returns the location of an event's player with the session's result; `None` if it was erased or evacuated.
    fn visitor(&self, tx: &mut Tx, id: u64, event: &ZoneEvent) -> Result<Option<Location>, Error> {
        self.tables.locations.prefetch_mut(tx, &[self.key(&event.account)])?;
        let mut location = self.location(tx, &event.account)?;
        if event.session != 0 {
            location.result = result_of(id, event).encode_to_vec();
        }
        Ok(Some(location).filter(|it| it.match_id == id && it.visit == event.visit))
    }

    /// Ends some visits from the number `first` on without the zone's rules, which have applied the mail up to
    /// `received` and must apply no more. Returns whether there were any.
    pub fn evacuate(&self, tx: &mut Tx, name: &str, received: u64, first: u64) -> Result<bool, Error> {
        let zone = self.zone(tx, name)?;
        let is_closed = zone.is_closed(unix_millis(tx.now()));
        let reason = if is_closed { closure(name, &zone) } else { format!("zone {name:?} is unavailable") };

        let ended = tx.each(zone.visits.range(first..).take(EVACUATED_MAX), |tx, (visit, account)| {
            let cause = if *visit > received { CrossingCause::Refused } else { CrossingCause::Closed };
            let event = ZoneEvent {
                account: account.clone(),
                visit: *visit,
                body: self.location(tx, account)?.payload,
                reason: reason.clone(),
                ..ZoneEvent::departure(0, cause)
            };
            if cause == CrossingCause::Closed {
                let zone = name.to_owned();
                let account = account.clone();
                tx.on_commit(move || {
                    tracing::warn!(
                        zone,
                        account,
                        "failed to get a payload from a closed zone; the player keeps that of its entry"
                    )
                });
            }
            self.depart(tx, name, event)
        })?;
        Ok(!ended.is_empty())
    }
}

/// Returns the zone that a departing player tries first, or an empty name, and the cause.
fn next_place(location: &Location, event: &ZoneEvent, is_expelled: bool) -> (String, CrossingCause) {
    match location.destination.clone() {
        Some(to) if to.is_empty() => (to, CrossingCause::Logout),
        Some(to) => (to, CrossingCause::Moved),
        None if is_expelled => {
            (location.previous.last().unwrap_or(&location.entrance).clone(), CrossingCause::Returned)
        }
        None => (event.to.clone(), event.cause()),
    }
}

/// Returns the result that ends the input session of an event's player.
pub(crate) fn result_of(match_id: u64, event: &ZoneEvent) -> MatchResult {
    let ZoneEvent { seat, session, processed, .. } = *event;
    MatchResult {
        match_id,
        aborted: if event.kind() == ZoneEventKind::Restart { RESTARTED } else { DEPARTED }.to_owned(),
        players: vec![Participant { seat, account: event.account.clone(), session, processed }],
        ..MatchResult::default()
    }
}

fn closure(name: &str, zone: &ZoneRecord) -> String {
    match zone.closed_reason.as_str() {
        "" => format!("zone {name:?} is closed"),
        reason => format!("zone {name:?} is closed: {reason}"),
    }
}

/// Returns whether a zone has taken a player that has no other place to go. The caller retries if the zone is busy.
fn is_admitted(result: Result<(), Error>) -> Result<bool, Error> {
    match result {
        Err(error @ Error::Refused(Refusal::Recovering, _)) => Err(error),
        admitted => Ok(refusable(admitted)?.is_ok()),
    }
}

/// Separates a refusal's text from the errors that must end the transaction.
fn refusable<T>(result: Result<T, Error>) -> Result<Result<T, String>, Error> {
    match result {
        Err(Error::Refused(_, details)) => Ok(Err(details)),
        other => other.map(Ok),
    }
}
