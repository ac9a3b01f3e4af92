//! Shared code of the whole-system tests and their tools: the simulators, the repository's file list, the
//! invariant registry, the fuzz and documentation runners, and test games. Never part of a release.

pub mod desk;
pub mod docs;
pub mod fuzz;
pub mod lanes;
pub mod promises;
pub mod records;
pub mod repo;
pub mod sim;
pub mod talk;
