//! Binding of dynamic modules: the methods of [`Cx`] and [`Links`] that take a module type.

use std::collections::BTreeSet;

use super::module::Module;
use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::gateway::bind;
use crate::gateway::link_ref::LinkRef;
use crate::presence::service::Service;
use crate::shared::error::Result;

impl Cx {
    /// Binds dynamic module `M` to this provider for this session.
    ///
    /// # Errors
    ///
    /// The code that the linkd rejects it with, such as `UNKNOWN_SESSION` or `NOT_OWNER`.
    pub async fn bind<M: Module>(&self) -> Result<()> {
        let refused = self.links().bind::<M>(&[self.link()]).await?;
        bind::only(&refused)
    }

    /// Undoes [`bind`](Self::bind).
    pub async fn unbind<M: Module>(&self) -> Result<()> {
        let refused = self.links().unbind::<M>(&[self.link()]).await?;
        bind::only(&refused)
    }
}

impl Links {
    /// Binds dynamic module `M` to this provider for these sessions, until they are unbound. Returns the
    /// sessions that were not bound, each with a registry code.
    pub async fn bind<M: Module>(&self, links: &[LinkRef]) -> Result<Vec<(LinkRef, i32)>> {
        let refused = bind::bind(&self.0, &M::DESCRIPTOR, links).await?;
        self.record_bind(links, refused, M::DESCRIPTOR.id, true).await
    }

    /// Undoes [`bind`](Self::bind).
    pub async fn unbind<M: Module>(&self, links: &[LinkRef]) -> Result<Vec<(LinkRef, i32)>> {
        let refused = bind::unbind(&self.0, &M::DESCRIPTOR, links).await?;
        self.record_bind(links, refused, M::DESCRIPTOR.id, false).await
    }

    /// Stores the change in the cluster-wide sessions, if the game has them. Returns `refused`.
    async fn record_bind(
        &self,
        links: &[LinkRef],
        refused: Vec<(LinkRef, i32)>,
        module: i32,
        is_bound: bool,
    ) -> Result<Vec<(LinkRef, i32)>> {
        if let Some(service) = Service::find(&self.0) {
            let unchanged: BTreeSet<_> = refused.iter().map(|(link, _)| link).collect();
            let changed: Vec<_> = links.iter().filter(|link| !unchanged.contains(link)).cloned().collect();
            service.record_bind(&changed, module, is_bound).await?;
        }
        Ok(refused)
    }
}
