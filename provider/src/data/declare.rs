//! A game's declarations of data tables and live settings, and its handles to their current values.

use std::any::{TypeId, type_name};
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;

use game_data::{Data, Schema};
use game_program::sources::SourceArgs;
use publishing::{Declarations, Files, FilesConfig, Subject, previewed};
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use super::module::GameData;
use super::subjects;
use crate::runtime::building::from_setup::FromSetup;
use crate::runtime::building::plugin::Plugin;
use crate::runtime::building::setup::Setup;
use crate::runtime::startup::start::Builder;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// Data tables or settings that change while the game runs. Cheap to clone. See [`Setup::data`] and
/// [`Setup::live_settings`].
pub struct Live<T> {
    subject: Arc<Subject>,
    value: PhantomData<fn() -> T>,
}

impl<T> Clone for Live<T> {
    fn clone(&self) -> Self {
        Self { subject: self.subject.clone(), value: PhantomData }
    }
}

impl<T: Send + Sync + 'static> FromSetup for Live<T> {
    fn from_setup(setup: &Setup) -> Result<Self> {
        setup.live_settings()
    }
}

impl<T: Send + Sync + 'static> Live<T> {
    /// Returns the version of this transaction. It reads one cached record, so a transaction that overlaps a publication
    /// runs again, and a view sends its new value.
    ///
    /// # Errors
    ///
    /// Fails as the read of a record does, or if this provider refuses the current version.
    pub fn current(&self, tx: &mut tables::Tx) -> Result<Arc<T>> {
        if let Some(value) = previewed() {
            return Ok(value);
        }
        self.subject.current(tx)?.value.clone().downcast().map_err(|_| undeclared::<T>())
    }

    /// Returns the name of the settings' section, such as `game.event`; empty for the data tables.
    pub fn section(&self) -> &'static str {
        self.subject.section().map_or("", |section| section.name)
    }

    /// Returns the current settings with further overrides, each a key and its value as a cell has it.
    ///
    /// # Errors
    ///
    /// Fails as [`current`](Self::current) does, and with a [`DataError`](super::DataError) if the section's type or
    /// the game's `check_settings` refuse the result.
    pub fn overridden(&self, tx: &mut tables::Tx, overrides: &[(&str, &str)]) -> Result<Arc<T>> {
        let (value, _) = self.subject.overridden(tx, overrides)?;
        value.downcast().map_err(|_| undeclared::<T>())
    }
}

impl Live<Data> {
    /// Returns the version that was current last among the stored ones that satisfy a condition.
    #[doc(hidden)]
    pub async fn find_replaced(
        &self,
        is_wanted: &(dyn Fn(&Data) -> bool + Sync),
    ) -> Result<Option<Arc<Data>>> {
        Ok(self.subject.find_replaced(is_wanted).await?.and_then(|it| it.value.clone().downcast().ok()))
    }
}

/// A section of live settings, for code that does not know its type. See [`Setup::live_sections`].
#[derive(Clone)]
pub struct LiveSection {
    /// The section's name, such as `game.event`.
    pub name: &'static str,
    subject: Arc<Subject>,
}

impl LiveSection {
    /// Returns the result of [`Live::overridden`] as a JSON object.
    ///
    /// # Errors
    ///
    /// Fails as that method does.
    pub fn overridden(&self, tx: &mut tables::Tx, overrides: &[(&str, &str)]) -> Result<serde_json::Value> {
        let (_, json) = self.subject.overridden(tx, overrides)?;
        Ok(json)
    }
}

struct DataPlugin;

impl Plugin for DataPlugin {
    const NAME: &str = "Data";

    fn add_to(self, builder: Builder) -> Builder {
        let mut builder = builder.module(GameData::open);
        // It starts first, so that the `#[on_start]` hooks of the game can read the data.
        builder.makes.rotate_right(1);
        builder
            .settings::<FilesConfig>("game.data")
            .check_settings(|config: &FilesConfig| config.options().map(drop))
            .check_production(FilesConfig::check_production)
    }
}

impl Builder {
    /// Declares the game's [data tables](crate::data). `path` is the default of `game.data.path`: the designers'
    /// directory or a bundle, which becomes version 1 of a new cluster. Later versions are published.
    pub fn data(self, path: impl Into<PathBuf>, schema: Schema) -> Self {
        self.declare_tables(Files { path: path.into(), schema })
    }

    /// Adds a plugin's tables to those of [`data`](Self::data), which the game calls before or after this.
    pub fn extend_data(mut self, schema: Schema) -> Self {
        self.program.data.extend_schema(schema);
        self.describe_data();
        self
    }

