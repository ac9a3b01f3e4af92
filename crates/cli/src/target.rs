//! The game that an operator's command is meant for, from the project's files and `--profile`.

use std::io::ErrorKind;
use std::path::Path;

use clap::Args;
use game_program::last_dev::LastDev;
use game_program::ops::{Target, TargetError};
use node::config::{self, CommandKind, NodeConfig};
use node::files::{self, FileError, TextError};
use serde::Deserialize;

use crate::Failed;
use crate::config::{Config, ConfigSources, lines};

const FILE: &str = "game.toml";
/// The limit of the server that reads the same file.
const FILE_BYTES_MAX: usize = 4 * 1024 * 1024;

// A doc comment would replace the help text of each command.
#[derive(Debug, Clone, Args)]
pub struct TargetArgs {
    /// The profile of linkstead.toml that names the game: `development` for `dev`, `production` or another one.
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
}

#[derive(Deserialize)]
struct GameFile {
    /// A provider's configuration may also be called `game.toml`, and has no name.
    name: Option<String>,
}

impl TargetArgs {
    /// Reads the project's files. With an address and no profile, a command also works while the settings are faulty.
    pub fn load(&self, has_address: bool) -> Result<Target, Failed> {
        let name = read_name().map_err(|why| {
            Failed::Usage(format!(
                "failed to read the name of this folder's game; correct {FILE}, or leave the folder: {why}"
            ))
        })?;
        // Only its own program knows the name of a Rust game.
        let name = name.or_else(|| Some(LastDev::read()?.game));

        let given = ConfigSources { profile: self.profile.clone(), ..ConfigSources::default() };
        let sources = given.sources(CommandKind::Tool);
        let mut node = NodeConfig::default();
        if sources.project.is_some() || self.profile.is_some() {
            // Only one section, because an operator may lack the secrets of the others.
            match config::load_with::<Config>(&sources, &[]).and_then(|loaded| loaded.section("node")) {
                Ok(section) => node = section,
                Err(problems) if self.profile.is_some() => return Err(lines(problems)),
                Err(_) if has_address => {}
                Err(problems) => {
                    return Err(Failed::Usage(format!(
                        "pass --ops, or correct the settings: {}",
                        lines(problems)
                    )));
                }
            }
        }

        Ok(Target::new(name.as_deref(), &node, &sources))
    }
}

impl From<TargetError> for Failed {
    fn from(error: TargetError) -> Self {
        match error {
            TargetError::Unreachable(why) => Self::Unreachable(why),
            TargetError::Refused(why) => Self::Usage(why),
        }
    }
}

/// Returns `None` without a `game.toml`.
fn read_name() -> Result<Option<String>, String> {
    let text = match files::read_text(Path::new(FILE), FILE_BYTES_MAX) {
        Ok(text) => text,
        Err(TextError::File(FileError::Io(error))) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(format!("{FILE} {error}")),
    };

    let file: GameFile = toml::from_str(&text).map_err(|error| error.to_string().trim_end().to_owned())?;
    Ok(file.name)
}
