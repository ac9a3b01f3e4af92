//! Describes a game's modules and messages, and generates its types for clients in other languages: the `types`
//! subcommand. Modules supply the protocols and message names; the fields come from the compiled descriptors of the
//! game's `.proto` files.
//!
//! | module | purpose |
//! |---|---|
//! | [`descriptor`], [`method`], [`matches`](mod@matches) | the descriptions of modules, redirect methods and match types |
//! | [`shapes`], `json` | the fields of messages, and encoded messages as JSON |
//! | `js`, `cpp`, `csharp`, `lua` | one generator each |
//! | `js_names` | the names of types in JavaScript and TypeScript |
//! | `ts_methods` | the methods that TypeScript has in addition to JavaScript |
//! | `names`, `protocols`, `syntax` | the parts that several languages share |

mod cpp;
mod csharp;
pub mod descriptor;
mod js;
#[doc(hidden)]
pub mod js_names;
mod json;
mod lua;
pub mod matches;
pub mod method;
mod names;
mod protocols;
pub mod shapes;
mod syntax;
mod ts_methods;

use std::collections::{BTreeMap, BTreeSet};

use wire::game_code::GameCode;

use self::descriptor::Descriptor;
use self::matches::MatchMessages;
use self::shapes::Shapes;
use self::syntax::Syntax;

/// A language of clients.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
#[non_exhaustive]
pub enum Language {
    /// A module for `clients/js`, with types that editors understand.
    Js,
    /// A C++17 header for `clients/c`.
    Cpp,
    /// A file for `clients/csharp`.
    Csharp,
    /// A module for `clients/lua`, with LuaLS annotations.
    Lua,
    /// A TypeScript module for the npm package in `clients/js`.
    Ts,
}

/// A game as its clients see it.
pub struct Game {
    pub name: String,
    pub modules: Vec<Descriptor>,
    pub details: Vec<ModuleDetails>,
    pub match_types: Vec<MatchMessages>,
    pub shapes: Result<Shapes, TypesError>,
}

impl Game {
    /// Returns the source file of the game's types. The output is deterministic.
    ///
    /// # Errors
    ///
    /// Fails unless every protocol message is in the descriptors exactly once, and has no group.
    pub fn generate(self, language: Language) -> Result<String, TypesError> {
        let Self { name, modules, details, match_types, shapes } = self;
        let shapes = shapes?;

        match language {
            Language::Js => js::module(&modules, &details, &match_types, &shapes),
            Language::Cpp => cpp::module(&modules, &details, &match_types, &shapes),
            Language::Csharp => csharp::module(&name, &modules, &details, &match_types, &shapes),
            Language::Lua => lua::module(&modules, &details, &match_types, &shapes),
            Language::Ts => js::module_in(Syntax::TypeScript, &modules, &details, &match_types, &shapes),
        }
    }
}

/// The parts of a module's description that clients need and its [`Descriptor`] lacks.
#[derive(Default)]
pub struct ModuleDetails {
    pub id: i32,
    /// The codes of each of its error enums.
    pub codes: &'static [&'static [GameCode]],
    /// The tag of the request id, by the ID of each protocol with `once`.
    pub once_tags: BTreeMap<i32, u32>,
    /// The IDs of the protocols that are views.
    pub views: &'static [i32],
}

/// Returns a module's details, or empty ones.
fn details_of<'a>(details: &'a [ModuleDetails], module: &Descriptor) -> &'a ModuleDetails {
    static EMPTY: ModuleDetails = ModuleDetails { id: 0, codes: &[], once_tags: BTreeMap::new(), views: &[] };
    details.iter().find(|it| it.id == module.id).unwrap_or(&EMPTY)
}

/// Why types could not be generated. The game programmer must fix it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TypesError {
    /// The builder was given no descriptors.
    #[error(
        "the provider has no message descriptors; pass the compiled `.proto` files to \
             `.descriptors(…)`, see docs/reference/javascript.md"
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
    #[error("`{0}` can't be a name in JavaScript; rename the module, in Rust with `name = \"…\"`")]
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
