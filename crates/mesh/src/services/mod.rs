//! What this node offers: services by name, each a set of methods. Whoever registers one withdraws it by dropping what it
//! got for it, so that an initialisation that fails half-way withdraws exactly what it had registered.

mod json;
mod service;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;
use wire::mesh::{NAME_BYTES_MAX, NAMES_MAX};

pub use service::Service;
pub(crate) use service::{Method, Outcome, read, write};

/// A service was not registered. The programmer's to mend.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadService {
    #[error("a service needs a name of 1 to {NAME_BYTES_MAX} bytes, and {0:?} has {len}", len = .0.len())]
    Name(String),
    #[error("service {0:?} is registered already; withdraw the other one first, or take another name")]
    Taken(String),
    #[error("service {service:?} has a method {method:?}; names of methods have 1 to {NAME_BYTES_MAX} bytes")]
    Method { service: String, method: String },
    #[error("this node offers {NAMES_MAX} services, and no more can be registered")]
    Full,
}

/// The services of this node. A clone is the same.
#[derive(Clone)]
pub struct Services(Arc<Shared>);

struct Shared {
    table: Mutex<Table>,
    version: watch::Sender<u64>,
}

#[derive(Default)]
struct Table {
    /// With the number of its registration.
    services: BTreeMap<Arc<str>, (u64, Arc<Service>)>,
    registered: u64,
    version: u64,
}

/// One registration: dropping it withdraws the service.
#[must_use = "dropping it withdraws the service"]
pub struct Registration {
    services: Services,
    name: Arc<str>,
    number: u64,
}

impl Default for Services {
    fn default() -> Self {
        let table = Mutex::new(Table { version: 1, ..Table::default() });
        Self(Arc::new(Shared { table, version: watch::Sender::new(1) }))
    }
}

impl std::fmt::Debug for Services {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.names().1).finish()
    }
}

impl std::fmt::Debug for Registration {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Registration({:?})", self.name)
    }
}

impl Services {
    /// Offers `service` under `name` until what this answers is dropped. Other nodes see it at once.
    pub fn register(&self, name: &str, service: Service) -> Result<Registration, BadService> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(BadService::Name(name.to_owned()));
        }
        if let Some(method) = service.bad_method() {
            return Err(BadService::Method { service: name.to_owned(), method: method.to_owned() });
        }
        let mut table = self.0.table.lock();
        if table.services.contains_key(name) {
            return Err(BadService::Taken(name.to_owned()));
        }
        if table.services.len() >= NAMES_MAX {
            return Err(BadService::Full);
        }
        let name: Arc<str> = Arc::from(name);
        table.registered += 1;
        table.version += 1;
        let number = table.registered;
        table.services.insert(name.clone(), (number, Arc::new(service)));
        drop(table);
        self.wake();
        Ok(Registration { services: self.clone(), name, number })
    }

    /// Shows the version of the list: it grows with each change. Nothing is locked while somebody looks.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.0.version.subscribe()
    }

    /// The version of the list, and the names in it.
    pub fn names(&self) -> (u64, BTreeSet<Arc<str>>) {
        let table = self.0.table.lock();
        (table.version, table.services.keys().cloned().collect())
    }

    pub(crate) fn find(&self, name: &str) -> Option<Arc<Service>> {
        self.0.table.lock().services.get(name).map(|(_, service)| service.clone())
    }

    /// Outside of the lock: whoever is woken may register again. The version is read anew, so that of two changes at once
    /// the later one is shown last.
    fn wake(&self) {
        self.0.version.send_modify(|shown| *shown = self.0.table.lock().version);
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut table = self.services.0.table.lock();
        // Another one of this name is not ours to withdraw.
        let gone = match table.services.get(&self.name) {
            Some((number, _)) if *number == self.number => table.services.remove(&self.name),
            _ => None,
        };
        if gone.is_some() {
            table.version += 1;
        }
        drop(table);
        if gone.is_some() {
            self.services.wake();
        }
        // The service itself may hold registrations, so that it goes only now.
        drop(gone);
    }
}

#[cfg(test)]
mod tests;
