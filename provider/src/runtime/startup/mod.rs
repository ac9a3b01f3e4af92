//! Starts a provider, or rehearses its start.

pub(crate) mod lifecycle;
mod meanings;
pub(crate) mod prepare;
pub(crate) mod rehearsal;
pub(crate) mod start;
pub(crate) mod threads;
