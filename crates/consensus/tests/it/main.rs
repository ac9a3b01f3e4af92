//! The log, the state and the group of one crate, as whoever uses them sees them.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used)]

mod cluster;
mod disk;
mod ledger;
mod log;
mod machine;
mod members;
mod processes;
mod sim;
mod stranger;
mod suite;
