//! Dispatches requests and redirect calls to the game's modules.

pub(crate) mod dynamic;
pub(crate) mod interceptor;
pub(crate) mod methods;
pub(crate) mod module;
mod ranges;
pub(crate) mod reader;
pub(crate) mod table;
