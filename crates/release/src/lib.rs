//! Describes a version of a game, and plans the step from one version to another. It does no I/O: the crate
//! `publishing` stores the versions, and carries the plans out.
//!
//! | module | purpose |
//! |---|---|
//! | `types`, `definition` | the messages and the declarations of a game |
//! | `change` | the parts of a version, and their changes |
//! | `folder` | the changes that a deployed folder makes |
//! | `meanings` | the earlier meanings of the numbers in messages |
//! | `harm`, `plan` | the steps, harms and refusals of a release |

mod change;
mod definition;
mod folder;
mod harm;
mod meanings;
mod plan;
mod types;

pub use change::{CODE, Change, Parts, apply, between, label, labels};
pub use definition::{Declaration, Definition, Kind, Readers};
pub use folder::{Cause, FolderChanges, Version, folder_changes};
pub use harm::Harm;
pub use meanings::Meanings;
pub use plan::{Context, Plan, Purpose, Schedule, Step, broken_schedules, plan};
