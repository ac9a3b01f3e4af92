//! Optimistic commit: validate the reads, then install all writes atomically.
//!
//! A read-only attempt rechecks each record; if none has changed, all were current when validation began. A
//! writing attempt first locks all its records in address order.

use base::Mono;
use node::lock::OwnedMutexGuard;
use storage::RECORD_BYTES_MAX;

use super::set::{Entry, Role, Set};
use super::{Level, Tx, seen};
use crate::cache::calls::Call;
use crate::cache::unseen::left_to_others;
use crate::cache::watchers::Invalidation;
use crate::cell::{Cell, CellRef, CommitId, Held, LockCell, address};
use crate::error::Error;
use crate::flush::open::Joined;
use crate::flush::pipeline::Committed;
use crate::global_cache_client::Mode;
use crate::history::By;
use crate::history::line::PendingChange;
use crate::rare_vec::RareVec;
use crate::record::Durability;
use crate::schema::keep;

/// The outcome of an attempt.
#[derive(Debug)]
pub enum Finish {
    Committed(Committed),
    /// The code returned an error, and its reads were valid. The error waits for them, as any other result does.
    Aborted(Committed),
    /// There were cache misses.
    NotYet,
    /// Another transaction changed a record that it read, or has reserved one that it writes.
    Conflict,
    /// The global-cache lease has expired.
    NoLease,
    /// It can't be committed.
    Refused(Error),
}

/// The properties of a commit that its installation needs.
struct Install {
    /// Whether it has read or written a stored record.
    is_shared: bool,
    /// Its time, if it writes a stored record.
    written_at: Option<Mono>,
    /// Whether its result waits for the storage.
    waits: bool,
}

/// Why a record fails validation.
enum Stop {
    Conflict,
    Want(Mode),
}

impl Entry {
    fn mode(&self) -> Mode {
        if self.written { Mode::Modify } else { Mode::Share }
    }

    /// Validates this record.
    fn validate(&self, cell: &Cell, level: Level, term: u64) -> Result<(), Stop> {
        if self.role == Role::Dependent {
            return if self.written && cell.gone { Err(Stop::Conflict) } else { Ok(()) };
        }
        if cell.gone {
            return Err(Stop::Conflict);
        }
        if level == Level::Serializable && cell.usable() < self.mode() {
            return Err(Stop::Want(self.mode()));
        }
        self.validate_value(cell, term)
    }

    /// Checks that the record still has the value that was read.
    fn validate_value(&self, cell: &Cell, term: u64) -> Result<(), Stop> {
        if cell.holds(self.stamp, term) { Ok(()) } else { Err(Stop::Conflict) }
    }
}

impl Tx {
    /// Ends the attempt. `succeeded` is whether its code returned `Ok`.
    pub(crate) fn finish(&mut self, succeeded: bool) -> Finish {
        if self.has_missed() {
            return Finish::NotYet;
        }
        if let Some(error) = &self.refused {
            return Finish::Refused(error.clone());
        }
        let written = succeeded && self.set.is_written();
        let mut maintained = RareVec::default();
        if written
            && !self.hooks.is_empty()
            && let Some(finish) = self.run_hooks(&mut maintained)
        {
            return finish;
        }
        let finish = match (self.level, written) {
            (Level::ReadCommitted, _) => self.finish_read_committed(),
            (_, false) => self.finish_read(),
            (_, true) => self.finish_write(),
        };
        match finish {
            Finish::Committed(read) if !succeeded => Finish::Aborted(read),
            Finish::Committed(committed) => {
                if !written {
                    self.call();
                }
                if !self.effects.is_empty() {
                    self.release_effects(committed);
                }
                finish
            }
            _ => finish,
        }
    }

    /// The records that it has read or written, and how it uses each. Their parents stand for dependent records.
    pub(crate) fn touched(&self) -> Vec<(CellRef, Mode)> {
        let with_grants = self.set.entries.iter().filter(|entry| entry.role != Role::Dependent);
        with_grants.map(|entry| (entry.cell.clone(), entry.mode())).collect()
    }

