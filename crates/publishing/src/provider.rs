//! The services that a provider supplies to its subjects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use game_data::Data;
use game_program::settings::GameSettings;
use node::Directory;
use node::task::Boxed;
use tables::raw::RawSchema;
use tables::{Db, GameClock, Tx};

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

/// The treatment of a script's declaration that the provider cannot have, as when a module in Rust has its ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conflicts {
    /// For code that has never been current.
    Refuse,
    /// For the others, since a build may have taken over a script's module after its release.
    Skip,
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

    /// Makes the provider able to serve a version's code beside the current one, in place of the one that it has
    /// prepared before. It runs none of its work, and may be repeated.
    fn prepare<'a>(&'a self, version: &'a Data, conflicts: Conflicts) -> Boxed<'a, Result<()>>;

    /// Waits until the gateways route the requests of the prepared version here, and its HTTP routes have a port.
    fn offer(&self) -> Boxed<'_, Result<()>>;

    /// Drops all that only other versions need. Call it only for the cluster's current version, after it was prepared.
    fn activate(&self, version: &Arc<Data>) -> Result<()>;

    /// Returns the table and the name of each index of a prepared version that cannot be read yet.
    fn unready_indexes(&self, tx: &mut Tx, version: &Data) -> Result<Vec<(String, String)>>;

    /// Describes the record tables of a version's code. It opens none.
    fn record_tables(&self, version: &Data) -> Result<Vec<RawSchema>>;

    /// Returns whether matches are open whose type is neither in Rust nor one of these modules.
    fn has_matches_besides(&self, modules: Vec<i32>) -> Boxed<'_, Result<bool>>;

    /// Returns the modules that have open matches and that the provider lacks, each with the hash that one of them uses.
    fn unhosted_matches(&self) -> Boxed<'_, Result<BTreeMap<i32, String>>>;

    /// Serves the open matches of a type that an earlier version has declared.
    fn host_matches<'a>(&'a self, version: &'a Data, module: i32) -> Boxed<'a, Result<()>>;
}
