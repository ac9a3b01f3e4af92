//! Adds the parts that a game has chosen to its provider.

use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::requests::Plugin;

use crate::common::part::{Constructors, Kit, Make, Registry};
use crate::common::services::FallbackHooks;
use crate::gate::{self, Gate};
use crate::hooks::Hooks;
use crate::privacy::Privacy;
use crate::profiles::Profiles;
use crate::settings::Settings;

impl Default for Kit {
    fn default() -> Self {
        Self::new()
    }
}

impl Kit {
    /// Creates a kit without optional parts.
    pub fn new() -> Self {
        let registry = Registry::default();
        let constructors = Constructors::default();
        let kit =
            Self { registry, constructors, modules: Vec::new(), steps: Vec::new(), last_steps: Vec::new() };
        kit.part::<Profiles>().step(crate::support::add_to).part::<Privacy>()
    }

    /// Sets the game's [`Hooks`]. `make` may open tables and the kit's handles. A second call fails the start.
    pub fn hooks<H: Hooks>(self, make: impl FnOnce(&Setup) -> Result<H> + Send + 'static) -> Self {
        self.constructors.add::<Make<Arc<dyn Hooks>>>(Box::new(|setup| Ok(Arc::new(make(setup)?))));
        self
    }

    /// Sets the hooks of a game that calls [`hooks`](Self::hooks) neither before nor after this.
    #[doc(hidden)]
    pub fn fallback_hooks<H: Hooks>(self, make: impl FnOnce(&Setup) -> Result<H> + Send + 'static) -> Self {
        self.constructors.add(FallbackHooks(Box::new(|setup| Ok(Arc::new(make(setup)?)))));
        self
    }

    /// Switches a client request off, such as `"Guilds.found"`. An unknown name fails the start.
    pub fn disable(mut self, request: &str) -> Self {
        self.registry.disabled.push(request.to_owned());
        self
    }
}

impl Plugin for Kit {
    const NAME: &str = "Kit";
    const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

    fn add_to(mut self, builder: Builder) -> Builder {
        // A step may enable a part, which adds steps.
        while !self.last_steps.is_empty() {
            let step = self.last_steps.remove(0);
            self = step(self);
        }

        // After the last steps, so that no start hook of the kit comes later.
        self = self.with_protection();

        let requests = self.registry.requests.clone();
        let builder = builder
            .settings::<Settings>("game.kit")
            .check_settings(Settings::check)
            .check_production(|settings: &Settings| settings.purchases.check_sandbox())
            .check_production(|settings: &Settings| settings.purchases.check_sandbox_versions())
            .check_settings(move |settings: &Settings| {
                settings.disabled.iter().try_for_each(|name| gate::find(&requests, name).map(drop))
            })
            .settings_value(self.registry)
            .interceptor_for(&self.modules, Gate::open);
        self.steps.into_iter().fold(builder, |builder, step| step(builder))
    }
}
