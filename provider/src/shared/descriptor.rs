//! The descriptions of a module, which `#[module]` generates.

pub use client_types::descriptor::{Descriptor, Protocol};

use super::game_codes::GameCodes;
use super::request_field::RequestField;

/// The parts of a module's description that are not in its [`Descriptor`].
#[doc(hidden)]
pub struct ModuleDetails {
    pub id: i32,
    pub codes: GameCodes,
    pub fields: Vec<RequestField>,
    /// The IDs of the protocols that are views.
    pub views: &'static [i32],
    /// The protocol ID and doc comment of each handler that has one.
    pub comments: &'static [(i32, &'static str)],
}