    /// Returns the address of a written record on which it must yield to another transaction.
    #[inline]
    pub(crate) fn reserved_write(&self) -> Option<usize> {
        if self.ignores_reservations {
            return None;
        }

        let written = self.set.entries.iter().filter(|entry| entry.written);
        self.cache.reservations.find(written.map(|entry| address(&entry.cell)))
    }

    /// Queues the commit callbacks in commit order.
    #[inline]
    fn call(&mut self) {
        if !self.calls.is_quiet() {
            self.queue_calls();
        }
    }

    /// Out of line, so that a commit without callbacks saves no registers for it.
    #[inline(never)]
    fn queue_calls(&mut self) {
        self.cache.calls.push(self.calls.committed());
    }

    fn stopped(&mut self, at: usize, stop: Stop) -> Finish {
        match stop {
            Stop::Conflict => Finish::Conflict,
            Stop::Want(mode) => {
                self.wants.push((self.set.entries[at].cell.clone(), mode));
                Finish::NotYet
            }
        }
    }

    pub(super) fn finish_read(&mut self) -> Finish {
        let mut committed = Committed { losses: self.cache.pipeline.losses(), ..Committed::default() };
        let (level, term) = (self.level, self.cache.lease.current());
        let durable = self.cache.pipeline.durable();
        let mut shared = false;
        let mut has_read_unseen = false;
        for at in 0..self.set.entries.len() {
            let entry = &self.set.entries[at];
            let cell = entry.cell.locked();
            // Writes of failed code count only as reads.
            let validated = match entry.validate(&cell, level, term) {
                Err(Stop::Want(Mode::Modify)) if cell.usable() == Mode::Share => {
                    entry.validate_value(&cell, term)
                }
                validated => validated,
            };
            if let Err(stop) = validated {
                drop(cell);
                return self.stopped(at, stop);
            }
            shared |= !cell.own;
            has_read_unseen |= cell.unseen_commit(durable).is_some();
            if self.waits_for(&cell, durable, || self.cache.pipeline.open.lag.is_late(self.cache.now())) {
                committed.cut = committed.cut.max(cell.cut);
            }
        }
        if shared && level == Level::Serializable && self.cache.lease.term(self.cache.now()) != Some(term) {
            return Finish::NoLease;
        }
        committed.waits = committed.cut > self.cache.pipeline.durable();
        if has_read_unseen { self.finish_seeing(committed) } else { Finish::Committed(committed) }
    }

    /// Returns whether the result must wait for the record's last commit. A repeated request that finds its work done
    /// must not report that before it is durable.
    fn waits_for(&self, cell: &Cell, durable: u64, is_late: impl FnOnce() -> bool) -> bool {
        if cell.own || cell.cut <= durable {
            return false;
        }
        cell.sync || self.durability >= Durability::Sync || is_late()
    }

    /// Out of line, so that a read does not pay for its frame.
    #[inline(never)]
    fn finish_write(&mut self) -> Finish {
        for entry in self.set.entries.iter_mut().filter(|entry| entry.written) {
            let bytes = entry.value.as_ref().map_or(0, |value| value.bytes());
            entry.bytes = bytes;
            if bytes > RECORD_BYTES_MAX {
                let table = entry.cell.locked().shelf.meta().name;
                return Finish::Refused(Error::TooLarge { table, bytes });
            }
        }
        if let [entry] = self.set.entries.as_mut_slice() {
            let cell = entry.cell.clone();
            let mut locked = cell.locked();
            return self.commit(&mut [&mut *locked]);
        }
        if let [one, other] = self.set.entries.as_slice() {
            // Nearly as common as one record, so it allocates nothing either.
            let (mut first, mut second) = if address(&one.cell) < address(&other.cell) {
                (one.cell.locked_owned(), other.cell.locked_owned())
            } else {
                let second = other.cell.locked_owned();
                (one.cell.locked_owned(), second)
            };
            return self.commit(&mut [&mut *first, &mut *second]);
        }
        self.commit_many()
    }

