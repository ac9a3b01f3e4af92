//! The registration of a part, and the [`Kit`] that collects them. It names no part.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::requests::{FromSetup, Module};
use parking_lot::Mutex;
use serde_json::Value;

use super::services::Services;

/// Adds something to the provider.
pub(crate) type Step = fn(Builder) -> Builder;
pub(crate) const NOTHING: Step = |builder| builder;

/// A feature of the kit, implemented by its handle. No item has a default, so that a new part cannot forget one.
pub(crate) trait Part: FromSetup + Send + Sync + 'static {
    /// The method of [`Kit`] that enables it.
    const NAME: &str;
    /// Adds the modules that clients call, and the session hooks.
    const MODULES: fn(Kit) -> Kit;
    /// Adds the functions for operators.
    const SUPPORT: Step;
    /// Adds the data tables, and the facts that the rules of other parts' tables need.
    const TABLES: Step;
    /// The requests that have a further or another limit than the general one.
    const RATES: &[(&str, Rate)];
    const PLAYER_DATA: Option<Erasure<Self>>;
    /// Adds the implementations of the traits through which other parts reach this one.
    const SERVICES: fn(Arc<Self>, &mut Services);
}

/// A part's position in the order of erasure and export, its stored name in both, and its data.
pub(crate) type Erasure<P> = (u8, &'static str, fn(Arc<P>) -> Arc<dyn PlayerData>);

/// A part's data of players.
pub(crate) trait PlayerData: Send + Sync {
    /// Returns the player's data for an export. With lists, it must be an object with at least one field.
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value>;

    /// Returns the further fields of the export, which grow with a player's activity.
    fn lists(self: Arc<Self>) -> Vec<(&'static str, ReadPage)> {
        Vec::new()
    }

    /// Removes a bounded amount of the player's data, and returns whether all of it is gone.
    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool>;
}

/// Returns the entries after a cursor, and the next cursor. The cursor is empty before the first and after the last page.
pub(crate) type ReadPage =
    Box<dyn Fn(&mut DbTx, &Account, &str) -> Result<(Vec<Value>, String)> + Send + Sync>;

/// The requests that share a limit of `[game.kit.rates]`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Rate {
    Attempts,
    Edits,
    Exports,
    Invitations,
    Lines,
    Matchmaking,
    Postings,
    Rankings,
    Receipts,
    Reports,
    SaveReads,
    SaveWrites,
    Searches,
}

/// The choices of a game, as each of its providers reads them.
#[derive(Default)]
pub(crate) struct Registry {
    /// The enabled parts and options.
    pub names: BTreeSet<&'static str>,
    /// The boards, login methods and stores, such as `boards.best`, each with the facts that its data depends on.
    pub choices: BTreeMap<String, String>,
    pub requests: Vec<&'static str>,
    pub disabled: Vec<String>,
    pub rates: Vec<(&'static str, Rate)>,
    pub(super) opens: Vec<fn(&Setup, &mut Services) -> Result<()>>,
    declared: Vec<Box<dyn Any + Send + Sync>>,
}

impl Registry {
    /// Returns the values of one type from [`Kit::declare`], in their order.
    pub fn declared<T: 'static>(&self) -> impl Iterator<Item = &T> {
        self.declared.iter().filter_map(|value| value.downcast_ref())
    }
}

/// The game's constructors that run only once. They are not in the [`Registry`], which providers may share.
#[derive(Clone, Default)]
pub(crate) struct Constructors(Arc<Mutex<Vec<Box<dyn Any + Send>>>>);
pub(crate) type Make<T> = Box<dyn FnOnce(&Setup) -> Result<T> + Send>;

impl Constructors {
    pub fn add<T: Any + Send>(&self, constructor: T) {
        self.0.lock().push(Box::new(constructor));
    }

    /// Removes and returns those of one type, in their order.
    pub fn take<T: Any>(&self) -> Vec<T> {
        self.0
            .lock()
            .extract_if(.., |it| it.is::<T>())
            .filter_map(|it| it.downcast().ok())
            .map(|it| *it)
            .collect()
    }
}

/// Selects the parts of the kit, for [`Builder::with`]. Each part needs the cargo feature of its name, and the
/// built-in verifiers need `external`. Profiles, export, erasure and cluster-wide sessions are always on.
///
/// ```
/// use linkstead_kit::Kit;
///
/// linkstead::provider("game").with(Kit::new().accounts().guilds().chat().disable("Guilds.disband"));
/// ```
#[must_use]
pub struct Kit {
    pub(crate) registry: Registry,
    pub(crate) constructors: Constructors,
    /// The IDs of the modules that clients call.
    pub(crate) modules: Vec<i32>,
    pub(crate) steps: Vec<Box<dyn FnOnce(Builder) -> Builder>>,
    /// These run when the game has made all its choices.
    pub(crate) last_steps: Vec<fn(Kit) -> Kit>,
}

impl Kit {
    /// Enables a part, unless it is enabled.
    pub(crate) fn part<P: Part>(mut self) -> Self {
        if !self.registry.names.insert(P::NAME) {
            return self;
        }

        self.registry.rates.extend(P::RATES);
        self.registry.opens.push(Services::open_part::<P>);
        P::MODULES(self).step(P::SUPPORT).step(P::TABLES)
    }

    /// Adds a module whose requests have rate limits, and can be disabled.
    pub(crate) fn module<M: Module>(
        mut self,
        open: impl FnOnce(&Setup) -> Result<M> + Send + 'static,
    ) -> Self {
        self.modules.push(M::DESCRIPTOR.id);
        self.registry.requests.extend(M::DESCRIPTOR.protocols.iter().map(|protocol| protocol.name));
        self.step(move |builder| builder.module(open))
    }

    pub(crate) fn step(mut self, step: impl FnOnce(Builder) -> Builder + 'static) -> Self {
        self.steps.push(Box::new(step));
        self
    }

    pub(crate) fn last_step(mut self, step: fn(Self) -> Self) -> Self {
        self.last_steps.push(step);
        self
    }

    pub(crate) fn option(mut self, name: &'static str) -> Self {
        self.registry.names.insert(name);
        self
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.registry.names.contains(name)
    }

    /// Names something under which data is stored, so that a start without it is refused.
    pub(crate) fn choice(mut self, kind: &str, name: &str, value: &str) -> Self {
        self.registry.choices.insert(format!("{kind}.{name}"), value.to_owned());
        self
    }

    /// Keeps a game's argument, such as a board, until the provider starts.
    pub(crate) fn declare<T: Any + Send + Sync>(mut self, value: T) -> Self {
        self.registry.declared.push(Box::new(value));
        self
    }
}
