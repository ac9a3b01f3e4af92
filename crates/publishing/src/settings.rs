//! Live settings as bundles: one table with the overridden keys of a section. Each provider applies them to the values
//! of its own configuration.

use std::any::{Any, TypeId};
use std::sync::Arc;

use game_data::private::{check_duration_unit, literal_value};
use game_data::{Bundle, Document, StoredTable};
use release::Parts;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use tables::Tx;

use crate::declarations::Content;
use crate::error::{Result, invalid, refused};
use crate::preview::previewed_of;
use crate::subject::Subject;
use agent::schema;
use game_program::settings::GameSettings;

const OVERRIDES_BYTES_MAX: usize = 16 * 1024;

pub(crate) type Overrides = Map<String, Value>;
type Values = Arc<dyn Any + Send + Sync>;

/// The declaration of a section of live settings. A table's rules get each from `Check::context`.
#[derive(Clone)]
pub struct Section {
    /// The section's name, such as `game.event`.
    pub name: &'static str,
    pub(crate) value_type: TypeId,
    schema: Value,
    configured: fn(&GameSettings) -> Value,
    to_json: fn(&Values) -> Value,
    check_types: fn(Value) -> Result<(), String>,
    parse: fn(GameSettings, Value) -> Result<Values>,
}

impl Section {
    pub(crate) fn of<T: Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static>(
        name: &'static str,
    ) -> Self {
        Self {
            name,
            value_type: TypeId::of::<T>(),
            schema: schema::of_input::<T>(),
            configured: |settings| serde_json::to_value(settings.get::<T>()).unwrap_or_default(),
            to_json: |values| serde_json::to_value(values.downcast_ref::<T>()).unwrap_or_default(),
            check_types: check_types::<T>,
            parse: parse::<T>,
        }
    }

    /// Converts a cell's text to a value of the setting `key`: as a string if it takes one, or else as JSON, or as a
    /// column of numbers or booleans reads it.
    ///
    /// # Errors
    ///
    /// Returns the cause if the key is unknown, or the value has the wrong type.
    pub fn parse_value(&self, key: &str, text: &str) -> Result<Value, String> {
        let checked = |value: Value| {
            let alone = json!({ key: value });
            let checked = schema::check(&self.schema, &alone).map_err(|(path, why)| format!("{path}: {why}"));
            checked
                .and_then(|()| (self.check_types)(alone))
                .map(|()| value)
                .map_err(|why| format!("{}.{why}", self.name))
        };

        // A spreadsheet writes TRUE.
        let json = text.parse().or_else(|_| text.to_lowercase().parse());
        let value = checked(text.into()).or_else(|why| json.map_or(Err(why), checked));
        value.or_else(|why| match literal_value(text, &|it| checked(it.clone()).is_ok()) {
            Ok(value) => value.ok_or(why),
            Err(why) => Err(format!("{}.{key}: {why}", self.name)),
        })
    }

    /// Checks the unit of a new value, if the setting `key` is a duration.
    ///
    /// # Errors
    ///
    /// Returns the cause if the unit has two possible meanings.
    pub fn check_unit(&self, key: &str, text: &str) -> Result<(), String> {
        let accepts = |text: &str| (self.check_types)(json!({ key: text })).is_ok();
        match check_duration_unit(text) {
            Err(why) if accepts("1month") && !accepts("month") => Err(format!("{}.{key}: {why}", self.name)),
            _ => Ok(()),
        }
    }

    /// Only this rejects an unknown key. A stored one must not stop a later build that has removed the setting.
    pub(crate) fn pack(&self, overrides: &Overrides) -> Result<Bundle> {
        let all = Value::Object(overrides.clone());
        schema::check(&self.schema, &all)
            .map_err(|(key, why)| invalid(format_args!("{}.{key}: {why}", self.name)))?;
        for (key, value) in overrides {
            self.check_unit(key, value.as_str().unwrap_or_default()).map_err(invalid)?;
        }
        if all.to_string().len() > OVERRIDES_BYTES_MAX {
            return Err(invalid("the values of a section exceed 16 KiB; use a data table"));
        }

        self.pack_unchecked(overrides)
    }

