//! The names of messages and enums in JavaScript and TypeScript. A name in a `.proto` file may be one that the
//! language or another package uses too.

use std::collections::{BTreeMap, BTreeSet};

use super::names::Scope;
use super::shapes::Shapes;
use super::syntax::Syntax;

pub(super) const RESERVED_WORDS: &str = "arguments await break case catch class const continue debugger default delete \
    do else enum eval export extends false finally for function if implements import in instanceof interface let new \
    null package private protected public return static super switch this throw true try typeof var void while with \
    yield";

/// The further names that a type cannot have.
const TYPE_WORDS: &str = "any as bigint boolean globalThis infer keyof never number object readonly string symbol \
    undefined unique unknown";

/// The names in one generated file. The maps are by full protobuf name.
pub(super) struct Names<'a> {
    pub syntax: Syntax,
    pub shapes: &'a Shapes,
    /// The keys in `messages`.
    messages: BTreeMap<&'a str, String>,
    types: BTreeMap<&'a str, String>,
    /// The keys in `enums`.
    pub enums: BTreeMap<&'a str, String>,
}

impl<'a> Names<'a> {
    pub fn new(syntax: Syntax, shapes: &'a Shapes, used: &BTreeSet<&'a str>) -> Self {
        let used = || used.iter().copied().filter(|full| shapes.entry(full).is_none());
        let messages = keys(&used().filter_map(|it| Some((it, &*shapes.messages.get(it)?.name))).collect());
        let enums = keys(&used().filter_map(|it| Some((it, &*shapes.enums.get(it)?.name))).collect());

        let is_taken = |name: &str| is_reserved(name) || syntax.own_types().split(' ').any(|own| own == name);
        let mut scope = Scope::new(&messages.values().map(String::as_str).collect::<Vec<_>>());
        let mut type_name =
            |key: &String| if is_taken(key) { scope.claim_exact(key.clone()) } else { key.clone() };
        let types = messages.iter().map(|(full, key)| (*full, type_name(key))).collect();
        Self { syntax, shapes, messages, types, enums }
    }

    /// Returns the full name of each message, without the entries of maps.
    pub fn all_messages(&self) -> impl Iterator<Item = &'a str> {
        self.messages.keys().copied()
    }

    /// Returns a message's key in `messages`.
    pub fn key(&self, full: &str) -> &str {
        self.messages.get(full).map_or("", String::as_str)
    }

    /// Returns a message's type. `()` has the empty name.
    pub fn type_name(&self, full: &str) -> &str {
        self.types.get(full).map_or("object", String::as_str)
    }

    /// Returns the name of a global type, which a message may hide.
    pub fn global(&self, name: &str) -> String {
        let is_hidden = self.types.values().any(|own| own == name);
        if is_hidden { format!("globalThis.{name}") } else { name.to_owned() }
    }
}

/// Returns whether TypeScript refuses a type or a constant of this name.
pub fn is_reserved(name: &str) -> bool {
    RESERVED_WORDS.split(' ').chain(TYPE_WORDS.split(' ')).any(|word| word == name)
}

/// Returns the name of a property, in quotes unless it is an identifier.
pub fn property(name: &str) -> String {
    let is_identifier = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || matches!(it, '_' | '$'));
    if is_identifier { name.to_owned() } else { serde_json::Value::from(name).to_string() }
}

/// Keeps each short name that is unique, and replaces the others by full names such as `shop_Item`.
fn keys<'a>(short_names: &BTreeMap<&'a str, &str>) -> BTreeMap<&'a str, String> {
    let mut counts = BTreeMap::from([("__proto__", 1)]);
    for name in short_names.values() {
        *counts.entry(*name).or_default() += 1;
    }

    let mut scope = Scope::new(&counts.keys().copied().collect::<Vec<_>>());
    let mut key = |full: &str, short: &str| match counts[short] {
        1 => short.to_owned(),
        _ => scope.claim_exact(full.replace('.', "_")),
    };
    short_names.iter().map(|(full, short)| (*full, key(full, short))).collect()
}
