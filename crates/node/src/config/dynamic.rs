//! Sections whose names and types are only known at run time, such as a game's own settings.

use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::schema::Keys;
use super::tree::{self, Entry, Value};
use super::{Loaded, Problem, Sources, schema_of, source, typed, variables};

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
    let mut problems = Vec::new();
    gather::<T>(sources, sections, &mut problems).into_root(problems)
}

/// Merges the sources without reading their values. It adds the faults of files and the unknown keys to `problems`.
pub fn gather<T: JsonSchema>(
    sources: &Sources,
    sections: &[(&str, Schema)],
    problems: &mut Vec<Problem>,
) -> Loaded<()> {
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
    let root = Schema::try_from(root).unwrap_or_else(|_| schema_of::<T>());
    let keys = Keys::root(&root);

    let mut loaded = Loaded::of_tree(source::gather(sources, keys, problems), keys, problems);
    let unread = sources.env.iter().filter(|(name, _)| source::env_path(name).is_none());
    loaded.warnings.splice(..0, unread.filter_map(|(name, value)| variables::misspelt(name, value, keys)));
    loaded
}

impl<T> Loaded<T> {
    /// Returns whether any source sets this dotted key, or a key below it.
    pub fn is_set(&self, key: &str) -> bool {
        entry(&self.tree, key).is_some()
    }

    /// Reads the section with this dotted name into `S`. An absent section is read as an empty one.
    ///
    /// # Errors
    ///
    /// Returns every bad value.
    pub fn section<S: DeserializeOwned>(&self, name: &str) -> Result<S, Vec<Problem>> {
        let mut table = match entry(&self.values(), name) {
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

fn entry<'a>(root: &'a tree::Table, key: &str) -> Option<&'a Entry> {
    let mut parts = key.split('.');
    let first = root.get(parts.next()?)?;
    parts.try_fold(first, |entry, part| match &entry.value {
        Value::Table(table) => table.get(part),
        Value::Array(_) | Value::Leaf(_) => None,
    })
}
