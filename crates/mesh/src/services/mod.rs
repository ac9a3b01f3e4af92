//! This node's named services, each a set of methods. Dropping a registration withdraws its service, so an
//! initialisation that fails half-way withdraws exactly its own.

mod json;
mod service;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use node::lock::Mutex;
use tokio::sync::watch;
use wire::mesh::{NAME_BYTES_MAX, NAMES_MAX};

pub use service::Service;
pub(crate) use service::{Method, Outcome, read, write};

/// The reason a service was not registered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadService {
    #[error("a service needs a name of 1 to {NAME_BYTES_MAX} bytes, and {0:?} has {len}", len = .0.len())]
    Name(String),
    #[error("service {0:?} is registered already; withdraw the other one first, or take another name")]
    Taken(String),
    #[error("service {service:?} has a method {method:?}; names of methods have 1 to {NAME_BYTES_MAX} bytes")]
    Method { service: String, method: String },
    #[error("this node has reached its limit of {NAMES_MAX} services")]
    Full,
}

/// The services of this node. Clones share them.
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
    /// Offers `service` under `name` until the returned registration is dropped. Other nodes see it
    /// immediately.
    pub fn register(&self, name: &str, service: Service) -> Result<Registration, BadService> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(BadService::Name(name.to_owned()));
        }
        check_methods(name, &service)?;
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

    /// Watches the version of the list, which grows with each change. Watchers hold no lock.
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

    /// Called outside the lock, because a woken task may register again. The version is read again, so that
    /// the later of two concurrent changes is published last.
    fn wake(&self) {
        self.0.version.send_modify(|shown| *shown = self.0.table.lock().version);
    }
}

fn check_methods(name: &str, service: &Service) -> Result<(), BadService> {
    match service.bad_method() {
        Some(method) => Err(BadService::Method { service: name.to_owned(), method: method.to_owned() }),
        None => Ok(()),
    }
}

impl Registration {
    /// Replaces the methods of the service, which stays offered meanwhile.
    #[doc(hidden)]
    pub fn replace(&self, service: Service) -> Result<(), BadService> {
        check_methods(&self.name, &service)?;
        let entry = (self.number, Arc::new(service));
        // The previous service is dropped after the lock is released.
        let previous = self.services.0.table.lock().services.insert(self.name.clone(), entry);
        drop(previous);
        Ok(())
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut table = self.services.0.table.lock();
        // A later registration of the same name must stay.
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
        // The service may itself hold registrations, so it is dropped only after the lock is released.
        drop(gone);
    }
}

#[cfg(test)]
mod tests;
