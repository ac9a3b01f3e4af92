//! The request for a match, and the allocation that it returns.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use prost::Message;

use super::records::{AllocationRecord, Backfill};
use crate::config::CommitMode;
use crate::error::Error;
use crate::game::{Match, Seat};
use crate::storage::records::{SeatSpec, Spec};

const NAME_BYTES_MAX: usize = 128;
const SETUP_BYTES_MAX: usize = 64 * 1024;
/// Limits on the payload of one seat, and of all.
const PAYLOAD_BYTES_MAX: usize = 2 * 1024;
const PAYLOADS_BYTES_MAX: usize = 256 * 1024;

/// The parameters of [`Arena::allocate`](crate::Arena::allocate).
#[must_use]
pub struct MatchRequest<M> {
    pub(crate) erased: Request,
    game: PhantomData<fn(M)>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Request {
    pub id: String,
    pub spec: Spec,
    pub seed: Option<u64>,
    pub commit: Option<CommitMode>,
    /// Empty unless matchmaking has made the request.
    pub queue: String,
    /// The code of the lobby that starts the match, or empty.
    pub lobby: String,
    pub backfill: Option<Backfill>,
    /// The team of the next seats.
    pub team: u32,
    /// An account that has a payload but no seat.
    pub unseated: Option<String>,
}

impl<M: Match> MatchRequest<M> {
    /// Creates a request without seats. `id` has 1 to 128 bytes and does not start with `_`. A repeated request with
    /// the same id returns the same allocation.
    pub fn new(id: impl Into<String>, setup: &M::Setup) -> Self {
        let spec = Spec { setup: setup.encode_to_vec(), ..Spec::default() };
        Self { erased: Request { id: id.into(), spec, ..Request::default() }, game: PhantomData }
    }

    /// Adds a seat for one player.
    pub fn player(self, account: impl ToString) -> Self {
        self.party([account])
    }

    /// Adds seats for the players of one party.
    pub fn party(mut self, accounts: impl IntoIterator<Item = impl ToString>) -> Self {
        self.erased.add_party(accounts.into_iter().map(|account| account.to_string()));
        self
    }

    /// Adds seats that [`Arena::reserve_seat`](crate::Arena::reserve_seat) fills later.
    pub fn open_seats(self, count: u32) -> Self {
        (0..count.min(M::SEATS_MAX + 1)).fold(self, |request, _| request.player(""))
    }

    /// Adds a seat that the rules play.
    pub fn bot(self) -> Self {
        let mut request = self.player("");
        request.erased.spec.seats.last_mut().into_iter().for_each(|seat| seat.is_bot = true);
        request
    }

    /// Sets the team of the seats that are added from now on; 0 at first.
    pub fn team(mut self, team: u32) -> Self {
        self.erased.team = team;
        self
    }

    /// Sets the data of a player that already has a seat; see [`Seat::payload`].
    pub fn payload(mut self, account: impl ToString, payload: &impl Message) -> Self {
        let account = account.to_string();
        match self.erased.spec.seats.iter_mut().find(|seat| seat.account == account) {
            Some(seat) => seat.choice = payload.encode_to_vec(),
            None => self.erased.unseated = Some(account),
        }
        self
    }

    /// Restricts the match to hosts with this `provider.region`.
    pub fn region(mut self, region: impl Into<String>) -> Self {
        self.erased.spec.region = region.into();
        self
    }

    /// Lets any account watch the match and read its result.
    pub fn public(mut self) -> Self {
        self.erased.spec.public = true;
        self
    }

    /// Sets the seed of the match's random numbers, which is otherwise random.
    pub fn seed(mut self, seed: u64) -> Self {
        self.erased.seed = Some(seed);
        self
    }

    /// Overrides `provider.matches.commit`.
    pub fn commit(mut self, mode: CommitMode) -> Self {
        self.erased.commit = Some(mode);
        self
    }
}

impl Request {
    pub fn add_party(&mut self, accounts: impl Iterator<Item = String>) {
        let party = self.spec.seats.last().map_or(0, |seat| seat.party + 1);
        self.spec.seats.extend(accounts.map(|account| SeatSpec {
            account,
            party,
            team: self.team,
            ..SeatSpec::default()
        }));
    }

    pub fn check(&self, seats_max: u32) -> Result<(), Error> {
        let Spec { seats, setup, region, .. } = &self.spec;
        if !(1..=NAME_BYTES_MAX).contains(&self.id.len()) || self.id.starts_with('_') == self.queue.is_empty()
        {
            return Err(Error::invalid("a request id has 1 to 128 bytes and does not start with `_`"));
        }
        if !(1..=seats_max as usize).contains(&seats.len()) {
            return Err(Error::invalid(format!("a match has 1 to {seats_max} seats")));
        }
        if setup.len() > SETUP_BYTES_MAX {
            return Err(Error::invalid(format!(
                "the setup has {} bytes; the limit is {SETUP_BYTES_MAX}",
                setup.len()
            )));
        }
        if let Some(account) = &self.unseated {
            return Err(Error::invalid(format!("add the seat of {account:?} before its payload")));
        }
        seats.iter().try_for_each(|seat| check_payload(&seat.choice, seats.len())).map_err(Error::invalid)?;
        check_names(region, seats.iter().map(|seat| &seat.account).filter(|account| !account.is_empty()))
    }

