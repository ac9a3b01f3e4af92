//! Data migrations: a function of the game that runs once on each record of a table, as a table job.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use storage::Stored;

use crate::cell::Held;
use crate::error::Error;
use crate::history::By;
use crate::jobs::walk::{Keys, Pass, Progress, catch_panic, visit_all};
use crate::jobs::{Failure, Job, JobState, Next};
use crate::key::Key;
use crate::record::Record;
use crate::scan;
use crate::table::Table;
use crate::table::catalog::decode;
use crate::tx::Tx;

/// Records per transaction of a dry run.
const DRY_RUN_RECORDS_MAX: usize = 64;

/// Runs the game's function on the record with an encoded key.
pub(crate) type Change = Box<dyn Fn(&mut Tx, &[u8]) -> Result<(), Failure> + Send + Sync>;

pub(crate) struct Migration {
    pub job: Job,
    pub number: u32,
    /// Whether it waits for an operator's command.
    pub is_manual: bool,
    /// The table's migration with the next lower number.
    pub previous: Option<Arc<Self>>,
    pub change: Change,
}

/// The effect of a migration on one record.
pub(crate) enum Outcome {
    Unchanged,
    Changed { before: Held, after: Held },
    Failed(String),
}

pub(crate) fn erase<K: Key, V: Record<Key = K>, E: Display>(
    table: Table<K, V>,
    change: impl Fn(&mut Tx, &K, &mut V) -> Result<(), E> + Send + Sync + 'static,
) -> Change {
    Box::new(move |tx, key| {
        let key = decode(key).ok_or(Error::Unfit { table: V::TABLE, what: "a stored key is invalid" })?;
        let Some(before) = table.get(tx, &key)? else { return Ok(()) };
        let mut after = V::clone(&before);
        change(tx, &key, &mut after).map_err(|error| Failure::Record(error.to_string()))?;
        Ok(if after == *before { Ok(()) } else { table.put(tx, &key, after) }?)
    })
}

impl Migration {
    pub fn spawn(self: Arc<Self>) {
        let jobs = self.job.jobs.clone();
        jobs.cache.survey.declare(self.job.table.info.id, self.declaration());
        jobs.spawn(async move { self.job.repeat(|| self.step().boxed()).await }.boxed());
    }

    fn declaration(&self) -> &str {
        &self.job.key.1
    }

    /// The key of the record that exists once an operator has started the migration.
    fn start_key(&self) -> (u32, String) {
        (self.job.key.0, format!("start of {}", self.declaration()))
    }

    /// Lets a manual migration begin.
    pub async fn start(&self) -> Result<(), Error> {
        let progress = &self.job.jobs.progress;
        self.job.transaction(|tx| progress.put(tx, &self.start_key(), Progress::default())).await?;
        self.job.jobs.wake();
        Ok(())
    }

    pub fn is_done(&self, tx: &mut Tx) -> Result<bool, Error> {
        Ok(self.job.jobs.progress.get(tx, &self.job.key)?.is_some_and(|progress| progress.is_done))
    }

    /// Returns the migration or the command that must come first.
    fn obstacle(&self, tx: &mut Tx) -> Result<Option<String>, Error> {
        let progress = &self.job.jobs.progress;
        // This waits until the table is registered.
        self.job.table.check_open(tx)?;
        if progress.contains(tx, &self.job.key)? {
            return Ok(None);
        }
        if let Some(previous) = &self.previous
            && !previous.is_done(tx)?
        {
            return Ok(Some(previous.declaration().to_owned()));
        }
        let is_held = self.is_manual && !progress.contains(tx, &self.start_key())?;
        Ok(is_held
            .then(|| format!("`linkstead record migrate {} {}`", self.job.table.info.name, self.number)))
    }

    async fn step(&self) -> Result<Next, Failure> {
        if let Some(obstacle) = self.job.transaction(|tx| self.obstacle(tx)).await? {
            self.job.set_state(JobState::Waiting);
            self.job.status.lock().waiting_for = Some(obstacle);
            return Ok(Next::Soon);
        }
        let pass = Pass {
            keys: Keys { table: self.job.table.info.id, prefix: &[] },
            state: JobState::Running,
            guard: &|_| Ok(true),
            declaration: Some(self.declaration()),
            visit: &|tx, key, _| Ok(matches!(self.apply(tx, key)?, Outcome::Changed { .. })),
        };
        self.job.walk(&pass).await?;
        let listed = (pass.keys.table, self.declaration().to_owned());
        if self.job.jobs.read_schema().await?.1.added.contains(&listed) {
            self.job.edit_schema(pass.guard, &|schema| schema.added.retain(|one| *one != listed)).await?;
        }
        self.job.set_state(JobState::Done);
        self.job.jobs.wake();
        Ok(Next::Never)
    }

    fn apply(&self, tx: &mut Tx, key: &[u8]) -> Result<Outcome, Failure> {
        let before = self.job.table.read(tx, key)?;
        (self.change)(tx, key)?;
        let after = self.job.table.read(tx, key)?;
        tx.on_behalf_of(|| By { account: String::new(), handler: format!("migration-{}", self.number) });
        let address = |held: &Held| held.as_ref().map(|value| Arc::as_ptr(value).addr());
        Ok(if address(&before) == address(&after) {
            Outcome::Unchanged
        } else {
            Outcome::Changed { before, after }
        })
    }

    /// Runs the migration on the next few records above `after`, each on its own, and discards the changes.
    pub async fn dry_run(&self, after: &[u8]) -> Result<Vec<(Bytes, Outcome)>, Failure> {
        if after.is_empty() {
            scan::apply_logs(&self.job.jobs.cache).await?;
        }
        let keys = Keys { table: self.job.table.info.id, prefix: &[] };
        let keys = self.job.next_rows(&keys, after, DRY_RUN_RECORDS_MAX).await?;
        let try_one = |tx: &mut Tx, key: &[u8], _: &Stored| {
            let savepoint = tx.savepoint();
            let outcome = catch_panic(|| self.apply(tx, key))
                .and_then(|outcome| Ok(tx.apply_hooks(&mut Vec::new()).map(|()| outcome)?));
            tx.rollback(savepoint);
            Ok(outcome.unwrap_or_else(|failure| Outcome::Failed(failure.to_string())))
        };
        let outcomes = self.job.transaction_uncached(|tx| visit_all(tx, &keys, &try_one)).await?;
        Ok(keys.into_iter().map(|(key, _)| key).zip(outcomes).collect())
    }
}
