//! The job that builds an index on a table with records, and removes it again.
//!
//! ```text
//! Empty ──► Building ──► Ready
//!   ▲          │           │
//!   └───── Removing ◄──────┘
//! ```
//!
//! The schema requires the index from before `Building` until `Removing`, so every provider that can write the table
//! reads the state and maintains the entries.

use std::sync::Arc;
use std::sync::OnceLock;

use futures_util::FutureExt;
use storage::Stored;
use tokio::task::AbortHandle;

use super::entry::value_of;
use super::{Entry, EntryKey, Indexes, Phase, State};
use crate::cell::DEPENDENT;
use crate::error::Error;
use crate::index_spec::IndexSpec;
use crate::jobs::walk::{Keys, Pass, visit_all};
use crate::jobs::{Duplicate, Failure, Guard, Job, JobKind, JobState, Jobs, Next};
use crate::record::Record;
use crate::schema::declarations::{name_of, set_required};
use crate::schema::logs::Document;
use crate::table::catalog::CatalogEntry;
use crate::tx::Tx;

/// The most duplicates that are listed.
const DUPLICATES_MAX: usize = 100;

pub(crate) struct IndexJob {
    pub job: Job,
    pub name: &'static str,
    pub(super) indexes: Arc<Indexes>,
    /// `None` for a former index.
    pub(super) spec: Option<&'static IndexSpec>,
    /// The number of removals when the job started. It does not rebuild an index that was removed since.
    removals: OnceLock<u32>,
}

impl IndexJob {
    pub(super) fn new(
        jobs: &Arc<Jobs>,
        table: &Arc<CatalogEntry>,
        indexes: &Arc<Indexes>,
        name: &'static str,
        spec: Option<&'static IndexSpec>,
    ) -> Arc<Self> {
        let job = Job::new(jobs, table.clone(), JobKind::Index, name);
        Arc::new(Self { job, name, indexes: indexes.clone(), spec, removals: OnceLock::new() })
    }

    /// Runs the job once the table is open. That of a former index ends when its entries are freed.
    pub(super) fn spawn(self: &Arc<Self>) -> AbortHandle {
        let this = self.clone();
        let run = async move {
            if this.indexes.gate.wait().await.is_ok() {
                this.job.repeat(|| this.step().boxed()).await;
            }
        };
        self.job.jobs.spawn(run.boxed())
    }

    /// Ends the use of the index on all providers. Its entries are freed later.
    pub async fn remove(&self) -> Result<(), Failure> {
        self.remove_if(&|_| Ok(true)).await
    }

    /// Like [`remove`](Self::remove), but fails with [`Error::NotYet`] unless the guard holds.
    pub(super) async fn remove_if(&self, guard: Guard<'_>) -> Result<(), Failure> {
        let removing = self.job.transaction(|tx| {
            if !guard(tx)? {
                return Ok(None);
            }

            let state = self.indexes.state(tx, self.name)?;
            if state.phase() == Phase::Removing {
                return Ok(Some(state));
            }
            let next = State { phase: Phase::Removing.into(), removals: state.removals + 1 };
            self.write_state(tx, next).map(|()| Some(next))
        });
        let state = removing.await?.ok_or(Error::NotYet)?;
        self.job.edit_schema(&self.is_in(state), &|schema| self.unlist(schema)).await?;
        self.job.jobs.wake();
        Ok(())
    }

    async fn step(&self) -> Result<Next, Failure> {
        let state = self.job.transaction(|tx| self.indexes.state(tx, self.name)).await?;
        let is_wanted = *self.removals.get_or_init(|| state.removals) == state.removals;
        match (state.phase(), self.spec) {
            (Phase::Removing, _) => self.free_entries(state).await,
            (_, None) => Ok(Next::Never),
            (Phase::Empty, Some(spec)) if is_wanted => self.require(spec, state).await,
            (Phase::Building, Some(spec)) => self.build(spec, state).await,
            (phase, Some(_)) => {
                self.job.set_state(if phase == Phase::Ready { JobState::Done } else { JobState::Removed });
                Ok(Next::Later)
            }
        }
    }

    fn is_in(&self, state: State) -> impl Fn(&mut Tx) -> Result<bool, Error> + Send + Sync {
        move |tx| Ok(self.indexes.state(tx, self.name)? == state)
    }

    fn write_state(&self, tx: &mut Tx, state: State) -> Result<(), Error> {
        self.job.jobs.progress.remove(tx, &self.job.key)?;
        self.indexes.stored.states.put(tx, &(self.indexes.id.0, self.name.to_owned()), state)
    }

    async fn advance(&self, from: State, to: Phase) -> Result<Next, Failure> {
        let next = State { phase: to.into(), ..from };
        self.job
            .transaction(|tx| if self.is_in(from)(tx)? { self.write_state(tx, next) } else { Ok(()) })
            .await?;
        self.job.jobs.wake();
        Ok(Next::Now)
    }

    /// Waits until all providers declare the index, and keeps out those that do not.
    async fn require(&self, spec: &IndexSpec, state: State) -> Result<Next, Failure> {
        self.job.set_state(JobState::Waiting);
        if !self.job.require(&self.is_in(state), spec.declaration).await? {
            return Ok(Next::Now);
        }
        self.advance(state, Phase::Building).await
    }