    /// Like [`settings`](Self::settings), for a section whose values operators can override at run time.
    ///
    /// ```
    /// use linkstead::data::Live;
    ///
    /// #[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
    /// #[serde(default)]
    /// struct Event { double_rewards: bool }
    ///
    /// struct Quests(Live<Event>);
    /// #[linkstead::module(id = 1)]
    /// impl Quests {}
    ///
    /// linkstead::provider("game").live_settings::<Event>("game.event").module(|setup| Ok(Quests(setup.live_settings()?)));
    /// ```
    pub fn live_settings<T>(self, section: &'static str) -> Self
    where
        T: Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static,
    {
        let mut builder = self.settings::<T>(section).with_data_plugin();
        builder.program.data.add_settings::<T>(section);
        builder
    }

    fn declare_tables(self, files: Files) -> Self {
        let mut builder = self.with_data_plugin();
        builder.program.data.add_tables(files);
        builder.describe_data();
        builder
    }

    /// Adds the module `GameData` before the first declaration.
    fn with_data_plugin(self) -> Self {
        if !self.program.data.is_empty() {
            return self;
        }

        let mut builder = self.with(DataPlugin);
        builder.describe_data();
        builder
    }

    /// Sets the descriptors of the plugin's messages, which include the client columns of the tables.
    fn describe_data(&mut self) {
        let schema = self.program.data.files().map(|files| files.schema.clone()).unwrap_or_default();
        self.describe_columns(&schema);
    }

    pub(super) fn describe_columns(&mut self, schema: &Schema) {
        if let Some(plugin) = self.plugins.iter_mut().find(|plugin| plugin.modules == ["GameData"]) {
            plugin.compiled = game_data::client::descriptors(schema).into();
        }
    }

    /// Reads only `[game.data]`: a designer lacks the secrets of other sections.
    pub(crate) fn read_data_config(&self, sources: &SourceArgs) -> Result<FilesConfig, StartError> {
        self.load_unchecked(sources)?.section("game.data").map_err(StartError::Config)
    }

    /// Returns a warning if the tables' files are missing. It is no error, since a published version needs no files.
    pub(crate) fn missing_data(&self) -> Option<String> {
        let config = self.game.settings.get::<FilesConfig>()?;
        let path = self.program.data.files().ok()?.path(&config);
        if path.exists() {
            return None;
        }

        Some(format!(
            "game.data.path: {} does not exist; the first start on a new storage needs these tables",
            path.display()
        ))
    }

    /// Puts the declarations among the game's settings, which reach every `Setup`.
    pub(crate) fn share_data_declarations(&mut self) {
        self.game.settings.insert(std::mem::take(&mut self.program.data));
    }
}

impl Setup {
    /// Returns the handle to the game's [data tables](crate::data).
    ///
    /// # Errors
    ///
    /// Fails without [`Builder::data`].
    pub fn data(&self) -> Result<Live<Data>> {
        self.live_settings()
    }

    /// Returns whether a saved file is published at once, as under `dev`.
    #[doc(hidden)]
    pub fn reloads_on_save(&self) -> bool {
        Declarations::of(&self.parts.common.game.settings).reloads_on_save
    }

    /// Returns the handle to the live settings of type `T`.
    ///
    /// # Errors
    ///
    /// Fails without [`Builder::live_settings`] for `T`.
    pub fn live_settings<T: Send + Sync + 'static>(&self) -> Result<Live<T>> {
        let subject = self.subject(TypeId::of::<T>())?.ok_or_else(undeclared::<T>)?;
        Ok(Live { subject, value: PhantomData })
    }

    /// Returns all sections of live settings.
    ///
    /// # Errors
    ///
    /// Fails if the records cannot be opened.
    pub fn live_sections(&self) -> Result<Vec<LiveSection>> {
        let section = |it: &Arc<Subject>| Some(LiveSection { name: it.section()?.name, subject: it.clone() });
        Ok(subjects::open(self)?.all().iter().filter_map(section).collect())
    }

    fn subject(&self, value_type: TypeId) -> Result<Option<Arc<Subject>>> {
        // A game without declarations must not open its records for them.
        if Declarations::of(&self.parts.common.game.settings).is_empty() {
            return Ok(None);
        }
        Ok(subjects::open(self)?.of_type(value_type).cloned())
    }
}

fn undeclared<T: 'static>() -> Error {
    let text = match TypeId::of::<T>() == TypeId::of::<Data>() {
        true => "the game declares no data tables; set `tables` in game.toml, or in Rust add `.data(path, schema)`".to_owned(),
        false => format!(
            "the game does not declare these settings; add `.live_settings::<{}>(…)`",
            type_name::<T>()
        ),
    };
    Error::framework(&code::EXCEPTION, text)
}
