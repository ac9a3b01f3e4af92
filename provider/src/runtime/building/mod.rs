//! What a game is built from: the `Setup` of its modules, its plug-ins, and the parts that result.

pub(crate) mod access;
pub(crate) mod from_setup;
pub(crate) mod invariants;
pub(crate) mod parts;
pub(crate) mod plugin;
pub(crate) mod program;
pub(crate) mod publication_checks;
pub(crate) mod raw;
pub(crate) mod setup;