    fn pack_unchecked(&self, overrides: &Overrides) -> Result<Bundle> {
        let mut all = Value::Object(overrides.clone());
        all.sort_all_objects();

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

    /// Each overridden key is a part.
    pub(crate) fn parts(&self, bundle: &Bundle) -> Result<Parts> {
        Ok(parts_of(&self.stored(bundle)?))
    }

    /// Returns `base` with the named keys as they are in `source`.
    pub(crate) fn combine(&self, base: &Bundle, source: &Bundle, keys: &[String]) -> Result<Bundle> {
        let mut overrides = self.stored(base)?;
        overrides.retain(|key, _| !keys.contains(key));
        overrides.extend(self.stored(source)?.into_iter().filter(|(key, _)| keys.contains(key)));
        self.pack_unchecked(&overrides)
    }

    pub(crate) fn load(&self, bundle: &Bundle, settings: &GameSettings) -> Result<Values> {
        if has_secret(&self.schema) {
            return Err(refused(
                "live settings are stored and shown as text; move the `Secret` to another section",
            ));
        }
        (self.parse)(settings.clone(), self.effective(self.overrides(bundle)?, settings))
    }

    pub(crate) fn describe(&self, bundle: &Bundle, settings: &GameSettings) -> Result<Value> {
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
        let is_open = self.schema["additionalProperties"] != false;
        let mut overrides = self.stored(bundle)?;
        overrides.retain(|key, _| is_open || self.schema["properties"].get(key).is_some());
        Ok(overrides)
    }

    fn stored(&self, bundle: &Bundle) -> Result<Overrides> {
        let table = bundle.document().map_err(refused)?.remove(self.name).unwrap_or_default();
        let pair = |row: &Vec<Value>| Some((row.first()?.as_str()?.to_owned(), row.get(1)?.clone()));
        Ok(table.rows.iter().filter_map(pair).collect())
    }

    fn effective(&self, overrides: Overrides, settings: &GameSettings) -> Value {
        let mut values = (self.configured)(settings).as_object().cloned().unwrap_or_default();
        values.extend(overrides);
        values.into()
    }
}

impl Subject {
    /// Returns the declaration, unless this subject is the tables.
    pub fn section(&self) -> Option<&Section> {
        match &self.content {
            Content::Settings(section) => Some(section),
            Content::Tables(_) => None,
        }
    }

    /// Returns the current settings with further overrides, each a key and a cell's text, typed and as JSON.
    ///
    /// # Errors
    ///
    /// Fails as [`current`](Self::current) does, or if the section's type or the game's rules refuse the result.
    pub fn overridden(self: &Arc<Self>, tx: &mut Tx, overrides: &[(&str, &str)]) -> Result<(Values, Value)> {
        let section = self.section().ok_or_else(|| invalid("only settings have overrides"))?;
        let current = match previewed_of(section.value_type) {
            Some(values) => values,
            None => self.current(tx)?.value.clone(),
        };

        let mut json = (section.to_json)(&current).as_object().cloned().unwrap_or_default();
        for (key, text) in overrides {
            json.insert((*key).to_owned(), section.parse_value(key, text).map_err(refused)?);
        }
        Ok(((section.parse)(self.provider.settings.clone(), json.clone().into())?, json.into()))
    }
}

/// Returns a digest of each value.
pub(crate) fn parts_of(overrides: &Overrides) -> Parts {
    let digest = |value: &Value| {
        let mut value = value.clone();
        value.sort_all_objects();
        format!("{:032x}", base::hash::wide(value.to_string().as_bytes()))
    };
    overrides.iter().map(|(key, value)| (key.clone(), digest(value))).collect()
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

/// Accepts some of the keys, since the configuration has the others.
fn check_types<T: DeserializeOwned>(values: Value) -> Result<(), String> {
    match serde_path_to_error::deserialize::<_, T>(values).map_err(|error| error.to_string()) {
        Err(why) if !why.starts_with("missing field") => Err(why),
        _ => Ok(()),
    }
}

fn has_secret(schema: &Value) -> bool {
    match schema {
        Value::Object(fields) => schema["format"] == "secret" || fields.values().any(has_secret),
        Value::Array(schemas) => schemas.iter().any(has_secret),
        _ => false,
    }
}