    pub fn digest(&self) -> u64 {
        let seed = self.seed.map(u64::to_le_bytes);
        let commit = [self.commit.map_or(0, |mode| mode as u8 + 1)];
        base::hash::parts([&self.spec.encode_to_vec()[..], seed.as_ref().map_or(&[], |it| it), &commit])
    }
}

pub(crate) fn check_payload(payload: &[u8], seats: usize) -> Result<(), String> {
    let max = PAYLOAD_BYTES_MAX.min(PAYLOADS_BYTES_MAX / seats);
    match payload.len() {
        size if size > max => {
            Err(format!("a payload has {size} bytes; the limit with {seats} seats is {max}"))
        }
        _ => Ok(()),
    }
}

/// Validates a region, and accounts that must be distinct.
pub(crate) fn check_names<'a>(region: &str, accounts: impl Iterator<Item = &'a String>) -> Result<(), Error> {
    if region.len() > NAME_BYTES_MAX {
        return Err(Error::invalid(format!("a region has at most {NAME_BYTES_MAX} bytes")));
    }
    let mut seen = BTreeSet::new();
    for account in accounts {
        base::Account::new(account).map_err(|error| Error::invalid(format!("invalid account: {error}")))?;
        if !seen.insert(account) {
            return Err(Error::invalid(format!("account {account:?} is listed twice")));
        }
    }
    Ok(())
}

/// The state of an allocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum AllocationState {
    /// Capacity and seats are reserved, and the host is starting the match.
    Allocated = 0,
    /// Players can join.
    Ready = 1,
    /// It was cancelled after Ready. Seated players play on, and open seats stay empty.
    Draining = 2,
    /// The match has a result.
    Ended = 3,
    /// It was cancelled before Ready.
    Cancelled = 4,
    /// The start failed; see [`Arena::reallocate`](crate::Arena::reallocate).
    Failed = 5,
}

impl AllocationState {
    pub(crate) fn of(stored: u32) -> Self {
        let all = [Self::Allocated, Self::Ready, Self::Draining, Self::Ended, Self::Cancelled, Self::Failed];
        all.get(stored as usize).copied().unwrap_or(Self::Ended)
    }

    pub(crate) fn is_running(self) -> bool {
        matches!(self, Self::Ready | Self::Draining)
    }
}

/// An allocation as a transaction sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Allocation {
    /// The id of the allocation, of its match and of the result.
    pub id: u64,
    /// The number of the attempt to start it, from 1.
    pub generation: u64,
    /// Its state.
    pub state: AllocationState,
    /// The node that hosts it, or did last. After a takeover this lags behind the actual owner.
    pub host: String,
    /// The accounts that have seats.
    pub players: Vec<String>,
    /// The queue that has formed it, or empty.
    pub queue: String,
    /// All seats, with their payloads and fees.
    pub seats: Vec<Seat>,
    /// The accounts of the last [turn](crate::Context::start_turn) while it runs.
    pub turn: Vec<String>,
    /// The code of its lobby, with which its players return there, or with which others [join late](crate::Queue::late_joins).
    pub lobby: Option<String>,
    /// Why the start failed; otherwise empty.
    pub failure: String,
}

impl AllocationRecord {
    pub fn state(&self) -> AllocationState {
        AllocationState::of(self.state)
    }

    pub fn turn_accounts(&self) -> Vec<String> {
        let seats =
            (0..).zip(self.seats()).filter(|(at, _)| self.state().is_running() && self.turn.contains(at));
        seats.map(|(_, seat)| seat.account.clone()).filter(|account| !account.is_empty()).collect()
    }

    pub fn describe(&self, id: u64) -> Allocation {
        let (host, failure) = (self.host.clone(), self.failure.clone());
        Allocation {
            id,
            generation: self.generation,
            state: self.state(),
            host,
            players: self.accounts(),
            seats: self.seats().iter().map(SeatSpec::describe).collect(),
            queue: self.queue.clone(),
            turn: self.turn_accounts(),
            // A match of 1859de7 has the code only in `late_joins`.
            lobby: (self.late_joins.as_ref().map(|it| it.profile.lobby.clone()))
                .or_else(|| Some(self.lobby.clone()).filter(|code| !code.is_empty())),
            failure,
        }
    }
}
