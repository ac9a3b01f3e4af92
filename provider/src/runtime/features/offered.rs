//! The named services of a provider. They wait for the mesh, and those of a binding change while the provider runs.

use std::sync::OnceLock;

use mesh::{Mesh, Registration, Service, Services};
use node::lock::Mutex;

use crate::shared::lock_order;
use crate::shared::start_error::StartError;

#[derive(Default)]
pub(crate) struct Offered {
    state: Mutex<State, { lock_order::DECLARATIONS }>,
    pub(super) mesh: OnceLock<Mesh>,
}

#[derive(Default)]
struct State {
    /// Set when the mesh starts.
    services: Option<Services>,
    entries: Vec<Entry>,
}

struct Entry {
    name: String,
    service: Service,
    is_raw: bool,
    registration: Option<Registration>,
}

impl Offered {
    pub fn mesh(&self) -> Option<&Mesh> {
        self.mesh.get()
    }

    /// Registers the services that were offered so far, and later ones at once. Fails if a name is invalid or taken.
    pub fn register(&self, services: &Services) -> Result<(), StartError> {
        let mut state = self.state.lock();
        state.services = Some(services.clone());
        for entry in &mut state.entries {
            entry.register(services)?;
        }
        Ok(())
    }

    pub fn add(&self, name: &str, service: Service) -> Result<(), StartError> {
        self.state.lock().add(Entry { name: name.to_owned(), service, is_raw: false, registration: None })
    }

    /// Keeps the other methods of a binding's service with this name.
    pub fn add_raw(&self, name: &str, service: Service) -> Result<(), StartError> {
        let mut state = self.state.lock();
        let earlier = state.find_raw(name).map(|entry| entry.service.clone()).unwrap_or_default();
        state.set_raw(name, earlier.merge(service))
    }

    /// Replaces all services of the binding. It skips a name that Rust code has.
    pub fn set_raw(&self, services: Vec<(String, Service)>) -> Result<(), StartError> {
        let mut state = self.state.lock();
        state.entries.retain(|entry| !entry.is_raw || services.iter().any(|(name, _)| *name == entry.name));

        for (name, service) in services {
            if state.entries.iter().all(|entry| entry.is_raw || entry.name != name) {
                state.set_raw(&name, service)?;
            }
        }
        Ok(())
    }
}

impl State {
    fn add(&mut self, mut entry: Entry) -> Result<(), StartError> {
        if self.entries.iter().any(|other| other.name == entry.name) {
            return Err(refused(&entry.name, &mesh::BadService::Taken(entry.name.clone())));
        }

        if let Some(services) = &self.services {
            entry.register(services)?;
        }
        self.entries.push(entry);
        Ok(())
    }

    fn find_raw(&mut self, name: &str) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.is_raw && entry.name == name)
    }

    fn set_raw(&mut self, name: &str, service: Service) -> Result<(), StartError> {
        let Some(entry) = self.find_raw(name) else {
            return self.add(Entry { name: name.to_owned(), service, is_raw: true, registration: None });
        };

        if let Some(registration) = &entry.registration {
            registration.replace(service.clone()).map_err(|error| refused(name, &error))?;
        }
        entry.service = service;
        Ok(())
    }
}

impl Entry {
    fn register(&mut self, services: &Services) -> Result<(), StartError> {
        let registered = services.register(&self.name, self.service.clone());
        self.registration = Some(registered.map_err(|error| refused(&self.name, &error))?);
        Ok(())
    }
}

fn refused(name: &str, error: &mesh::BadService) -> StartError {
    StartError::Module { name: "with a service", why: format!("{name}: {error}") }
}
