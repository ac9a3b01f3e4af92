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

pub(crate) mod records;
pub(crate) mod request;
pub(crate) mod seats;

use std::sync::Arc;
use std::time::Duration;

use ring::rand::{SystemRandom, generate};
use tables::{AutoKey, Db, OpenError, Table, Tx};
use wire::arena::Refusal;

use crate::config::Config;
use crate::error::Error;
use crate::simulation::Identity;
use crate::storage::records::{Head, HostRecord, Spec};
use records::{AllocationRecord, PartyRecord, PlayerRecord, RequestRecord, Reservation, Reservations};
use request::{Allocation, AllocationState, Request};

/// Attempts to start a match that matchmaking has formed.
const MATCHMADE_GENERATIONS_MAX: u64 = 3;
const FAILURE_CHARS_MAX: usize = 512;

/// The tables that all match types of a provider share.
#[derive(Clone)]
pub struct Tables {
    pub(crate) db: Db,
    pub(crate) allocations: Table<(i32, u64), AllocationRecord>,
    requests: Table<(i32, String), RequestRecord>,
    pub(crate) reservations: Table<(i32, String), Reservations>,
    pub(crate) players: Table<(i32, String), PlayerRecord>,
    pub(crate) parties: Table<(i32, u64), PartyRecord>,
    match_ids: AutoKey,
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
            match_ids: db.auto_key("_matches"),
            party_ids: db.auto_key("_match_parties"),
        })
    }
}

/// The allocations of one match type.
pub(crate) struct Allocator {
    pub tables: Tables,
    pub module: i32,
    pub retention: Duration,
}

impl Allocator {
    pub fn get(&self, tx: &mut Tx, id: u64) -> Result<Option<Arc<AllocationRecord>>, Error> {
        Ok(self.tables.allocations.get(tx, &(self.module, id))?)
    }

    pub fn existing(&self, tx: &mut Tx, id: u64) -> Result<AllocationRecord, Error> {
        Ok(Arc::unwrap_or_clone(self.get(tx, id)?.ok_or(Refusal::NoMatch)?))
    }

    pub fn put(&self, tx: &mut Tx, id: u64, record: AllocationRecord) -> Result<Allocation, Error> {
        let described = record.describe(id);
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
        request.check()?;
        let (key, digest) = ((self.module, request.id.clone()), request.digest());
        match self.tables.requests.get(tx, &key)? {
            Some(known) if known.digest != digest => return Err(Refusal::RequestConflict.into()),
            Some(known) => return Ok(self.existing(tx, known.match_id)?.describe(known.match_id)),
            None => {}
        }
        let spec = Spec {
            seed: request.seed.unwrap_or(u64::from_le_bytes(random()?)),
            secret: random::<32>()?.to_vec(),
            ticks_per_commit: config.ticks_per_commit(request.commit.unwrap_or(config.commit)),
            ..request.spec.clone()
        };
        let record = AllocationRecord {
            request: request.id.clone(),
            spec: Some(spec),
            matchmade: request.matchmade,
            ..AllocationRecord::default()
        };
        let match_id = self.tables.match_ids.next(tx)?;
        let allocation = self.reserve(tx, match_id, record, hosts)?;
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
        let request = (self.module, record.request.clone());
        let allocation = self.reserve(tx, id, record, hosts)?;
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
    ) -> Result<Allocation, Error> {
        let accounts = record.accounts();
        self.check_free(tx, &accounts)?;
        let host = self.choose_host(tx, &record, hosts)?;
        (record.host, record.incarnation) = (host.node.clone(), host.incarnation);
        (record.build, record.content) = (host.build.clone(), host.content);
        (record.generation, record.instance) = (record.generation + 1, u64::from_le_bytes(random()?));
        (record.epoch, record.failure) = (1, String::new());
        self.occupy(tx, &accounts, &PlayerRecord { party: 0, match_id: id })?;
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
                let used = reserved.map_or(0, |it| it.matches.len() as u64);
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
        self.set_reservation(tx, &record.host, id, is_live.then_some(state))?;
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

    fn set_reservation(
        &self,
        tx: &mut Tx,
        host: &str,
        id: u64,
        state: Option<AllocationState>,
    ) -> Result<(), Error> {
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
        match is_retried.then(|| self.reallocate(tx, (id, generation), hosts)) {
            Some(Err(error)) if error.refusal().is_none() => Err(error),
            _ => Ok(()),
        }
    }

    pub fn cancel(&self, tx: &mut Tx, id: u64) -> Result<Allocation, Error> {
        let record = self.existing(tx, id)?;
        match record.state() {
            AllocationState::Allocated | AllocationState::Failed => {
                self.transition(tx, id, record, AllocationState::Cancelled)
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

fn random<const N: usize>() -> Result<[u8; N], Error>
where
    [u8; N]: ring::rand::RandomlyConstructable,
{
    let failed = |_| Error::Unavailable("failed to read the system's random numbers".to_owned());
    Ok(generate::<[u8; N]>(&SystemRandom::new()).map_err(failed)?.expose())
}