    async fn build(&self, spec: &IndexSpec, state: State) -> Result<Next, Failure> {
        let pass = Pass {
            keys: Keys { table: self.indexes.id, prefix: &[] },
            state: JobState::Running,
            guard: &self.is_in(state),
            declaration: None,
            visit: &|tx, key, _| Ok(self.add_entry(tx, spec, key)?),
        };
        if !self.job.walk(&pass).await? {
            return Ok(Next::Now);
        }
        // Writes add no duplicates, and those of the pass are durable, so the storage has all of them.
        let prefix = self.indexes.duplicate_prefix(spec);
        let keys =
            self.job.next_rows(&Keys { table: Entry::ID, prefix: &prefix }, &[], DUPLICATES_MAX).await?;
        if keys.is_empty() {
            return self.advance(state, Phase::Ready).await;
        }
        let resolve = |tx: &mut Tx, key: &[u8], _: &Stored| Ok(self.resolve(tx, spec, key, prefix.len())?);
        let remaining = self.job.transaction(|tx| match (pass.guard)(tx)? {
            true => visit_all(tx, &keys, &resolve),
            false => Ok(Vec::new()),
        });
        let duplicates: Vec<_> = remaining.await?.into_iter().flatten().collect();
        if duplicates.is_empty() {
            return Ok(Next::Now);
        }
        if self.job.status.lock().state != JobState::Duplicates {
            tracing::warn!(
                table = self.indexes.table,
                index = self.name,
                "a unique index is not ready, because records have the same value; list them with `linkstead record jobs`"
            );
        }
        self.job.status.lock().duplicates = duplicates;
        self.job.set_state(JobState::Duplicates);
        Ok(Next::Later)
    }

    /// Returns whether the record has an entry.
    fn add_entry(&self, tx: &mut Tx, spec: &IndexSpec, key: &[u8]) -> Result<bool, Error> {
        // Before the switch too, so that the record cannot reach a provider that has switched before its entry is durable.
        let is_parent = !spec.is_unique && self.indexes.stored.switch.is_some();
        let cell = self.job.table.cell(tx, key)?;
        let at = if is_parent { tx.read_to_write(cell) } else { tx.read(cell) }?;
        let Some(value) = value_of(spec, tx.value(at)) else { return Ok(false) };
        if is_parent {
            tx.write_unchanged(at);
        }

        let entry = self.indexes.new_entry_key(spec, &value, key)?;
        if self.indexes.has_dependents(tx, spec)? {
            self.indexes.put_dependent(tx, &entry, key, at)?;
        } else if self.indexes.claim(tx, &entry, key)?.is_some() {
            self.indexes.claim(tx, &self.indexes.duplicate_key(spec, &value, key), key)?;
        }
        Ok(true)
    }

    /// Gives a duplicate the regular entry if that has become free, and otherwise describes it.
    fn resolve(
        &self,
        tx: &mut Tx,
        spec: &IndexSpec,
        key: &[u8],
        prefix_bytes: usize,
    ) -> Result<Option<Duplicate>, Error> {
        let entries = &self.indexes.stored.entries;
        let duplicate = EntryKey(key.to_vec());
        let Some(entry) = entries.get(tx, &duplicate)? else { return Ok(None) };
        let value = key.get(prefix_bytes..key.len().saturating_sub(entry.record.len())).unwrap_or_default();
        let Some(owner) = self.indexes.claim(tx, &self.indexes.entry_key(spec, value, &[]), &entry.record)?
        else {
            entries.remove(tx, &duplicate)?;
            return Ok(None);
        };
        Ok(Some(self.indexes.describe_duplicate(spec, value, [&owner[..], &entry.record[..]])))
    }

    async fn free_entries(&self, state: State) -> Result<Next, Failure> {
        self.job.set_state(JobState::Removing);
        let guard = self.is_in(state);
        // The provider that began the removal may have crashed before this edit.
        self.job.edit_schema(&guard, &|schema| self.unlist(schema)).await?;
        let pass = Pass {
            keys: Keys { table: Entry::ID, prefix: &self.indexes.prefix(self.name) },
            state: JobState::Removing,
            guard: &guard,
            declaration: None,
            visit: &|tx, key, stored| Ok(self.free_entry(tx, key, stored)?),
        };
        if self.job.walk(&pass).await? { self.advance(state, Phase::Empty).await } else { Ok(Next::Now) }
    }

    fn free_entry(&self, tx: &mut Tx, key: &[u8], stored: &Stored) -> Result<bool, Error> {
        if stored.granted != DEPENDENT {
            return self.indexes.stored.entries.remove(tx, &EntryKey(key.to_vec()));
        }

        let record = self.job.table.cell(tx, &Entry::of_row(stored)?.record)?;
        let parent = tx.read_to_write(record)?;
        tx.write_dependent(self.indexes.dependent(key, parent), None).map(|()| true)
    }

    fn unlist(&self, schema: &mut Document) {
        let is_other = |(table, one): &(_, String)| *table != self.indexes.id || name_of(one) != self.name;
        let required = schema.required().into_iter().filter(is_other).collect();
        set_required(&mut schema.schema, &required);
        schema.added.retain(is_other);
    }
}
