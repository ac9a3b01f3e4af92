//! The place of a game's data files, and the section `[game.data]`.

use std::path::{Path, PathBuf};

use game_data::{Built, ReadOptions, Schema};
use node::config::BadSetting;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{in_background, invalid};
use crate::runtime::program::Root;
use crate::runtime::program::load::{DEV_FILE, SourceArgs};
use crate::runtime::start::Builder;
use crate::shared::error::Result;
use crate::shared::settings::GameSettings;
use crate::shared::start_error::StartError;

/// How the data files are read.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct FilesConfig {
    /// The designers' directory or a `.bundle` file; empty for the path in the game's code.
    pub path: PathBuf,
    /// The encoding of text files that are neither UTF-8 nor UTF-16, such as "gbk".
    pub encoding: String,
    /// The time zone of times without an offset, such as "Asia/Shanghai".
    pub time_zone: String,
    /// Leaves out the rows with one of these tags of Luban, such as "test".
    pub skip_tags: Vec<String>,
    /// Publishes `path` at every start, and not only in a new cluster. Also clears live settings that this build refuses.
    pub publish_at_start: bool,
}

impl FilesConfig {
    pub fn of(settings: &GameSettings) -> Self {
        Self::clone(&settings.get::<Self>().unwrap_or_default())
    }

    pub fn check_production(&self) -> Result<(), BadSetting> {
        let why = "every start replaces the published tables by this provider's files; turn it off";
        if self.publish_at_start {
            Err(BadSetting::new("game.data", "publish_at_start", why))
        } else {
            Ok(())
        }
    }

    pub fn options(&self) -> Result<ReadOptions, BadSetting> {
        let mut options = self.skip_tags.iter().fold(ReadOptions::default(), |it, tag| it.skip_tag(tag));
        if !self.encoding.is_empty() {
            options = options
                .encoding(&self.encoding)
                .map_err(|why| BadSetting::new("game.data", "encoding", why))?;
        }
        if !self.time_zone.is_empty() {
            options = options
                .time_zone(&self.time_zone)
                .map_err(|why| BadSetting::new("game.data", "time_zone", why))?;
        }
        Ok(options)
    }
}

impl Builder {
    /// Reads the files as `dev` does, but only `[game.data]`: a designer lacks the secrets of other sections.
    pub(crate) fn read_data_config(&self, mut sources: SourceArgs) -> Result<FilesConfig, StartError> {
        if sources.config.is_empty() && Path::new(DEV_FILE).exists() {
            sources.config.push(DEV_FILE.into());
        }
        let loaded = node::config::load_with::<Root>(&sources.sources(), &self.game_sections()?);
        loaded.and_then(|loaded| loaded.section("game.data")).map_err(StartError::Config)
    }
}

/// The arguments of `Builder::data`.
#[derive(Clone)]
pub(super) struct Files {
    pub path: PathBuf,
    pub schema: Schema,
}

impl Files {
    pub fn path(&self, config: &FilesConfig) -> PathBuf {
        if config.path.as_os_str().is_empty() { self.path.clone() } else { config.path.clone() }
    }

    pub async fn build(&self, config: &FilesConfig) -> Result<Built> {
        let schema = self.schema.clone();
        let path = self.path(config);
        let options = config.options().map_err(|bad| invalid(bad.why))?;
        in_background(move || schema.build(path, &options).map_err(invalid)).await
    }
}
