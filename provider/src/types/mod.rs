//! Generates a game's protocol types for clients in other languages: the `types` subcommand.
//!
//! Modules supply the protocols and message names; the fields come from the compiled descriptors of the
//! game's `.proto` files.

pub(crate) mod cpp;
pub(crate) mod csharp;
pub(crate) mod js;
mod json;
pub(crate) mod lua;
pub(crate) mod matches;
mod names;
mod protocols;
pub(crate) mod shapes;
pub(crate) mod syntax;

use std::collections::BTreeSet;

use self::matches::MatchMessages;
use self::shapes::Shapes;
use crate::shared::descriptor::Descriptor;
use crate::shared::game_codes::GameCodes;
use crate::shared::request_field::RequestField;

/// The parts of a module's description that are not in its [`Descriptor`].
pub(crate) struct ModuleDetails {
    pub id: i32,
    pub codes: GameCodes,
    pub fields: Vec<RequestField>,
    /// The IDs of the protocols that are views.
    pub views: &'static [i32],
}

/// Returns the IDs of a module's views.
pub(crate) fn views_of(details: &[ModuleDetails], module: &Descriptor) -> &'static [i32] {
    details.iter().find(|it| it.id == module.id).map_or(&[], |it| it.views)
}

impl From<TypesError> for crate::shared::error::Error {
    fn from(error: TypesError) -> Self {
        error.to_string().into()
    }
}

/// Why types could not be generated. The game programmer must fix it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TypesError {
    /// The builder was given no descriptors.
    #[error(
        "the provider has no message descriptors; pass the compiled `.proto` files to \
             `.descriptors(…)`, see docs/guides/browser.md"
    )]
    NoDescriptors,
    /// The descriptors could not be decoded.
    #[error("failed to decode the descriptors: {0}; compile them with protox or protoc")]
    Unreadable(String),
    /// A protocol uses a message that the descriptors lack.
    #[error(
        "no `.proto` file has a message `{name}`, which {protocol} uses; messages of protocols are described in \
         `.proto` files, in CamelCase"
    )]
    UnknownMessage {
        /// The message's name.
        name: String,
        /// The protocol that uses it.
        protocol: String,
    },
    /// Several messages have the name that a protocol uses.
    #[error(
        "{protocol} uses `{name}`, and the `.proto` files have several of that name: {found}; rename one"
    )]
    Ambiguous {
        /// The message's name.
        name: String,
        /// The protocol that uses it.
        protocol: String,
        /// The full names of the candidates.
        found: String,
    },
    /// An item is not supported: its name, and why.
    #[error("`{0}` can't be described: {1}")]
    Unsupported(String, String),
    /// A module's name is not a valid JavaScript identifier.
    #[error("`{0}` can't be a name in JavaScript; give the module another with `name = \"…\"`")]
    Name(String),
}

/// Returns the modules that are not match types, whose protocols and error codes are in the SDKs.
fn own_modules<'a>(
    modules: &'a [Descriptor],
    match_types: &[MatchMessages],
) -> impl Iterator<Item = &'a Descriptor> {
    modules.iter().filter(|module| match_types.iter().all(|it| it.module != module.id))
}

/// Returns the full names of the messages and enums that a client needs.
fn used_types<'a>(
    modules: &[Descriptor],
    match_types: &[MatchMessages],
    shapes: &'a Shapes,
) -> Result<BTreeSet<&'a str>, TypesError> {
    let mut roots = Vec::new();
    for (message, protocol) in named(own_modules(modules, match_types)) {
        roots.push(shapes.find(message, protocol)?);
    }
    for match_type in match_types {
        roots.extend(match_type.resolve(shapes)?.into_iter().filter(|full| !full.is_empty()));
    }
    Ok(shapes.reachable(roots))
}

/// Returns each message that a protocol uses, with the protocol's name for errors.
fn named<'a>(modules: impl Iterator<Item = &'a Descriptor>) -> impl Iterator<Item = (&'a str, &'a str)> {
    modules.flat_map(|module| {
        let handlers = module
            .protocols
            .iter()
            .flat_map(|protocol| [protocol.request, protocol.reply].map(|message| (message, protocol.name)));
        let pushes = module.pushes.iter().map(|&(name, _)| (last(name), name));
        handlers.chain(pushes).filter(|(message, _)| !message.is_empty())
    })
}

/// `Said` of `Rooms.Said`.
fn last(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

#[cfg(test)]
mod tests;
