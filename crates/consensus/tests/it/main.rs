//! Integration tests of the log, the state machine and the Raft group.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used)]

mod cluster;
mod disk;
mod formats;
mod ledger;
mod log;
mod machine;
mod members;
mod processes;
mod sim;
mod suite;
mod validation;

type Entry = openraft::type_config::alias::EntryOf<consensus::Types>;
type Id = openraft::type_config::alias::LogIdOf<consensus::Types>;
