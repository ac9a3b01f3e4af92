//! The parts of a game's program around its provider.
//!
//! | module | purpose |
//! |---|---|
//! | `load` | reads and checks the configuration |
//! | `production` | the checks for a live game |
//! | `reload` | reloads the overload thresholds |
//! | `settings` | the game's own settings |
//! | `serve` | telemetry, the ops port and signal handling |
//! | `traces` | the export of traces |
//! | `http` | the game's own HTTP routes |
//! | `bots` | the game's bots |
//! | `credentials` | an operator's certificate for ops ports |

pub(crate) mod bots;
pub(crate) mod credentials;
pub(crate) mod http;
pub(crate) mod load;
pub(crate) mod production;
pub(crate) mod reload;
pub(crate) mod serve;
pub(crate) mod settings;
pub(crate) mod traces;

use std::sync::{Arc, OnceLock};

use node::config::NodeConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::parts::Parts;
use super::start::Builder;
use crate::shared::config::Config;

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
pub(crate) type Factory = Arc<dyn Fn() -> Builder + Send + Sync>;

/// The parts of a game that only its program uses.
#[derive(Default)]
pub(crate) struct ProgramParts {
    pub sections: Vec<settings::Section>,
    pub production_checks: Vec<crate::shared::settings::Check>,
    pub bots: bots::Scenarios,
    #[cfg(feature = "data")]
    pub data: super::data::declare::Declarations,
    pub has_routes: bool,
    /// Set during the start, so that a program that abandons it can save the commits of `#[on_start]` hooks.
    pub starting: Arc<OnceLock<Arc<Parts>>>,
    pub has_guests: bool,
    #[cfg_attr(not(feature = "dev"), allow(dead_code, reason = "only `dev` starts several providers"))]
    pub factory: Option<Factory>,
}
