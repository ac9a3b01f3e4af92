//! The repository's file list and its catalogue of requirements, for the rules in `tests/` and other tools.
//! Nothing here links the framework.

pub mod promises;
pub mod repo;
