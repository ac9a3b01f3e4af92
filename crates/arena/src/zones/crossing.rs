//! Moves a player from one place to the next. Each move is one transaction over its location, both zones and the
//! records of the game's hooks.

use prost::Message;
use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::{MatchResult, Participant};
use wire::arena::zone::{DEPARTED, RESTARTED};

use super::players::arrival;
use super::{Address, Directory};
use crate::allocation::zone_records::{Location, Mail, Move, ZoneRecord};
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
        let (id, payment) = self.update(tx, name, |zone| {
            zone.visits.remove(&event.visit);
            zone.mailbox.retain(|mail| mail.number != event.visit && mail.evicted_visit != event.visit);
            (zone.match_id, zone.payments.remove(&event.visit))
        })?;
        let Some(mut location) = self.visitor(tx, id, &event)? else { return Ok(()) };
        payment.iter().try_for_each(|payment| self.refund(tx, name, &event.account, payment))?;

        let mut moves = location.moves();
        let next = next_place(&location, &mut moves, &event);
        let mut crossing = RawCrossing {
            account: event.account.clone(),
            from: self.base(name),
            to: next.zone(&location).map(|zone| self.base(zone)).unwrap_or_default(),
            cause: if is_expelled(&event) { event.cause } else { next.cause(&event).into() },
            payload: self.payload_of(tx, &event, &location),
        };
        if let Some(hook) = &self.shared.hooks()?.leave {
            hook(tx, &mut crossing).map_err(Error::Unavailable)?;
        }

        // A player does not return to a zone that has expelled it, not even with its next login.
        let mut previous = std::mem::take(&mut location.previous);
        previous.extend((!is_expelled(&event)).then(|| name.to_owned()));
        previous.drain(..previous.len().saturating_sub(PREVIOUS_MAX));
        let entrance = std::mem::take(&mut location.entrance);
        let last = previous.last().cloned().unwrap_or_default();
        let mut location = location.outside(last, std::mem::take(&mut crossing.payload));
        location.has_timed_out = next.cause(&event) == CrossingCause::Timeout;

        crossing.cause = next.cause(&event).into();
        let sent = match self.target(tx, name, &next, &event) {
            Some(target) => {
                let admitted = target.and_then(|address| self.admit(tx, &mut location, address, &crossing));
                crossing.from.clone_from(&crossing.to);
                refusable(admitted)?
            }
            None if !matches!(next, Next::Back) => Ok(()),
            None if event.cause() == CrossingCause::Closed => Err(closure(name, &*self.zone(tx, name)?)),
            None => Err(event.reason.clone()),
        };

        if let Err(reason) = sent {
            self.send_back(tx, &mut location, &mut previous, &entrance, crossing)?;
            location.reason = reason;
        }
        location.previous = previous;
        self.continue_moves(tx, &event.account, &mut location, moves)?;
        self.put_location(tx, &event.account, location)
    }

    /// Returns the copy that a player who leaves the zone `name` is sent to, if any.
    fn target<'n>(
        &self,
        tx: &mut Tx,
        name: &'n str,
        next: &'n Next,
        event: &ZoneEvent,
    ) -> Option<Result<Address<'n>, Error>> {
        Some(match next {
            Next::Nowhere | Next::Back | Next::Ordered(Move::Logout) => return None,
            Next::Ordered(Move::To { zone, accepts_any_copy }) => self.ordered_copy(zone, *accepts_any_copy),
            Next::Chosen(zone) => self.address(zone).and_then(|address| match *zone == self.base(name) {
                true => self.same_or_any(tx, self.address(name)?),
                false => self.copy_for_party(tx, address, event),
            }),
        })
    }

    fn ordered_copy<'n>(&self, zone: &'n str, accepts_any_copy: bool) -> Result<Address<'n>, Error> {
        let address = self.address(zone)?;
        Ok(if accepts_any_copy { Address { copy: None, ..address } } else { address.exact() })
    }

    /// Begins the moves that were committed behind the one that has just ended.
    fn continue_moves(
        &self,
        tx: &mut Tx,
        account: &str,
        location: &mut Location,
        mut moves: Vec<Move>,
    ) -> Result<(), Error> {
        while !location.is_inside() && !moves.is_empty() {
            let Move::To { zone, accepts_any_copy } = moves.remove(0) else { continue };
            let crossing = arrival(account, CrossingCause::Moved);
            let address = self.ordered_copy(&zone, accepts_any_copy);
            if let Err(reason) = refusable(address.and_then(|it| self.admit(tx, location, it, &crossing)))? {
                location.reason = reason;
            }
        }

        if !moves.is_empty() {
            location.set_moves(moves);
            location.is_passing_through = true;
            self.order_departure(tx, location)?;
        }
        Ok(())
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

/// The place that a departing player tries first.
enum Next {
    /// The rules or the grace period have logged it out.
    Nowhere,
    /// The rules have sent it to this zone.
    Chosen(String),
    Ordered(Move),
    /// Its previous zone, since this one has expelled it.
    Back,
}

impl Next {
    fn zone<'a>(&'a self, location: &'a Location) -> Option<&'a str> {
        match self {
            Self::Nowhere | Self::Ordered(Move::Logout) => None,
            Self::Chosen(zone) | Self::Ordered(Move::To { zone, .. }) => Some(zone),
            Self::Back => Some(location.previous.last().unwrap_or(&location.entrance)),
        }
    }

    fn cause(&self, event: &ZoneEvent) -> CrossingCause {
        match self {
            Self::Nowhere | Self::Chosen(_) => event.cause(),
            Self::Ordered(Move::Logout) => CrossingCause::Logout,
            Self::Ordered(Move::To { .. }) => CrossingCause::Moved,
            Self::Back => CrossingCause::Returned,
        }
    }
}

/// Takes the move that it returns out of `moves`. A handler's move overrides the rules. A logout waits for their crossing,
/// but only for one, since each zone might send the player on.
fn next_place(location: &Location, moves: &mut Vec<Move>, event: &ZoneEvent) -> Next {
    let is_chosen = !event.to.is_empty();
    match moves.first() {
        Some(Move::Logout) if is_chosen && !location.is_passing_through => Next::Chosen(event.to.clone()),
        Some(_) => Next::Ordered(moves.remove(0)),
        None if is_expelled(event) => Next::Back,
        None if is_chosen => Next::Chosen(event.to.clone()),
        None => Next::Nowhere,
    }
}

fn is_expelled(event: &ZoneEvent) -> bool {
    matches!(event.cause(), CrossingCause::Refused | CrossingCause::Closed)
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
