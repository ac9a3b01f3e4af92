//! Stops and starts single services of a simulated cluster, by name. Providers belong to the caller.

use net::Network;

use super::{Services, global_caches, linkds, service_managers};
use crate::simulation::plan::Nodes;
use crate::{Error, Member};

/// A service, with its number among those of its kind.
enum Kind {
    Linkd(u16),
    GlobalCache(u16),
    ServiceManager(u16),
}

impl Services {
    /// Returns the names of the services, and these of the providers.
    pub fn nodes(&self, providers: Vec<String>) -> Nodes {
        let plan = self.plan();
        Nodes {
            providers,
            linkds: (0..plan.linkds).map(linkds::name).collect(),
            global_caches: (0..plan.global_caches).map(global_caches::name).collect(),
            service_managers: (0..plan.service_managers).map(service_managers::name).collect(),
        }
    }

    fn find(&self, name: &str) -> Result<Kind, Error> {
        let nodes = self.nodes(Vec::new());
        let among = |names: &[String]| u16::try_from(names.iter().position(|other| other == name)?).ok();
        let found = (among(&nodes.linkds).map(Kind::Linkd))
            .or(among(&nodes.global_caches).map(Kind::GlobalCache))
            .or(among(&nodes.service_managers).map(Kind::ServiceManager));

        found.ok_or_else(|| {
            let names: Vec<_> = nodes.all().cloned().collect();
            Error::Usage(format!("there is no service {name}; there are {}", names.join(", ")))
        })
    }

    /// Checks that a service has this name.
    pub fn check_name(&self, name: &str) -> Result<(), Error> {
        self.find(name).map(drop)
    }

    /// Starts a service whose machine has crashed, with the waits that production has after a restart.
    pub async fn start_again(&self, name: &str) -> Result<(), Error> {
        let setup = super::Setup { is_restart: true, ..self.setup.clone() };
        match self.find(name)? {
            Kind::Linkd(instance) => self.start_linkd(instance).await?,
            Kind::GlobalCache(instance) => {
                let start = setup.start_global_cache(instance, None);
                self.global_caches.set(instance, self.setup.on(name, start).await?);
            }
            Kind::ServiceManager(instance) => {
                let start = async move {
                    let listener = Network::listen(setup.plan.ports.directory(instance));
                    setup.start_service_manager(instance, None, listener.map_err(Error::port_in_use)?).await
                };
                self.service_managers.set(instance, self.setup.on(name, start).await?);
            }
        }
        Ok(())
    }

    /// Stops a service as SIGTERM does.
    pub async fn stop_gracefully(&self, name: &str) -> Result<(), Error> {
        if let Kind::ServiceManager(instance) = self.find(name)?
            && let Some(manager) = self.service_managers.get(instance)
        {
            manager.stop().await;
        }

        if let Some((Some(shutdown), directory)) =
            self.with_member(name, |it| (it.shutdown.clone(), it.directory.clone()))
        {
            shutdown.stop();
            shutdown.closed().cancelled().await;
            directory.leave().await;
        }
        Ok(())
    }

    /// Waits until the service's process would exit by itself, because the service manager has given it a new epoch.
    pub async fn superseded(&self, name: &str) {
        match self.directory_of(name) {
            Some(directory) => directory.outlived().await,
            None => std::future::pending().await,
        }
    }

    /// Returns a service's own connection to the service manager.
    pub fn directory_of(&self, name: &str) -> Option<node::Directory> {
        self.with_member(name, |member| member.directory.clone())
    }

    /// Returns the number of clients at all gateways.
    pub fn client_count(&self) -> usize {
        self.linkds.all().map(|gateway| gateway.linkd.connections()).sum()
    }

    fn with_member<T>(&self, name: &str, read: impl FnOnce(&Member) -> T) -> Option<T> {
        match self.find(name).ok()? {
            Kind::Linkd(instance) => Some(read(&self.linkds.get(instance)?.member)),
            Kind::GlobalCache(instance) => Some(read(&self.global_caches.get(instance)?.member)),
            Kind::ServiceManager(_) => None,
        }
    }
}
