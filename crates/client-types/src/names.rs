//! Unique identifiers for the generators of C#, C++ and TypeScript.

use std::collections::{BTreeMap, BTreeSet};

use super::shapes::Shapes;

/// The identifiers of one namespace or type.
pub(super) struct Scope(BTreeSet<String>);

impl Scope {
    pub fn new(reserved: &[&str]) -> Self {
        Self(reserved.iter().map(|&name| name.to_owned()).collect())
    }

    /// Claims `name` in PascalCase. Keywords are in lower case, so the result is never one.
    pub fn claim(&mut self, name: &str) -> String {
        self.claim_exact(pascal(name))
    }

    /// Returns `name` with underscores appended until it is unique.
    pub fn claim_exact(&mut self, mut name: String) -> String {
        while !self.0.insert(name.clone()) {
            name.push('_');
        }
        name
    }

    /// Names the messages and enums in `used`, by their full protobuf names. The entry of a map gets no name.
    pub fn claim_types<'a>(&mut self, shapes: &Shapes, used: BTreeSet<&'a str>) -> BTreeMap<&'a str, String> {
        let named = used.into_iter().filter(|full| shapes.entry(full).is_none()).filter_map(|full| {
            let message = shapes.messages.get(full).map(|shape| &shape.name);
            Some((full, self.claim(message.or(shapes.enums.get(full).map(|one| &one.name))?)))
        });
        named.collect()
    }
}

/// Converts `snake_case`, `SCREAMING_CASE`, `camelCase` and dotted names.
pub(super) fn pascal(name: &str) -> String {
    let mut out = String::new();
    let has_lower_case = name.chars().any(char::is_lowercase);
    for word in name.split(|c: char| !c.is_alphanumeric()) {
        let mut chars = word.chars();
        out.extend(chars.next().into_iter().flat_map(char::to_uppercase));
        out.push_str(&if has_lower_case { chars.collect() } else { chars.as_str().to_lowercase() });
    }

    if !out.starts_with(char::is_alphabetic) {
        out.insert(0, '_');
    }
    out
}
