//! Starts a provider, or rehearses its start.

pub(crate) mod lifecycle;
pub(crate) mod prepare;
pub(crate) mod rehearsal;
pub(crate) mod start;
pub(crate) mod threads;
