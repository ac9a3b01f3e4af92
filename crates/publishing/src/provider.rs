//! The services that a provider supplies to its subjects.

use std::collections::{BTreeMap, BTreeSet};

use game_program::settings::GameSettings;
use node::Directory;
use node::task::Boxed;
use tables::{Db, GameClock};

use crate::error::Result;

/// The provider in which the subjects run.
pub struct Provider {
    pub node: String,
    /// It has server id 1. In `dev`, that provider publishes the files when they are saved.
    pub is_first: bool,
    /// The names of the harms that the release of its folder may do.
    pub accepted: Vec<String>,
    /// The game's settings, with its [`Declarations`](crate::Declarations) among them.
    pub settings: GameSettings,
    pub clock: GameClock,
    pub service_manager: Option<Directory>,
    pub db: Db,
    pub game: Box<dyn Game>,
}

/// The parts of a game that depend on its versions.
pub trait Game: Send + Sync {
    /// Runs the game's checks of a version against its records. They must run in the returned future, whose task
    /// sees the [previewed](crate::previewed) version.
    fn problems(&self) -> Boxed<'_, Result<BTreeSet<String>>>;

    /// Returns whether no other provider can use these records.
    fn is_alone(&self) -> bool;

    /// Reports why this provider cannot serve the current version, so that the gateways prefer others.
    fn set_outdated(&self, why: Option<String>);

    /// Returns the id of one open match for each hash that matches use.
    fn bundles_of_matches(&self) -> Boxed<'_, Result<BTreeMap<String, u64>>>;
}
