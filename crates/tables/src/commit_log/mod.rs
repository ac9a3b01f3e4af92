//! The commit log of *deferred* tables, those with `write_back`. A batch stores their changes as one log entry,
//! and a later *write-back* turns many entries into rows. Entries are records of [`TABLE`], so a backend needs no
//! code for them. See `docs/design/commit-log.md`.
//!
//! | module | purpose |
//! |---|---|
//! | `entry` | the stored format |
//! | `replay` | applies any provider's log |
//! | `scheduler` | decides which batches this provider logs, and when it writes back (a core) |

pub(crate) mod entry;
pub(crate) mod replay;
pub(crate) mod scheduler;

pub use entry::TABLE;
pub use replay::apply_all;

/// The state of a provider's commit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Status {
    /// Whether commits can go to the log.
    pub active: bool,
    /// Changes in the log, whose rows are not written yet.
    pub changes: usize,
    /// Completed write-backs.
    pub write_backs: u64,
}
