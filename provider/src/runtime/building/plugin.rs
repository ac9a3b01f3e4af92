//! Libraries of modules, and the values that the parts of one provider share.

use std::any::TypeId;

use client_types::shapes::PluginMessages;

use super::setup::Setup;
use crate::runtime::startup::start::Builder;
use crate::shared::error::Result;

/// A library of modules, hooks and settings that a game adds with [`Builder::with`].
///
/// A plugin and a game call each other inside one transaction, so either may return the other's error code. The
/// client receives it as an error of the module that lists it. Give a plugin's codes numbers that games do not use.
///
/// ```
/// use linkstead::prelude::*;
/// use linkstead::requests::Plugin;
///
/// struct Quests;
/// #[module(id = 900)]
/// impl Quests {}
///
/// impl Plugin for Quests {
///     const NAME: &str = "Quests";
///
///     fn add_to(self, builder: Builder) -> Builder {
///         builder.module(|_| Ok(self))
///     }
/// }
///
/// linkstead::provider("game").with(Quests);
/// ```
pub trait Plugin {
    /// The prefix of its messages' names in generated client types, in CamelCase.
    const NAME: &str;
    /// The compiled `.proto` files of its modules, as for [`Builder::descriptors`].
    const DESCRIPTORS: &[u8] = &[];

    /// Adds its parts.
    fn add_to(self, builder: Builder) -> Builder;
}

impl Builder {
    /// Adds a [`Plugin`]. With cluster-wide sessions, the game's own modules decide how a session's provider is chosen.
    pub fn with<P: Plugin>(self, plugin: P) -> Self {
        let before = self.modules.len();
        let mut builder = plugin.add_to(self);
        let added = &builder.modules[before..];
        builder.game.codes.plugin_modules.extend(added.iter().map(|module| module.id));
        builder.plugins.push(PluginMessages {
            prefix: P::NAME,
            compiled: P::DESCRIPTORS.into(),
            modules: added.iter().map(|module| module.name).collect(),
        });
        builder
    }
}

impl Setup {
    /// Returns this provider's value of type `T`, and calls `make` if it has none yet. Several modules can thus use
    /// a handle that is opened only once, such as a timer or an outbox.
    ///
    /// ```
    /// use linkstead::prelude::*;
    /// use linkstead::scheduling::Timer;
    ///
    /// #[derive(Clone)]
    /// struct Harvest(Timer<String>);
    ///
    /// fn harvest(setup: &Setup) -> Result<Harvest> {
    ///     setup.shared(|| Ok(Harvest(setup.timer("harvest", |_tx, _fired| Ok(()))?)))
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the error of `make`.
    pub fn shared<T: Clone + Send + 'static>(&self, make: impl FnOnce() -> Result<T>) -> Result<T> {
        if let Some(value) = self.shared.lock().get(&TypeId::of::<T>()).and_then(|it| it.downcast_ref::<T>())
        {
            return Ok(value.clone());
        }
        // Without the lock, because `make` may request other values.
        let value = make()?;
        self.shared.lock().insert(TypeId::of::<T>(), Box::new(value.clone()));
        Ok(value)
    }
}
