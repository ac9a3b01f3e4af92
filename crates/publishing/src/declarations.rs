//! The subjects that a game declares.

use std::any::TypeId;
use std::sync::Arc;

use game_data::{Data, Schema};
use game_program::settings::GameSettings;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::TABLES;
use crate::files::{Files, FilesConfig};
use crate::settings::Section;

/// The subjects of a game.
#[derive(Clone, Default)]
pub struct Declarations {
    pub(crate) contents: Vec<Content>,
    /// The additions that precede the declaration of the tables.
    early: Schema,
    /// The files are published whenever they are saved, as in `dev`.
    pub reloads_on_save: bool,
    /// Asks `dev --watch` for a new process, because this one refuses the saved code.
    pub request_restart: Option<fn()>,
    /// The records are a private copy, so a release waits for nothing.
    pub is_rehearsal: bool,
    /// The process has waited as a standby.
    pub is_takeover: bool,
}

impl Declarations {
    /// Returns the declarations that a provider has put among its settings.
    pub fn of(settings: &GameSettings) -> Arc<Self> {
        settings.get().unwrap_or_default()
    }

    /// Returns whether every start publishes the files, whatever was published before.
    pub fn publishes_at_start(&self, settings: &GameSettings) -> bool {
        self.reloads_on_save || FilesConfig::of(settings).publish_at_start
    }

    pub fn is_empty(&self) -> bool {
        self.contents.is_empty()
    }

    pub fn add_tables(&mut self, mut files: Files) {
        files.schema = files.schema.merge(std::mem::take(&mut self.early));
        self.contents.push(Content::Tables(files));
    }

    /// Adds to the schema of the tables, before or after their declaration.
    pub fn extend_schema(&mut self, more: Schema) {
        let declared = self.contents.iter_mut().find_map(|content| match content {
            Content::Tables(files) => Some(&mut files.schema),
            Content::Settings(_) => None,
        });
        let schema = declared.unwrap_or(&mut self.early);
        *schema = std::mem::take(schema).merge(more);
    }

    pub fn add_settings<T>(&mut self, section: &'static str)
    where
        T: Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static,
    {
        let section = Section::of::<T>(section);
        self.extend_schema(Schema::new().context(section.clone()));
        self.contents.push(Content::Settings(section));
    }

    /// Returns the declaration of the tables.
    ///
    /// # Errors
    ///
    /// Fails if the game has none.
    pub fn files(&self) -> Result<&Files, String> {
        let files = self
            .contents
            .iter()
            .find_map(|it| if let Content::Tables(files) = it { Some(files) } else { None });
        files.ok_or_else(|| {
            "this game declares no data tables; add `.data(path, schema)`, or `tables` in game.toml"
                .to_owned()
        })
    }
}

/// The declaration of a subject.
#[derive(Clone)]
pub(crate) enum Content {
    Tables(Files),
    Settings(Section),
}

impl Content {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Tables(_) => TABLES,
            Self::Settings(section) => section.name,
        }
    }

    pub fn value_type(&self) -> TypeId {
        match self {
            Self::Tables(_) => TypeId::of::<Data>(),
            Self::Settings(section) => section.value_type,
        }
    }
}
