//! A game's program around its provider. The crates that its subcommands call have the parts that need no provider.
//! The public items are for the `linkstead` command, not for games.
//!
//! | module | purpose |
//! |---|---|
//! | `command_line` | selects the subcommand |
//! | `load` | passes the game's sections to the resolver |
//! | `settings` | the game's own settings |
//! | `production` | the checks for a live game |
//! | `check_release` | the check of a release against the running game |
//! | `process` | the provider's start and readiness |
//! | `serve` | the same process with a gateway and the console in it |
//! | `exit_report` | ends the leases of a provider whose process has exited |
//! | `before_main` | sends that report without the game's `main` |
//! | `reload` | reloads the overload thresholds |
//! | `http` | the game's own HTTP routes |
//! | `bots`, `types`, `matches` | the builder's side of these subcommands |

#[cfg(unix)]
mod before_main;
mod bots;
mod check_release;
pub(crate) mod command_line;
mod exit_report;
pub(crate) mod http;
pub(crate) mod load;
mod matches;
pub(crate) mod process;
mod production;
mod reload;
#[cfg(feature = "serve")]
mod serve;
mod settings;
mod types;

pub use game_program::bots::{BotArgs, plan, report};
pub use game_program::ops::Credentials;
pub use game_program::production::ProductionArgs;
pub use game_program::traces::{check_tracing, start_tracing};
pub use game_program::{process::Process, resolve};

pub use crate::shared::section::ProviderSection;
