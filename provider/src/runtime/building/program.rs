//! The declarations that a builder holds for the game's program. The launchers read them.

use std::any::TypeId;
use std::sync::{Arc, OnceLock};

use game_program::bots::Scenarios;
use game_program::game_file::GameFile;
use node::config::{Loaded, NodeConfig, Problem};
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};

use super::invariants::Invariant;
use arena::host::{MatchType, TimingOf};

use super::parts::Parts;
use crate::runtime::startup::start::Builder;
use crate::shared::config::Config;
use crate::shared::settings::{Check, GameSettings};
use crate::shared::start_error::StartError;

/// All sections that a provider reads.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Root {
    /// Process identity and lifecycle.
    pub node: NodeConfig,
    /// How the provider serves its modules.
    pub provider: Config,
}

/// Builds the game, once per provider of a process.
pub type Factory = Arc<dyn Fn() -> Builder + Send + Sync>;

/// The parts of a game that only its program uses.
#[derive(Default)]
#[doc(hidden)]
pub struct ProgramParts {
    pub(crate) sections: Vec<Section>,
    pub(crate) production_checks: Vec<Check>,
    pub bots: Scenarios,
    pub invariants: Vec<Invariant>,
    #[cfg(feature = "data")]
    pub(crate) data: publishing::Declarations,
    #[cfg(feature = "data")]
    pub(crate) binding: Option<crate::runtime::versions::binding::MakeBinding>,
    #[cfg(feature = "data")]
    pub(crate) described: Option<crate::runtime::versions::binding::Described>,
    /// The IDs of the modules that only describe the scripts in the folder.
    pub(crate) raw_modules: Vec<i32>,
    /// The Rust types that run the match types of a binding.
    pub(crate) raw_match_kinds: Vec<(MatchType, TimingOf)>,
    pub(crate) retired_types: Vec<crate::runtime::features::matches::retired::RetiredType>,
    pub file: Option<Box<GameFile>>,
    pub(crate) has_routes: bool,
    /// Set during the start, so that a program that abandons it can save the commits of `#[on_start]` hooks.
    pub starting: Arc<OnceLock<Arc<Parts>>>,
    pub has_guests: bool,
    pub factory: Option<Factory>,
}

impl Builder {
    #[doc(hidden)]
    pub fn has_authenticator(&self) -> bool {
        self.authenticator.is_some()
    }
}

impl ProgramParts {
    /// Fails if the game's file has a mistake that prevents a start.
    pub fn check_file(&self) -> Result<(), StartError> {
        let errors = self.file.iter().flat_map(|file| file.errors.iter().chain(&file.start_errors));
        let errors: Vec<_> = errors.cloned().collect();
        if errors.is_empty() { Ok(()) } else { Err(StartError::Config(errors)) }
    }
}

/// A section of settings that the game declared, with the functions of its type.
#[derive(Clone)]
pub(crate) struct Section {
    pub name: &'static str,
    pub type_id: TypeId,
    pub schema: fn() -> Schema,
    pub read: Read,
    pub print: fn(&GameSettings, &str, &str) -> Result<String, String>,
}

type Read = fn(&Loaded<()>, &str, &mut GameSettings) -> Result<(), Vec<Problem>>;
