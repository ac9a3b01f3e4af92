//! Binding of dynamic modules: the methods of [`Cx`] and [`Links`] that take a module type.

use super::module::Module;
use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::gateway::bind;
use crate::gateway::link_ref::LinkRef;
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
        bind::bind(&self.0, &M::DESCRIPTOR, links).await
    }

    /// Undoes [`bind`](Self::bind).
    pub async fn unbind<M: Module>(&self, links: &[LinkRef]) -> Result<Vec<(LinkRef, i32)>> {
        bind::unbind(&self.0, &M::DESCRIPTOR, links).await
    }
}
