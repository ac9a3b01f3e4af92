//! Keys that a section's type cannot have as fields, because programs build that type as a struct literal. A
//! second type mirrors the section's tables, holds those keys, and is read from the same sources.

use schemars::{JsonSchema, Schema};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde::ser::Error as _;
use serde_json::Value as Json;

use super::{Loaded, Problem, schema_of, typed};

/// Adds the keys of `E` to a section's schema: `#[schemars(transform = add_keys::<E>)]`.
pub fn add_keys<E: JsonSchema>(schema: &mut Schema) {
    fn merge(into: &mut Json, from: &Json) {
        for (name, key) in from["properties"].as_object().into_iter().flatten() {
            match &mut into["properties"][name] {
                absent @ Json::Null => *absent = key.clone(),
                table => merge(table, key),
            }
        }
    }
    let mut merged = schema.clone().to_value();
    merge(&mut merged, schema_of::<E>().as_value());
    if let Json::Object(merged) = merged {
        *schema = merged.into();
    }
}

impl<T> Loaded<T> {
    /// Reads the same sources into `E`, a second root whose keys [`add_keys`] has added to the schema.
    ///
    /// # Errors
    ///
    /// Returns every bad value.
    pub fn extra<E: DeserializeOwned>(&self) -> Result<E, Vec<Problem>> {
        let mut problems = Vec::new();
        typed(&mut self.values(), &mut problems).filter(|_| problems.is_empty()).ok_or(problems)
    }

    /// Reads one section into its frozen type and into that of its further keys.
    #[doc(hidden)]
    pub fn split_section<S: DeserializeOwned, E: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<(S, E), Vec<Problem>> {
        match (self.section(name), self.section(name)) {
            (Ok(frozen), Ok(extra)) => Ok((frozen, extra)),
            (frozen, extra) => {
                let mut problems = frozen.err().unwrap_or_default();
                // Both types read some keys.
                let more: Vec<_> =
                    extra.err().into_iter().flatten().filter(|it| !problems.contains(it)).collect();
                problems.extend(more);
                Err(problems)
            }
        }
    }
}

/// Adds the keys of `extra` to a printed configuration.
///
/// # Errors
///
/// Fails if `printed` is not TOML, or a number does not fit into TOML.
pub fn print_extra<E: Serialize>(printed: &str, extra: &E) -> Result<String, toml::ser::Error> {
    fn merge(into: &mut toml::Table, from: toml::Table) {
        for (name, value) in from {
            match (into.get_mut(&name), value) {
                (Some(toml::Value::Table(into)), toml::Value::Table(from)) => merge(into, from),
                (_, value) => drop(into.insert(name, value)),
            }
        }
    }
    let mut all: toml::Table = printed.parse().map_err(toml::ser::Error::custom)?;
    merge(&mut all, toml::Table::try_from(extra)?);
    toml::to_string_pretty(&all)
}
