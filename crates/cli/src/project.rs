//! The project of the working directory, and the commands that act on its game. `linkstead-host` implements those.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Termination};
use std::sync::Arc;

use anyhow::Context;
use clap::ArgMatches;
use linkstead_server::Game;

use crate::Failed;

const GAME_FILE: &str = "game.toml";
const GAME_FILE_VARIABLE: &str = "LINKSTEAD_GAME_FILE";
const MANIFEST: &str = "Cargo.toml";
const MANIFEST_BYTES_MAX: usize = 4 * 1024 * 1024;

/// What the working directory and `LINKSTEAD_GAME_FILE` select.
pub enum Project {
    /// A game of files or scripts, which this program runs.
    Files(PathBuf),
    /// A game with a program of its own. It may also have a `game.toml`, which is only a part of it.
    Rust,
    None,
}

impl Project {
    pub fn find() -> Self {
        if let Some(path) = env::var_os(GAME_FILE_VARIABLE).filter(|path| !path.is_empty()) {
            return Self::Files(path.into());
        }
        if is_rust_game() {
            return Self::Rust;
        }

        // A broken link counts, so that a check reports it.
        if Path::new(GAME_FILE).symlink_metadata().is_ok() {
            Self::Files(GAME_FILE.into())
        } else {
            Self::None
        }
    }

    /// Runs one of a game's commands.
    pub fn run(&self, matches: &ArgMatches) -> Result<ExitCode, Failed> {
        let game = self.game(matches.subcommand_name().unwrap_or("run"))?;

        // Without scripts, only the kit and the clients advance counters, so any other name in a table is a mistake.
        let has_scripts = game.has_scripts();
        let provider = move || {
            game.provider_with(|kit| if has_scripts { kit } else { kit.counter_names(&["kit.logins"]) })
        };

        let running = async { host::run_parsed(Arc::new(provider), matches).await };
        Ok(crate::runtime()?.block_on(running).report())
    }

    /// `test-kit`.
    pub fn write_test_kit(&self) -> Result<(), Failed> {
        let game = self.game("test-kit")?;
        let program = env::current_exe().context("failed to find this program")?;
        game.write_test_kit(&program).map_err(|why| Failed::Usage(format!("error: {why}")))
    }

    /// Outside a project the game has the missing file as its mistake, which each command reports in its own format.
    fn game(&self, command: &str) -> Result<Game, Failed> {
        match self {
            Self::Files(path) => Ok(Game::read(path)),
            Self::None => Ok(Game::read(GAME_FILE)),
            Self::Rust => Err(Failed::Usage(format!(
                "this folder has a Rust game, whose own program has its commands; use `cargo run -- {command}` with the \
                 same arguments, or name the {GAME_FILE} of another game in {GAME_FILE_VARIABLE}"
            ))),
        }
    }
}

/// Returns whether the working directory has a package that depends on `linkstead`.
fn is_rust_game() -> bool {
    let Ok(text) = node::files::read_text(Path::new(MANIFEST), MANIFEST_BYTES_MAX) else { return false };
    let Ok(manifest) = toml::from_str::<toml::Table>(&text) else { return false };
    manifest.get("dependencies").is_some_and(|dependencies| dependencies.get("linkstead").is_some())
}