    fn commit_many(&mut self) -> Finish {
        let mut order = std::mem::take(&mut self.set.order);
        order.clear();
        order.extend(0..self.set.entries.len());
        order.sort_unstable_by_key(|at| address(&self.set.entries[*at].cell));

        let mut guards: Vec<Option<OwnedMutexGuard<Cell>>> = order.iter().map(|_| None).collect();
        for at in &order {
            guards[*at] = Some(self.set.entries[*at].cell.locked_owned());
        }

        let mut locked: Vec<&mut Cell> = Vec::with_capacity(guards.len());
        locked.extend(guards.iter_mut().filter_map(|guard| guard.as_deref_mut()));
        let finish = self.commit(&mut locked);
        drop(locked);
        drop(guards);
        self.set.order = order;
        finish
    }

    /// With the locks of all records, in the order of the entries. The lock order differs between processes, so it must
    /// not decide the order of any effect.
    fn commit(&mut self, locked: &mut [&mut Cell]) -> Finish {
        // Under the locks, so that no write passes this check after a holder has read the record.
        if self.reserved_write().is_some() {
            return Finish::Conflict;
        }

        // Read before the lease, so that the commit counts as part of a session that ends after this.
        let losses = self.cache.pipeline.losses();
        // Records in memory need neither the lease nor the clock.
        let now = locked.iter().any(|cell| !cell.own).then(|| self.cache.now());
        let term = match now {
            Some(now) => self.cache.lease.term(now),
            None => Some(self.cache.lease.current()),
        };
        let Some(term) = term else { return Finish::NoLease };
        let mut wanted: Vec<usize> = Vec::new();
        for (at, (cell, entry)) in locked.iter().zip(&self.set.entries).enumerate() {
            match entry.validate(cell, self.level, term) {
                Ok(()) => {}
                Err(Stop::Conflict) => return Finish::Conflict,
                Err(Stop::Want(_)) => wanted.push(at),
            }
        }
        if !wanted.is_empty() {
            let want = |at: usize| (self.set.entries[at].cell.clone(), self.set.entries[at].mode());
            self.wants.extend(wanted.into_iter().map(want));
            return Finish::NotYet;
        }
        if let Err(refused) = self.keep_unknown(locked) {
            return Finish::Refused(refused);
        }
        let durable = self.cache.pipeline.durable();
        let is_late = now.is_some_and(|now| self.cache.pipeline.open.lag.is_late(now));
        let awaited =
            locked.iter().filter(|cell| self.waits_for(cell, durable, || is_late)).map(|cell| cell.cut).max();
        let writes_stored =
            locked.iter().zip(&self.set.entries).any(|(cell, entry)| entry.written && !cell.own);
        let waits = awaited.is_some() || writes_stored && (is_late || self.durability >= Durability::Sync);

        let plan = Install { is_shared: now.is_some(), written_at: now.filter(|_| writes_stored), waits };
        let Some(batch) = self.install(locked, plan) else { return Finish::Refused(left_to_others()) };
        self.call();

        // Without a stored write, its batch may stay empty and would never become durable.
        let cut = if writes_stored { batch } else { awaited.unwrap_or(0) };
        Finish::Committed(Committed { cut, losses, waits })
    }

    /// Preserves the records' unknown fields from newer game versions. Usually there are none.
    fn keep_unknown(&mut self, locked: &mut [&mut Cell]) -> Result<(), Error> {
        for (cell, entry) in locked.iter().zip(&mut self.set.entries) {
            let (Some(kept), Some(value)) = (&cell.kept, &entry.value) else { continue };
            if !entry.written || entry.fresh {
                continue;
            }
            let table = cell.shelf.meta().name;
            let merged = keep::merged(cell.shelf.shape(), kept, &value.encode())
                .map_err(|loss| loss.in_table(table))?;
            if merged.len() > RECORD_BYTES_MAX {
                return Err(Error::TooLarge { table, bytes: merged.len() });
            }
            entry.kept = Some(Box::new(merged));
        }
        Ok(())
    }

