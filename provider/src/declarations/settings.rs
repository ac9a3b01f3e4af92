//! A game's own settings: the `[game]` section of its configuration.

use std::any::{TypeId, type_name};
use std::sync::Arc;

use game_program::game_file::GameFile;
use node::config::{self, BadSetting, Findings, Loaded, NodeConfig, Problem};
use schemars::{JsonSchema, Schema, json_schema};
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use crate::runtime::building::program::Section;
use crate::runtime::building::setup::Setup;
use crate::runtime::startup::start::Builder;
use crate::shared::error::{Error, Result};
use crate::shared::settings::{Check, GameSettings};
use crate::shared::start_error::StartError;

/// The only section that every other role ignores.
const SECTION: &str = "game";

impl Builder {
    /// Declares settings of type `T` in the section `game`, or in one below it such as `game.shop`. They come from
    /// the same files, profiles, variables and flags as all other settings. An unknown key or a bad value stops
    /// the start. Modules get them from [`Setup::settings`].
    ///
    /// ```
    /// use linkstead::settings::Time;
    ///
    /// #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
    /// #[serde(default)]
    /// struct Rules {
    ///     starting_coins: u64,
    ///     gift_interval: Time,
    /// }
    ///
    /// impl Default for Rules {
    ///     fn default() -> Self {
    ///         Self { starting_coins: 100, gift_interval: Time::secs(3_600) }
    ///     }
    /// }
    ///
    /// struct Bank { rules: std::sync::Arc<Rules> }
    /// #[linkstead::module(id = 1)]
    /// impl Bank {}
    ///
    /// linkstead::provider("bank").settings::<Rules>("game").module(|setup| Ok(Bank { rules: setup.settings()? }));
    /// ```
    pub fn settings<T>(mut self, section: &'static str) -> Self
    where
        T: Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static,
    {
        // `start` reads no configuration, so its modules get the values of an empty section.
        if self.game.settings.get::<T>().is_none()
            && let Ok(defaults) = T::deserialize(serde_json::json!({}))
        {
            self.game.settings.insert(defaults);
        }

        self.program.sections.push(Section {
            name: section,
            type_id: TypeId::of::<T>(),
            schema: config::schema_of::<T>,
            read: |loaded, name, settings| loaded.section::<T>(name).map(|value| settings.insert(value)),
            print: print::<T>,
        });
        self
    }

    /// Adds a rule for the [settings](Self::settings) of type `T`. `check-config` applies it, and so does every command
    /// that reads the configuration.
    ///
    /// ```
    /// use linkstead::embedding::BadSetting;
    /// # struct Rules { lives: u32 }
    ///
    /// linkstead::provider("game").check_settings(|rules: &Rules| match rules.lives {
    ///     0 => Err(BadSetting::new("game", "lives", "use at least 1")),
    ///     _ => Ok(()),
    /// });
    /// ```
    pub fn check_settings<T: Send + Sync + 'static>(
        mut self,
        check: impl Fn(&T) -> Result<(), BadSetting> + Send + Sync + 'static,
    ) -> Self {
        self.game.settings.checks.push(Arc::new(move |settings| check(&*settings.get::<T>()?).err()));
        self
    }

    /// Sets the value of [`Setup::settings`] for [`start`](Self::start), which reads no configuration.
    pub fn settings_value<T: Send + Sync + 'static>(mut self, value: T) -> Self {
        self.game.settings.insert_given(value);
        self
    }

    /// Declares the file that this builder was made from, such as the `game.toml` of `linkstead`.
    ///
    /// ```
    /// use linkstead::settings::{GameFile, read_game_file};
    ///
    /// #[derive(serde::Deserialize, schemars::JsonSchema)]
    /// struct World { name: String }
    ///
    /// let mut file = GameFile::new("world.toml");
    /// let world = read_game_file::<World>(&file.path).map_err(|errors| file.errors = errors);
    /// linkstead::provider(world.as_ref().map_or("world", |it| &it.config.name)).game_file(file);
    /// ```
    pub fn game_file(mut self, file: GameFile) -> Self {
        self.program.file = Some(Box::new(file));
        self
    }

    /// Returns the game's settings for the resolver.
    pub(super) fn game_section(&self) -> Result<GameSection, StartError> {
        let sections = &self.program.sections;
        for (at, Section { name, type_id, .. }) in sections.iter().enumerate() {
            let bad = |why: &str| Err(BadSetting { key: (*name).to_owned(), why: why.to_owned() }.into());
            let is_key = |key: &str| {
                !key.is_empty() && key.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_'))
            };
            if *name != SECTION && !name.split_once('.').is_some_and(|(it, key)| it == SECTION && is_key(key))
            {
                return bad(
                    "name the section `game` or `game.some_name`, since other roles ignore only those",
                );
            }
            if sections[..at].iter().any(|other| other.name == *name || other.type_id == *type_id) {
                return bad("this section or its type is declared twice; remove one `.settings(…)`");
            }
        }

        let file = self.program.file.as_deref();
        Ok(GameSection {
            values: self.game.settings.clone(),
            declared: sections.clone(),
            production_checks: self.program.production_checks.clone(),
            file_warnings: file.map(|file| file.warnings.clone()).unwrap_or_default(),
        })
    }
}

/// `[game]` and the sections below it.
#[derive(Clone)]
pub(crate) struct GameSection {
    pub values: GameSettings,
    declared: Vec<Section>,
    production_checks: Vec<Check>,
    file_warnings: Vec<Problem>,
}

impl config::Section for GameSection {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        if self.declared.is_empty() {
            // Several games may share a file.
            return vec![(SECTION, json_schema!({}))];
        }
        self.declared.iter().map(|section| (section.name, (section.schema)())).collect()
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        let read = |section: &Section| (section.read)(loaded, section.name, &mut self.values).err();
        let problems: Vec<_> = self.declared.iter().filter_map(read).flatten().collect();

        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    fn check(&self, _: &NodeConfig) -> Vec<BadSetting> {
        self.values.violations()
    }

    fn prepare(&mut self, _: &NodeConfig, _: &mut Findings) {}

    fn warnings(&self, loaded: &Loaded<()>) -> Vec<Problem> {
        let why = "this game declares no settings, so the section is ignored; add `.settings::<T>(\"game\")`";
        let ignored =
            (self.declared.is_empty() && loaded.is_set(SECTION)).then(|| loaded.problem(SECTION, why));
        self.file_warnings.iter().cloned().chain(ignored).collect()
    }

    fn risks(&self) -> Vec<BadSetting> {
        self.production_checks.iter().filter_map(|check| check(&self.values)).collect()
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        let add = |printed: String, section: &Section| (section.print)(&self.values, section.name, &printed);
        self.declared.iter().try_fold(printed.to_owned(), add)
    }
}

fn print<T>(settings: &GameSettings, name: &str, printed: &str) -> Result<String, String>
where
    T: Serialize + Send + Sync + 'static,
{
    settings.get::<T>().map_or(Ok(printed.to_owned()), |value| config::print_section(printed, name, &value))
}

impl Setup {
    /// Returns the game's settings of type `T`. See [`Builder::settings`].
    ///
    /// # Errors
    ///
    /// Fails if the builder does not declare them.
    pub fn settings<T: Send + Sync + 'static>(&self) -> Result<Arc<T>> {
        self.parts.common.game.settings.get().ok_or_else(|| {
            let name = type_name::<T>();
            let text = format!("there are no settings of type {name}; add `.settings::<{name}>(\"game\")`");
            Error::framework(&code::EXCEPTION, text)
        })
    }
}
