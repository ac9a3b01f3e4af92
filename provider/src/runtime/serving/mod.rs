//! Keeps a started provider connected, and stops it.

pub(crate) mod dial;
pub(crate) mod discovery;
pub(crate) mod handle;
pub(crate) mod leave;
pub(crate) mod supervisor;
pub(crate) mod turns;
pub(crate) mod unsaved;