    /// Installs all writes and adds the persistent ones to the open batch. Returns `None` if that refuses them.
    fn install(&mut self, locked: &mut [&mut Cell], plan: Install) -> Option<u64> {
        let is_seen = !plan.waits && !self.is_silent();
        let Self { cache, set, recorded, history_forced, by, joins_later_batch, .. } = self;
        let mut joined = plan.is_shared.then(|| cache.pipeline.open.join());
        let mut commit = None;
        if let Some(joined) = &mut joined {
            let durable = cache.pipeline.durable();
            if joined.is_refused() && seen::locks_records(locked, set, durable) {
                return None;
            }
            commit = seen::note_commit(locked, set, joined, is_seen, durable);
        }

        let mut first = false;
        for (cell, entry) in locked.iter_mut().zip(&mut set.entries) {
            if !entry.written {
                if let (Role::Barrier, Some(joined)) = (entry.role, &mut joined) {
                    cell.permit.await_batch(joined.cut);
                    joined.journal().add_barrier(cell.record, commit);
                }
                continue;
            }
            let value = std::mem::take(&mut entry.value);
            if entry.changed && cell.shelf.is_listened_to() {
                let (shelf, key) = (cell.shelf.clone(), cell.key.clone());
                let (before, after) = (cell.value.clone(), value.clone());
                let notify: Call = Box::new(move || shelf.tell(&key, &before, &after));
                cache.calls.push([notify]);
            }
            cache.watchers.invalidate(&entry.cell, Invalidation::Committed);
            match &mut joined {
                Some(joined) if !cell.own => first |= write(cell, entry, value, joined, commit),
                _ => cell.set_own(value),
            }
        }

        let Some(mut joined) = joined else { return Some(0) };
        if *recorded {
            let by = by.take().map_or_else(By::default, |by| *by);
            add_history(locked, set, by, *history_forced, &mut joined, commit);
        }
        if let Some(now) = plan.written_at {
            joined.note_write(now);
        }
        joined.count();
        let batch = joined.cut;
        drop(joined);
        let is_urgent = plan.waits && !*joins_later_batch;
        if first || is_urgent {
            cache.flush(is_urgent);
        }
        Some(batch)
    }
}

/// Records the writes to tables that have a history, or to all stored tables if `forced`.
fn add_history(
    locked: &[&mut Cell],
    set: &Set,
    by: By,
    forced: bool,
    joined: &mut Joined<'_>,
    commit: Option<CommitId>,
) {
    let (mut changes, mut bytes) = (Vec::new(), 0);
    for (cell, entry) in locked.iter().zip(&set.entries) {
        if entry.changed && !cell.own && (forced || cell.shelf.meta().history) {
            bytes += cell.kept.as_ref().map_or(entry.bytes, |kept| kept.len()) + cell.key.len();
            changes.push(PendingChange::of(cell));
        }
    }
    if !changes.is_empty() {
        joined.add_line(by, changes, bytes, commit);
    }
}

/// Returns true if this is the only unflushed record.
fn write(
    cell: &mut Cell,
    entry: &mut Entry,
    value: Held,
    joined: &mut Joined<'_>,
    commit: Option<CommitId>,
) -> bool {
    if entry.role == Role::Dependent {
        cell.overwrite(entry.stamp);
    }
    let is_first_in_batch = match entry.changed {
        true => cell.commit(value, entry.kept.take(), joined.cut),
        false => cell.commit_unchanged(value, entry.kept.take(), joined.cut),
    };
    cell.permit.unseen_commit = commit.map_or(0, |commit| commit.number);
    if commit.is_none() {
        joined.acknowledge();
    }
    if !is_first_in_batch {
        return false;
    }

    let grown = cell.weigh(entry.bytes);
    let bytes = cell.kept.as_ref().map_or(entry.bytes, |kept| kept.len());
    joined.add(entry.cell.clone(), bytes, grown)
}
