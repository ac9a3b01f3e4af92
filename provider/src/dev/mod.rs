//! A whole cluster in one process. A game's `dev` subcommand, `linkstead up` and [`testing`](crate::testing)
//! share it. Not for games.
//!
//! | module | purpose |
//! |---|---|
//! | `provider` | one provider's settings and its start |
//! | `cluster` | the services and their providers |
//! | `foreground` | runs a cluster until a signal, or until its bots have ended |
//! | `config` | the configuration of a game in such a cluster |
//! | `command` | the `dev` subcommand |
//! | `playground` | the page that `dev` serves |

mod cluster;
pub(crate) mod command;
pub(crate) mod config;
mod foreground;
mod playground;
pub(crate) mod provider;

pub use cluster::Cluster;
pub use foreground::{interrupted, run_in_foreground};
pub use provider::ProviderPlan;
