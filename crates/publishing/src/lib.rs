//! Stores and publishes data tables and live settings. Games use this crate as `linkstead::data`.
//! A *subject* is all tables, or one section of settings.
//!
//! Each transaction that uses a subject reads its head record, which names the current bundle. A publication is
//! therefore one serializable write. Before it, every provider loads the bundle and stores its vote.
//!
//! | module | purpose |
//! |---|---|
//! | `error`, `provider` | the errors, and the services that a provider supplies |
//! | `records` | the stored state |
//! | `declarations`, `files`, `settings` | a game's declarations, and the loading of each kind of bundle |
//! | `subject` | the loaded bundles of one subject |
//! | `upload`, `retention` | stores bundles, and frees unused ones |
//! | `staging` | the files that designers upload in the console |
//! | `scripts` | the rules for bundles with code |
//! | `parts`, `proposal`, `review` | a change of some parts, the version that it leads to, and its plan |
//! | `votes`, `preview`, `publish`, `schedule` | the checks by the providers and by the game, and the new version |
//! | `folder`, `deployment`, `roster`, `deploy` | a provider's own files, and their release |
//! | `own`, `comparison` | the first version and those of `dev`; the description of a release for a check |
//! | `serving`, `indexes` | the versions of the code that a provider has prepared and activated; their new indexes |
//! | `follow` | each provider's start and background tasks |
//! | `requests`, `operations`, `command` | the requests of operators |

mod command;
mod comparison;
mod declarations;
mod deploy;
mod deployment;
mod error;
mod files;
mod folder;
mod follow;
mod indexes;
mod operations;
mod own;
mod parts;
mod preview;
mod proposal;
mod provider;
mod publish;
mod records;
mod requests;
mod retention;
mod review;
mod roster;
mod schedule;
mod scripts;
mod serving;
mod settings;
mod staging;
mod subject;
mod upload;
mod votes;

use std::time::SystemTime;

pub use command::DataArgs;
pub use comparison::Comparison;
pub use declarations::Declarations;
use error::refused;
pub use error::{Error, Result};
pub use files::{Files, FilesConfig};
pub use operations::Subjects;
pub use preview::previewed;
pub use provider::{Conflicts, Game, Provider};
pub use publish::Outcome;
pub use requests::{BundleHash, BundlePart, Cancel, Compare, Publish, Rollback, Set};
pub use review::Review;
pub use settings::Section;
pub use staging::{Finish, Piece, Report, Staging};
pub use subject::{Loaded, Subject};
pub use upload::read_stored_bundle;
use wire::code;

/// The id of the module through which a provider serves its subjects.
pub const MODULE_ID: i32 = 11_280;
/// The subject of the data tables.
const TABLES: &str = "tables";

/// Parses or compares bundles away from the threads that serve requests.
async fn in_background<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    node::task::spawn_blocking(work).await.unwrap_or_else(|error| match error.is_panic() {
        true => Err(refused(error)),
        false => Err(Error::framework(&code::SHUTTING_DOWN, "the provider is stopping")),
    })
}

/// Returns the milliseconds since 1970, or 0 before that.
fn unix_millis(time: SystemTime) -> u64 {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
