//! A game's declarations beyond its modules, and the configuration that they imply.
//!
//! | module | purpose |
//! |---|---|
//! | `load` | passes the game's sections to the resolver |
//! | `settings` | the game's own settings |
//! | `production` | the checks for a live game |
//! | `overload` | replaces the overload thresholds |
//! | `http` | the game's own HTTP routes |
//! | `bots`, `types`, `matches` | the builder's side of these subcommands |

mod bots;
pub(crate) mod http;
pub(crate) mod load;
mod matches;
mod overload;
mod production;
mod settings;
mod types;
