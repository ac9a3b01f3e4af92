//! The framework's types that `#[derive(Open)]` can open. Those that need a name or a function, such as timers, are not
//! among them.

use std::sync::Arc;

use arena::{Arena, Match, Zone, Zones};
use tables::collections::{OrderedMap, Queue};
use tables::{Db, Key, Record, Table};

use super::setup::{OnlineHandle, Setup};
use crate::api::links::Links;
use crate::presence::handle::Presence;
use crate::shared::error::Result;

/// A field of a struct that derives [`Open`](crate::prelude::Open). `Arc<T>` stands for the [settings](Setup::settings)
/// of type `T`.
///
/// ```
/// use linkstead::prelude::*;
///
/// #[derive(Open)]
/// struct Hall {
///     presence: Presence,
///     #[open(default)]
///     visits: std::sync::atomic::AtomicU64,
/// }
///
/// #[module(id = 1)]
/// impl Hall {}
///
/// linkstead::provider("game").module(Hall::open).sessions(|_| Ok(()));
/// ```
#[diagnostic::on_unimplemented(
    message = "`#[derive(Open)]` cannot open a field of type `{Self}`",
    note = "mark the field `#[open(default)]` or `#[open(with = function)]`, or derive `Open` for its type"
)]
pub trait FromSetup: Sized {
    /// Returns the handle.
    ///
    /// # Errors
    ///
    /// An error fails the provider's start.
    fn from_setup(setup: &Setup) -> Result<Self>;
}

impl<K: Key, V: Record<Key = K>> FromSetup for Table<K, V> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.table()
    }
}

impl<O: Key, K: Key, V: Record<Key = (O, K)>> FromSetup for OrderedMap<O, K, V> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.ordered_map()
    }
}

impl<O: Key, V: Record<Key = (O, u64)>> FromSetup for Queue<O, V> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.queue()
    }
}

impl FromSetup for Db {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.db()
    }
}

impl<M: Match> FromSetup for Arena<M> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.arena()
    }
}

impl<Z: Zone> FromSetup for Zones<Z> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.zones()
    }
}

impl FromSetup for Presence {
    fn from_setup(setup: &Setup) -> Result<Self> {
        Ok(setup.presence())
    }
}

impl FromSetup for Links {
    fn from_setup(setup: &Setup) -> Result<Self> {
        Ok(setup.links())
    }
}

impl FromSetup for OnlineHandle {
    fn from_setup(setup: &Setup) -> Result<Self> {
        Ok(setup.online())
    }
}

impl<T: Send + Sync + 'static> FromSetup for Arc<T> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.settings()
    }
}
