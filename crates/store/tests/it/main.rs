//! Integration tests of the stores.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod backup;
mod contract;
mod journal;
mod kill;
