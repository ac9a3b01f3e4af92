//! The builder's methods that add a game's checks of logins and requests.

use std::sync::Arc;

use super::setup::Setup;
use crate::dispatch::interceptor::Interceptor;
use crate::gateway::auth::{AuthHandler, Authenticator, ErrorModule, Issuer, WithoutSecrets};
use crate::runtime::startup::start::Builder;
use crate::shared::error::Result;
use crate::shared::start_error::StartError;

impl Builder {
    /// Adds a hook around the request handlers of all modules, built once at the start. Interceptors run in the
    /// order in which they were added. An error of `make` fails the start.
    pub fn interceptor<I: Interceptor>(
        mut self,
        make: impl FnOnce(&Setup) -> Result<I> + Send + 'static,
    ) -> Self {
        self.interceptors.push(Box::new(move |setup, all| make(setup).map(|made| all.push(None, made))));
        self
    }

    /// Like [`interceptor`](Self::interceptor), for the modules with these IDs only. The requests of other modules
    /// pay nothing for it. An ID that this provider does not have fails the start.
    pub fn interceptor_for<I: Interceptor>(
        mut self,
        modules: &[i32],
        make: impl FnOnce(&Setup) -> Result<I> + Send + 'static,
    ) -> Self {
        let modules = modules.to_vec();
        self.interceptors.push(Box::new(move |setup, all| {
            let known = &setup.parts.common.game.codes;
            if let Some(id) = modules.iter().find(|id| known.of_module(**id).is_none()) {
                let why = format!("this provider has no module {id}");
                return Err(StartError::Module { name: "in interceptor_for", why }.into());
            }
            make(setup).map(|made| all.push(Some(modules), made))
        }));
        self
    }

    /// Sets the [`Authenticator`] for gateways with `linkd.auth = "module"`, replacing any earlier one. `make` builds
    /// it once at the start, and its error fails the start.
    pub fn authenticator_with<A: Authenticator>(
        self,
        make: impl FnOnce(&Setup) -> Result<A> + Send + 'static,
    ) -> Self {
        self.issuer(|setup| make(setup).map(WithoutSecrets))
    }

    /// Like [`authenticator_with`](Self::authenticator_with), for an authenticator that needs no [`Setup`].
    pub fn authenticator(self, authenticator: impl Authenticator) -> Self {
        self.authenticator_with(|_| Ok(authenticator))
    }

    /// Sets an [`Issuer`] as the provider's [authenticator](Self::authenticator_with).
    pub fn issuer<I: Issuer>(mut self, make: impl FnOnce(&Setup) -> Result<I> + Send + 'static) -> Self {
        self.authenticator = Some(Box::new(move |setup, table| {
            let name = "with an authenticator";
            let made = make(setup).map_err(|error| StartError::Module { name, why: error.to_string() })?;
            let all_codes = &setup.parts.common.game.codes;
            let errors = made.error_module().map(|id| ErrorModule::find(id, all_codes)).transpose();
            let errors = errors.map_err(|why| StartError::Module { name, why })?;
            let handler = table.auth_handler.insert(Arc::new(AuthHandler::new(made, errors)));
            setup.parts.gateways.auth_handler.get_or_init(|| Arc::downgrade(handler));
            Ok(())
        }));
        self
    }
}
