//! Joins each feature to the builder and to `Setup`. The features themselves are in the other folders and crates.

#[cfg(feature = "cluster")]
pub(crate) mod cluster;
pub(crate) mod collections;
pub(crate) mod dependents;
pub(crate) mod jobs;
pub(crate) mod leaderboard;
pub(crate) mod matches;
pub(crate) mod migration;
#[cfg(feature = "cluster")]
pub(crate) mod offered;
pub(crate) mod outbox;
pub(crate) mod presence;
pub(crate) mod raw;
pub(crate) mod timers;
pub(crate) mod transmit;
