//! The methods of [`Db`] for indexes and migrations. Their thread and their tables exist only once one is declared.

use std::fmt::Display;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};
use std::time::Duration;

use node::lock::Mutex;
use storage::{Backend, TableId};

use super::Db;
use crate::error::{Error, OpenError};
use crate::index::{ActivationCheck, Following, IndexTables, Indexes, Undeclared, Wanted};
use crate::jobs::{Job, JobKind, JobStatus, JobThread, Jobs, run_uncached};
use crate::key::Key;
use crate::lock_order;
use crate::migration::{self, Change, Migration};
use crate::operator::jobs::Declared as DeclaredJobs;
use crate::record::{Durability, Record};
use crate::schema::declarations::Declared;
use crate::schema::registration::Registration;
use crate::table::{Spec, Table};
use crate::tx::Tx;

pub(super) struct TableJobs {
    pub backend: Weak<dyn Backend>,
    pub has_dependents: AtomicBool,
    interval: Duration,
    jobs: Mutex<Option<Arc<Jobs>>, { lock_order::JOB_THREAD }>,
    thread: Mutex<Option<JobThread>>,
    index_tables: Mutex<Option<IndexTables>, { lock_order::INDEX_TABLES }>,
    migrations: Mutex<Vec<Arc<Migration>>, { lock_order::DECLARATIONS }>,
    /// The tables with indexes.
    following: Mutex<Vec<Arc<Following>>>,
    pub activation_check: ActivationCheck,
}

impl TableJobs {
    pub fn new(backend: &Arc<dyn Backend>, interval: Duration) -> Self {
        Self {
            backend: Arc::downgrade(backend),
            has_dependents: AtomicBool::new(false),
            interval,
            jobs: Mutex::default(),
            thread: Mutex::default(),
            index_tables: Mutex::default(),
            migrations: Mutex::default(),
            following: Mutex::default(),
            activation_check: ActivationCheck::default(),
        }
    }

    pub fn declared(&self) -> DeclaredJobs {
        let following = self.following.lock().clone();
        let indexes = following.iter().flat_map(|table| table.jobs()).collect();
        DeclaredJobs { indexes, migrations: self.migrations.lock().clone() }
    }

    pub async fn stop(&self) {
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            thread.stop().await;
        }
        // The game's functions may hold references to this database.
        let migrations = std::mem::take(&mut *self.migrations.lock());
        let following = std::mem::take(&mut *self.following.lock());
        drop((migrations, following));
    }
}

impl Db {
    /// Returns the progress of the indexes and migrations of this provider's tables.
    pub fn jobs(&self) -> Vec<JobStatus> {
        self.shared.table_jobs.jobs.lock().as_ref().map(|jobs| jobs.statuses()).unwrap_or_default()
    }

