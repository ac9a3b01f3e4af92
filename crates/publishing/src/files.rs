//! The place of a game's data files, and the section `[game.data]`.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use game_data::{Built, ReadCode, ReadOptions, Schema};
use game_program::settings::GameSettings;
use node::config::BadSetting;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::error::{Result, invalid};
use crate::in_background;

/// How the data files are read.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct FilesConfig {
    /// The designers' directory or a `.bundle` file; empty for the path in the game's code.
    pub path: PathBuf,
    /// The encoding of text files that are neither UTF-8 nor UTF-16, such as "gbk".
    pub encoding: String,
    /// The time zone of times without an offset, such as "Asia/Shanghai".
    pub time_zone: String,
    /// Leaves out the rows with one of these tags of Luban, such as "test". Until it is set, that tag is refused.
    pub skip_tags: Option<Vec<String>>,
    /// Publishes `path` at every start, and not only in a new cluster. Also clears live settings that this build refuses.
    pub publish_at_start: bool,
    /// A deployed folder is only stored, and operators publish it in the console.
    pub approve_releases: bool,
}

impl FilesConfig {
    pub fn of(settings: &GameSettings) -> Self {
        Self::clone(&settings.get::<Self>().unwrap_or_default())
    }

    pub fn check_production(&self) -> Result<(), BadSetting> {
        if self.publish_at_start {
            let why = "every start replaces the published tables by this provider's files; turn it off";
            return Err(BadSetting::new("game.data", "publish_at_start", why));
        }
        Ok(())
    }

    pub fn options(&self) -> Result<ReadOptions, BadSetting> {
        let mut options = ReadOptions::default();
        if let Some(tags) = &self.skip_tags {
            options = tags.iter().fold(options.allow_test_rows(), |it, tag| it.skip_tag(tag));
        }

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

/// The arguments of `Builder::data`.
#[derive(Clone)]
pub struct Files {
    pub path: PathBuf,
    pub schema: Schema,
}

impl Files {
    pub fn path(&self, config: &FilesConfig) -> PathBuf {
        if config.path.as_os_str().is_empty() { self.path.clone() } else { config.path.clone() }
    }

    /// Returns the command that publishes the whole folder.
    pub fn publish_command(&self) -> &'static str {
        if self.schema.has_code() { "data publish --code" } else { "data publish" }
    }

    pub fn is_bundle(&self, config: &FilesConfig) -> bool {
        self.path(config).extension().is_some_and(|it| it.eq_ignore_ascii_case("bundle"))
    }

    /// Reads the tables, and the game's code if it has any.
    pub async fn build(&self, config: &FilesConfig) -> Result<Built> {
        self.build_at(config, wall_time(), Some(|code| code.read())).await
    }

    /// Without `code`, it reads only the tables. A bundle has its own code.
    pub(crate) async fn build_at(
        &self,
        config: &FilesConfig,
        now: SystemTime,
        code: Option<ReadCode>,
    ) -> Result<Built> {
        let schema = self.schema.clone().context(now);
        let path = self.path(config);
        let options = config.options().map_err(|bad| invalid(bad.why))?;
        let code = code.filter(|_| !self.is_bundle(config));

        let build = move || match code {
            Some(read) => schema.build_with_code(&path, &options, read),
            None => schema.build(path, &options),
        };
        in_background(move || build().map_err(invalid)).await
    }
}

/// It only selects the times that the rules' warnings and notes name.
pub(crate) fn wall_time() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(node::clock::unix_seconds())
}
