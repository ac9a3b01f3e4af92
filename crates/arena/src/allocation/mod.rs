//! Allocation: each transition is one transaction over the allocation, its host's capacity and its players.
//!
//! ```text
//! Allocated ──ready──► Ready ──cancel──► Draining
//!  │  │  ▲               └───────end───────┴──► Ended
//!  │  │  └─reallocate─┐
//!  │  └──fail──► Failed
//!  └──cancel──► Cancelled
//! ```
//!
//! A refusal precedes every write, so a caller may handle it and still commit.

pub(crate) mod entry;
pub(crate) mod records;
pub(crate) mod request;
pub(crate) mod seats;
pub(crate) mod zone_records;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use net::machine::{random, random_number};
use node::lock::Mutex;
use tables::{AutoKey, Db, OpenError, Table, Tx};
use wire::arena::Refusal;

use crate::config::{CommitMode, Config};
use crate::dormancy::Dormancy;
use crate::environment::Blocks;
use crate::error::Error;
use crate::simulation::{Identity, MatchType};
use crate::storage::records::{Head, HostRecord, Spec};
use entry::EntryHooks;
use records::{
    AllocationRecord, LobbyRecord, PartyRecord, PlayerRecord, RequestRecord, Reservation, Reservations,
    Vacancy,
};
use request::{Allocation, AllocationState, Request};
use zone_records::ZoneTables;

/// Attempts to start a match that matchmaking has formed.
const MATCHMADE_GENERATIONS_MAX: u64 = 3;
const FAILURE_CHARS_MAX: usize = 512;
/// The host name that lists cancelled event-driven matches until they have logged it. They may have no host.
pub(crate) const ANY_HOST: &str = "";

/// The tables that all match types of a provider share.
#[derive(Clone)]
pub struct Tables {
    pub(crate) db: Db,
    pub(crate) allocations: Table<(i32, u64), AllocationRecord>,
    requests: Table<(i32, String), RequestRecord>,
    pub(crate) reservations: Table<(i32, String), Reservations>,
    pub(crate) players: Table<(i32, String), PlayerRecord>,
    pub(crate) parties: Table<(i32, u64), PartyRecord>,
    pub(crate) vacancies: Table<(i32, u64), Vacancy>,
    pub(crate) lobbies: Table<(i32, String), LobbyRecord>,
    pub(crate) zones: Option<ZoneTables>,
    pub(crate) match_ids: AutoKey,
    pub(crate) party_ids: AutoKey,
}

impl Tables {
    /// Opens the tables.
    ///
    /// # Errors
    ///
    /// Fails if they are already open.
    pub fn open(db: &Db) -> Result<Self, OpenError> {
        Ok(Self {
            db: db.clone(),
            allocations: db.table()?,
            requests: db.table()?,
            reservations: db.table()?,
            players: db.table()?,
            parties: db.table()?,
            vacancies: db.table()?,
            lobbies: db.table()?,
            match_ids: db.auto_key("_matches"),
            party_ids: db.auto_key("_match_parties"),
            zones: None,
        })
    }

    /// Adds the tables of zones.
    pub fn with_zones(self, zones: ZoneTables) -> Self {
        Self { zones: Some(zones), ..self }
    }
}

/// Whether the players of a generation must pass the entry hook.
#[derive(PartialEq)]
enum Entries {
    New,
    Paid,
}

/// The allocations of one match type.
pub(crate) struct Allocator {
    pub tables: Tables,
    pub module: i32,
    pub game: MatchType,
    pub limits: Mutex<Arc<Limits>>,
    pub retention: Duration,
    /// Cleared at the stop, because a hook may hold a handle to the host.
    pub hooks: Mutex<Option<EntryHooks>>,
    pub blocks: Mutex<Option<Arc<dyn Blocks>>>,
    pub dormancy: Dormancy,
    /// A request's ignored commit mode has been logged.
    pub has_warned: AtomicBool,
}

/// The values for new matches and players. Those of a type that is described at run time change with its version.
pub(crate) struct Limits {
    pub game: MatchType,
    /// The provider's settings with the choices of `game`.
    pub config: Config,
}

impl Allocator {
    pub fn limits(&self) -> Arc<Limits> {
        self.limits.lock().clone()
    }

