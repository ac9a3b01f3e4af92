//! The known keys, read from the JSON schema of the configuration types.

use std::collections::BTreeSet;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde_json::Value as Json;

use super::problem::Problem;
use super::tree::{Entry, Table, Value};

/// Schemas may be recursive; no configuration nests deeper than this.
const DEPTH_MAX: usize = 8;

/// Returns the schema of a root type, with subschemas inlined.
pub fn schema_of<T: JsonSchema>() -> Schema {
    let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>()
}

/// A position in a schema. A key is known if any alternative of an option or enum has it.
#[derive(Clone, Copy)]
pub(super) struct Keys<'a> {
    root: &'a Json,
    at: &'a Json,
}

impl<'a> Keys<'a> {
    pub fn root(schema: &'a Schema) -> Self {
        Self { root: schema.as_value(), at: schema.as_value() }
    }

    /// The schema under `key`; of a map, the schema of its values. `None` when the key is unknown.
    pub fn child(self, key: &str) -> Option<Self> {
        let named = |at: &'a Json| at.get("properties")?.get(key);
        let mapped = |at: &'a Json| at.get("additionalProperties").filter(|any| any.as_bool() != Some(false));
        let alternatives = self.alternatives();
        let found = alternatives.iter().find_map(|at| named(at));
        let found = found.or_else(|| alternatives.iter().find_map(|at| mapped(at)))?;
        Some(Self { root: self.root, at: found })
    }

    /// Of an array: the schema of its items.
    pub fn item(self) -> Option<Self> {
        let items = self.alternatives().iter().find_map(|at| at.get("items"))?;
        Some(Self { root: self.root, at: items })
    }

    /// Known keys by name; empty for a map.
    pub fn names(self) -> BTreeSet<&'a str> {
        let objects = self.alternatives();
        let properties = objects.iter().filter_map(|at| at.get("properties")?.as_object());
        properties.flat_map(|properties| properties.keys().map(String::as_str)).collect()
    }

    /// Returns whether the schema allows any key here.
    fn is_open(self) -> bool {
        self.at.as_bool() == Some(true)
            || self.alternatives().iter().all(|at| {
                at.get("properties").is_none()
                    && at.get("additionalProperties").is_none()
                    && at.get("items").is_none()
            }) && self.names().is_empty()
    }

    /// Returns whether only a string is allowed here, so that `7` on a command line means "7".
    pub fn is_text(self) -> bool {
        self.is_only("string")
    }

    /// Returns whether a value here must have the JSON type `kind`, if it is set.
    pub fn is_only(self, kind: &str) -> bool {
        self.allows(kind) && self.kinds().iter().all(|other| *other == kind || *other == "null")
    }

    pub fn allows(self, kind: &str) -> bool {
        self.kinds().contains(&kind)
    }

    fn kinds(self) -> Vec<&'a str> {
        self.texts("type")
    }

    pub fn format(self) -> Option<&'a str> {
        self.texts("format").first().copied()
    }

    /// Returns the variants of an enum.
    pub fn words(self) -> Vec<&'a str> {
        [self.texts("enum"), self.texts("const")].concat()
    }

    /// Returns the strings that any alternative has under `keyword`, alone or in a list.
    fn texts(self, keyword: &str) -> Vec<&'a str> {
        let values = self.alternatives().into_iter().filter_map(|at| at.get(keyword));
        let values =
            values.flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
        values.filter_map(Json::as_str).collect()
    }

    /// Returns the dotted path of every setting below this table.
    pub fn paths(self) -> Vec<String> {
        self.paths_within(DEPTH_MAX)
    }

    fn paths_within(self, depth: usize) -> Vec<String> {
        let mut paths = Vec::new();
        for (name, below) in self.names().into_iter().filter_map(|name| Some((name, self.child(name)?))) {
            match depth.checked_sub(1).map(|depth| below.paths_within(depth)).unwrap_or_default() {
                inner if inner.is_empty() => paths.push(name.to_owned()),
                inner => paths.extend(inner.iter().map(|rest| format!("{name}.{rest}"))),
            }
        }
        paths
    }

    pub fn alternatives(self) -> Vec<&'a Json> {
        let mut found = Vec::new();
        self.gather(self.at, 0, &mut found);
        found
    }

    fn gather(self, at: &'a Json, depth: usize, found: &mut Vec<&'a Json>) {
        if depth > DEPTH_MAX {
            return;
        }
        found.push(at);
        if let Some(target) = at.get("$ref").and_then(Json::as_str).and_then(|path| path.strip_prefix('#'))
            && let Some(target) = self.root.pointer(target)
        {
            self.gather(target, depth + 1, found);
        }
        for several in ["allOf", "anyOf", "oneOf"] {
            for one in at.get(several).and_then(Json::as_array).into_iter().flatten() {
                self.gather(one, depth + 1, found);
            }
        }
    }
}

/// Returns a name in lower case and without separators.
pub(super) fn canonical(name: &str) -> String {
    name.chars().filter(|c| !matches!(c, '_' | '-' | '.' | ' ')).flat_map(char::to_lowercase).collect()
}

/// Removes unknown keys from `table`, and reports each with its location and a suggestion.
pub(super) fn take_unknown(table: &mut Table, keys: Keys<'_>, path: &str, problems: &mut Vec<Problem>) {
    let all: Vec<String> = table.keys().cloned().collect();
    for key in all {
        let full = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
        match keys.child(&key) {
            Some(below) => {
                if let Some(entry) = table.get_mut(&key) {
                    look_into(entry, below, &full, problems);
                }
            }
            None if keys.is_open() && !path.is_empty() => {}
            None => {
                if let Some(entry) = table.remove(&key) {
                    let nearest = nearest(&key, path, keys);
                    problems.push(Problem::UnknownKey { place: entry.origin, key: full, nearest });
                }
            }
        }
    }
}

fn look_into(entry: &mut Entry, keys: Keys<'_>, path: &str, problems: &mut Vec<Problem>) {
    match &mut entry.value {
        Value::Table(inner) => take_unknown(inner, keys, path, problems),
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                if let Some(below) = keys.item() {
                    look_into(item, below, &format!("{path}[{index}]"), problems);
                }
            }
        }
        Value::Leaf(_) => {}
    }
}

/// Returns a similar key of the same table, or the same key in another section, if there is one.
fn nearest(key: &str, path: &str, keys: Keys<'_>) -> Option<String> {
    let full = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    let best = keys.names().into_iter().map(|name| (strsim::damerau_levenshtein(key, name), name)).min();
    let root = Keys { root: keys.root, at: keys.root };
    let elsewhere = root.names().into_iter().filter_map(|section| {
        let below = root.child(section)?;
        below.names().contains(key).then(|| format!("{section}.{key}"))
    });
    // Only the case or the separators differ, as in `node.log_level`.
    let respelt = root.paths().into_iter().find(|known| canonical(known) == canonical(&full(key)));
    match best {
        _ if respelt.is_some() => respelt,
        Some((distance, name)) if distance <= (key.len() / 3).max(1) => Some(full(name)),
        _ => elsewhere.min(),
    }
}
