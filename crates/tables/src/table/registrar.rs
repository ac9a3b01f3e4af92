//! Creates tables, and queues their registration. The I/O shell performs it.

use std::sync::Arc;

use parking_lot::Mutex;

use super::Table;
use super::catalog::Catalog;
use crate::cache::Cache;
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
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

    /// Returns every table that was created.
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Creates a table, which is unusable until it is registered.
    pub fn table<K: Key, V: Record<Key = K>>(&self) -> Table<K, V> {
        let registration = match V::DURABILITY {
            // Memory tables are not stored, so they need no registration.
            Durability::Memory => Registration::open(),
            _ => Registration::pending(),
        };
        if !registration.is_open() {
            self.registrations.lock().push(registration.clone());
            let subject = Subject::Table(TableShape::of::<V>());
            self.work.register(Waiting { subject, registration: registration.clone() });
        }
        let table = Table::new(self.cache.clone(), registration);
        self.catalog.add(table.clone());
        table
    }

    /// Registers the shape of a collection's entries.
    pub fn shape(&self, shape: TableShape) -> Arc<Registration> {
        let registration = Registration::pending();
        self.registrations.lock().push(registration.clone());
        self.work.register(Waiting { subject: Subject::Table(shape), registration: registration.clone() });
        registration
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
            let result = tokio::select! {
                biased;
                result = registration.wait() => result,
                () = self.cache.stopped() => Err(Error::Stopping),
            };
            match result {
                Ok(()) => {}
                Err(Error::Schema(words)) if refused.contains(&words) => {}
                Err(Error::Schema(words)) => refused.push(words),
                Err(error) => return Err(error),
            }
        }
        if refused.is_empty() { Ok(()) } else { Err(Error::Schema(refused.join("\n"))) }
    }
}
