//! Launches a game for development: `dev`, tests and simulations. It runs the providers and all services in one process,
//! each with the code that also runs as a process of its own. Games use it through `dev` and `linkstead::testing`.
//!
//! | module | purpose |
//! |---|---|
//! | `command` | the `dev` subcommand |
//! | [`cluster`] | the providers, beside their services |
//! | [`testing`] | the cluster of a test, and the `simulate` subcommand |
//! | [`Plan`] | which nodes to start |
//! | [`Ports`] | the port of each listener |
//! | [`Services`] | starts the nodes in the documented order and stops them in reverse |
//! | [`Member`] | one node's registration and ops port |
//! | [`web`] | serves a page on loopback |
//! | [`DevArgs`], [`playground`] | the flags and the page of a game's `dev` subcommand |
//! | [`game_page`] | the game's own page, beside the playground |
//! | [`watch`], [`TypesFile`] | the flags `--watch` and `--types` |
//! | [`Foreground`] | runs a cluster as the whole process |
//! | [`simulation`] | simulated machines, on one thread and in virtual time |
//! | [`faults`] | the connections that a test can pause or cut |

mod args;
pub mod cluster;
mod command;
mod described;
pub mod faults;
mod foreground;
pub mod game_page;
mod member;
mod moved_ports;
mod plan;
pub mod playground;
mod ports;
mod services;
pub mod simulation;
mod terminal;
#[warn(missing_docs)]
pub mod testing;
mod types_file;
pub mod watch;
pub mod web;

use std::fmt::Display;
use std::time::Duration;

use node::service::LaunchError;

pub use args::DevArgs;
pub use command::run_dev;
pub use foreground::{Foreground, announce, interrupted};
#[doc(hidden)]
pub use linkd::config::LinkdSection;
pub use linkd::config::{Auth, Config as LinkdConfig, Listen};
pub use member::Member;
pub use plan::{Plan, Progress};
pub use ports::Ports;
pub use services::Services;
pub use testing::command::run_simulate;
pub use types_file::TypesFile;

/// The target of the log lines about providers, which the filter `linkstead` selects.
const LOG_TARGET: &str = "linkstead::dev";
/// Longer than any node takes to start on a busy machine.
const READY: Duration = Duration::from_secs(30);

/// Why the cluster failed to start or to run.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// A flag or setting must change, for example because its port is in use. Exit code 2.
    #[error("{0}")]
    Usage(String),
    /// Exit code 1.
    #[error("{0}")]
    Failed(String),
}

impl Error {
    pub fn usage(error: impl Display) -> Self {
        Self::Usage(error.to_string())
    }

    /// Returns a function that makes "failed to `action`: cause" of a cause.
    pub fn failed_to<E: Display>(action: &str) -> impl FnOnce(E) -> Self {
        move |error| Self::Failed(format!("failed to {action}: {error}"))
    }

    /// Reports a port that cannot be bound.
    pub fn port_in_use(error: impl Display) -> Self {
        Self::Usage(format!(
            "{error}; stop the program that uses this port, or choose other ports with --base-port"
        ))
    }
}

impl From<LaunchError> for Error {
    fn from(error: LaunchError) -> Self {
        match error {
            LaunchError::Setting(why) => Self::Usage(why),
            LaunchError::InUse(why) => Self::port_in_use(why),
            LaunchError::Transient(why) => Self::Failed(why),
        }
    }
}

/// Waits for one step of the start of the node `name`.
///
/// # Errors
///
/// Fails after 30 s.
pub async fn within<T>(name: &str, starting: impl Future<Output = T>) -> Result<T, Error> {
    let late = |_| Error::Failed(format!("{name} was not ready within {} s", READY.as_secs()));
    tokio::time::timeout(READY, starting).await.map_err(late)
}