    pub fn get(&self, tx: &mut Tx, id: u64) -> Result<Option<Arc<AllocationRecord>>, Error> {
        Ok(self.tables.allocations.get(tx, &(self.module, id))?)
    }

    pub fn existing(&self, tx: &mut Tx, id: u64) -> Result<AllocationRecord, Error> {
        Ok(Arc::unwrap_or_clone(self.get(tx, id)?.ok_or(Refusal::NoMatch)?))
    }

    pub fn put(&self, tx: &mut Tx, id: u64, record: AllocationRecord) -> Result<Allocation, Error> {
        let described = record.describe(id);
        self.update_vacancy(tx, id, &record)?;
        self.tables.allocations.put(tx, &(self.module, id), record)?;
        Ok(described)
    }

    /// `hosts` are the healthy hosts of this build.
    pub fn allocate(
        &self,
        tx: &mut Tx,
        request: &Request,
        (config, hosts): (&Config, &[HostRecord]),
    ) -> Result<Allocation, Error> {
        request.check(self.game.seats_max)?;
        let (key, digest) = ((self.module, request.id.clone()), request.digest());
        match self.tables.requests.get(tx, &key)? {
            Some(known) if known.digest != digest => return Err(Refusal::RequestConflict.into()),
            Some(known) => return Ok(self.existing(tx, known.match_id)?.describe(known.match_id)),
            None => {}
        }
        let ignored = request.commit.and_then(|mode| self.game.ignores(mode));
        if let Some(why) = ignored.filter(|_| !self.has_warned.swap(true, Ordering::Relaxed)) {
            tracing::warn!(match_type = self.game.name, "`MatchRequest::commit` has no effect: {why}");
        }

        let mode = match self.game.is_event_driven {
            true => CommitMode::EveryTick,
            false => request.commit.unwrap_or(config.commit),
        };
        let spec = Spec {
            seed: request.seed.unwrap_or_else(random_number),
            hashes_random: hosts.iter().all(|host| host.hashes_random),
            secret: random::<32>().to_vec(),
            ticks_per_commit: config.ticks_per_commit(mode),
            ..request.spec.clone()
        };
        let record = AllocationRecord {
            request: request.id.clone(),
            spec: Some(spec),
            matchmade: !request.queue.is_empty(),
            queue: request.queue.clone(),
            lobby: request.lobby.clone(),
            backfill: request.backfill.clone().filter(|it| it.profile.lobby.is_empty()),
            late_joins: request.backfill.clone().filter(|it| !it.profile.lobby.is_empty()),
            ..AllocationRecord::default()
        };
        let match_id = self.tables.match_ids.next(tx)?;
        let allocation = self.reserve(tx, match_id, record, hosts, Entries::New)?;
        self.tables.requests.put(tx, &key, RequestRecord { match_id, digest })?;
        Ok(allocation)
    }

    /// Starts the next generation if `generation` has failed.
    pub fn reallocate(
        &self,
        tx: &mut Tx,
        (id, generation): (u64, u64),
        hosts: &[HostRecord],
    ) -> Result<Allocation, Error> {
        let record = self.existing(tx, id)?;
        if record.generation != generation || record.state() != AllocationState::Failed {
            return Ok(record.describe(id));
        }
        self.restart(tx, id, hosts, Entries::New)
    }

    fn restart(
        &self,
        tx: &mut Tx,
        id: u64,
        hosts: &[HostRecord],
        entries: Entries,
    ) -> Result<Allocation, Error> {
        let record = self.existing(tx, id)?;
        let request = (self.module, record.request.clone());
        let allocation = self.reserve(tx, id, record, hosts, entries)?;
        self.tables.allocations.cancel_removal(tx, &(self.module, id))?;
        self.tables.requests.cancel_removal(tx, &request)?;
        Ok(allocation)
    }

