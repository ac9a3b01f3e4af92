//! The engine as its launchers see it: `linkstead-host`, `linkstead-dev` and the CLI. Not for games.
//!
//! The kit can enable the feature `data` of this crate alone. So a launcher never tests a feature of the engine, and
//! these items exist in every build.

pub use game_program::ops::Credentials;
pub use game_program::production::ProductionArgs;
pub use game_program::traces::{check_tracing, start_tracing};
pub use game_program::{process::Process, resolve};
#[cfg(feature = "data")]
pub use publishing::DataArgs;

pub use crate::declarations::http::serve_routes;
pub use crate::declarations::load::{Sections, dev_dir, in_cluster, on_a_copy, with_own_storage};
pub use crate::jobs::record::StoredJob;
#[cfg(not(feature = "data"))]
pub use crate::no_data::DataArgs;
pub use crate::records::{connect as connect_database, global_caches};
pub use crate::runtime::building::invariants::{Invariant, Records};
pub use crate::runtime::building::parts::Parts;
pub use crate::runtime::building::program::{Factory, ProgramParts};
pub use crate::runtime::operators::operator::Operator;
pub use crate::runtime::serving::handle::Status;
pub use crate::runtime::serving::unsaved::save_abandoned_start;
pub use crate::runtime::startup::rehearsal::Findings;
pub use crate::shared::common::{GameInputs, StorageChoices};
pub use crate::shared::descriptor::ModuleDetails;
pub use crate::shared::game_codes::AllCodes;
pub use crate::shared::section::ProviderSection;
pub use crate::shared::start_error::needs_a_fix;
pub use crate::timers::durable::Pending;

/// The package of the modules that the engine adds to a game.
pub const PACKAGE: &str = env!("CARGO_PKG_NAME");