    /// Like [`run`](Self::run), but then evicts the records that it had to load, unless they have unwritten changes. A
    /// pass over many records thus displaces no others from the cache.
    ///
    /// # Errors
    ///
    /// As for `run`.
    pub async fn run_uncached<T, E: From<Error>>(
        &self,
        code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<T, E> {
        run_uncached(self.cache_handle(), code).await
    }

    /// Declares a migration, which runs `change` once on each record of the table. It begins when every running
    /// provider with the table declares it, and the table's migrations with lower numbers have ended.
    ///
    /// `change` runs in a transaction beside live traffic, so it must also accept a record that the new version of the
    /// game has written. After an error, the migration retries that record and does not continue.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] for a memory-only table, or unless the table's migrations are declared in ascending order.
    pub fn migration<K: Key, V: Record<Key = K>, E: Display>(
        &self,
        table: &Table<K, V>,
        number: u32,
        change: impl Fn(&mut Tx, &K, &mut V) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<(), Error> {
        self.add_migration(V::ID, number, false, migration::erase(table.clone(), change))
    }

    /// Like [`migration`](Self::migration), but it also waits for `linkstead record migrate`, which leaves time for
    /// a dry run.
    ///
    /// # Errors
    ///
    /// As for `migration`.
    pub fn manual_migration<K: Key, V: Record<Key = K>, E: Display>(
        &self,
        table: &Table<K, V>,
        number: u32,
        change: impl Fn(&mut Tx, &K, &mut V) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<(), Error> {
        self.add_migration(V::ID, number, true, migration::erase(table.clone(), change))
    }

    fn add_migration(&self, id: TableId, number: u32, is_manual: bool, change: Change) -> Result<(), Error> {
        let table = self.shared.registrar.catalog().get(id);
        let table =
            table.ok_or(Error::Unfit { table: "of a migration", what: "it belongs to another database" })?;
        let unfit = |what| Error::Unfit { table: table.info.name, what };
        if table.info.durability == Durability::Memory {
            return Err(unfit("it is in memory only and cannot be migrated"));
        }
        let jobs = self.start_jobs().map_err(|_| unfit("failed to start the thread for its migration"))?;
        let migrations = &mut *self.shared.table_jobs.migrations.lock();
        let previous = migrations.iter().rfind(|one| one.job.table.info.id == id).cloned();
        if previous.as_ref().is_some_and(|previous| previous.number >= number) {
            return Err(unfit("declare each of its migrations once, in ascending order of their numbers"));
        }
        let job = Job::new(&jobs, table, JobKind::Migration, &number.to_string());
        let migration = Arc::new(Migration { job, number, is_manual, previous, change });
        migrations.push(migration.clone());
        migration.spawn();
        Ok(())
    }

    pub(super) fn indexed_table<K: Key, V: Record<Key = K>>(
        &self,
        spec: Spec,
    ) -> Result<Table<K, V>, OpenError> {
        let Declared { indexes, removed, .. } = spec.declared;
        let wanted = Wanted {
            specs: indexes.iter().collect(),
            removed: removed.to_vec(),
            undeclared: Undeclared::Refused,
        };
        let (table, _) = self.follow_indexes::<K, V>(spec, wanted, Registration::pending())?;

        // A removal needs a lease, which a provider does not wait for at its start.
        if removed.is_empty() {
            self.shared.registrar.await_too(table.registration().clone());
        }
        Ok(table)
    }

    /// Creates a table that opens after `registration`, once the storage requires no other indexes than the wanted ones.
    pub(super) fn follow_indexes<K: Key, V: Record<Key = K>>(
        &self,
        spec: Spec,
        wanted: Wanted,
        registration: Arc<Registration>,
    ) -> Result<(Table<K, V>, Arc<Following>), OpenError> {
        let jobs = self.start_jobs()?;
        let gate = Registration::pending();
        let indexes =
            Arc::new(Indexes::new::<V>(&spec, wanted.specs.clone(), self.index_tables()?, gate.clone()));

        let id = spec.meta.id;
        let registrar = &self.shared.registrar;
        let table = registrar.table_behind::<K, V>(spec, registration.clone(), gate);
        table.hook().get_or_init(|| indexes.clone());

        let entry = registrar.catalog().get(id).expect("the table was just added");
        let check = self.shared.table_jobs.activation_check.clone();
        let following = Arc::new(Following::start(&jobs, entry, indexes, wanted, registration, check));
        self.shared.table_jobs.following.lock().push(following.clone());
        Ok((table, following))
    }

    pub(super) fn index_tables(&self) -> Result<IndexTables, OpenError> {
        let mut tables = self.shared.table_jobs.index_tables.lock();
        if let Some(tables) = &*tables {
            return Ok(tables.clone());
        }

        let states = self.shared.registrar.table();
        let (entries, switch) = self.switching_table(None)?;
        Ok(tables.insert(IndexTables { states, entries, switch }).clone())
    }

    pub(super) fn start_jobs(&self) -> Result<Arc<Jobs>, OpenError> {
        let TableJobs { backend, interval, jobs, thread, .. } = &self.shared.table_jobs;
        let mut jobs = jobs.lock();
        if let Some(jobs) = &*jobs {
            return Ok(jobs.clone());
        }
        let started =
            Jobs::start(self.cache_handle().clone(), backend.clone(), &self.shared.registrar, *interval);
        let (started, running) = started.map_err(OpenError::Thread)?;
        *thread.lock() = Some(running);
        Ok(jobs.insert(started).clone())
    }
}
