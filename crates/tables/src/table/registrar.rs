//! Creates tables, and queues their registration. The I/O shell performs it.

use std::sync::Arc;

use node::lock::Mutex;

use super::catalog::Catalog;
use super::{Spec, Table};
use crate::cache::Cache;
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::schema::declarations::Declared;
use crate::schema::registration::Registration;
use crate::schema::registry::{Subject, Waiting};
use crate::schema::{Grouping, TableShape};
use crate::shell;

/// Creates the tables of one database and has each registered.
#[derive(Clone)]
pub(crate) struct Registrar {
    cache: Arc<Cache>,
    work: Arc<shell::Shared>,
    /// The registrations of all persistent tables and partitionings.
    registrations: Arc<Mutex<Vec<Arc<Registration>>>>,
    catalog: Arc<Catalog>,
}

impl Registrar {
    pub fn new(cache: Arc<Cache>, work: Arc<shell::Shared>) -> Self {
        Self { cache, work, registrations: Arc::default(), catalog: Arc::default() }
    }

    pub fn is_exclusive(&self) -> bool {
        self.work.is_exclusive
    }

    /// Returns every table that was created.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// Creates a table, which is unusable until it is registered.
    pub fn table<K: Key, V: Record<Key = K>>(&self) -> Table<K, V> {
        self.table_of(Spec::of::<V>())
    }

    pub fn table_of<K: Key, V: Record<Key = K>>(&self, spec: Spec) -> Table<K, V> {
        let registration = match spec.meta.durability {
            // Memory tables are not stored, so they need no registration.
            Durability::Memory => Registration::open(),
            _ => Registration::pending(),
        };
        self.table_behind(spec, registration.clone(), registration)
    }

    /// Creates a table that is unusable until `gate` opens. The result of its registration goes to `registration`.
    pub fn table_behind<K: Key, V: Record<Key = K>>(
        &self,
        spec: Spec,
        registration: Arc<Registration>,
        gate: Arc<Registration>,
    ) -> Table<K, V> {
        self.register(&spec, registration, &gate);

        let key = spec.shape.key.clone();
        let has_dependents = spec.declared.has_dependents;
        let rules = spec.rules;
        let table = Table::with_spec(spec, self.cache.clone(), gate);
        self.catalog.add(table.clone(), key, has_dependents, rules);
        table
    }

    /// Like [`table`](Self::table), and declares that it has dependent records.
    pub fn table_of_dependents<K: Key, V: Record<Key = K>>(&self) -> Table<K, V> {
        let registration = Registration::pending();
        let declared = Declared { has_dependents: true, ..Declared::default() };
        self.table_behind(Spec { declared, ..Spec::of::<V>() }, registration.clone(), registration)
    }

    fn register(&self, spec: &Spec, registration: Arc<Registration>, gate: &Arc<Registration>) {
        if !gate.is_open() {
            self.cache.survey.add_table(spec.meta.id, spec.meta.name, spec.declared, gate.clone());
        }
        if !registration.is_open() {
            self.await_too(registration.clone());
            self.work.register(Waiting {
                subject: Subject::Tables(vec![(spec.shape.clone(), spec.declared)]),
                registration,
            });
        }
    }

    /// Makes [`registered`](Self::registered) wait for this too.
    pub fn await_too(&self, registration: Arc<Registration>) {
        self.registrations.lock().push(registration);
    }

    /// Registers the shape of a collection's entries.
    pub fn shape(&self, shape: TableShape) -> Arc<Registration> {
        let registration = Registration::pending();
        self.registrations.lock().push(registration.clone());
        self.work.register(Waiting {
            subject: Subject::Tables(vec![(shape, Declared::default())]),
            registration: registration.clone(),
        });
        registration
    }

    /// Registers all of these tables or none, without opening them. [`registered`](Self::registered) ignores the result.
    pub async fn register_together(&self, tables: Vec<(TableShape, Declared)>) -> Result<(), Error> {
        let registration = Registration::pending();
        self.work.register(Waiting { subject: Subject::Tables(tables), registration: registration.clone() });
        self.wait(&registration).await
    }

    async fn wait(&self, registration: &Registration) -> Result<(), Error> {
        tokio::select! {
            biased;
            result = registration.wait() => result,
            () = self.cache.stopped() => Err(Error::Stopping),
        }
    }

    /// Registers a partitioning, which is unusable until the storage confirms its count.
    pub fn groups(&self, grouping: Grouping) -> Arc<Registration> {
        let registration = Registration::pending();
        self.registrations.lock().push(registration.clone());
        self.work
            .register(Waiting { subject: Subject::Groups(grouping), registration: registration.clone() });
        registration
    }

    /// Waits until each is registered.
    pub async fn registered(&self) -> Result<(), Error> {
        let all = self.registrations.lock().clone();
        let mut refused = Vec::new();
        for registration in all {
            match self.wait(&registration).await {
                Ok(()) => {}
                Err(Error::Schema(words)) if refused.contains(&words) => {}
                Err(Error::Schema(words)) => refused.push(words),
                Err(error) => return Err(error),
            }
        }
        if refused.is_empty() { Ok(()) } else { Err(Error::Schema(refused.join("\n"))) }
    }
}
