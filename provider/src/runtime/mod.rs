//! Builds, starts and stops a provider, and wires the other folders together.

mod access;
#[cfg(feature = "cluster")]
pub(crate) mod cluster;
mod collections;
mod commands;
pub(crate) mod dependents;
mod dial;
pub(crate) mod discovery;
pub(crate) mod from_setup;
pub(crate) mod functions;
pub(crate) mod handle;
pub(crate) mod health;
mod inspect;
pub(crate) mod invariants;
mod jobs;
pub(crate) mod leaderboard;
mod leave;
mod lifecycle;
pub(crate) mod matches;
pub(crate) mod migration;
pub(crate) mod operator;
mod outbox;
pub(crate) mod parts;
pub(crate) mod personal_data;
pub(crate) mod plugin;
mod prepare;
mod presence;
pub(crate) mod program;
pub(crate) mod publication_checks;
#[cfg(feature = "data")]
pub(crate) mod published;
pub(crate) mod raw;
pub(crate) mod rehearsal;
pub(crate) mod setup;
pub(crate) mod start;
pub(crate) mod supervisor;
pub(crate) mod test_kit;
pub(crate) mod threads;
pub(crate) mod timers;
pub(crate) mod transmit;
mod turns;
pub(crate) mod unsaved;