    fn reserve(
        &self,
        tx: &mut Tx,
        id: u64,
        mut record: AllocationRecord,
        hosts: &[HostRecord],
        entries: Entries,
    ) -> Result<Allocation, Error> {
        let accounts = record.accounts();
        self.check_free(tx, &accounts)?;
        let host = self.choose_host(tx, &record, hosts)?;
        if entries == Entries::New {
            let seats = entry::occupied(&record);
            record.refunds_abort = self.refunds_aborts(tx)?;
            self.admit(tx, id, &mut record, &seats)?;
        }
        (record.host, record.incarnation) = (host.node.clone(), host.incarnation);
        (record.build, record.content) = (host.build.clone(), host.content);
        (record.generation, record.instance) = (record.generation + 1, random_number());
        (record.epoch, record.failure) = (1, String::new());
        self.update_players(tx, &accounts, |player| player.enter(id))?;
        self.transition(tx, id, record, AllocationState::Allocated)
    }

    /// Chooses the emptier of two hosts, which balances the load without reading every host's record. The host of a
    /// failed generation comes last.
    fn choose_host<'a>(
        &self,
        tx: &mut Tx,
        record: &AllocationRecord,
        hosts: &'a [HostRecord],
    ) -> Result<&'a HostRecord, Error> {
        let region = record.spec.as_ref().map_or("", |spec| &spec.region);
        let mut hosts: Vec<_> =
            hosts.iter().filter(|host| region.is_empty() || host.region == region).collect();
        hosts.sort_by_cached_key(|host| base::hash::parts([record.request.as_bytes(), host.node.as_bytes()]));
        let (failed, others): (Vec<&HostRecord>, Vec<&HostRecord>) =
            hosts.into_iter().partition(|host| host.node == record.host);
        for pair in others.chunks(2).chain(failed.chunks(2)) {
            let mut free = Vec::new();
            for host in pair {
                let reserved = self.tables.reservations.get(tx, &(self.module, host.node.clone()))?;
                let loaded = if self.game.is_event_driven { host.matches } else { 0 };
                let used = reserved.map_or(0, |it| it.matches.len() as u64) + u64::from(loaded);
                if used < u64::from(host.capacity) {
                    free.push((((used + 1) << 20) / u64::from(host.capacity), *host));
                }
            }
            if let Some((_, host)) = free.into_iter().min_by_key(|(share, _)| *share) {
                return Ok(host);
            }
        }
        Err(Refusal::NoCapacity.into())
    }

    /// Stores a new state, and updates the reservation, the players and the retention to match it.
    fn transition(
        &self,
        tx: &mut Tx,
        id: u64,
        mut record: AllocationRecord,
        state: AllocationState,
    ) -> Result<Allocation, Error> {
        record.state = state as u32;
        let is_live = state == AllocationState::Allocated || state.is_running();
        // An event-driven match reserves only its start, so that loading and unloading need no transaction.
        let is_reserved =
            if self.game.is_event_driven { state == AllocationState::Allocated } else { is_live };
        self.set_reservation(tx, &record.host, id, is_reserved.then_some(state))?;
        if self.game.is_event_driven && state == AllocationState::Draining {
            self.set_reservation(tx, ANY_HOST, id, Some(state))?;
        }
        if !is_live {
            self.vacate(tx, &record.accounts(), id)?;
        }
        let request = record.request.clone();
        let allocation = self.put(tx, id, record)?;
        // An ended match needs its record until its events are delivered.
        if !is_live && state != AllocationState::Ended {
            self.expire(tx, id, request)?;
        }
        Ok(allocation)
    }

    pub fn expire(&self, tx: &mut Tx, id: u64, request: String) -> Result<(), Error> {
        // The request goes first, so that it never refers to a removed allocation.
        self.tables.requests.remove_later(tx, &(self.module, request), self.retention)?;
        let later = self.retention + Duration::from_secs(60);
        Ok(self.tables.allocations.remove_later(tx, &(self.module, id), later)?)
    }

    pub fn set_reservation(
        &self,
        tx: &mut Tx,
        host: &str,
        id: u64,
        state: Option<AllocationState>,
    ) -> Result<(), Error> {
        self.dormancy.wake_on_commit(tx);
        let key = (self.module, host.to_owned());
        let matches = &mut self.tables.reservations.get_or_default(tx, &key)?.matches;
        matches.retain(|reservation| reservation.match_id != id);
        matches.extend(state.map(|state| Reservation { match_id: id, state: state as u32 }));
        if matches.is_empty() {
            self.tables.reservations.remove(tx, &key)?;
        }
        Ok(())
    }

    /// Publishes the route if the allocation still waits for this instance. Returns whether the match may run. Without
    /// an identity, the caller is a successor that only learns the outcome; an open start then fails.
    pub fn ready(
        &self,
        tx: &mut Tx,
        (id, generation): (u64, u64),
        reported: Option<&Identity>,
        hosts: &[HostRecord],
    ) -> Result<bool, Error> {
        let Some(record) = self.get(tx, id)?.filter(|record| record.generation == generation) else {
            return Ok(false);
        };
        let (state, record) = (record.state(), Arc::unwrap_or_clone(record));
        let expected =
            Identity { instance: record.instance, build: record.build.clone(), content: record.content };
        let is_expected = reported.map(|reported| *reported == expected);
        let cause = match (state, is_expected) {
            (AllocationState::Allocated, Some(true)) => {
                return self.transition(tx, id, record, AllocationState::Ready).map(|_| true);
            }
            (AllocationState::Allocated, Some(false)) => {
                format!("the instance reported {reported:?}, but the allocation is for {expected:?}")
            }
            (AllocationState::Allocated, None) => "its host was lost during the start".to_owned(),
            // The write makes the result wait until an earlier attempt is durable.
            _ => return self.put(tx, id, record).map(|_| state.is_running() && is_expected != Some(false)),
        };
        self.fail(tx, (id, generation), &cause, hosts).map(|()| false)
    }

    /// Releases the reservation of a start that has failed. Does nothing in any other state.
    pub fn fail(
        &self,
        tx: &mut Tx,
        (id, generation): (u64, u64),
        cause: &str,
        hosts: &[HostRecord],
    ) -> Result<(), Error> {
        let is_starting = |it: &Arc<AllocationRecord>| {
            it.generation == generation && it.state() == AllocationState::Allocated
        };
        let Some(record) = self.get(tx, id)?.filter(is_starting) else { return Ok(()) };
        let is_retried = record.matchmade && generation < MATCHMADE_GENERATIONS_MAX;
        let failure = cause.chars().take(FAILURE_CHARS_MAX).collect();
        self.transition(
            tx,
            id,
            AllocationRecord { failure, ..Arc::unwrap_or_clone(record) },
            AllocationState::Failed,
        )?;
        match is_retried.then(|| self.restart(tx, id, hosts, Entries::Paid)) {
            Some(Ok(_)) => Ok(()),
            Some(Err(error)) if error.refusal().is_none() => Err(error),
            _ => self.refund(tx, id, &[]),
        }
    }

    pub fn cancel(&self, tx: &mut Tx, id: u64) -> Result<Allocation, Error> {
        let record = self.existing(tx, id)?;
        match record.state() {
            AllocationState::Allocated | AllocationState::Failed => {
                let cancelled = self.transition(tx, id, record, AllocationState::Cancelled)?;
                self.refund(tx, id, &[]).map(|()| cancelled)
            }
            AllocationState::Ready => self.transition(tx, id, record, AllocationState::Draining),
            _ => Ok(record.describe(id)),
        }
    }

    /// Moves the route and the reservation to a new owner.
    pub fn follow(&self, tx: &mut Tx, id: u64, head: &Head) -> Result<(), Error> {
        let is_behind = |it: &Arc<AllocationRecord>| it.state().is_running() && it.epoch < head.epoch;
        let Some(record) = self.get(tx, id)?.filter(is_behind) else { return Ok(()) };
        self.set_reservation(tx, &record.host, id, None)?;
        let (state, mut record) = (record.state(), Arc::unwrap_or_clone(record));
        (record.host, record.incarnation, record.epoch) = (head.node.clone(), head.incarnation, head.epoch);
        self.transition(tx, id, record, state).map(drop)
    }

    /// Revokes the route of a match that has a result, and releases its capacity and its players.
    pub fn end(&self, tx: &mut Tx, id: u64) -> Result<(), Error> {
        let is_live =
            |it: &Arc<AllocationRecord>| it.state().is_running() || it.state() == AllocationState::Allocated;
        let Some(record) = self.get(tx, id)?.filter(is_live) else { return Ok(()) };
        self.transition(tx, id, Arc::unwrap_or_clone(record), AllocationState::Ended).map(drop)
    }
}
