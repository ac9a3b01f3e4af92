//! Stores and publishes data tables and live settings. A *subject* is all tables, or one section of settings.
//!
//! Each transaction that uses a subject reads its head record, which names the current bundle. A publication is
//! therefore one serializable write. Before it, every provider loads the bundle and stores its vote.
//!
//! | module | purpose |
//! |---|---|
//! | `records` | the stored state |
//! | `declare`, `files`, `settings` | a game's declarations, and the loading of each kind of bundle |
//! | `subject` | the loaded bundles of one subject |
//! | `upload`, `retention` | stores bundles, and frees unused ones |
//! | `staging` | the files that designers upload in the console |
//! | `kept` | refuses an upload that would undo a later change of another table |
//! | `publish`, `preview` | votes and versions, and the game's checks against its records |
//! | `follow` | each provider's start and background tasks |
//! | `matches` | the version of a match |
//! | `operations`, `module`, `command` | the requests of operators and clients |

mod command;
pub(crate) mod declare;
mod files;
mod follow;
mod kept;
pub(crate) mod matches;
pub(crate) mod module;
mod operations;
mod preview;
mod publish;
mod records;
mod retention;
mod settings;
mod staging;
mod subject;
mod upload;

use std::fmt::Display;

pub(crate) use command::DataArgs;
pub(crate) use matches::{MatchDataResult, for_match, keep_for_match};
pub(crate) use operations::Subjects;
use wire::code;

use crate::shared::error::{Error, Result};

/// The service name of the command line's calls at the ops port.
pub(crate) const SERVICE: &str = "_data";
/// The subject of the data tables.
const TABLES: &str = "tables";

/// The errors of the module [`GameData`](module::GameData).
#[derive(Debug, Clone, Copy, PartialEq, Eq, redirect_macros::ErrorCode)]
#[non_exhaustive]
pub enum DataError {
    /// The data has changed; request `current` again.
    Outdated = 1_128_001,
    /// The request is invalid.
    Invalid = 1_128_002,
    /// A provider has refused the bundle.
    Refused = 1_128_003,
}

/// The client receives `EXCEPTION`.
impl From<game_data::Problems> for Error {
    fn from(problems: game_data::Problems) -> Self {
        Self::framework(&code::EXCEPTION, problems.to_string())
    }
}

fn invalid(why: impl Display) -> Error {
    Error::code(DataError::Invalid as i32, why.to_string())
}

fn refused(why: impl Display) -> Error {
    Error::code(DataError::Refused as i32, why.to_string())
}

/// Returns the text of an error that a retry would repeat.
fn permanent(error: &Error) -> Option<&str> {
    if let Error::Game { text, .. } = error { Some(text) } else { None }
}

/// Returns an error's cause, without the remedy for players.
fn describe(error: Error) -> String {
    match error {
        Error::Game { text, .. } | Error::Framework { text, .. } => text,
        other => other.to_string(),
    }
}

/// Parses or compares bundles away from the threads that serve requests.
async fn in_background<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| match error.is_panic() {
        true => Err(refused(error)),
        false => Err(Error::framework(&code::SHUTTING_DOWN, "the provider is stopping")),
    })
}
