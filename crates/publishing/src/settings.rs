//! Live settings as bundles: one table with the overridden keys of a section. Each provider applies them to the values
//! of its own configuration.

use std::any::{Any, TypeId};
use std::sync::Arc;

use game_data::{Bundle, Document, StoredTable};
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::error::{Result, invalid, refused};
use agent::schema;
use game_program::settings::GameSettings;

const OVERRIDES_BYTES_MAX: usize = 16 * 1024;

pub(crate) type Overrides = Map<String, Value>;
type Values = Arc<dyn Any + Send + Sync>;

/// A section of live settings, with the functions of its type.
#[derive(Clone)]
pub(crate) struct Section {
    pub name: &'static str,
    pub value_type: TypeId,
    schema: Value,
    configured: fn(&GameSettings) -> Value,
    parse: fn(GameSettings, Value) -> Result<Values>,
}

impl Section {
    pub fn of<T: Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static>(
        name: &'static str,
    ) -> Self {
        Self {
            name,
            value_type: TypeId::of::<T>(),
            schema: schema::of_input::<T>(),
            configured: |settings| serde_json::to_value(settings.get::<T>()).unwrap_or_default(),
            parse: parse::<T>,
        }
    }

    /// Only this rejects an unknown key. A stored one must not stop a later build that has removed the setting.
    pub fn pack(&self, overrides: &Overrides) -> Result<Bundle> {
        let mut all = Value::Object(overrides.clone());
        all.sort_all_objects();
        schema::check(&self.schema, &all)
            .map_err(|(key, why)| invalid(format_args!("{}.{key}: {why}", self.name)))?;
        if all.to_string().len() > OVERRIDES_BYTES_MAX {
            return Err(invalid("the values of a section exceed 16 KiB; use a data table"));
        }

        let mut table = StoredTable::default();
        table.columns = vec!["key".to_owned(), "value".to_owned()];
        table.rows = all
            .as_object()
            .into_iter()
            .flatten()
            .map(|(key, value)| vec![json!(key), value.clone()])
            .collect();
        Bundle::pack(&Document::from([(self.name.to_owned(), table)])).map_err(invalid)
    }

    pub fn load(&self, bundle: &Bundle, settings: &GameSettings) -> Result<Values> {
        if has_secret(&self.schema) {
            return Err(refused(
                "live settings are stored and shown as text; move the `Secret` to another section",
            ));
        }
        (self.parse)(settings.clone(), self.effective(self.overrides(bundle)?, settings))
    }

    pub fn describe(&self, bundle: &Bundle, settings: &GameSettings) -> Result<Value> {
        let overrides = self.overrides(bundle)?;
        Ok(json!({
            "schema": self.schema,
            "configured": (self.configured)(settings),
            "overrides": overrides,
            "effective": self.effective(overrides, settings),
        }))
    }

    /// Returns the overrides of the keys that this build has.
    fn overrides(&self, bundle: &Bundle) -> Result<Overrides> {
        let table = bundle.document().map_err(refused)?.remove(self.name).unwrap_or_default();
        let is_open = self.schema["additionalProperties"] != false;
        let pairs = table
            .rows
            .iter()
            .filter_map(|row| Some((row.first()?.as_str()?.to_owned(), row.get(1)?.clone())));
        Ok(pairs.filter(|(key, _)| is_open || self.schema["properties"].get(key).is_some()).collect())
    }

    fn effective(&self, overrides: Overrides, settings: &GameSettings) -> Value {
        let mut values = (self.configured)(settings).as_object().cloned().unwrap_or_default();
        values.extend(overrides);
        values.into()
    }
}

fn parse<T: DeserializeOwned + Send + Sync + 'static>(
    mut settings: GameSettings,
    values: Value,
) -> Result<Values> {
    settings.insert::<T>(serde_path_to_error::deserialize(values).map_err(refused)?);
    let violations: Vec<_> =
        settings.violations().iter().map(|bad| format!("{}: {}", bad.key, bad.why)).collect();
    match settings.get::<T>() {
        Some(value) if violations.is_empty() => Ok(value),
        _ => Err(refused(violations.join("; "))),
    }
}

fn has_secret(schema: &Value) -> bool {
    match schema {
        Value::Object(fields) => schema["format"] == "secret" || fields.values().any(has_secret),
        Value::Array(schemas) => schemas.iter().any(has_secret),
        _ => false,
    }
}
