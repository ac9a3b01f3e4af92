//! Dispatches requests and redirect calls to the game's modules.

mod bans;
pub(crate) mod dynamic;
mod functions;
pub(crate) mod inputs;
pub(crate) mod interceptor;
pub(crate) mod matches;
pub(crate) mod methods;
pub(crate) mod module;
mod ranges;
pub(crate) mod raw;
pub(crate) mod reader;
pub(crate) mod released;
mod replier;
mod session_module;
pub(crate) mod table;
mod transaction;
mod views;
