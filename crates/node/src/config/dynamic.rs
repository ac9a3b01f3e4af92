//! Sections whose names and types are only known at run time, such as a game's own settings.

use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use super::tree::{self, Entry, Value};
use super::{Loaded, Problem, Sources, load_by_schema, schema_of, typed};

/// Like [`load`](super::load), but also accepts the keys of `sections`: pairs of a dotted name and a schema.
/// [`Loaded::section`] returns their values.
///
/// # Errors
///
/// Returns every problem, except the bad values in `sections`.
pub fn load_with<T>(sources: &Sources, sections: &[(&str, Schema)]) -> Result<Loaded<T>, Vec<Problem>>
where
    T: DeserializeOwned + JsonSchema,
{
    let mut root = schema_of::<T>().to_value();
    for (name, schema) in sections {
        let at = name.split('.').fold(&mut root, |at, part| &mut at["properties"][part]);
        // A section may contain another one, so both schemas apply.
        let mut merged = schema.clone().to_value();
        for (key, inner) in at["properties"].as_object().into_iter().flatten() {
            merged["properties"][key] = inner.clone();
        }
        *at = if merged.is_object() { merged } else { json!({}) };
    }
    let Json::Object(root) = root else { return load_by_schema(sources, &schema_of::<T>()) };
    load_by_schema(sources, &root.into())
}

impl<T> Loaded<T> {
    /// Returns whether any source sets this dotted key, or a key below it.
    pub fn is_set(&self, key: &str) -> bool {
        self.entry(key).is_some()
    }

    fn entry(&self, key: &str) -> Option<&Entry> {
        let mut parts = key.split('.');
        let first = self.tree.get(parts.next()?)?;
        parts.try_fold(first, |entry, part| match &entry.value {
            Value::Table(table) => table.get(part),
            Value::Array(_) | Value::Leaf(_) => None,
        })
    }

    /// Reads the section with this dotted name into `S`. An absent section is read as an empty one.
    ///
    /// # Errors
    ///
    /// Returns every bad value.
    pub fn section<S: DeserializeOwned>(&self, name: &str) -> Result<S, Vec<Problem>> {
        let mut table = match self.entry(name) {
            Some(Entry { value: Value::Table(table), .. }) => table.clone(),
            Some(_) => return Err(vec![self.problem(name, format!("expected a table: [{name}]"))]),
            None => tree::Table::new(),
        };
        let mut problems = Vec::new();
        let value = typed(&mut table, &mut problems).filter(|_| problems.is_empty());
        for problem in &mut problems {
            if let Problem::BadValue { key, .. } = problem {
                *key = if key.is_empty() { name.to_owned() } else { format!("{name}.{key}") };
            }
        }
        value.ok_or(problems)
    }
}
