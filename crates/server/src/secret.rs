//! The place of a secret. `game.toml` is in version control, so it never has the secret itself.

use std::borrow::Cow;
use std::fmt::Display;
use std::path::{Path, PathBuf};

use linkstead::crates::base::text;
use linkstead::crates::node::files::read_secret;
use linkstead::embedding::{BadSetting, StartError};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde_json::Value;

pub(crate) const FILE_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Deserialize)]
#[serde(try_from = "Value")]
pub(crate) enum Secret {
    File(PathBuf),
    Env(String),
}

impl Secret {
    /// Returns the text without the white space around it. `key` names this secret in an error.
    pub fn read(&self, key: &str, directory: &Path) -> Result<String, BadSetting> {
        let (source, text) = match self {
            Self::Env(name) => {
                let unset = |_| bad(key, format!("the variable {name} is not set, or not text; set it"));
                (format!("the variable {name}"), std::env::var(name).map_err(unset)?)
            }
            Self::File(path) => {
                let path = directory.join(path);
                let failed = |error: &dyn Display| bad(key, format!("{} {error}", path.display()));
                let bytes = read_secret(&path, FILE_BYTES_MAX).map_err(|error| failed(&error))?;
                let text = text::decode(bytes.expose()).map_err(|error| failed(&error))?;
                (path.display().to_string(), text.into_owned())
            }
        };

        match text.trim() {
            "" => Err(bad(key, format!("{source} is empty; put the secret there"))),
            text if text.len() > FILE_BYTES_MAX => Err(bad(key, format!("{source} has more than 64 KiB"))),
            text => Ok(text.to_owned()),
        }
    }
}

/// Its error does not show the value, as serde's own would.
impl TryFrom<Value> for Secret {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let is_variable = |name: &str| !name.is_empty() && !name.contains(['=', '\0']);
        match (value["file"].as_str(), value["env"].as_str()) {
            (Some(path), None) => Ok(Self::File(path.into())),
            (None, Some(name)) if is_variable(name) => Ok(Self::Env(name.to_owned())),
            _ => {
                Err(r#"keep the secret out of this file; write either { file = "PATH" } or { env = "NAME" }"#)
            }
        }
    }
}

impl JsonSchema for Secret {
    fn schema_name() -> Cow<'static, str> {
        "Secret".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "object",
            "properties": {
                "file": { "type": "string", "description": "A file that only its owner and group can read." },
                "env": { "type": "string", "description": "An environment variable." }
            },
            "additionalProperties": false,
            "minProperties": 1,
            "maxProperties": 1
        })
    }
}

/// Returns the error of one key in a table. An empty key is the table.
pub(crate) fn bad(key: &str, why: impl Display) -> BadSetting {
    BadSetting { key: key.to_owned(), why: why.to_string() }
}

/// Returns a function that gives an error of the kit this key.
pub(crate) fn of_key(key: &str) -> impl Fn(linkstead::Error) -> BadSetting {
    move |error| match error {
        linkstead::Error::Start(StartError::Setting(setting)) => bad(key, setting.why),
        error => bad(key, error),
    }
}

/// Converts the error of a service that opened when the file was read, and has failed since.
pub(crate) fn at_start<T>(table: &str, opened: Result<T, BadSetting>) -> linkstead::Result<T> {
    opened.map_err(|BadSetting { key, why }| StartError::from(BadSetting::new(table, &key, why)).into())
}
