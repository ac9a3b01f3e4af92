//! A game's declarations of data tables and live settings, and its handles to their current values.

use std::any::{TypeId, type_name};
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;

use game_data::{Data, Schema};
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use super::files::{Files, FilesConfig};
use super::module::GameData;
use super::operations::Subjects;
use super::preview::previewed;
use super::settings::Section;
use super::subject::{Content, Subject};
use crate::runtime::plugin::Plugin;
use crate::runtime::setup::Setup;
use crate::runtime::start::Builder;
use crate::shared::error::{Error, Result};
use crate::shared::settings::GameSettings;

/// The subjects of a game.
#[derive(Clone, Default)]
pub(crate) struct Declarations {
    pub(super) contents: Vec<Content>,
    pub(super) reloads_on_save: bool,
}

impl Declarations {
    pub(super) fn of(settings: &GameSettings) -> Arc<Self> {
        settings.get().unwrap_or_default()
    }

    pub(super) fn files(&self) -> Result<&Files, String> {
        let files = self
            .contents
            .iter()
            .find_map(|it| if let Content::Tables(files) = it { Some(files) } else { None });
        files.ok_or_else(|| "this game declares no data tables; add `.data(path, schema)`".to_owned())
    }
}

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
        self.declare(Content::Tables(Files { path: path.into(), schema }))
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
        self.settings::<T>(section).declare(Content::Settings(Section::of::<T>(section)))
    }

    fn declare(mut self, content: Content) -> Self {
        if self.program.data.contents.is_empty() {
            self = self.with(DataPlugin);
        }
        self.program.data.contents.push(content);
        let schema = self.program.data.files().map(|files| files.schema.clone()).unwrap_or_default();
        if let Some(plugin) = self.plugins.iter_mut().find(|plugin| plugin.modules == ["GameData"]) {
            plugin.compiled = game_data::client::descriptors(&schema).into();
        }
        self
    }

    #[cfg(feature = "dev")]
    pub(crate) fn reload_data_on_save(mut self) -> Self {
        self.program.data.reloads_on_save = true;
        self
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

    /// Returns the handle to the live settings of type `T`.
    ///
    /// # Errors
    ///
    /// Fails without [`Builder::live_settings`] for `T`.
    pub fn live_settings<T: Send + Sync + 'static>(&self) -> Result<Live<T>> {
        let subjects = Subjects::open(self)?;
        let subject = subjects.all().iter().find(|it| it.content.value_type() == TypeId::of::<T>());
        Ok(Live { subject: subject.ok_or_else(undeclared::<T>)?.clone(), value: PhantomData })
    }
}

fn undeclared<T: 'static>() -> Error {
    let text = match TypeId::of::<T>() == TypeId::of::<Data>() {
        true => "the game declares no data tables; add `.data(path, schema)`".to_owned(),
        false => format!(
            "the game does not declare these settings; add `.live_settings::<{}>(…)`",
            type_name::<T>()
        ),
    };
    Error::framework(&code::EXCEPTION, text)
}
